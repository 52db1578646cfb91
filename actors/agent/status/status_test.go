package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	names = []string{"c1", "c2", "c3", "s1", "s2", "s3"}
	peers = []messages.RaftServer{{ID: "s1", Voter: true}, {ID: "s2", Voter: true}, {ID: "s3", Voter: true}}
)

func newMembers(names []string) (all []messages.Member) {
	for _, name := range names {
		m := messages.Member{Name: name, Addr: netip.IPv6Loopback(), Status: messages.MemberAlive, Tags: map[string]string{"id": name}}
		if name[0] == 's' {
			m.Tags["role"], m.Tags["port"] = "consul", "8300"
		}
		all = append(all, m)
	}
	return all
}

// datacenter connects real status actors through a simulated pool and RPC.
type datacenter struct {
	agents          map[string]*agent
	leader          atomic.Pointer[agent]
	lan             messages.Published[messages.PoolView]
	pool            sync.Mutex
	term            uint64
	tagChanges, rpc atomic.Int64 // rpc counts only client agents' reports
}

type agent struct {
	address ask.Address[messages.Status]
	own     messages.Published[[]statusrpc.Condition]
	errors  messages.Published[[]statusrpc.LoggedErrors]
	raft    messages.Published[messages.RaftStatus]
	cutOff  atomic.Bool
}

func newDatacenter(t *testing.T) *datacenter {
	d, sys := &datacenter{agents: map[string]*agent{}}, actortest.System(t)
	d.lan.Publish(&messages.PoolView{Members: newMembers(names)})
	for i, name := range names {
		a, server := new(agent), name[0] == 's'
		gossip := actortest.NewProbeFunc(t, sys, "gossip-"+name, func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*messages.SetTags); ok {
				d.setTag(i, msg.Set[tagName])
			}
			return true
		})
		a.address, _ = actortest.Parent[messages.Status](t, sys, New(Config{
			View: state.NewStore().View, MeshConditions: func() []statusrpc.Condition { return nil },
			Errors:   func() []statusrpc.LoggedErrors { return *cmp.Or(a.errors.Load(), new([]statusrpc.LoggedErrors)) },
			Settings: func() []statusrpc.Setting { return nil },
			Logger:   zap.NewNop(), NodeName: name, Datacenter: "dc1", Server: server, Gossip: gossip.Address[messages.Gossip](sys),
			Own: &a.own, LAN: &d.lan, Raft: &a.raft, Routes: new(messages.Published[messages.Routes]), Autopilot: new(messages.Published[wire.AutopilotState]),
			Send: func(ctx context.Context, r *statusrpc.Report) (statusrpc.Receipt, error) {
				if !server {
					d.rpc.Add(1)
				}
				switch leader := d.leader.Load(); {
				case a.cutOff.Load():
					return statusrpc.Receipt{}, errors.New("cut off")
				case leader == nil:
					return statusrpc.Receipt{}, nil
				default:
					return ask.Do(ctx, leader.address, &statusrpc.StoreReport{Report: r})
				}
			},
		}), name)
		d.agents[name] = a
	}
	d.elect("s1")
	return d
}

func (d *datacenter) setTag(i int, value string) {
	d.pool.Lock()
	defer d.pool.Unlock()
	members := slices.Clone(d.lan.Load().Members)
	members[i].Tags = maps.Clone(members[i].Tags)
	members[i].Tags[tagName] = value
	d.lan.Publish(&messages.PoolView{Members: members})
	d.tagChanges.Add(1)
}

// setStatus changes a member's status, and notifies the leader.
func (d *datacenter) setStatus(name string, status messages.MemberStatus, change messages.MembershipChange) {
	d.pool.Lock()
	defer d.pool.Unlock()
	members, i := slices.Clone(d.lan.Load().Members), slices.Index(names, name)
	members[i].Status = status
	d.lan.Publish(&messages.PoolView{Members: members})
	d.leader.Load().address.Tell(&messages.MembersChanged{Pool: messages.LAN, Change: change, Members: members[i : i+1]})
}

func (d *datacenter) elect(leader string) {
	d.term++
	for _, p := range peers {
		s := &messages.RaftStatus{LeaderID: leader, LeaderAddr: leader, Term: d.term, Peers: func() []messages.RaftServer { return peers }, LastContact: time.Now}
		if p.ID == leader {
			s.State = messages.Leader
		}
		d.agents[p.ID].raft.Publish(s)
	}
	d.leader.Store(d.agents[leader])
}

func (a *agent) snapshot(t *testing.T) *statusrpc.Snapshot {
	t.Helper()
	s, err := ask.Do(t.Context(), a.address, &statusrpc.TakeSnapshot{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func summary(s *statusrpc.Snapshot) string {
	var all []string
	for _, c := range s.Conditions {
		all = append(all, c.Node+":"+string(c.Cause))
	}
	return strings.Join(all, " ")
}

// TestLeaderAgreesWithAgents generates changes of conditions, RPC faults and elections.
func TestLeaderAgreesWithAgents(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		d, random, hung := newDatacenter(t), rand.New(rand.NewPCG(1, 2)), map[string]bool{}
		for step := range 300 {
			for range 1 + random.IntN(4) {
				switch name := names[random.IntN(len(names))]; random.IntN(4) {
				case 0:
					d.agents[name].cutOff.Store(random.IntN(2) == 0)
				case 1:
					d.elect("")
					time.Sleep(time.Duration(random.IntN(20)) * time.Second)
					d.elect(peers[random.IntN(len(peers))].ID)
					if got := summary(d.leader.Load().snapshot(t)); !strings.Contains(got, "status-incomplete") {
						t.Fatalf("step %d: a new leader claims to know everything: %q", step, got)
					}
				default:
					var own []statusrpc.Condition
					if hung[name] = !hung[name]; hung[name] {
						own = []statusrpc.Condition{{Cause: condition.ActorHung, Subject: "dns", Since: time.Now()}}
					}
					d.agents[name].own.Publish(&own)
				}
				time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
			}
			time.Sleep(13 * time.Second)
			var want []string
			for _, name := range names {
				if hung[name] {
					want = append(want, name+":actor-hung")
				}
			}
			before := d.tagChanges.Load()
			for range 3 {
				if got := summary(d.leader.Load().snapshot(t)); got != strings.Join(want, " ") || d.tagChanges.Load() != before {
					t.Fatalf("step %d: got %q after %d needless tag changes, want %q", step, got, d.tagChanges.Load()-before, want)
				}
				time.Sleep(7 * time.Second)
			}
		}
	})
}

func TestHealthyClientsAreQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDatacenter(t)
		time.Sleep(7 * time.Minute)
		if d.rpc.Load() != 3 || d.tagChanges.Load() != 0 {
			t.Errorf("three clients sent %d reports and changed %d tags", d.rpc.Load(), d.tagChanges.Load())
		}
	})
}

// TestReportEndsWithLeave checks that the leader discards a report when its agent leaves, and ignores later ones until the agent rejoins.
func TestReportEndsWithLeave(t *testing.T) {
	for _, tt := range []struct {
		status messages.MemberStatus
		change messages.MembershipChange
		want   string
	}{
		{messages.MemberLeft, messages.Left, ""},
		{messages.MemberFailed, messages.Failed, "c1:actor-hung"}, // it may be the same process
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDatacenter(t)
			d.agents["c1"].own.Publish(&[]statusrpc.Condition{{Cause: condition.ActorHung}})
			time.Sleep(2 * minRepeat)
			d.setStatus("c1", tt.status, tt.change)
			time.Sleep(minRepeat + tickInterval/2)
			d.setStatus("c1", messages.MemberAlive, messages.Joined)
			if got := summary(d.leader.Load().snapshot(t)); got != tt.want {
				t.Errorf("after %s: got %q, want %q", tt.change, got, tt.want)
			}
		})
	}
}

func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, saved := newDatacenter(t), time.Now()
		d.agents["s2"].address.Tell(&statusrpc.BackupSaved{Stored: true})
		time.Sleep(time.Hour)
		d.agents["s1"].address.Tell(&statusrpc.BackupSaved{})
		time.Sleep(10 * time.Second)
		d.elect("")
		for _, name := range []string{"c1", "s1"} {
			d.agents[name].own.Publish(&[]statusrpc.Condition{{Cause: condition.ActorHung}})
		}
		time.Sleep(10 * time.Second)
		s := d.agents["s3"].snapshot(t)
		if got := summary(s); got != ":no-leader s1:actor-hung" || s.Status.FailureTolerance != nil {
			t.Errorf("got %q and %+v; only servers should use gossip", got, s.Status)
		}
		if at := s.Status.LastStored; at == nil || !at.Equal(saved) {
			t.Errorf("the last backup is %v, want %v", at, saved)
		}
		if at := s.Status.LastBackup; at == nil || at.Sub(saved) != time.Hour {
			t.Errorf("the last download is %v, want an hour after %v", at, saved)
		}
	})
}

func TestSharedBackupKeepsItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, now := newDatacenter(t).agents["s2"], time.Now()
		for _, tt := range []struct {
			name      string
			age, want time.Duration
		}{
			{"delayed", time.Minute, time.Minute},
			{"older than the known backup", time.Hour, time.Minute},
			{"from a clock that is ahead", -time.Hour, 0},
		} {
			server.address.Tell(&statusrpc.BackupShared{At: now.Add(-tt.age), Stored: true})
			if got := server.snapshot(t).Status.LastStored; got == nil || now.Sub(*got) != tt.want {
				t.Errorf("%s: got %v, want %v before %v", tt.name, got, tt.want, now)
			}
		}
	})
}

func leaderView(names []string) *view {
	now := time.Unix(1e9, 0)
	return &view{
		now: now, self: "s1", datacenter: "dc1", members: newMembers(names), routes: new(messages.Routes),
		raft: &raftView{leaderID: "s1", peers: peers}, reports: newReports(1, now.Add(-time.Hour)),
	}
}

func TestCompile(t *testing.T) {
	unhealthy := func(v *view, since time.Duration) {
		v.autopilot = &wire.AutopilotState{Servers: map[string]*wire.AutopilotServerState{
			"s1": {Health: wire.AutopilotServerHealth{Healthy: true}}, "s2": {Health: wire.AutopilotServerHealth{Healthy: true}},
			"s3": {Health: wire.AutopilotServerHealth{StableSince: v.now.Add(-since)}},
		}}
	}
	peeringLost := func(v *view, since time.Duration) {
		v.mesh = []statusrpc.Condition{{Cause: condition.PeeringFailing, Subject: "east", Since: v.now.Add(-since)}}
	}
	rejected := func(v *view, cause statusrpc.Cause, at ...int) { // the first member at the address has failed
		v.own = []statusrpc.Condition{{Cause: cause, Peer: "10.0.0.1"}}
		v.members[at[0]].Status = messages.MemberFailed
		for _, i := range at {
			v.members[i].Addr = netip.MustParseAddr("10.0.0.1")
		}
	}
	accusation := []statusrpc.Condition{{Cause: condition.ServerUnhealthy, Peer: "s3"}}
	for name, tt := range map[string]struct {
		change func(*view)
		want   string // the tolerance and the conditions
	}{
		"a client left":   {func(v *view) { v.members[0].Status = messages.MemberLeft }, "1 "},
		"a client failed": {func(v *view) { v.members[0].Status = messages.MemberFailed }, "1 c1:agent-failed"},
		"an ephemeral client failed": {func(v *view) {
			v.members[0].Status, v.members[0].Tags = messages.MemberFailed, map[string]string{"ephemeral": "1"}
		}, "1 c1:ephemeral-agent-failed"},
		"a server failed":  {func(v *view) { v.members[5].Status = messages.MemberFailed; unhealthy(v, time.Hour) }, "0 s3:server-failed :no-failure-tolerance"},
		"a peer left":      {func(v *view) { v.members[5].Status = messages.MemberLeft }, "0 s3:stale-peer :no-failure-tolerance"},
		"one slow poll":    {func(v *view) { unhealthy(v, time.Second) }, "0 "},
		"a good poll":      {func(v *view) { unhealthy(v, 0); v.autopilot.Servers["s3"].Health.Healthy = true }, "1 "},
		"a lagging server": {func(v *view) { unhealthy(v, time.Minute) }, "0 s3:server-unhealthy :no-failure-tolerance"},
		"a client accuses": {func(v *view) { v.reports.put("c1", &statusrpc.Report{Conditions: accusation}, false, v.now) }, "1 "},
		"servers accuse": {func(v *view) {
			v.own = accusation
			v.reports.put("s2", &statusrpc.Report{Conditions: accusation}, true, v.now)
		}, "0 s3:server-unhealthy :no-failure-tolerance"},
		"a client notices a broken server": {func(v *view) {
			v.reports.put("s3", &statusrpc.Report{Conditions: []statusrpc.Condition{{Cause: condition.CAMismatch}}}, true, v.now)
			v.reports.put("c1", &statusrpc.Report{Conditions: []statusrpc.Condition{{Cause: condition.ServerUnreachable, Subject: "s3"}}}, false, v.now)
		}, "0 s3:ca-mismatch :no-failure-tolerance"},
		"all agents notice a blocked server": {func(v *view) {
			unhealthy(v, time.Minute)
			v.own = []statusrpc.Condition{{Cause: condition.ServerUnreachable, Peer: "s3", Subject: "s3"}}
			v.reports.put("c1", &statusrpc.Report{Conditions: []statusrpc.Condition{{Cause: condition.ServerUnreachable, Subject: "s3"}}}, false, v.now)
		}, "0 s3:server-unreachable :no-failure-tolerance"},
		"a full disk":          {func(v *view) { v.own = []statusrpc.Condition{{Cause: condition.DiskFull}} }, "0 s1:disk-full :no-failure-tolerance"},
		"a lost peering":       {func(v *view) { peeringLost(v, time.Minute) }, "1 :peering-failing"},
		"a peer's election":    {func(v *view) { peeringLost(v, 5*time.Second) }, "1 "},
		"a client's wrong key": {func(v *view) { rejected(v, condition.GossipKeyMismatch, 0) }, "1 c1:gossip-key-mismatch"},
		"a server's old key":   {func(v *view) { rejected(v, condition.GossipKeyOutdated, 5) }, "0 s3:gossip-key-outdated :no-failure-tolerance"},
		"a shared address":     {func(v *view) { rejected(v, condition.GossipKeyMismatch, 0, 1) }, "1 c1:agent-failed 10.0.0.1:gossip-key-mismatch"},
		"a reused address":     {func(v *view) { rejected(v, condition.JoinRejected, 0) }, "1 c1:agent-failed 10.0.0.1:join-rejected"},
		"a strange tag":        {func(v *view) { v.members[0].Tags[tagName] = "@@ x new@1 clock-skew@zzzzzzzzzzzzzz" }, "1 c1:unrecognized"},
		"a forgotten server":   {func(v *view) { v.failedNodes = []*wire.Node{{ID: "s4", Node: "s4"}} }, "1 s4:agent-failed"},
		"a lost datacenter":    {func(v *view) { v.routes.Failed = map[string][]messages.Server{"dc2": {{}}} }, "1 :datacenter-unreachable"},
	} {
		v := leaderView(names)
		tt.change(v)
		s := v.compile()
		if got := fmt.Sprint(*s.Status.FailureTolerance, " ", summary(s)); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestLeaderWithoutGossip(t *testing.T) {
	v := leaderView(names)
	for _, i := range []int{0, 4, 5} {
		if gossipBlocked(v.members, peers) {
			t.Fatalf("gossip counts as blocked before %s has failed", names[i])
		}
		v.members[i].Status = messages.MemberFailed
	}
	v.own = []statusrpc.Condition{{Cause: condition.GossipBlocked}}
	if got := summary(v.compile()); !gossipBlocked(v.members, peers) || got != "s1:gossip-blocked" {
		t.Errorf("got %q", got)
	}
	if gossipBlocked(append(newMembers(names), v.members...), peers) {
		t.Error("renamed servers count as failed")
	}
}

func TestClockSkew(t *testing.T) {
	sent := time.Unix(1e9, 0)
	for leader, want := range map[time.Duration]string{
		-time.Minute: "it is 1m0s ahead of the leader", -time.Second: "", 15 * time.Second: "", time.Minute: "it is 30s behind the leader",
	} {
		got := ""
		for _, c := range clockSkew(sent, sent.Add(leader), sent.Add(30*time.Second)) {
			got += c.Detail
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", leader, got, want)
		}
	}
}

func TestLeaderMemoryIsBounded(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := newReports(1, now)
	for i := range 2000 {
		r.put(strconv.Itoa(i), &statusrpc.Report{Conditions: make([]statusrpc.Condition, condition.MaxPerAgent)}, false, now)
	}
	if len(r.byNode) != 2000 || r.stored > maxStored+2000 {
		t.Errorf("the leader stores %d conditions of %d agents", r.stored, len(r.byNode))
	}
	if r.expire(2000, now.Add(time.Minute)); r.stored != 0 {
		t.Errorf("%d conditions have not expired", r.stored)
	}
}

func BenchmarkCompile(b *testing.B) {
	for _, size := range []struct{ agents, broken int }{{1000, 0}, {10_000, 0}, {1000, 1000}, {10_000, 10_000}} {
		b.Run(fmt.Sprintf("agents=%d/broken=%d", size.agents, size.broken), func(b *testing.B) {
			var clients []string
			for i := range size.agents {
				clients = append(clients, fmt.Sprintf("c%05d", i))
			}
			v := leaderView(append(clients, "s1", "s2", "s3"))
			for _, name := range clients[:size.broken] {
				v.reports.put(name, &statusrpc.Report{Conditions: []statusrpc.Condition{{Cause: condition.ClockSkew}}}, false, v.now)
			}
			for b.Loop() {
				fresh := *v
				fresh.compile()
			}
		})
	}
}

func TestRemovedServerDoesNotAdviseRecovery(t *testing.T) {
	for peer, want := range map[string]statusrpc.Cause{"1": condition.NoLeader, "2": condition.ServerExcluded} {
		v := view{
			self: "s1", members: []messages.Member{{Name: "s1", Tags: map[string]string{"id": "1"}}},
			raft: &raftView{peers: []messages.RaftServer{{ID: peer, Voter: true}}},
		}
		if v.addCoverage(); v.result.Conditions[0].Cause != want {
			t.Errorf("got %+v, want %s", v.result.Conditions, want)
		}
	}
}

func TestServerThatMissedItsRemovalReportsNoOutage(t *testing.T) {
	v := view{self: "s1", raft: &raftView{whyNoLeader: "no quorum"}, excluded: true}
	if v.addCoverage(); len(v.result.Conditions) != 2 || v.result.Conditions[0].Cause != condition.ServerExcluded || v.result.Conditions[1].Cause != condition.Incomplete {
		t.Errorf("got %+v", v.result.Conditions)
	}
}

func TestNoLeaderExplainsOutdatedCredentials(t *testing.T) {
	got := rootCauses([]statusrpc.NodeCondition{
		{Node: "s1", Condition: statusrpc.Condition{Cause: condition.CredentialsOutdated}}, {Condition: statusrpc.Condition{Cause: condition.NoLeader}},
	})
	if len(got) != 1 || got[0].Cause != condition.NoLeader {
		t.Errorf("got %+v", got)
	}
}

func TestUnenrolledAgentsGetManualRemedies(t *testing.T) {
	v, store := leaderView(names), state.NewStore()
	err := store.Update(1, v.now, func(tx *state.Tx) error {
		return tx.SystemMetadataApply(enroll.Nodes.Put("c1", &enroll.Node{Name: "c1"}))
	})
	if err != nil {
		t.Fatal(err)
	}
	v.members[0].Status, v.members[1].Status = messages.MemberFailed, messages.MemberFailed
	for adopted, want := range map[bool]string{true: "consul force-leave c2", false: "consul credentials remove -keep-join-token c2"} {
		v.result, v.unenrolled = statusrpc.Snapshot{Secure: true}, enroll.Roster{View: store.View(), Adopted: adopted}.Unenrolled
		entries := condition.Group(v.compile(), func(statusrpc.NodeCondition) bool { return true }, nil).Problems[0].Entries
		if !strings.HasPrefix(entries[0].Remedy[1].Command, "consul credentials remove") || entries[1].Remedy[1].Command != want {
			t.Errorf("adopted: %v, entries: %+v", adopted, entries)
		}
	}
}

func TestRouteConditions(t *testing.T) {
	parents := []api.ResourceReference{{Name: "edge"}}
	bound := func(status api.ConditionStatus) api.ConfigEntryStatus {
		return api.ConfigEntryStatus{Conditions: []api.Condition{{Type: "Bound", Status: status, Message: "why"}}}
	}
	got := RouteConditions([]wire.ConfigEntry{
		&api.HTTPRouteConfigEntry{Name: "new", Parents: parents},
		&api.HTTPRouteConfigEntry{Name: "fine", Parents: parents, Status: bound(api.ConditionStatusTrue)},
		&api.HTTPRouteConfigEntry{Name: "typo", Parents: parents, Status: bound(api.ConditionStatusFalse)},
		&api.TCPRouteConfigEntry{Name: "orphan"},
	})
	if !slices.Equal(got, []statusrpc.Condition{
		{Cause: condition.RouteNotInEffect, Subject: "http-route/typo", Detail: "why"},
		{Cause: condition.RouteNotInEffect, Subject: "tcp-route/orphan", Detail: "it names no gateway in Parents"},
	}) {
		t.Errorf("got %+v", got)
	}
}

func TestFailingElectionsEndWithALeader(t *testing.T) {
	failing := statusrpc.NodeCondition{Node: "s1", Condition: statusrpc.Condition{Cause: condition.ElectionsFailing}}
	if got := rootCauses([]statusrpc.NodeCondition{failing}); len(got) != 0 {
		t.Errorf("with a leader: %v", got)
	}
	if got := rootCauses([]statusrpc.NodeCondition{failing, {Condition: statusrpc.Condition{Cause: condition.NoLeader}}}); len(got) != 2 {
		t.Errorf("without a leader: %v", got)
	}
}

func TestReplacedServer(t *testing.T) {
	for name, tt := range map[string]struct {
		change   func(*view, map[string]string)
		reported bool
	}{
		"replaced":       {func(*view, map[string]string) {}, false},
		"renamed":        {func(_ *view, tags map[string]string) { tags["id"] = "s3" }, false},
		"still a peer":   {func(v *view, _ map[string]string) { v.autopilot.Servers["s4"] = new(wire.AutopilotServerState) }, true},
		"too few voters": {func(_ *view, tags map[string]string) { tags["expect"] = "4" }, true},
		"one of four":    {func(v *view, _ map[string]string) { v.failures = map[string]failure{"s4": {voters: 4}} }, false},
		"one of five":    {func(v *view, _ map[string]string) { v.failures = map[string]failure{"s4": {voters: 5}} }, true},
		"a read replica": {func(_ *view, tags map[string]string) { tags["read_replica"] = "1" }, true},
		"a standby": {func(v *view, _ map[string]string) {
			v.autopilot.RedundancyZones = map[string]*wire.AutopilotZone{"a": nil}
		}, true},
		"it has services": {func(v *view, _ map[string]string) { v.hasServices = func(string) bool { return true } }, true},
		"it is enrolled":  {func(v *view, _ map[string]string) { v.unenrolled = func(string) bool { return false } }, true},
	} {
		v, healthy := leaderView(names), &wire.AutopilotServerState{Health: wire.AutopilotServerHealth{Healthy: true}}
		v.autopilot = &wire.AutopilotState{
			Voters: []string{"s1", "s2", "s3"}, Servers: map[string]*wire.AutopilotServerState{"s1": healthy, "s2": healthy, "s3": healthy},
		}
		v.hasServices = func(string) bool { return false }
		tags := map[string]string{"role": "consul", "port": "8300", "id": "s4"}
		v.members = append(v.members, messages.Member{Name: "s4", Addr: netip.IPv6Loopback(), Status: messages.MemberFailed, Tags: tags})
		tt.change(v, tags)
		if got := summary(v.compile()); tt.reported && got != "s4:server-failed" || !tt.reported && got != "" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestRenamedClient(t *testing.T) {
	for name, tt := range map[string]struct {
		id       string
		services bool
		want     string
	}{
		"renamed":                      {"c1", false, ""},
		"the old name still has some":  {"c1", true, "old:agent-failed"},
		"a different machine":          {"old", false, "old:agent-failed"},
		"two agents without a node ID": {"", false, "old:agent-failed"},
	} {
		v := leaderView(names)
		v.autopilot, v.hasServices = new(wire.AutopilotState), func(string) bool { return tt.services }
		v.members[1].Tags["id"] = ""
		v.members = slices.Insert(v.members, 3, messages.Member{Name: "old", Status: messages.MemberFailed, Tags: map[string]string{"id": tt.id}})
		if got := summary(v.compile()); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestLastVoter(t *testing.T) {
	for name, tt := range map[string]struct {
		own, other map[string]string // tags of the voter, and of a server that has left
		warns      bool
	}{
		"expects three":                {map[string]string{"expect": "3"}, nil, true},
		"the other was interrupted":    {map[string]string{"bootstrap": "1"}, map[string]string{messages.ReturnsTag: "1"}, true},
		"the other was retired":        {nil, nil, false},
		"expects one":                  {map[string]string{"expect": "1"}, nil, false},
		"has replaced a single server": {map[string]string{"bootstrap": "1"}, map[string]string{"bootstrap": "1", messages.ReturnsTag: "1"}, false},
	} {
		v := leaderView([]string{"s1", "s2"})
		v.raft.peers, v.members[1].Status = peers[:1], messages.MemberLeft
		maps.Copy(v.members[0].Tags, tt.own)
		maps.Copy(v.members[1].Tags, tt.other)
		if got := summary(v.compile()); tt.warns && got != ":no-failure-tolerance" || !tt.warns && got != "" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
