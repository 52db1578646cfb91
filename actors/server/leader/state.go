package leader

import (
	"maps"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// catalogNode is the part of a catalog node that membership determines.
type catalogNode struct {
	node   *wire.Node        // nil if the node does not exist
	serf   *wire.HealthCheck // its serfHealth check, or nil
	consul *wire.NodeService // its service "consul", or nil
}

// change is one write that reconciles the catalog with the members. Exactly one of the
// requests is set.
type change struct {
	register   *wire.RegisterRequest
	deregister *wire.DeregisterRequest
	check      *wire.HealthCheck // of an existing node
	logLine    string            // logged before the write
	failed     string            // the member whose failure is the reason for the write, if any
	leftID     string            // the node ID of the member whose leave is the reason, if any
	doubtful   string            // that member, if it is a client agent that would have deregistered itself
	partial    bool              // another reconciliation must follow
}

// reconciler compares members with the catalog. It has the name and datacenter of this
// server, which is the leader.
type reconciler struct {
	name       string
	datacenter string
}

// reconcileMember compares a member with its node in the catalog and returns the
// necessary write, or nil.
//
// The serfHealth check of the node passes while the member is alive, and is critical
// after the member has failed. When the member has left, the node is deregistered. See
// https://developer.hashicorp.com/consul/docs/concept/gossip and the page "Run the
// Agent".
func (s reconciler) reconcileMember(m messages.Member, stored catalogNode) *change {
	switch m.Status {
	case messages.MemberAlive:
		return s.alive(m, stored)
	case messages.MemberFailed:
		return s.failed(m, stored)
	case messages.MemberLeft:
		return s.left(m, stored)
	default: // leaving: the next status decides
		return nil
	}
}

// replaceNode returns the write that deregisters a node whose name now belongs to a
// member with another node ID, or nil. This happens when an agent has lost its data
// directory, or when the state of another cluster was restored. While the old node counts
// as healthy, the catalog refuses every registration of the new one.
func (s reconciler) replaceNode(m messages.Member, stored catalogNode) *change {
	id := m.Tags["id"]
	if m.Status != messages.MemberAlive || id == "" || stored.node == nil || stored.node.ID == "" || identity.Equal(stored.node.ID, id) {
		return nil
	}
	return &change{
		deregister: &wire.DeregisterRequest{Datacenter: s.datacenter, Node: m.Name},
		logLine: "member '" + m.Name + "' has the node ID " + id + ", but the catalog has " + stored.node.ID +
			" under its name, deregistering the old node",
	}
}

// catalogTags lists the tags of a client agent that a reconciliation reads.
var catalogTags = []string{"role", "dc", "id", healthtag.Name, messages.ReturnsTag}

// sameForCatalog reports whether the updated members are client agents that are reconciled in the same way in both views.
func sameForCatalog(updated []messages.Member, was, is *messages.PoolView) bool {
	return was != nil && len(updated) > 0 && !slices.ContainsFunc(updated, func(m messages.Member) bool {
		a, _ := was.Member(m.Name)
		b, _ := is.Member(m.Name)
		differs := func(tag string) bool { return a.Tags[tag] != b.Tags[tag] }
		return b.Tags["role"] != "node" || a.Status != b.Status || a.Addr != b.Addr || slices.ContainsFunc(catalogTags, differs)
	})
}

// aliveByID returns the names of the alive members by node ID in lower case.
func aliveByID(members []messages.Member) map[string]string {
	names := make(map[string]string, len(members))
	for _, m := range members {
		if id := m.Tags["id"]; m.Status == messages.MemberAlive && id != "" {
			names[identity.Fold(id)] = m.Name
		}
	}
	return names
}

// nameOwner returns the name of another alive member that already has the name of m in
// the catalog. Gossip distinguishes names that differ only in case, the catalog does not.
// The member that registered first keeps the name.
func nameOwner(m messages.Member, stored catalogNode, alive map[string]string) (name string, ok bool) {
	if stored.node == nil || stored.node.ID == "" || identity.Equal(stored.node.ID, m.Tags["id"]) {
		return "", false
	}
	name, ok = alive[identity.Fold(stored.node.ID)]
	return name, ok && identity.Equal(name, m.Name)
}

func (s reconciler) alive(m messages.Member, stored catalogNode) *change {
	if stored.node == nil && m.Tags[messages.ReturnsTag] != "" { // it has deregistered itself
		return nil
	}
	service := s.service(m)
	if stored.node != nil &&
		stored.serf != nil && stored.serf.Status == wire.HealthPassing && stored.serf.Output == wire.SerfCheckAliveOutput &&
		(service == nil || sameService(stored.consul, service)) {
		return nil
	}
	return &change{register: s.registration(m, service), logLine: "member '" + m.Name + "' joined, marking health alive"}
}

// failed marks the node of a failed member as critical. It does not register a missing
// node: the agent may be alive under another name, and a registration with its node ID
// would rename that node.
func (s reconciler) failed(m messages.Member, stored catalogNode) *change {
	if stored.node == nil || stored.serf != nil && stored.serf.Status == wire.HealthCritical {
		return nil
	}
	return &change{
		check:   critical(stored.node),
		failed:  m.Name,
		logLine: "member '" + m.Name + "' failed, marking health critical",
	}
}

// critical returns the serfHealth check of a failed node. It must not be written as a registration: the agent may take a new name while
// the leader confirms the failure, and a registration would rename the node back and delete its services.
func critical(node *wire.Node) *wire.HealthCheck {
	return serfHealth(node.Node, wire.HealthCritical, wire.SerfCheckFailedOutput)
}

func (s reconciler) left(m messages.Member, stored catalogNode) *change {
	if m.Name == s.name || stored.node == nil {
		return nil // a leader does not deregister itself; the next leader does
	}
	c := &change{
		deregister: &wire.DeregisterRequest{Datacenter: s.datacenter, Node: m.Name},
		logLine:    "member '" + m.Name + "' left, deregistering",
	}
	// Consul's client agents lack the tag. They rely on the leader, and keep running for seconds after their leave.
	if m.Tags["role"] == "node" && m.Tags[messages.ClusterTag] != "" && stored.serf != nil && stored.serf.Status == wire.HealthPassing {
		c.doubtful = m.Name
	}
	return c
}

// foreign removes the service "consul" of another cluster's server, which may have been registered before it had a cluster ID.
func (s reconciler) foreign(m messages.Member, stored catalogNode) []*change {
	if stored.consul == nil {
		return nil
	}
	return []*change{{
		deregister: &wire.DeregisterRequest{Datacenter: s.datacenter, Node: m.Name, ServiceID: wire.ConsulServiceID},
		logLine:    "member '" + m.Name + "' belongs to another cluster, deregistering its service 'consul'",
	}}
}

func (s reconciler) registration(m messages.Member, service *wire.NodeService) *wire.RegisterRequest {
	return &wire.RegisterRequest{
		Datacenter: s.datacenter,
		Node:       m.Name,
		ID:         m.Tags["id"],
		Address:    m.Addr.String(),
		Service:    service,
		Check:      serfHealth(m.Name, wire.HealthPassing, wire.SerfCheckAliveOutput),
		// An existing node writes its own addresses and metadata, also after it has
		// moved. The copy that was read here may be older than the node's latest write.
		SkipNodeUpdate: true,
	}
}

// serfHealth returns the check of a node that shows the status of its member.
func serfHealth(node, status, output string) *wire.HealthCheck {
	return &wire.HealthCheck{Node: node, CheckID: wire.SerfCheckID, Name: wire.SerfCheckName, Status: status, Output: output}
}

// service returns the service "consul" of a server, or nil for a client.
func (s reconciler) service(m messages.Member) *wire.NodeService {
	server, ok := m.Server()
	if !ok {
		return nil
	}
	meta := map[string]string{
		"version":               server.Version,
		"raft_version":          strconv.Itoa(server.RaftVsn),
		"serf_protocol_current": strconv.Itoa(int(m.ProtocolCur)),
		"serf_protocol_min":     strconv.Itoa(int(m.ProtocolMin)),
		"serf_protocol_max":     strconv.Itoa(int(m.ProtocolMax)),
		"non_voter":             strconv.FormatBool(server.NonVoter),
		"read_replica":          strconv.FormatBool(server.NonVoter),
	}
	if p := m.Tags["grpc_port"]; p != "" {
		meta["grpc_port"] = p
	}
	if p := m.Tags["grpc_tls_port"]; p != "" {
		meta["grpc_tls_port"] = p
	}
	return &wire.NodeService{
		ID:      wire.ConsulServiceID,
		Service: wire.ConsulServiceName,
		Port:    int(server.Addr.Port()),
		Weights: &wire.Weights{Passing: 1, Warning: 1},
		Meta:    meta,
	}
}

func sameService(a, b *wire.NodeService) bool {
	return a != nil && a.Service == b.Service && a.Port == b.Port && a.Address == b.Address &&
		maps.Equal(a.Meta, b.Meta) && slices.Equal(a.Tags, b.Tags)
}

// serverChanges returns the servers among the members that have joined or gone, and
// updates known. A server that is in both pools counts once.
func serverChanges(known map[string]messages.Server, members []messages.Member) (changed []messages.Server) {
	for _, m := range members {
		s, ok := m.Server()
		if !ok {
			continue
		}
		key := s.Name + "." + s.Datacenter
		before, was := known[key]
		switch {
		case s.Status == messages.MemberAlive && (!was || before.Addr != s.Addr):
			known[key] = s
			changed = append(changed, s)
		case s.Status != messages.MemberAlive && was:
			delete(known, key)
			changed = append(changed, s)
		}
	}
	return changed
}
