package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// maxNamed is how many names an error lists. A change to proxy-defaults may break thousands of chains.
const maxNamed = 10

// broken describes something that a config entry write would break.
type broken struct {
	service string // the service whose chain would break, if any
	gateway string // the gateway that could not reach its services, if any
	err     error
}

// refusal returns why a write is rejected, or nil if it breaks nothing. The error begins with Consul's message about the first
// chain. A second line lists all affected chains if there are more, or if services use them.
func (p proposedEntries) refusal(all []broken) error {
	if len(all) == 0 {
		return nil
	}
	first := all[0].err
	if p.kind == api.ServiceIntentions || p.kind == api.IngressGateway { // the entry itself is invalid
		return first
	}
	names := p.namesOf(all)
	if len(names) == 1 && names[0] == all[0].service {
		return first
	}
	return fmt.Errorf("%w%s%s", first, wire.WouldBreak, firstNames(names))
}

// InvalidChains returns the first inconsistency among the config entries, and the names of everything that is broken. It watches
// proxy-defaults, the one kind whose writes are accepted even if they break chains.
func (q *Queries) InvalidChains(ws memdb.WatchSet) (names string, err error) {
	q.ConfigEntry(ws, api.ProxyDefaults, api.ProxyConfigGlobal)
	p := q.proposed(api.ProxyDefaults, api.ProxyConfigGlobal, q.findEntry(api.ProxyDefaults, api.ProxyConfigGlobal))
	p.isCurrent = true
	all := p.invalidChains()
	if len(all) == 0 {
		return "", nil
	}
	return firstNames(p.namesOf(all)), all[0].err
}

// namesOf returns the names of what is broken, each with the services that use it.
func (q *Queries) namesOf(all []broken) (names []string) {
	users := q.usersOf(all)
	for _, b := range all {
		name := b.service
		if b.gateway != "" {
			name = "the gateway " + b.gateway
		}
		if of := users[identity.Fold(b.service)]; len(of) > 0 {
			name += " (used by " + firstNames(slices.Sorted(maps.Keys(of))) + ")"
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// usersOf returns the services and ingress gateways that have a broken service as an upstream, keyed by its lower-case name.
func (q *Queries) usersOf(all []broken) map[string]map[string]bool {
	users := map[string]map[string]bool{}
	for _, b := range all {
		if b.service != "" {
			users[identity.Fold(b.service)] = map[string]bool{}
		}
	}
	if len(users) == 0 {
		return users
	}
	use := func(service, user string) {
		if of := users[identity.Fold(service)]; of != nil {
			of[user] = true
		}
	}
	for row := range q.servicesOfKind(wire.ServiceKindConnectProxy) {
		for upstream := range localUpstreams(row.Service) {
			use(upstream, row.Service.Proxy.DestinationServiceName)
		}
	}
	_, behind := q.AllGatewayServices(nil)
	for _, s := range behind {
		if s.GatewayKind == wire.ServiceKindIngressGateway {
			use(s.Service.Name, s.Gateway.Name)
		}
	}
	return users
}

// firstNames joins at most maxNamed names.
func firstNames(names []string) string {
	text := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if more := len(names) - maxNamed; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
