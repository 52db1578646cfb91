package leader

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var rec = reconciler{name: "s1", datacenter: "dc1"}

func client(name string, status messages.MemberStatus) messages.Member {
	return messages.Member{
		Name: name, Addr: netip.MustParseAddr("127.0.0.2"), Port: 8301, Status: status,
		Tags: map[string]string{"role": "node", "dc": "dc1", "id": "id-" + name},
	}
}

func server(name string, status messages.MemberStatus) messages.Member {
	m := client(name, status)
	m.Tags = map[string]string{"role": "consul", "dc": "dc1", "id": "id-" + name, "port": "8300", "raft_vsn": "3", "build": "1.19.2:abc"}
	return m
}

// stored returns what the catalog has after rec has registered a member.
func stored(m messages.Member, status string) catalogNode {
	output := wire.SerfCheckAliveOutput
	if status == wire.HealthCritical {
		output = wire.SerfCheckFailedOutput
	}
	return catalogNode{
		node:   &wire.Node{Node: m.Name, Address: m.Addr.String()},
		serf:   &wire.HealthCheck{Status: status, Output: output},
		consul: rec.service(m),
	}
}

func TestReconcileMember(t *testing.T) {
	alive, dead := client("n", messages.MemberAlive), client("n", messages.MemberFailed)
	moved := stored(alive, wire.HealthPassing)
	moved.node = &wire.Node{Node: "n", Address: "127.0.0.9", Meta: map[string]string{"rack": "r1"}}
	otherPort := stored(server("s2", messages.MemberAlive), wire.HealthPassing)
	otherPort.consul = &wire.NodeService{Service: "consul", Port: 1}

	tests := []struct {
		name   string
		member messages.Member
		has    catalogNode
		want   string // "", "register STATUS" or "deregister"
	}{
		{name: "new_client", member: alive, want: "register passing"},
		{name: "known_client", member: alive, has: stored(alive, wire.HealthPassing)},
		{name: "client_recovers", member: alive, has: stored(alive, wire.HealthCritical), want: "register passing"},
		{name: "moved_client_updates_its_own_address", member: alive, has: moved},
		{name: "new_server", member: server("s2", messages.MemberAlive), want: "register passing"},
		{name: "known_server", member: server("s2", messages.MemberAlive), has: stored(server("s2", messages.MemberAlive), wire.HealthPassing)},
		{name: "server_on_another_port", member: server("s2", messages.MemberAlive), has: otherPort, want: "register passing"},
		{name: "failed", member: dead, has: stored(alive, wire.HealthPassing), want: "register critical"},
		{name: "failed_and_already_critical", member: dead, has: stored(dead, wire.HealthCritical)},
		{name: "failed_and_not_registered", member: dead},
		{name: "left", member: client("n", messages.MemberLeft), has: stored(alive, wire.HealthPassing), want: "deregister"},
		{name: "left_and_already_deregistered", member: client("n", messages.MemberLeft)},
		{name: "leaving_changes_nothing", member: client("n", messages.MemberLeaving), has: stored(alive, wire.HealthPassing)},
		{name: "leader_does_not_deregister_itself", member: server("s1", messages.MemberLeft), has: stored(server("s1", messages.MemberAlive), wire.HealthPassing)},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := outline(rec.reconcileMember(tt.member, tt.has)); got != tt.want {
				t.Errorf("judge = %q, want %q", got, tt.want)
			}
		})
	}
}

func outline(c *change) string {
	switch {
	case c == nil:
		return ""
	case c.deregister != nil:
		return "deregister"
	case c.check != nil:
		return "register " + c.check.Status
	default:
		return "register " + c.register.Check.Status
	}
}

func TestReplaceNode(t *testing.T) {
	alive := client("n", messages.MemberAlive)
	has := func(id string) catalogNode {
		e := stored(alive, wire.HealthPassing)
		e.node.ID = id
		return e
	}
	nameless := client("n", messages.MemberAlive)
	delete(nameless.Tags, "id")
	tests := []struct {
		name   string
		member messages.Member
		has    catalogNode
		want   string
	}{
		{name: "the_same_node", member: alive, has: has("ID-n")},
		{name: "another_node", member: alive, has: has("id-old"), want: "deregister"},
		{name: "another_node_of_a_failed_member", member: client("n", messages.MemberFailed), has: has("id-old")},
		{name: "a_node_without_an_id", member: alive, has: has("")},
		{name: "a_member_without_an_id", member: nameless, has: has("id-old")},
		{name: "not_registered", member: alive},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := outline(rec.replaceNode(tt.member, tt.has)); got != tt.want {
				t.Errorf("impostor = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestNameOwner(t *testing.T) {
	member := func(name, id string, status messages.MemberStatus) messages.Member {
		m := client(name, status)
		m.Tags = map[string]string{"role": "node", "dc": "dc1", "id": id}
		return m
	}
	first, second := member("WEB", "id-1", messages.MemberAlive), member("web", "id-2", messages.MemberAlive)
	alive := aliveByID([]messages.Member{first, second, member("n", "id-3", messages.MemberAlive), member("İ", "id-4", messages.MemberAlive)})
	has := func(id string) catalogNode {
		e := stored(client("web", messages.MemberAlive), wire.HealthPassing)
		e.node.ID = id
		return e
	}
	tests := []struct {
		name   string
		member messages.Member
		has    catalogNode
		want   string
	}{
		{name: "owns_its_name", member: first, has: has("ID-1")},
		{name: "owned_by_another_member", member: second, has: has("ID-1"), want: "WEB"},
		{name: "owned_by_another_member_and_failed", member: member("web", "id-2", messages.MemberFailed), has: has("ID-1"), want: "WEB"},
		{name: "owned_by_a_node_without_a_member", member: second, has: has("id-old")},
		{name: "owner_is_a_member_with_an_unrelated_name", member: second, has: has("id-3")},
		{name: "equal_in_lower_case_but_not_by_folding", member: member("i", "id-2", messages.MemberAlive), has: has("id-4"), want: "İ"},
		{name: "not_registered", member: second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got, ok := nameOwner(tt.member, tt.has, alive); ok != (tt.want != "") || ok && got != tt.want {
				t.Errorf("namesake = %q, %t, want %q", got, ok, tt.want)
			}
		})
	}
}

// TestFailedChangesOnlyTheCheck: the catalog may know more about the node than the member
// does, and the name of the member may be a former name of another node.
func TestFailedChangesOnlyTheCheck(t *testing.T) {
	m := client("n", messages.MemberFailed)
	has := stored(client("n", messages.MemberAlive), wire.HealthPassing)
	has.node = &wire.Node{Node: "N", ID: "other", Address: "127.0.0.9"}
	got := rec.reconcileMember(m, has)
	if got.register != nil || got.check.Node != "N" || got.check.Status != wire.HealthCritical {
		t.Errorf("written as %+v", got)
	}
}

func TestMovedNodeIsNotUpdated(t *testing.T) {
	m := client("n", messages.MemberAlive)
	has := stored(m, wire.HealthCritical)
	has.node = &wire.Node{Node: "n", Address: "127.0.0.9", Meta: map[string]string{"rack": "r1"}}
	if got := rec.reconcileMember(m, has).register; !got.SkipNodeUpdate || got.Check.Status != wire.HealthPassing {
		t.Errorf("a node that moved is written as %+v", got)
	}
}

func TestServerOffersConsul(t *testing.T) {
	got := rec.reconcileMember(server("s2", messages.MemberAlive), catalogNode{}).register.Service
	if got == nil || got.Service != "consul" || got.Port != 8300 || got.Meta["version"] != "1.19.2" || got.Meta["raft_version"] != "3" {
		t.Errorf("a server offers %+v", got)
	}
	if got := rec.reconcileMember(client("n", messages.MemberAlive), catalogNode{}).register.Service; got != nil {
		t.Errorf("a client offers %+v", got)
	}
}

func TestMissingNodes(t *testing.T) {
	began := time.Now()
	passing := stored(client("gone", messages.MemberAlive), wire.HealthPassing)
	critical := stored(client("gone", messages.MemberAlive), wire.HealthCritical)
	members := []messages.Member{client("here", messages.MemberAlive), client("failed", messages.MemberFailed)}
	as := func(id string, e catalogNode) catalogNode {
		node := *e.node
		node.ID = id
		e.node = &node
		return e
	}
	tests := []struct {
		name   string
		has    catalogNode
		after  time.Duration // between a first look at the node and the one that is tested
		reaped bool
		want   string
	}{
		{name: "missing_when_first_seen", has: passing, want: "gone critical"},
		{name: "already_critical", has: critical},
		{name: "missing_for_less_than_the_timeout", has: critical, after: time.Hour - 1},
		{name: "missing_for_the_timeout", has: critical, after: time.Hour, want: "gone deregistered"},
		{name: "reaped_by_the_pool", has: passing, reaped: true, want: "gone deregistered"},
		{name: "renamed", has: as(strings.ToUpper(members[0].Tags["id"]), critical), want: "gone deregistered"},
		{name: "without_an_id", has: as("", passing), want: "gone critical"},
		{name: "deregistered_meanwhile"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			missing := newMissingNodes(time.Hour)
			find := func(at time.Time) (got []string) {
				for _, c := range rec.reconcileMissing(members, []string{"here", "failed", "gone", "s1"}, func(string) catalogNode { return tt.has }, missing, at) {
					if c.check != nil {
						got = append(got, c.check.Node+" "+c.check.Status)
					} else {
						got = append(got, c.deregister.Node+" deregistered")
					}
				}
				return got
			}
			if tt.after > 0 {
				find(began)
			}
			if tt.reaped {
				missing.reap([]messages.Member{client("gone", messages.MemberFailed)})
			}
			if got := strings.Join(find(began.Add(tt.after)), ", "); got != tt.want {
				t.Errorf("written %q, want %q", got, tt.want)
			}
		})
	}
}

// TestMissingNodeReturns: a node that was in the pool again starts a new timeout.
func TestMissingNodeReturns(t *testing.T) {
	missing, now := newMissingNodes(time.Hour), time.Now()
	missing.expired("n", now)
	missing.reap([]messages.Member{client("n", messages.MemberFailed)})
	missing.remove("n")
	if missing.expired("n", now.Add(2*time.Hour)) {
		t.Error("the time before the node returned counts")
	}
}

func TestServerChanges(t *testing.T) {
	known := map[string]messages.Server{}
	wan := server("s2.dc1", messages.MemberAlive)
	steps := []struct {
		name    string
		member  messages.Member
		changes int
	}{
		{name: "client", member: client("n", messages.MemberAlive)},
		{name: "joins", member: server("s2", messages.MemberAlive), changes: 1},
		{name: "seen_in_the_wan_pool_too", member: wan},
		{name: "fails", member: server("s2", messages.MemberFailed), changes: 1},
		{name: "leaves_after_it_failed", member: server("s2", messages.MemberLeft)},
		{name: "recovers", member: server("s2", messages.MemberAlive), changes: 1},
	}
	for _, s := range steps {
		if got := serverChanges(known, []messages.Member{s.member}); len(got) != s.changes {
			t.Errorf("%s: %d changes, want %d", s.name, len(got), s.changes)
		}
	}
}
