package routing

import (
	"fmt"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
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
	edited      // the config entry that events change and delete
	calleeProxy // the sidecar of the first instance; the others are built-in proxies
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
	localPeer       = "peer-through-local-gateway"
	remotePeer      = "peer"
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
		localPeer, remotePeer,
	}},
	protocol:    {"protocol", []string{"tcp", "http", "http2", "grpc"}},
	router:      {"router", []string{none, toService, toSubset}},
	splitter:    {"splitter", []string{none, toService, toSubset, "virtual"}}, // a virtual service has no instances
	subset:      {"subset", []string{none, "filter", "only-passing"}},
	redirect:    {"redirect", []string{none, toService, toDatacenter}},
	failover:    {"failover", []string{none, toService, toSubset, toDatacenter, "order-by-locality"}},
	locality:    {"locality", []string{none, "zone", "region"}}, // what the closest instances share with the caller
	policy:      {"policy", []string{"round_robin", "random", "least_request", "peak_ewma", "ring_hash", "maglev"}},
	edited:      {"edited", []string{"router", "splitter", "redirect", "resolver"}},
	calleeProxy: {"callee", []string{meshtest.BuiltIn, meshtest.Envoy}},
}

// A combination holds a value for each factor, or "" while the generator has not chosen one.
type combination [factorCount]string

func (c combination) has(f factor) bool { return c[f] != none && c[f] != "" }

// conflicts reports whether the servers would reject the combination, or one of its values would make another meaningless.
func (c combination) conflicts() bool {
	namesSubset := c[router] == toSubset || c[splitter] == toSubset
	peered := c[entryPoint] == localPeer || c[entryPoint] == remotePeer
	return peered && (c[redirect] == toDatacenter || c[failover] == toDatacenter) ||
		peered && c[calleeProxy] == meshtest.BuiltIn || // pairs alone would not take each protocol from a peer to both kinds of sidecar
		c[entryPoint] == terminating && c[calleeProxy] == meshtest.Envoy ||
		c[protocol] == "tcp" && (c.has(router) || c.has(splitter)) ||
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
