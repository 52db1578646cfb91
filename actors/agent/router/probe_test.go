package router

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

const largePool = 10_000

func TestAvoidance(t *testing.T) {
	for name, tt := range map[string]struct {
		faults          []error
		members         int
		remote, slow    bool // the servers are another datacenter's; a call is slow
		within          time.Duration
		first, impaired int
	}{
		"impaired":               {faults: []error{errLagging}, within: surveyInterval, first: 1, impaired: 1},
		"impaired_large_pool":    {faults: []error{errLagging}, members: largePool, within: usedInterval, first: 1, impaired: 1},
		"impaired_remote":        {faults: []error{errLagging}, remote: true, within: usedInterval, first: 1, impaired: 1},
		"large_packets":          {faults: []error{errLarge}, within: surveyInterval, first: 1, impaired: 1},
		"slow_call":              {faults: []error{errLagging}, members: largePool, slow: true, first: 1, impaired: 1},
		"slow_call_silent":       {faults: []error{errSilent}, members: largePool, slow: true, within: time.Second, first: 1, impaired: 1},
		"slow_call_remote":       {faults: []error{errSilent}, remote: true, slow: true, within: time.Second, first: 1, impaired: 1},
		"slow_call_two_broken":   {faults: []error{errRefused, errLagging}, slow: true, first: 2, impaired: 2},
		"third_is_silent":        {faults: []error{errLagging, nil, errSilent}, slow: true, first: 1, impaired: 1},
		"unused_server":          {faults: []error{nil, errLagging}, within: fullInterval, impaired: 1},
		"server_is_not_at_fault": {slow: true, within: time.Minute},
		"no_leader":              {faults: []error{errLeaderless, errLeaderless, errLeaderless}, slow: true, within: time.Minute},
		"no_leader_large_pool":   {faults: []error{errLeaderless, errLeaderless, errLeaderless}, members: largePool, within: time.Minute},
		"own_link_is_down":       {faults: []error{errSilent, errSilent, errSilent}, slow: true, within: time.Minute},
		"own_mtu_is_wrong":       {faults: []error{errLarge, errLarge, errLarge}, slow: true, within: time.Minute},
		"wan_mtu_is_wrong":       {faults: []error{errLarge, errLarge, errLarge}, remote: true, slow: true, within: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAgent(t, !tt.remote, tt.members)
				a.set(true, tt.faults...)
				before := a.routes.Load()
				if tt.slow {
					a.router.Tell(&messages.ServerSlow{Datacenter: a.servers[0].Datacenter})
				}
				pass(tt.within)
				if r := a.routes.Load(); a.first() != tt.first || len(r.Impaired) != tt.impaired || tt.impaired == 0 && r != before {
					t.Errorf("server %d is first, and %v are impaired; want server %d, and %d", a.first(), r.Impaired, tt.first, tt.impaired)
				}
				a.set(false)
				pass(usedInterval + time.Second)
				if r := a.routes.Load(); len(r.Impaired) > 0 {
					t.Errorf("after the repair, %v are impaired", r.Impaired)
				}
			})
		})
	}
}

func TestServerInUseIsProbedBetweenSurveys(t *testing.T) {
	for delay := time.Duration(0); delay < 2*fullInterval; delay += time.Second {
		synctest.Test(t, func(t *testing.T) {
			a := startAgent(t, true, 0)
			pass(delay)
			a.set(true, errLarge)
			pass(2 * time.Second)
			if a.first() == 0 {
				t.Errorf("a server that began to lose large packets after %v is still in use", delay)
			}
		})
	}
}

// TestRotation checks that a client agent rotates among the servers that work, even if only the rotation probes the broken one.
func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startAgent(t, true, largePool)
		a.set(false, nil, errLarge)
		var used [3]bool
		for range 4 * rebalanceInterval / time.Second {
			pass(time.Second)
			used[a.first()] = true
		}
		if used != [3]bool{true, false, true} {
			t.Errorf("used the servers %v", used)
		}
	})
}

func TestFindServer(t *testing.T) {
	for name, tt := range map[string]struct {
		faults      []error
		needsLeader bool
		want        int
		took        time.Duration
	}{
		"all_silent":          {faults: []error{errSilent, errSilent, errSilent}, want: -1, took: time.Second},
		"all_refuse":          {faults: []error{errRefused, errRefused, errRefused}, want: -1},
		"one_is_repaired":     {faults: []error{errSilent, errSilent, nil}, want: 2},
		"healthy_first":       {faults: []error{errLagging, nil, errLagging}, want: 1},
		"only_impaired":       {faults: []error{errRefused, errLeaderless, errRefused}, want: 1},
		"no_leader":           {faults: []error{errLeaderless, errLeaderless, errLeaderless}, needsLeader: true, want: -1},
		"lagging_with_leader": {faults: []error{errLeaderless, errLeaderless, errLagging}, needsLeader: true, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAgent(t, true, largePool)
				a.set(false, errRefused, errRefused, errRefused) // earlier results must not count
				pass(time.Minute)
				a.set(false, tt.faults...)
				began := time.Now()
				got, err := ask.Do(t.Context(), a.router, &messages.FindServer{Among: a.servers, NeedsLeader: tt.needsLeader})
				if took := time.Since(began); got != tt.want || err != nil || took != tt.took {
					t.Errorf("server %d, %v after %v; want %d after %v", got, err, took, tt.want, tt.took)
				}
			})
		})
	}
}

// TestProbeLoad counts one agent's probes in 100 s.
func TestProbeLoad(t *testing.T) {
	outage := []error{errLeaderless, errLeaderless, errLeaderless}
	for name, tt := range map[string]struct {
		server, slow bool
		members      int
		faults       []error
		limit        int
	}{
		"small_pool":        {limit: 50 + 2*25},
		"large_pool":        {members: largePool, limit: 13},
		"slow_calls":        {members: largePool, slow: true, limit: 13 + 400},
		"outage":            {members: largePool, faults: outage, limit: 3 * 13},
		"outage_slow_calls": {members: largePool, faults: outage, slow: true, limit: 13 + 3*30},
		"unused_datacenter": {server: true, faults: outage, limit: 3 * 25},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAgent(t, !tt.server, tt.members)
				a.set(false, tt.faults...)
				a.takeProbes()
				for range 1000 {
					if tt.slow {
						a.router.Tell(&messages.ServerSlow{Datacenter: "dc1"})
					}
					pass(100 * time.Millisecond)
				}
				if got := a.takeProbes(); got["dc1"] == 0 || got["dc1"] > tt.limit || got["dc2"] > 0 {
					t.Errorf("probes: %v, want up to %d in dc1", got, tt.limit)
				}
			})
		})
	}
}
