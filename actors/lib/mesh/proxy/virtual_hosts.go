package proxy

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

// VirtualHost routes the requests for some of a gateway's host names.
type VirtualHost struct {
	Name    string
	Domains []string             // may begin or end with the wildcard *
	Chain   *wire.DiscoveryChain // its targets belong to the snapshot's upstreams; an API gateway names them by Upstream.ScopedID
	// Header changes for all requests and responses, applied after the chain's.
	RequestHeaders, ResponseHeaders *api.HTTPHeaderModifiers
	// Policies holds the policy of each route of the chain's router, in order. nil: all routes are open.
	Policies []apigateway.Policy
	// Shares divides a rule's requests among its services. A proxy draws one number below WholeShare for each request, and a route
	// that is listed here matches only if the number is below its share. Unlike splits, such routes have their own settings.
	Shares map[*wire.DiscoveryRoute]int
	// Narrowed lists the chain's resolvers that omit some failover targets. Each value is the position, in the full failover order,
	// of the remaining target that should get the requests now. The primary target is at 0.
	Narrowed map[*wire.DiscoveryResolver]int
}

// WholeShare is the share that includes every request.
const WholeShare = 1_000_000

// domains assigns host names to a listener's virtual hosts. Envoy NACKs duplicates, so the first virtual host keeps a name.
type domains struct {
	port  string
	taken map[string]bool
	of    [][]string
}

func newDomains(port, hosts int) *domains {
	return &domains{":" + strconv.Itoa(port), map[string]bool{}, make([][]string, hosts)}
}

func (d *domains) add(host int, name string) {
	if key := strings.ToLower(name); name != "" && !d.taken[key] && routecheck.Line("host", name) == nil { // no request has an invalid name
		d.taken[key] = true
		d.of[host] = append(d.of[host], name)
	}
}

// withPorts also gives each host its names with the listener's port, which clients include unless it is the default.
func (d *domains) withPorts() [][]string {
	for host, names := range d.of {
		for _, name := range names {
			if !strings.Contains(name, ":") {
				d.add(host, name+d.port)
			}
		}
	}
	return d.of
}

// ServerNames converts hosts to SNI names: without ports and in lower case, as Envoy compares them.
func ServerNames(hosts []string) (names []string) {
	for _, host := range hosts {
		name, _, _ := strings.Cut(strings.ToLower(host), ":")
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// UpstreamTo returns a service's upstream, or nil while its chain is unknown.
func (snap *Snapshot) UpstreamTo(service string) *Upstream {
	if i, ok := slices.BinarySearchFunc(snap.Upstreams, service, func(u *Upstream, name string) int { return strings.Compare(u.ID, name) }); ok {
		return snap.Upstreams[i]
	}
	return nil
}
