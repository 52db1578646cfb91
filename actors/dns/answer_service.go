package dns

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// service answers with the healthy instances of a service.
func (z *zone) service(q *query, l lookup) *response {
	registered := q.source.instances(q, l)
	q.trace.begin(registered)
	instances := q.trace.keep(healthy(registered, q.set.OnlyPassing), failingCheck)
	anyHealthy := len(instances) > 0
	if l.port != "" {
		instances = q.trace.keep(atPort(instances, l.port), because("it lacks the named port"))
	}
	instances = z.omitFailed(q, instances, omitted.Rule{OnlyPassing: q.set.OnlyPassing})
	switch {
	case len(instances) == 0:
		return z.noInstances(q, l, registered, anyHealthy)
	case l.srvOnly && q.qtype != dns.TypeSRV:
		return z.missing(q, true, onlySRV)
	}
	var weights []uint64
	if q.set.LocalityAware && z.locality != nil && l.peer == "" { // a peer's zone names are unrelated to ours
		instances, weights = closest(q, *z.locality, l.port, registered, instances)
		q.trace.keep(instances, q.unusable("other instances are closer (locality_aware_lookup)"))
	}
	if weights == nil && q.isWeighted() {
		weights = instanceWeights(q, instances)
	}
	return z.records(q, instances, weights, q.set.serviceTTL(l.name))
}

// omitFailed removes this datacenter's instances that the router has found to be down during an outage, unless the response would then be empty.
func (z *zone) omitFailed(q *query, instances []*wire.CheckServiceNode, rule omitted.Rule) []*wire.CheckServiceNode {
	if q.set.omitted == nil || len(*q.set.omitted) == 0 || q.datacenter != z.datacenter {
		return instances
	}
	rest := slices.DeleteFunc(slices.Clone(instances), func(inst *wire.CheckServiceNode) bool { return q.set.omitted.Omits(inst, rule) })
	if !slices.ContainsFunc(rest, func(inst *wire.CheckServiceNode) bool { return canAnswer(q, inst) }) {
		return instances
	}
	return q.trace.keep(rest, because("its agent has failed, or reports a failing check, while there is no leader"))
}

// portIndex returns the index of a named port in the service's Ports, or -1. A port without a number does not count.
func portIndex(s *wire.NodeService, name string) int {
	return slices.IndexFunc(s.Ports, func(p wire.ServicePort) bool { return p.Port != 0 && strings.EqualFold(p.Name, name) })
}

// atPort returns the instances that have a named port, as copies that have it as their Port.
func atPort(instances []*wire.CheckServiceNode, name string) (found []*wire.CheckServiceNode) {
	for _, inst := range instances {
		at := portIndex(inst.Service, name)
		if at < 0 {
			continue
		}
		service, port := *inst.Service, inst.Service.Ports[at]
		service.Port = port.Port
		if wan, ok := service.TaggedAddresses[wire.TaggedAddressWAN]; ok && !port.Default { // its port translates the default port
			service.TaggedAddresses = maps.Clone(service.TaggedAddresses)
			service.TaggedAddresses[wire.TaggedAddressWAN] = wire.ServiceAddress{Address: wan.Address}
		}
		found = append(found, &wire.CheckServiceNode{Node: inst.Node, Service: &service, Checks: inst.Checks})
	}
	return found
}

// noInstances answers a lookup that has left no instance. The name may still be the end of longer service names. That is so for _tcp
// and _tag in names of RFC 2782, and for the last labels of a tag with dots.
func (z *zone) noInstances(q *query, l lookup, registered wire.CheckServiceNodes, anyHealthy bool) *response {
	isSuffix, mayLackTags := strings.HasPrefix(l.name, "_"), l.hasTags()
	if !isSuffix && l.tag != "" {
		all, ok := q.source.instancesOfAnyTag(q, l)
		mayLackTags = !ok || len(all) > 0 || l.moreTags != ""
		isSuffix = slices.ContainsFunc(healthy(all, q.set.OnlyPassing), func(inst *wire.CheckServiceNode) bool {
			return slices.ContainsFunc(inst.Service.Tags, func(tag string) bool { return hasLabelSuffix(tag, l.tag) })
		})
	}
	switch {
	case anyHealthy && l.hasTags():
		return z.missing(q, isSuffix, reason{messages.DNSNoPort, "no healthy instance with " + l.tagWords() + " has the port " + shown(l.port)})
	case anyHealthy:
		return z.missing(q, isSuffix, reason{messages.DNSNoPort, "no healthy instance has the port " + shown(l.port)})
	case len(registered) > 0:
		return z.missing(q, isSuffix, unhealthy(l, registered))
	case mayLackTags:
		return z.missing(q, isSuffix, reason{messages.DNSNoTag, "no instance has " + l.tagWords()})
	default:
		return z.missing(q, isSuffix, unknown(l))
	}
}

// hasLabelSuffix reports whether name ends in the labels of suffix, with more labels in
// front of them.
func hasLabelSuffix(name, suffix string) bool {
	at := len(name) - len(suffix) - 1
	return at > 0 && name[at] == '.' && strings.EqualFold(name[at+1:], suffix)
}

// records answers with SRV records or with addresses, as the question asks. weights is nil, or holds each instance's
// relative chance to come first.
func (z *zone) records(q *query, instances []*wire.CheckServiceNode, weights []uint64, ttl uint32) *response {
	var r *response
	if q.qtype == dns.TypeSRV {
		r = z.srv(q, instances, weights, ttl)
	} else {
		r = z.addresses(q, instances, weights, ttl)
	}
	if q.trace != nil {
		q.traceAddresses(instances, r)
	}
	if len(r.answer) == 0 {
		return z.noData(q)
	}
	return r
}

// instances implements source.
func (localCatalog) instances(q *query, l lookup) wire.CheckServiceNodes {
	var found wire.CheckServiceNodes
	switch {
	case (l.kind == kindConnect || l.kind == kindIngress || l.kind == kindAPIGateway) && !q.allows(acl.ServiceRead(l.name)):
		// The instances have the names of the proxies and gateways.
	case l.kind == kindConnect:
		_, found = q.view.CheckConnectServiceNodes(q.deps.watch, l.name)
	case l.kind == kindIngress:
		_, found = q.view.CheckIngressServiceNodes(q.deps.watch, l.name)
	case l.kind == kindAPIGateway:
		_, found = q.view.CheckAPIGatewayNodes(q.deps.watch, l.name)
	case l.hasTags():
		_, found = q.view.CheckServiceTagNodes(q.deps.watch, l.name, l.appendTags(make([]string, 0, 1)))
	default:
		_, found = q.view.CheckServiceNodes(q.deps.watch, l.name)
	}
	return q.visible(found)
}

// instancesOfAnyTag implements source.
func (s localCatalog) instancesOfAnyTag(q *query, l lookup) (wire.CheckServiceNodes, bool) {
	l.tag = ""
	return s.instances(q, l), true
}

// healthy returns the instances without a critical check. With onlyPassing, it also
// leaves out those with a warning.
func healthy(all wire.CheckServiceNodes, onlyPassing bool) []*wire.CheckServiceNode {
	filter := wire.HealthFilterNotCritical
	if onlyPassing {
		filter = wire.HealthFilterPassing
	}
	result := make([]*wire.CheckServiceNode, 0, len(all))
	for i := range all {
		if filter.Allows(all[i].Checks) {
			result = append(result, &all[i])
		}
	}
	return result
}

// addresses answers with the distinct addresses of instances, or with one CNAME if no
// instance has an address. An address has the total weight of its instances.
func (z *zone) addresses(q *query, instances []*wire.CheckServiceNode, weights []uint64, ttl uint32) *response {
	r := &response{answer: make([]dns.RR, 0, len(instances)), selectable: true, limit: q.set.ARecordLimit}
	answerOf := make(map[netip.Addr]int, len(instances))
	var hosts []string
	var hostWeights []uint64
	for i, inst := range instances {
		host := instanceHost(q, inst)
		addr, ok := parseAddr(host)
		if !ok {
			hostWeights = addWeight(hostWeights, len(hosts), weights, i)
			hosts = append(hosts, host)
		}
		if !ok || !wantsAddress(q.qtype, addr) {
			continue
		}
		at, dup := answerOf[addr]
		if !dup {
			at = len(r.answer)
			answerOf[addr] = at
			r.answer = append(r.answer, addressRecord(q.name, addr, ttl))
		}
		r.weights = addWeight(r.weights, at, weights, i)
	}
	if len(r.answer) == 0 {
		return z.randomCNAME(q, hosts, hostWeights, ttl)
	}
	return r
}

// randomCNAME answers with a CNAME to a random host. weights is nil, or holds a weight for each host.
func (z *zone) randomCNAME(q *query, hosts []string, weights []uint64, ttl uint32) *response {
	switch len(hosts) {
	case 0:
		return &response{}
	case 1:
		return &response{answer: z.cname(q, hosts[0], ttl)}
	default:
		q.deps.uncacheable = true // the next query gets a different one
		return &response{answer: z.cname(q, hosts[randomIndex(len(hosts), weights, q.intn)], ttl)}
	}
}

// instanceHost returns the address or host name of an instance: its own, else that of its
// node. A service whose address is the name in the question also has that of its node;
// otherwise the answer would be a CNAME to itself.
func instanceHost(q *query, inst *wire.CheckServiceNode) string {
	host := serviceHost(q, inst.Service)
	if host == "" || strings.EqualFold(dns.Fqdn(host), q.name) {
		return nodeHost(q, inst.Node)
	}
	return host
}

// serviceHost returns a service's own address or host name: the one for the IP version of
// the question if there is one, else the default. It is empty if the service has none.
func serviceHost(q *query, s *wire.NodeService) string {
	return chooseHost(q, s.Address, func(tag string) string { return s.TaggedAddresses[tag].Address })
}

// servicePort returns the port of a service for its SRV record.
func servicePort(q *query, s *wire.NodeService) uint16 {
	if at := s.TaggedAddresses[wire.TaggedAddressWAN]; q.wan && at.Port != 0 {
		return validPort(at.Port)
	}
	return validPort(s.DefaultPort())
}

// srvKey identifies an SRV record. Instances with the same key have only one.
type srvKey struct {
	node, address string
	port          int
}

// srv answers with the host and port of each instance. The additional section has the
// addresses of the hosts, and the metadata of the node once for each instance, as in
// Consul.
func (z *zone) srv(q *query, instances []*wire.CheckServiceNode, weights []uint64, ttl uint32) *response {
	n := len(instances)
	r := &response{answer: make([]dns.RR, 0, n), targets: make([][]dns.RR, 0, n), selectable: true}
	seen := make(map[srvKey]struct{}, n)
	hosts := make(map[string][]dns.RR, n)
	described := make(map[string]bool, n) // nodes whose metadata is in the response
	for i, inst := range instances {
		key := srvKey{inst.Node.Node, serviceHost(q, inst.Service), inst.Service.DefaultPort()}
		if _, dup := seen[key]; dup {
			continue
		}
		seen[key] = struct{}{}
		target, addr := z.srvTarget(q, inst)
		if target == "" {
			continue
		}
		r.weights = addWeight(r.weights, len(r.answer), weights, i)
		r.answer = append(r.answer, &dns.SRV{
			Hdr:      header(q.name, dns.TypeSRV, ttl),
			Priority: 1,
			Weight:   weight(inst),
			Port:     servicePort(q, inst.Service),
			Target:   target,
		})
		records, known := hosts[target]
		if !known {
			records = z.hostRecords(q, target, addr, ttl)
			hosts[target] = records
		}
		r.targets = append(r.targets, records)
		if q.set.NodeMetaTXT && !described[inst.Node.Node] {
			described[inst.Node.Node] = true
			if name, ok := nodeName(inst.Node.Node, placeOf(q, inst.Node), q.domain); ok {
				r.meta = append(r.meta, metaRecords(name, inst.Node, ttl)...)
			}
		}
	}
	return r
}

// placeOf returns the labels that say where a node is: in a datacenter, or at a cluster peer.
func placeOf(q *query, n *wire.Node) string {
	if n.PeerName != "" {
		return n.PeerName + ".peer"
	}
	return q.datacenter
}

// hostRecords returns the address records for the target of an SRV record. If addr is not
// valid, the target is a host name that must be resolved.
func (z *zone) hostRecords(q *query, target string, addr netip.Addr, ttl uint32) []dns.RR {
	if addr.IsValid() {
		return []dns.RR{addressRecord(target, addr, ttl)}
	}
	return z.followCNAME(q, target, ttl)
}

// srvTarget returns the host that an SRV record names, and its address if that is known.
// The host is the node. It is a name that contains the address if the service has its own
// address, or if the node's name cannot be part of a DNS name. The host is empty if the
// instance has no usable address.
func (z *zone) srvTarget(q *query, inst *wire.CheckServiceNode) (string, netip.Addr) {
	host := instanceHost(q, inst)
	addr, ok := parseAddr(host)
	if !ok {
		name, ok := domainName(host)
		if !ok {
			return "", netip.Addr{}
		}
		return name, netip.Addr{}
	}
	if own := serviceHost(q, inst.Service); own == "" || host != own {
		if name, ok := nodeName(inst.Node.Node, placeOf(q, inst.Node), q.domain); ok {
			return name, addr
		}
	}
	return addrName(addr, q.datacenter, q.domain), addr
}

// weight returns the weight of an instance, which depends on whether a check warns.
func weight(inst *wire.CheckServiceNode) uint16 {
	w := wire.Weights{Passing: 1, Warning: 1}
	if inst.Service.Weights != nil {
		w = *inst.Service.Weights
	}
	for _, check := range inst.Checks {
		if check.Status == wire.HealthWarning {
			return clampUint16(w.Warning)
		}
	}
	return clampUint16(w.Passing)
}

func clampUint16(n int) uint16 { return uint16(min(max(n, 0), math.MaxUint16)) }

// validPort returns the port for an SRV record, or 0 if n is not a port.
func validPort(n int) uint16 {
	if n < 0 || n > math.MaxUint16 {
		return 0
	}
	return uint16(n)
}
