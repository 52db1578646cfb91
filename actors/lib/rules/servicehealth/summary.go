package servicehealth

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Summary is a service in /v1/internal/ui/services?health, with access to the checks of its nodes.
type Summary struct {
	wire.BriefService

	nodes map[string]wire.HealthChecks // the NodeChecks of all services
}

// Summaries is the whole response. Its services share their nodes' checks, so they must be decoded through this type.
type Summaries []*Summary

// UnmarshalJSONFrom implements jsonv2.UnmarshalerFrom.
func (all *Summaries) UnmarshalJSONFrom(in *jsontext.Decoder) error {
	// The options save a pass over the input, and a second lookup of each field that Summary omits.
	err := jsonv2.UnmarshalDecode(in, (*[]*Summary)(all), json.ReportErrorsWithLegacySemantics(false), jsonv2.MatchCaseInsensitiveNames(false))
	if err != nil {
		return err
	}
	all.shareNodeChecks()
	return nil
}

func (all Summaries) shareNodeChecks() {
	nodes := map[string]wire.HealthChecks{}
	for _, s := range all {
		maps.Copy(nodes, s.NodeChecks)
		s.nodes = nodes
	}
}

// ListDump returns the services of /v1/internal/ui/services. It summarizes the dump's instances, unless a server has already done so.
func ListDump(dump *wire.IndexedNodesWithGateways, withHealth bool) (list []wire.ListedHealth) {
	var plain []*wire.ListedService
	switch {
	case len(dump.Summaries) > 0:
		return dump.Summaries
	case len(dump.Nodes) > 0 && dump.Nodes[0].Service.PeerName != "": // the request names a peer
		plain = wire.ListImported(dump.Nodes)
	case withHealth:
		return listHealth(dump.Nodes, dump.Gateways)
	default:
		plain = append(wire.ListServices(dump.Nodes, dump.Gateways), wire.ListImported(dump.ImportedNodes)...)
	}
	list = make([]wire.ListedHealth, len(plain))
	for i, s := range plain {
		list[i].ListedService = *s
	}
	return list
}

// ListBriefs is ListDump in the brief form.
func ListBriefs(dump *wire.IndexedNodesWithGateways, withHealth bool) []wire.BriefService {
	full := ListDump(dump, withHealth) // empty if a server has sent Briefs
	list := append(make([]wire.BriefService, 0, len(dump.Briefs)+len(full)), dump.Briefs...)
	for i := range full {
		list = append(list, full[i].Brief())
	}
	return list
}

// Summarize returns the services of a datacenter's instances, sorted by name. It does not modify its arguments.
func Summarize(instances wire.CheckServiceNodes, gateways []*wire.GatewayService) (all Summaries) {
	for _, s := range listHealth(instances, gateways) {
		all = append(all, &Summary{BriefService: s.Brief()})
	}
	all.shareNodeChecks()
	return all
}

func listHealth(instances wire.CheckServiceNodes, gateways []*wire.GatewayService) []wire.ListedHealth {
	instances = withOneSpelling(instances)
	plain := wire.ListServices(instances, gateways)
	all, byName := make([]wire.ListedHealth, len(plain)), make(map[string]*wire.ListedHealth, len(plain))
	for i, s := range plain {
		all[i].ListedService, all[i].Listed, byName[s.Name] = *s, s.InstanceCount == 0, &all[i]
	}
	for _, orphan := range AddProxyChecks(pointersTo(instances), failingByNode(instances)) {
		byName[orphan.Service.Service].Listed = true
	}
	for _, n := range instances {
		if n.Service.Kind != wire.ServiceKindConnectProxy {
			byName[n.Service.Service].Listed = true
		}
	}
	recorded := map[string]bool{}
	for _, n := range failingByNode(instances) {
		addFailing(byName[n.Service.Service], n.Node.Node, n.Checks, recorded)
	}
	return all
}

// failingByNode returns the instances with a check that does not pass, sorted by node and ID.
func failingByNode(instances wire.CheckServiceNodes) []*wire.CheckServiceNode {
	failing := slices.DeleteFunc(pointersTo(instances), func(n *wire.CheckServiceNode) bool { return Reason(n.Checks) == nil })
	slices.SortStableFunc(failing, func(a, b *wire.CheckServiceNode) int {
		x, y := KeyOf(a), KeyOf(b)
		return cmp.Or(cmp.Compare(x.node, y.node), cmp.Compare(x.id, y.id))
	})
	return failing
}

// addFailing records the checks of one instance that do not pass. recorded holds the nodes whose own checks a service already has.
func addFailing(s *wire.ListedHealth, node string, checks wire.HealthChecks, recorded map[string]bool) {
	var own, ofNode wire.HealthChecks
	for _, c := range checks {
		switch {
		case c.Status == wire.HealthPassing:
		case c.ServiceID == "":
			ofNode = append(ofNode, c)
		default:
			own = append(own, c)
		}
	}
	if own != nil {
		s.Failing = with(s.Failing, node, append(s.Failing[node], own))
	}
	if ofNode != nil && !recorded[node] {
		s.NodeChecks, recorded[node] = with(s.NodeChecks, node, ofNode), true
	}
}

// with sets a key in a map that may be nil.
func with[V any](m map[string]V, key string, value V) map[string]V {
	if m == nil {
		return map[string]V{key: value}
	}
	m[key] = value
	return m
}

// LinkProxies is AddProxyChecks for one list that contains both instances and proxies.
func LinkProxies(instances wire.CheckServiceNodes) (orphans []*wire.CheckServiceNode) {
	all := pointersTo(instances)
	return AddProxyChecks(all, all)
}

func pointersTo(instances wire.CheckServiceNodes) []*wire.CheckServiceNode {
	all := make([]*wire.CheckServiceNode, len(instances))
	for i := range instances {
		all[i] = &instances[i]
	}
	return all
}

// withOneSpelling returns a copy in which service names that differ only in case are equal, as they are for a lookup by name.
func withOneSpelling(instances wire.CheckServiceNodes) wire.CheckServiceNodes {
	instances = slices.Clone(instances)
	if !slices.ContainsFunc(instances, hasUpperCase) {
		return instances
	}
	names := map[string]string{}
	for _, n := range instances {
		key := identity.Fold(n.Service.Service)
		names[key] = max(names[key], n.Service.Service) // prefers lower case
	}
	spell := func(name string) string { return cmp.Or(names[identity.Fold(name)], name) }
	for i, n := range instances {
		name, destination := spell(n.Service.Service), spell(n.Service.Proxy.DestinationServiceName)
		if name != n.Service.Service || destination != n.Service.Proxy.DestinationServiceName {
			renamed := *n.Service
			renamed.Service, renamed.Proxy.DestinationServiceName = name, destination
			instances[i].Service = &renamed
		}
	}
	return instances
}

func hasUpperCase(n wire.CheckServiceNode) bool {
	name, destination := n.Service.Service, n.Service.Proxy.DestinationServiceName
	return identity.Fold(name) != name || identity.Fold(destination) != destination
}

// InstanceChecks returns the failing checks of each instance, in the order of Nodes.
func (s *Summary) InstanceChecks() []wire.HealthChecks {
	all := make([]wire.HealthChecks, len(s.Nodes))
	for i, node := range s.Nodes {
		if i == 0 || s.Nodes[i-1] != node { // they are sorted
			copy(all[i:], s.Failing[node])
		}
		all[i] = slices.Concat(s.nodes[node], all[i])
	}
	return all
}

// InstancesOn returns a node's instances, each with the node's checks and its own.
func InstancesOn(n *wire.NodeInfo) (all wire.CheckServiceNodes) {
	node, checks := &wire.Node{Node: n.Node}, map[string]wire.HealthChecks{}
	for _, c := range n.Checks {
		id := identity.Fold(c.ServiceID)
		checks[id] = append(checks[id], c)
	}
	for _, s := range n.Services {
		all = append(all, wire.CheckServiceNode{Node: node, Service: s, Checks: slices.Concat(checks[""], checks[identity.Fold(s.ID)])})
	}
	return all
}
