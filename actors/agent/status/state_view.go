package status

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/actors/lib/util/agentversion"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// view is one agent's knowledge of its datacenter at one moment.
type view struct {
	now              time.Time
	self, datacenter string
	own              []statusrpc.Condition
	members          []messages.Member  // sorted by name
	failures         map[string]failure // by member name
	routes           *messages.Routes
	backups          backups
	serversSilent    bool
	excluded         bool // see statusrpc.TakeSnapshot

	raft        *raftView             // nil on a client agent
	reports     *reports              // nil except on the leader
	autopilot   *wire.AutopilotState  // nil except on the leader
	failedNodes []*wire.Node          // according to the catalog; nil except on the leader
	mesh        []statusrpc.Condition // of peerings and gateway routes; nil except on the leader
	minimums    []statusrpc.Condition // of services with min-instances; nil except on the leader
	hasServices func(string) bool     // reports whether a node has any service but consul; nil except on the leader
	unenrolled  func(string) bool     // nil except on a secure server

	liveIDs map[string]bool // the node IDs of the live members
	result  statusrpc.Snapshot
}

// failure is the moment at which gossip marked a member as failed.
type failure struct {
	at     time.Time
	voters int // in the peer set at that time
}

type raftView struct {
	leaderID    string
	peers       []messages.RaftServer
	whyNoLeader string
	lastContact time.Time

	awaitsRestore bool
}

func (v *view) compile() *statusrpc.Snapshot {
	v.result.Status = statusrpc.Status{Datacenter: v.datacenter, Source: v.self}
	if !v.backups.latest.IsZero() {
		v.result.Status.LastBackup = &v.backups.latest
	}
	if !v.backups.stored.IsZero() {
		v.result.Status.LastStored = &v.backups.stored
	}
	v.addMembers()
	if v.raft != nil {
		v.addPeers()
		v.addForgotten()
		v.addTolerance()
		if v.raft.awaitsRestore {
			v.add("", statusrpc.Condition{Cause: condition.AwaitingRestore})
		}
	}
	if v.reports != nil {
		v.addDisagreements()
	}
	v.addCoverage()
	for dc, failed := range v.routes.Failed {
		if dc != v.datacenter && len(failed) > 0 && len(v.routes.Servers[dc]) == 0 {
			v.add("", statusrpc.Condition{Cause: condition.DatacenterUnreachable, Subject: dc})
		}
	}
	for _, c := range slices.Concat(v.mesh, v.minimums) {
		if v.now.Sub(c.Since) >= condition.Lookup(c.Cause).After {
			v.add("", condition.Sanitize(c))
		}
	}
	v.result.Conditions = rootCauses(v.result.Conditions)
	return &v.result
}

// add records the conditions that a node has reported, or that this agent has derived about it.
func (v *view) add(node string, conditions ...statusrpc.Condition) {
	for _, c := range conditions {
		n := statusrpc.NodeCondition{Node: node, Condition: c}
		if c.Peer != "" {
			n.Node, n.ReportedBy, n.Peer = c.Peer, node, ""
			if slices.Contains(condition.Lookup(c.Cause).Explains, condition.AgentFailed) {
				n.Node = cmp.Or(v.failedAt(c.Peer), c.Peer)
			}
		}
		if m, known := (&messages.PoolView{Members: v.members}).Member(n.Node); known {
			n.Address, n.Unenrolled = m.Addr, v.unenrolled != nil && n.Node != v.self && v.unenrolled(n.Node)
		} else if peer, err := netip.ParseAddrPort(n.Node); err == nil { // see addPeers
			n.Address = peer.Addr()
		}
		v.result.Conditions = append(v.result.Conditions, n)
	}
}

// failedAt returns the name of the failed member at an IP address, or "" if there is none or it shares the address.
func (v *view) failedAt(address string) (name string) {
	addr, _ := netip.ParseAddr(address) // a name matches no member's address
	for _, m := range v.members {
		if m.Addr != addr || m.Status == messages.MemberLeft {
			continue
		}
		if name != "" || m.Status != messages.MemberFailed {
			return ""
		}
		name = m.Name
	}
	return name
}

func (v *view) addMembers() {
	status, versions := &v.result.Status, map[string]int{}
	v.add(v.self, v.own...)
	v.liveIDs = map[string]bool{}
	for _, m := range v.members {
		if id := m.Tags["id"]; id != "" && m.Status == messages.MemberAlive {
			v.liveIDs[id] = true
		}
	}
	for _, m := range v.members {
		if m.Status == messages.MemberLeft {
			continue
		}
		status.Agents++
		versions[agentversion.Of(m.Tags[messages.VersionTag], m.Tags["build"])]++
		if m.Name != v.self {
			v.addMember(m)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(versions)) {
		status.Versions = append(status.Versions, statusrpc.Version{Version: version, Agents: versions[version]})
	}
}

// addMember also uses a failed member's report, because RPC may work while gossip does not.
func (v *view) addMember(m messages.Member) {
	var reported []statusrpc.Condition
	if v.reports != nil {
		reported = v.reports.byNode[m.Name].conditions
	}
	v.add(m.Name, reported...)
	if m.Status == messages.MemberFailed {
		if slices.ContainsFunc(v.own, func(c statusrpc.Condition) bool { return c.Cause == condition.GossipBlocked }) {
			return // every member looks failed from here
		}
		if v.isReplaced(m) {
			return
		}
		cause := condition.AgentFailed
		if s, server := m.Server(); server {
			cause = condition.ServerFailed
			if v.replicates(s.ID) && v.now.Sub(v.failures[m.Name].at) >= condition.Lookup(condition.GossipBlocked).After {
				cause = condition.GossipBlocked
			}
		} else if m.Tags[enroll.EphemeralTag] != "" {
			cause = condition.EphemeralFailed
		}
		v.add(m.Name, statusrpc.Condition{Cause: cause, Detail: "no gossip from " + m.Addr.String(), Since: v.failures[m.Name].at})
		return
	}
	for _, c := range decodeTag(m.Tags[tagName]) {
		if !slices.ContainsFunc(reported, func(r statusrpc.Condition) bool { return r.Cause == c.Cause && r.Peer == "" }) {
			v.add(m.Name, c)
		}
	}
}

// isReplaced reports whether the cluster is complete without a failed member: it runs under a new name, or it was a voter, and the leader
// has removed it without tolerating fewer failures than before. A secure cluster must still revoke its credentials. Servers without a vote
// are removed even without a replacement.
func (v *view) isReplaced(m messages.Member) bool {
	s, server := m.Server()
	switch pilot := v.autopilot; {
	case pilot == nil || v.unenrolled != nil || v.hasServices == nil || v.hasServices(m.Name):
		return false
	case !server || pilot.Servers[s.ID] != nil:
		return v.liveIDs[m.Tags["id"]]
	default:
		before := (v.failures[m.Name].voters - 1) | 1 // an even number tolerates no more failures than one less
		return !s.NonVoter && len(pilot.RedundancyZones) == 0 && pilot.Upgrade == nil && len(pilot.Voters) >= max(before, peerset.Complete(s.Expect))
	}
}

// replicates reports whether the leader's autopilot finds a server healthy. That overrules gossip, but can be two seconds old.
func (v *view) replicates(id string) bool {
	return v.autopilot != nil && v.autopilot.Servers[id] != nil && v.autopilot.Servers[id].Health.Healthy
}

// gossipBlocked reports whether gossip considers a majority of the voters failed. While there is a leader, that cannot be true.
func gossipBlocked(members []messages.Member, peers []messages.RaftServer) bool {
	servers, voters, failed := serversByID(members), 0, 0
	for _, p := range peers {
		if p.Voter {
			if voters++; servers[p.ID].Status == messages.MemberFailed {
				failed++
			}
		}
	}
	return failed > voters/2
}

// serversByID prefers the live member, because a renamed server is also listed as failed.
func serversByID(members []messages.Member) map[string]messages.Member {
	servers := map[string]messages.Member{}
	for _, m := range members {
		if s, ok := m.Server(); ok && servers[s.ID].Status != messages.MemberAlive {
			servers[s.ID] = m
		}
	}
	return servers
}

func (v *view) addPeers() {
	status, servers := &v.result.Status, serversByID(v.members)
	for _, p := range v.raft.peers {
		m, known := servers[p.ID]
		name := cmp.Or(m.Name, p.Address)
		status.Servers = append(status.Servers, statusrpc.Server{Name: name, Address: p.Address, Voter: p.Voter, Working: v.autopilot == nil || v.replicates(p.ID)})
		if p.ID == v.raft.leaderID {
			status.Leader = name
		}
		switch {
		case known && m.Status != messages.MemberLeft:
		case v.replicates(p.ID):
			v.add(name, statusrpc.Condition{Cause: condition.GossipBlocked, Detail: "the leader's gossip pool lacks it, or lists it as left"})
		default:
			v.add(name, statusrpc.Condition{Cause: condition.StalePeer, Subject: p.ID})
		}
		if v.autopilot == nil || v.autopilot.Servers[p.ID] == nil {
			continue
		}
		if h := v.autopilot.Servers[p.ID].Health; !h.Healthy && v.now.Sub(h.StableSince) >= condition.Lookup(condition.ServerUnhealthy).After {
			v.add(name, condition.Sanitize(statusrpc.Condition{Cause: condition.ServerUnhealthy, Detail: h.Reason, Since: h.StableSince}))
		}
	}
	slices.SortFunc(status.Servers, func(a, b statusrpc.Server) int { return cmp.Compare(a.Name, b.Name) })
}

// addForgotten adds the failed nodes that are not members. Gossip forgets them when all servers restart.
func (v *view) addForgotten() {
	pool := messages.PoolView{Members: v.members}
	for _, node := range v.failedNodes {
		_, member := pool.Member(node.Node)
		if !member && !slices.ContainsFunc(v.raft.peers, func(p messages.RaftServer) bool { return p.ID == node.ID }) {
			v.add(node.Node, statusrpc.Condition{Cause: condition.AgentFailed, Detail: "it is in the catalog, but not in the gossip pool"})
		}
	}
}

// addTolerance is stricter than autopilot, which still counts a server whose certificate has expired or whose disk is full.
// The figure drops after one failed poll. The warning waits for a condition, so that a slow poll raises no alarm.
func (v *view) addTolerance() {
	status, disabled := &v.result.Status, map[string]bool{}
	for _, c := range v.result.Conditions {
		if condition.Lookup(c.Cause).DisablesServer {
			disabled[c.Node] = true
		}
	}
	var peers []messages.RaftServer
	working := map[string]bool{}
	for i := range status.Servers {
		s := &status.Servers[i]
		s.Working = s.Working && !disabled[s.Name]
		working[s.Name] = s.Working
		peers = append(peers, messages.RaftServer{ID: s.Name, Voter: s.Voter})
	}
	if !v.reports.complete(len(v.members), v.now) {
		return
	}
	q := messages.QuorumOf(peers, func(p messages.RaftServer) bool { return !disabled[p.ID] })
	status.FailureTolerance = new(messages.QuorumOf(peers, func(p messages.RaftServer) bool { return working[p.ID] }).Tolerance())
	self, _ := (&messages.PoolView{Members: v.members}).Member(v.self)
	own, _ := self.Server()
	detail := fmt.Sprintf("%d of %d voters work, and the quorum is %d", len(q.Working), q.Voters(), q.Size())
	switch {
	case q.Tolerance() > 0:
		return
	case q.Voters() > 1:
	case own.Expect > 1:
		detail = fmt.Sprintf("there is one voter, but bootstrap_expect is %d; remove that setting if one is enough", own.Expect)
	case peerset.AwaitsReturn(self, v.members, v.raft.peers):
		detail = "there is one voter, because Ctrl-C has stopped the others; to retire one, run `consul force-leave -prune NAME`"
	default: // the server is meant to run alone
		return
	}
	v.add("", statusrpc.Condition{Cause: condition.NoFailureTolerance, Detail: detail})
}

// addCoverage keeps a partial view from looking healthy.
func (v *view) addCoverage() {
	c := statusrpc.Condition{Cause: condition.Incomplete}
	switch _, blocked := condition.Blocker(v.own); {
	case v.reports.complete(len(v.members), v.now):
		return
	case v.reports != nil:
		c.Detail, c.Since = "the new leader is still collecting their reports; try again in a few seconds", v.reports.began
	case blocked && v.raft == nil:
		c.Detail = "this agent cannot call any server"
	case v.excluded || v.awaitsAddition():
		v.add(v.self, statusrpc.Condition{Cause: condition.ServerExcluded, Detail: "a majority of the voters is running, but no leader has added this server"})
		c.Detail = "this server has no contact with a leader"
	case v.raft != nil && v.raft.leaderID == "":
		c = statusrpc.Condition{Cause: condition.NoLeader, Detail: cmp.Or(v.raft.whyNoLeader, "an election is in progress"), Since: v.raft.lastContact}
	case v.serversSilent:
		c.Cause = condition.NoServers
	default:
		c.Detail = "the leader is unreachable, or runs Consul"
	}
	v.add("", c)
}

// awaitsAddition reports whether this server knows no leader because it was removed from a peer set that still has a quorum.
func (v *view) awaitsAddition() bool {
	if v.raft == nil || v.raft.leaderID != "" || v.raft.whyNoLeader != "" || len(v.raft.peers) == 0 {
		return false
	}
	return slices.ContainsFunc(v.members, func(m messages.Member) bool {
		return m.Name == v.self && !slices.ContainsFunc(v.raft.peers, func(p messages.RaftServer) bool { return p.ID == m.Tags["id"] })
	})
}

// rootCauses sorts conditions, and removes duplicates and the symptoms of a node's other conditions.
func rootCauses(all []statusrpc.NodeCondition) []statusrpc.NodeCondition {
	explained, unreachable := map[string][]statusrpc.Cause{}, map[string]bool{}
	for _, c := range all {
		explained[c.Node] = append(explained[c.Node], condition.Lookup(c.Cause).Explains...)
		if c.Cause == condition.ServerUnreachable && c.ReportedBy != "" {
			unreachable[c.Node] = true
		}
	}
	leaderless := slices.ContainsFunc(all, func(c statusrpc.NodeCondition) bool { return c.Cause == condition.NoLeader })
	all = slices.DeleteFunc(all, func(c statusrpc.NodeCondition) bool {
		if c.Cause == condition.ServerUnreachable && c.ReportedBy == "" && (unreachable[c.Subject] || slices.Contains(explained[c.Subject], c.Cause)) {
			return true // a client agent has noticed that server's condition
		}
		if c.Cause == condition.ElectionsFailing && !leaderless {
			return true // the report is older than the leader
		}
		return slices.Contains(explained[c.Node], c.Cause) || leaderless && c.Cause == condition.CredentialsOutdated
	})
	compare := func(a, b statusrpc.NodeCondition) int {
		if a.Cause == b.Cause && a.Node != b.Node {
			return cmp.Compare(a.Node, b.Node)
		}
		return condition.Compare(a.Condition, b.Condition)
	}
	slices.SortFunc(all, func(a, b statusrpc.NodeCondition) int {
		return cmp.Or(compare(a, b), cmp.Compare(a.ReportedBy, b.ReportedBy))
	})
	return slices.CompactFunc(all, func(a, b statusrpc.NodeCondition) bool { return compare(a, b) == 0 })
}
