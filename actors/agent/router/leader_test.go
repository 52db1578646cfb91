package router

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

func TestLeaderChecked(t *testing.T) {
	silent := []error{errSilent, errSilent, errSilent}
	for name, tt := range map[string]struct {
		faults  []error
		members int
		status  messages.MemberStatus // of all servers; default: alive
		lost    bool
	}{
		"healthy":                  {},
		"only_the_last_one_passes": {faults: []error{errSilent, errLeaderless}},
		"only_the_last_large_pool": {faults: []error{errSilent, errLeaderless}, members: largePool},
		"only_gossip_is_lost":      {status: messages.MemberFailed},
		"no_quorum":                {faults: []error{errSilent, errSilent, errLeaderless}, lost: true},
		"no_quorum_large_pool":     {faults: []error{errSilent, errSilent, errLeaderless}, members: largePool, lost: true},
		"only_RPC_is_lost":         {faults: silent, lost: true},
		"all_have_failed":          {faults: silent, status: messages.MemberFailed, members: largePool, lost: true},
		"all_have_left":            {faults: silent, status: messages.MemberLeft, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAgent(t, true, tt.members)
				// results returns whether the agent had a leader, without repetitions.
				results := func() (found []bool) {
					for range 4 * (usedInterval + 3*time.Second) / time.Second {
						found = append(found, !a.leaderless.Load())
						pass(time.Second / 4)
					}
					return slices.Compact(found)
				}
				a.set(false, tt.faults...)
				if view := *a.lan.Load(); tt.status != "" {
					view.Members = slices.Clone(view.Members)
					for i := range a.servers {
						view.Members[i].Status = tt.status
					}
					a.lan.Publish(&view)
					a.router.Tell(&messages.MembersChanged{Pool: messages.LAN})
				}
				want := []bool{true}
				if tt.lost {
					want = []bool{true, false}
				}
				if got := results(); !slices.Equal(got, want) {
					t.Fatalf("results %v, want %v", got, want)
				}
				a.set(false)
				if got := results(); !got[len(got)-1] || !tt.lost && len(got) > 1 {
					t.Errorf("after the repair: %v; want a single final true", got)
				}
			})
		})
	}
}

func TestSlowCheckDoesNotOvertake(t *testing.T) {
	var c leaderChecks
	began := time.Now()
	c.record(true, began.Add(time.Second))
	announced := c.record(false, began)
	if announced {
		t.Error("a failed check outweighs a later one that has found the leader")
	}
}
