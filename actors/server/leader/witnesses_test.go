package leader

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestConfirmFailures(t *testing.T) {
	type views = []*wire.AliveMembers
	alive, failed, isolated := &wire.AliveMembers{Names: []string{"n"}}, &wire.AliveMembers{}, &wire.AliveMembers{Isolated: true}
	for _, tc := range []struct {
		name                  string
		voters                views // besides the leader; nil does not respond
		alone, pongs, confirm bool
		listens               bool
		age                   time.Duration // of the failure
	}{
		{name: "all_agree", voters: views{failed, failed}, confirm: true},
		{name: "one_voter_is_down", voters: views{nil, failed}, confirm: true},
		{name: "one_view_is_frozen", voters: views{alive, failed}, confirm: true},
		{name: "voters_lack_the_method", voters: views{nil, nil}, confirm: true},
		{name: "single_server", alone: true, confirm: true},
		{name: "real_failure_under_an_isolated_leader", voters: views{failed, failed}, alone: true, confirm: true},
		{name: "overloaded", voters: views{failed, failed}, listens: true, age: 2900 * time.Millisecond},
		{name: "frozen", voters: views{failed, failed}, listens: true, age: 3 * time.Second, confirm: true},
		{name: "false_rumor", voters: views{failed, failed}, pongs: true},
		{name: "only_the_leader_sees_it", voters: views{alive, alive}},
		{name: "the_majority_is_cut_off", voters: views{failed, {Names: []string{"n"}, Reached: []string{"n"}}}},
		{name: "tie", voters: views{alive, nil}},
		{name: "two_servers_are_cut_off", voters: views{isolated, alive}, alone: true},
		{name: "all_servers_are_cut_off", voters: views{isolated, isolated}, alone: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{LAN: new(messages.Published[messages.PoolView]), Status: new(messages.Published[messages.RaftStatus])}
			members := []messages.Member{client("n", messages.MemberFailed), server("s1", messages.MemberAlive)}
			if !tc.alone {
				members = append(members, server("s2", messages.MemberAlive))
			}
			cfg.LAN.Publish(&messages.PoolView{Local: "s1", Members: members,
				Ping: func(messages.Member) bool { return tc.pongs }, Listens: func(messages.Member) bool { return tc.listens }})
			peers, byAddress := []messages.RaftServer{{ID: "s1", Voter: true}}, map[string]*wire.AliveMembers{}
			for i, view := range tc.voters {
				peers = append(peers, messages.RaftServer{Address: strconv.Itoa(i), Voter: true})
				byAddress[strconv.Itoa(i)] = view
			}
			cfg.Status.Publish(&messages.RaftStatus{LeaderID: "s1", Peers: func() []messages.RaftServer { return peers }})
			cfg.AliveMembers = func(ctx context.Context, address string, _ []string) (*wire.AliveMembers, error) {
				if byAddress[address] == nil {
					<-ctx.Done()
					return nil, errors.New("no response")
				}
				return byAddress[address], nil
			}
			join, failure := &change{}, reconciler{}.failed(members[0], catalogNode{node: &wire.Node{Node: "n"}})
			changes := []*change{join, failure}
			times, _ := failureTimes{}.update(changes, time.Now())
			_, recent := times.update(changes, time.Now().Add(tc.age))
			confirmed, disputed := confirmFailures(t.Context(), cfg, changes, recent)
			if confirmed[0] != join || (len(confirmed) == 2) != tc.confirm || len(confirmed)+len(disputed) != 2 {
				t.Errorf("%s: %d changes confirmed, %v disputed", tc.name, len(confirmed), disputed)
			}
		})
	}
}

func TestSecondFailureHasItsOwnTime(t *testing.T) {
	failure, now := []*change{{failed: "n"}}, time.Now()
	times, _ := failureTimes{}.update(failure, now)
	times, _ = times.update(nil, now.Add(time.Second))
	if _, recent := times.update(failure, now.Add(time.Minute)); !slices.Equal(recent, []string{"n"}) {
		t.Errorf("the recent failures are %q", recent)
	}
}

// Agents that freeze one after the other keep the leader in disputes, although no firewall is involved.
func TestWarningNeedsALastingDispute(t *testing.T) {
	for age, want := range map[time.Duration]int{2 * time.Second: 0, time.Minute: 1} {
		core, logged := observer.New(zap.WarnLevel)
		a := &leaderActor{log: zap.New(core), leadership: &leadership{}}
		for range 20 {
			a.leadership.failedAt = failureTimes{"n": time.Now().Add(-age)}
			a.recordDisputes([]string{"n"})
		}
		if logged.Len() != want {
			t.Errorf("%d warnings about a failure of %s ago, want %d", logged.Len(), age, want)
		}
	}
}

func TestLeaveOfAServerThatReplicates(t *testing.T) {
	cfg := Config{Status: new(messages.Published[messages.RaftStatus])}
	cfg.Status.Publish(&messages.RaftStatus{
		Peers:   func() []messages.RaftServer { return []messages.RaftServer{{ID: "responds"}, {ID: "silent"}} },
		Silence: func(id string) time.Duration { return map[string]time.Duration{"silent": time.Second}[id] },
	})
	for id, want := range map[string]int{"responds": 0, "silent": 1, "removed": 1} {
		confirmed, disputed := confirmFailures(t.Context(), cfg, []*change{{deregister: &wire.DeregisterRequest{Node: id}, leftID: id}}, nil)
		if len(confirmed) != want || len(disputed) != 1-want {
			t.Errorf("%s: %d changes confirmed, %v disputed", id, len(confirmed), disputed)
		}
	}
}

// TestOldLeaveOfClient also has the leaves that must not be delayed.
func TestOldLeaveOfClient(t *testing.T) {
	for name, tt := range map[string]struct {
		cluster, serf string
		own           messages.MemberStatus // as its agent reports it; failed if that does not respond
		after         time.Duration
		spared        bool
	}{
		"restarted":       {"c", wire.HealthPassing, messages.MemberAlive, 0, true},
		"does not refute": {"c", wire.HealthPassing, messages.MemberAlive, overloadTime, false},
		"stopped":         {"c", wire.HealthPassing, messages.MemberFailed, 0, false},
		"still leaving":   {"c", wire.HealthPassing, messages.MemberLeft, 0, false},
		"forced to leave": {"c", wire.HealthCritical, messages.MemberAlive, 0, false},
		"runs Consul":     {"", wire.HealthPassing, messages.MemberAlive, 0, false},
	} {
		m := client("a", messages.MemberLeft)
		m.Tags[messages.ClusterTag] = tt.cluster
		cfg := Config{LAN: new(messages.Published[messages.PoolView])}
		cfg.LAN.Publish(&messages.PoolView{
			Members:  []messages.Member{m},
			ReadPool: func(netip.AddrPort) ([]messages.Member, error) { return []messages.Member{client("a", tt.own)}, nil },
		})
		synctest.Test(t, func(t *testing.T) {
			changes := []*change{reconciler{}.left(m, catalogNode{node: &wire.Node{Node: "a"}, serf: &wire.HealthCheck{Status: tt.serf}})}
			times, _ := failureTimes{}.update(changes, time.Now())
			_, recent := times.update(changes, time.Now().Add(tt.after))
			if confirmed, disputed := confirmFailures(t.Context(), cfg, changes, recent); (len(disputed) == 1) != tt.spared || len(confirmed)+len(disputed) != 1 {
				t.Errorf("%s: %d changes confirmed, %v disputed", name, len(confirmed), disputed)
			}
		})
	}
}

// The member b refutes its failure while a's is being written.
func TestReturnedMemberIsNotMarkedAsFailed(t *testing.T) {
	pool := func(b messages.MemberStatus) *messages.PoolView {
		return &messages.PoolView{Members: []messages.Member{client("a", messages.MemberFailed), client("b", b), client("c", messages.MemberFailed)}}
	}
	var marked []string
	w := writer{log: zap.NewNop(), lan: new(messages.Published[messages.PoolView])}
	w.lan.Publish(pool(messages.MemberFailed))
	w.setCheck = func(_ context.Context, check *wire.HealthCheck) error {
		marked = append(marked, check.Node)
		w.lan.Publish(pool(messages.MemberAlive))
		return nil
	}
	var changes []*change
	for _, m := range w.lan.Load().Members {
		changes = append(changes, reconciler{}.failed(m, catalogNode{node: &wire.Node{Node: m.Name}}))
	}
	if err := w.write(t.Context(), changes); err != nil || !slices.Equal(marked, []string{"a", "c"}) {
		t.Errorf("marked %q as failed, want a and c; error: %v", marked, err)
	}
}
