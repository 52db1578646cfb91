package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// MeshMap returns the mesh's services with their connections, but without intention decisions. It visits each instance once, so
// its cost is linear. changed is the index of the last write that may have changed the map, and outside lists the services that
// are not in the mesh. If around is set, the map covers only that service's neighborhood: see mapAround.
func (q *Queries) MeshMap(ws memdb.WatchSet, datacenter, around string) (index, changed uint64, found []*wire.MeshService, outside []string) {
	var m *mapper
	if around != "" {
		m = q.mapAround(datacenter, around)
	} else {
		_, entries := q.ConfigEntries(nil, wire.IntentionKind)
		m = q.mapOf(datacenter, scanAll[wire.CheckServiceNode](q.tx, tableInstances, byID+prefixOf), entries)
	}
	changed = max(q.maxIndex(tableServices, tableConfigEntries), q.LastChange(ChecksInStatus, wire.HealthWarning), q.LastChange(ChecksInStatus, wire.HealthCritical), 1)
	found, outside = m.result()
	return q.WatchMesh(ws), changed, found, outside
}

// mapOf maps all gateways and these instances, which must be in the order of their table. entries holds their intentions.
func (q *Queries) mapOf(datacenter string, instances []*wire.CheckServiceNode, entries []wire.ConfigEntry) *mapper {
	m := &mapper{Queries: q, datacenter: datacenter, services: map[identity.Key]*mapped{}, targets: map[identity.Key][]*wire.DiscoveryTarget{}}
	m.addInstances(instances)
	m.addGateways()
	m.addIntentions(entries)
	return m
}

// mapper collects the services of a map.
type mapper struct {
	*Queries
	datacenter string
	services   map[identity.Key]*mapped
	targets    map[identity.Key][]*wire.DiscoveryTarget // each service's chain targets
}

// mapped is a service of a map.
type mapped struct {
	*wire.MeshService
	in    bool // the service is in the mesh
	calls map[call]*wire.MeshCall
	mode  *string // cached by defaultMode
}

type call struct{ to, datacenter, peer, via string }

// service returns a service in the map, adding it if necessary.
func (m *mapper) service(name string) *mapped {
	s := m.services[identity.KeyOf(name)]
	if s == nil {
		s = &mapped{MeshService: &wire.MeshService{Name: name}, calls: map[call]*wire.MeshCall{}}
		m.services[identity.KeyOf(name)] = s
	}
	return s
}

// addInstances counts the instances of the services and gateways by their health, and adds the upstreams of the proxies.
func (m *mapper) addInstances(rows []*wire.CheckServiceNode) {
	all := make(wire.CheckServiceNodes, len(rows))
	for i, n := range rows {
		all[i] = *n
	}
	servicehealth.LinkProxies(all)
	for _, n := range all {
		if n.Service.Kind == wire.ServiceKindConnectProxy {
			m.addProxy(&n)
			continue
		}
		if n.Service.Service == wire.ConsulServiceName {
			continue
		}
		s := m.service(n.Service.Service)
		s.Kind = n.Service.Kind
		native := n.Service.Connect.Native
		s.in, s.Proxied, s.Transparent = s.in || native || s.Kind != wire.ServiceKindTypical, s.Proxied || native, s.Transparent || native
		s.Instances++
		s.count(servicehealth.StateOf(n.Checks))
	}
}

// count counts an instance that does not pass. Callers cannot reach one in maintenance, so it counts as critical.
func (s *mapped) count(state string) {
	switch state {
	case wire.HealthCritical, wire.HealthMaint:
		s.Critical++
	case wire.HealthWarning:
		s.Warning++
	}
}

// addProxy adds a proxy's upstreams.
func (m *mapper) addProxy(n *wire.CheckServiceNode) {
	proxy := &n.Service.Proxy
	if proxy.DestinationServiceName == "" {
		return
	}
	s := m.service(proxy.DestinationServiceName)
	s.in, s.Proxied = true, true
	if !s.Transparent && cmp.Or(string(proxy.Mode), m.defaultMode(s)) == "transparent" {
		s.Transparent = true
		m.addDefaults(s)
	}
	for i := range proxy.Upstreams {
		u := &proxy.Upstreams[i]
		if u.CentrallyConfigured { // a copy of what addDefaults reads, or the settings for all upstreams
			continue
		}
		m.connect(s, wire.MeshCall{
			To: u.DestinationName, Datacenter: u.Datacenter, Peer: u.DestinationPeer, Query: u.DestinationType == "prepared_query", Port: u.LocalBindPort, NamedPort: u.DestinationPort != "",
		})
	}
}

// defaultMode returns the proxy mode from the config entries. A registration that bypasses the agents does not include it.
func (m *mapper) defaultMode(s *mapped) string {
	if s.mode == nil {
		entries, mode := discoverychain.Entries(m.findEntry), ""
		if own := entries.Defaults(s.Name); own != nil && own.Mode != "" {
			mode = string(own.Mode)
		} else if all := entries.ProxyDefaults(); all != nil {
			mode = string(all.Mode)
		}
		s.mode = &mode
	}
	return *s.mode
}

// addDefaults adds the upstreams named in a service's service-defaults. Transparent proxies have them without registering them.
func (m *mapper) addDefaults(s *mapped) {
	defaults := discoverychain.Entries(m.findEntry).Defaults(s.Name)
	if defaults == nil || defaults.UpstreamConfig == nil {
		return
	}
	for _, u := range defaults.UpstreamConfig.Overrides {
		if u != nil && u.Name != "" && u.Name != wire.WildcardName {
			m.connect(s, wire.MeshCall{To: u.Name, Peer: u.Peer, Source: wire.MeshCallDefaults})
		}
	}
}

// addGateways adds the services behind gateways.
func (m *mapper) addGateways() {
	_, behind := m.AllGatewayServices(nil)
	for _, s := range behind {
		gateway := m.service(s.Gateway.Name)
		gateway.Kind = cmp.Or(gateway.Kind, s.GatewayKind)
		m.connect(gateway, wire.MeshCall{To: s.Service.Name, Port: s.Port, Source: wire.MeshCallGateway})
	}
	for name, service := range m.routedServices() {
		gateway := m.service(name)
		gateway.Kind = cmp.Or(gateway.Kind, wire.ServiceKindAPIGateway)
		m.connect(gateway, wire.MeshCall{To: service, Source: wire.MeshCallGateway})
	}
}

// addIntentions adds the connections of transparent proxies for intentions that name both services. A wildcard intention says
// nothing about a particular service.
func (m *mapper) addIntentions(entries []wire.ConfigEntry) {
	for _, i := range wire.IntentionsWhere(entries, func(from wire.IntentionSource) bool {
		source := m.services[identity.KeyOf(from.Name)]
		return from.Peer == "" && source != nil && source.Transparent
	}) {
		if to := m.services[identity.KeyOf(i.DestinationName)]; to != nil && i.DestinationName != wire.WildcardName && i.Action != "deny" {
			m.connect(m.service(i.SourceName), wire.MeshCall{To: to.Name, Source: wire.MeshCallIntention})
		}
	}
}

// connect adds a connection, or one for each target of its discovery chain.
func (m *mapper) connect(from *mapped, to wire.MeshCall) {
	from.in = true
	if to.Datacenter == m.datacenter {
		to.Datacenter = ""
	}
	if to.Query || to.Peer != "" || to.Datacenter != "" {
		from.add(to)
		return
	}
	targets := m.targetsOf(to.To)
	for _, t := range targets {
		one := to
		one.To, one.Peer = t.Service, t.Peer
		if t.Datacenter != m.datacenter {
			one.Datacenter = t.Datacenter
		}
		if !identity.Equal(t.Service, to.To) {
			one.Via = to.To
		}
		if one.Peer == "" && one.Datacenter == "" {
			end := m.service(t.Service)
			end.in, one.To = true, end.Name
		}
		from.add(one)
	}
}

func (s *mapped) add(to wire.MeshCall) {
	id := call{identity.Fold(to.To), to.Datacenter, to.Peer, identity.Fold(to.Via)}
	if s.calls[id] == nil {
		s.calls[id] = &to
		s.Calls = append(s.Calls, &to)
	}
	s.calls[id].NamedPort = s.calls[id].NamedPort || to.NamedPort
}

// targetsOf returns a service's chain targets. Without routing config entries, or if they are invalid, that is the service itself.
func (m *mapper) targetsOf(name string) []*wire.DiscoveryTarget {
	if targets, known := m.targets[identity.KeyOf(name)]; known {
		return targets
	}
	targets := []*wire.DiscoveryTarget{{Service: name, Datacenter: m.datacenter}}
	entries := discoverychain.Entries(m.findEntry)
	if entries.Router(name) != nil || entries.Splitter(name) != nil || entries.Resolver(name) != nil {
		if c, err := discoverychain.Compile(m.findEntry, discoverychain.Request{Service: name, Datacenter: m.datacenter}); err == nil {
			targets = nil
			for _, node := range slices.Sorted(maps.Keys(c.Nodes)) {
				if r := c.Nodes[node].Resolver; r != nil {
					targets = append(targets, c.Targets[r.Target])
				}
			}
		}
	}
	m.targets[identity.KeyOf(name)] = targets
	return targets
}

func (m *mapper) result() (found []*wire.MeshService, outside []string) {
	for _, s := range m.services {
		if !s.in {
			outside = append(outside, s.Name)
			continue
		}
		slices.SortFunc(s.Calls, func(a, b *wire.MeshCall) int {
			return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.Datacenter, b.Datacenter), cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Via, b.Via))
		})
		found = append(found, s.MeshService)
	}
	slices.SortFunc(found, func(a, b *wire.MeshService) int { return cmp.Compare(a.Name, b.Name) })
	return found, outside
}
