package servicehealth

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Summary is a service in /v1/internal/ui/services?health. It determines each instance's state without the many passing checks.
type Summary struct {
	wire.ListedService
	// Listed is set if the service appears in lists. As in Consul, mesh proxies do not, unless one fails that has no instance behind it.
	Listed bool `json:",omitempty"`
	// Failing maps a node to the instances whose own checks or proxies do not pass, each represented by those checks.
	Failing map[string][]wire.HealthChecks `json:",omitempty"`
	// NodeChecks maps a node to its failing checks. Only one of the node's services has them, because their output can be large.
	NodeChecks map[string]wire.HealthChecks `json:",omitempty"`

	nodes map[string]wire.HealthChecks // the NodeChecks of all services
}

// Summaries is the whole response. Its services share their nodes' checks, so they must be decoded through this type.
type Summaries []*Summary

// UnmarshalJSON implements json.Unmarshaler.
func (all *Summaries) UnmarshalJSON(data []byte) error {
	err := json.Unmarshal(data, (*[]*Summary)(all))
	if err != nil {
		return err
	}
	nodes := map[string]wire.HealthChecks{}
	for _, s := range *all {
		maps.Copy(nodes, s.NodeChecks)
		s.nodes = nodes
	}
	return nil
}

// Summarize returns the services of a datacenter's instances, sorted by name. It does not modify its arguments.
func Summarize(instances wire.CheckServiceNodes, gateways []*wire.GatewayService) (all Summaries) {
	instances = withOneSpelling(instances)
	byName, nodes := map[string]*Summary{}, map[string]wire.HealthChecks{}
	for _, s := range wire.ListServices(instances, gateways) {
		byName[s.Name] = &Summary{
			ListedService: *s, Listed: s.InstanceCount == 0,
			Failing: map[string][]wire.HealthChecks{}, NodeChecks: map[string]wire.HealthChecks{}, nodes: nodes,
		}
		all = append(all, byName[s.Name])
	}
	for _, orphan := range LinkProxies(instances) {
		byName[orphan.Service.Service].Listed = true
	}
	for _, n := range instances {
		s := byName[n.Service.Service]
		s.Listed = s.Listed || n.Service.Kind != wire.ServiceKindConnectProxy
		s.addFailing(n.Node.Node, n.Checks)
	}
	return all
}

// addFailing records the checks of one instance that do not pass.
func (s *Summary) addFailing(node string, checks wire.HealthChecks) {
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
		s.Failing[node] = append(s.Failing[node], own)
	}
	if ofNode != nil && s.nodes[node] == nil {
		s.nodes[node], s.NodeChecks[node] = ofNode, ofNode
	}
}

// LinkProxies is AddProxyChecks for one list that contains both instances and proxies.
func LinkProxies(instances wire.CheckServiceNodes) (orphans []*wire.CheckServiceNode) {
	all := make([]*wire.CheckServiceNode, len(instances))
	for i := range instances {
		all[i] = &instances[i]
	}
	return AddProxyChecks(all, all)
}

// withOneSpelling returns a copy in which service names that differ only in case are equal, as they are for a lookup by name.
func withOneSpelling(instances wire.CheckServiceNodes) wire.CheckServiceNodes {
	names := map[string]string{}
	for _, n := range instances {
		key := identity.Fold(n.Service.Service)
		names[key] = max(names[key], n.Service.Service) // prefers lower case
	}
	spell := func(name string) string { return cmp.Or(names[identity.Fold(name)], name) }
	instances = slices.Clone(instances)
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
