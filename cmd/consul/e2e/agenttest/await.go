package agenttest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// The status of a member in the HTTP API. The numbers are Serf's.
const (
	Alive  = 1
	Left   = 3
	Failed = 4
)

// Retry calls try until it succeeds, and fails the test with its last error after Patience.
func Retry(t testing.TB, what string, try func() error) {
	t.Helper()
	var err error
	if !realtime.Poll(50*time.Millisecond, Patience, func() bool { err = try(); return err == nil }) {
		t.Fatalf("%s: %v", what, err)
	}
}

// AwaitMember waits until the agent sees a LAN member with this status.
func (a *Agent) AwaitMember(name string, status int) {
	a.t.Helper()
	a.Await(fmt.Sprintf("see %s with status %d", name, status), func() bool {
		members, _ := a.Client().Agent().Members(false)
		return slices.ContainsFunc(members, func(m *api.AgentMember) bool { return m.Name == name && m.Status == status })
	})
}

// AwaitRegistered waits until the catalog has n healthy servers. The leader registers them after it has created the CA and the
// management token.
func (a *Agent) AwaitRegistered(n int) {
	a.t.Helper()
	a.Await(fmt.Sprintf("have %d servers in the catalog", n), func() bool {
		found, _, _ := a.Manager().Health().Service("consul", "", true, nil)
		return len(found) == n
	})
}

// AwaitHealthy waits until autopilot reports exactly n servers, all of them healthy voters.
func (a *Agent) AwaitHealthy(n int) {
	a.t.Helper()
	a.Await(fmt.Sprintf("have %d healthy voters", n), func() bool {
		health, err := a.Manager().Operator().AutopilotServerHealth(nil)
		return err == nil && health.Healthy && health.FailureTolerance == (n-1)/2 && len(health.Servers) == n &&
			!slices.ContainsFunc(health.Servers, func(s api.ServerHealth) bool { return !s.Healthy || !s.Voter })
	})
}

// AwaitLeader waits until the servers agree that one of them is the leader, and returns it.
func AwaitLeader(servers ...*Agent) (leader *Agent) {
	servers[0].t.Helper()
	servers[0].Await("agree on a leader with the others", func() bool {
		leader = nil
		for _, s := range servers {
			addr, err := s.Client().Status().Leader()
			i := slices.IndexFunc(servers, func(s *Agent) bool { return s.ServerAddr == addr })
			if err != nil || i < 0 || leader != nil && leader != servers[i] {
				return false
			}
			leader = servers[i]
		}
		return true
	})
	return leader
}

// AwaitVoters waits until exactly these servers are the voters of the peer set.
func AwaitVoters(servers ...*Agent) {
	servers[0].t.Helper()
	want := map[string]string{}
	for _, s := range servers {
		want[s.ServerAddr] = s.Name
	}
	servers[0].Await(fmt.Sprint("have the voters ", want), func() bool {
		peers, err := servers[0].Manager().Operator().RaftGetConfiguration(nil)
		if err != nil {
			return false
		}
		voters := slices.DeleteFunc(peers.Servers, func(s *api.RaftServer) bool { return !s.Voter })
		return len(voters) == len(want) && !slices.ContainsFunc(voters, func(s *api.RaftServer) bool { return want[s.Address] != s.Node })
	})
}

// AwaitPeering waits until a peering is in a state.
func (a *Agent) AwaitPeering(name string, want api.PeeringState) {
	a.t.Helper()
	a.Await(fmt.Sprintf("have the peering %s in state %s", name, want), func() bool {
		p, _, err := a.Manager().Peerings().Read(a.t.Context(), name, nil)
		return err == nil && p != nil && p.State == want
	})
}
