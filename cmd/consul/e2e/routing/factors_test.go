package routing

import (
	"fmt"
	"strings"
)

// A factor is one dimension in which the cases differ.
type factor int

const (
	entryPoint factor = iota
	protocol
	router
	splitter
	subset
	redirect
	failover
	locality
	policy
	edited // the config entry that events change and delete
	factorCount
)

// The entry points.
const (
	declared        = "upstream"
	defaultPort     = "named-default-port"
	otherPort       = "named-other-port"
	transparent     = "transparent"
	transparentPort = "transparent-other-port"
	ingress         = "ingress-gateway"
	apiGateway      = "api-gateway"
	terminating     = "terminating-gateway"
	localGateway    = "local-mesh-gateway"
	remoteGateway   = "remote-mesh-gateway"
)

// Values that several factors have.
const (
	none         = "none"
	toService    = "service"
	toSubset     = "subset"
	toDatacenter = "datacenter"
)

var factors = [factorCount]struct {
	name   string
	values []string
}{
	entryPoint: {"entry-point", []string{
		declared, defaultPort, otherPort, transparent, transparentPort, ingress, apiGateway, terminating, localGateway, remoteGateway,
	}},
	protocol: {"protocol", []string{"tcp", "http", "http2", "grpc"}},
	router:   {"router", []string{none, toService, toSubset}},
	splitter: {"splitter", []string{none, toService, toSubset, "virtual"}}, // a virtual service has no instances
	subset:   {"subset", []string{none, "filter", "only-passing"}},
	redirect: {"redirect", []string{none, toService, toDatacenter}},
	failover: {"failover", []string{none, toService, toSubset, toDatacenter, "order-by-locality"}},
	locality: {"locality", []string{none, "zone", "region"}}, // what the closest instances share with the caller
	policy:   {"policy", []string{"round_robin", "random", "least_request", "peak_ewma", "ring_hash", "maglev"}},
	edited:   {"edited", []string{"router", "splitter", "redirect", "resolver"}},
}

// A combination holds a value for each factor, or "" while the generator has not chosen one.
type combination [factorCount]string

func (c combination) has(f factor) bool { return c[f] != none && c[f] != "" }

// conflicts reports whether the servers would reject the combination, or one of its values would make another meaningless.
func (c combination) conflicts() bool {
	namesSubset := c[router] == toSubset || c[splitter] == toSubset
	return c[protocol] == "tcp" && (c.has(router) || c.has(splitter)) ||
		c[subset] == none && (namesSubset || c[failover] == toSubset) ||
		c[splitter] == "virtual" && c.has(redirect) ||
		c[edited] == "router" && c[router] == none ||
		c[edited] == "splitter" && c[splitter] == none ||
		c[edited] == "redirect" && c[redirect] == none ||
		c[edited] == "resolver" && namesSubset
}

func (c combination) String() string {
	var parts []string
	for f, value := range c {
		if c.has(factor(f)) {
			parts = append(parts, fmt.Sprint(factors[f].name, "=", value))
		}
	}
	return strings.Join(parts, " ")
}
