package model

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

func TestQuorumReturns(t *testing.T) {
	for text, want := range map[string]bool{
		// A server that leaves keeps its vote if the others have no quorum without it.
		"servers 3; kill s3; interrupt s2; start s2":                    true,
		"servers 3; kill s3; interrupt s2; start s3":                    true,
		"servers 3; kill s3 & interrupt s2; start s2":                   true,
		"servers 3; kill s3; interrupt s1 s2; start s1 s2":              true,
		"servers 3; pause s3; interrupt s2; start s2":                   true,
		"servers 3; partition s3 from s1 s2; interrupt s2; start s2":    true,
		"servers 3; destroy s3; interrupt s2; start s2":                 true,
		"servers 3, leave-on-terminate; kill s3; stop s2; start s2":     true,
		"servers 5; kill s4 s5; interrupt s3; start s3":                 true,
		"servers 3; interrupt s2; kill s3; start s2":                    false,
		"servers 3, leave-on-terminate; stop s2; kill s3; start s2":     false,
		"servers 3; stop s3 & interrupt s2; start s2":                   false,
		"servers 3; kill s3; interrupt s2; start s2 s3; kill s3":        false,
		"servers 3, previous s1; kill s3; interrupt s2; start s2":       true,
		"servers 3, consul s1; kill s3; interrupt s2; start s2":         false,
		"servers 3; wipe s3; start s3; interrupt s2; kill s3; start s2": false,

		// So does a server that an operator removes.
		"servers 3; kill s2 s3; remove-peer s3; start s3":    true,
		"servers 3; kill s2 s3; force-leave s2 s3; start s2": true,
		"servers 4; kill s3 s4; remove-peer s4; start s3":    true,
	} {
		if got := after(t, text).MustLead(); got != want {
			t.Errorf("%s: MustLead = %t", text, got)
		}
	}
}

// TestReturnOfAllThatRan has servers leave together, so that it is unknown which of them have kept their votes.
func TestReturnOfAllThatRan(t *testing.T) {
	c := after(t, "servers 5; kill s5")
	c.Observe(Peers{Voters: c.Shape.Names(), CaughtUp: c.Shape.Names()})
	leavers := []story.Name{"s2", "s3", "s4"}
	for _, name := range leavers {
		c.Apply(story.On(story.Interrupt, name))
	}
	c.EndStep(nil)
	for _, name := range leavers {
		if c.MustLead() {
			t.Errorf("a leader is required before %s has returned", name)
		}
		c.Apply(story.On(story.Start, name))
		c.EndStep(nil)
	}
	if !c.MustLead() {
		t.Error("no leader is required after all have returned")
	}
}

func TestDeadVoters(t *testing.T) {
	const shrinks = "servers 5, recipe bootstrap-all; stop s5"
	for _, test := range []struct {
		text      string
		after     time.Duration
		keepsVote bool
		removed   string
	}{
		{shrinks, 10 * time.Second, true, "[]"},
		{shrinks, 25 * time.Second, false, "[]"},
		{shrinks, time.Minute, false, "[s5]"},
		{shrinks + "; pause s1", time.Minute, false, "[]"},
		{"servers 5, recipe bootstrap-all; kill s3 s4 s5", 25 * time.Second, true, "[]"},
		{"servers 5; stop s5", time.Minute, true, "[]"},
		{"servers 6; stop s5", 0, false, "[]"},
		{"servers 6; stop s5", time.Minute, false, "[s5]"},
	} {
		c := after(t, test.text)
		c.Advance(test.after)
		removed := fmt.Sprint(c.MustRemove(Peers{Voters: c.Shape.Names()}))
		if c.MustKeepVote("s5") != test.keepsVote || removed != test.removed {
			t.Errorf("%s, after %v: MustKeepVote = %t, MustRemove = %s", test.text, test.after, c.MustKeepVote("s5"), removed)
		}
	}
}

func TestMayNeedRecovery(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 2; wipe s1; start s1":                             true,
		"servers 3; kill s2 s3":                                    false,
		"servers 3; destroy s3; interrupt s2; start s2":            false,
		"servers 3; interrupt s2 & destroy s3; start s2":           true,
		"servers 3; destroy s3; kill s2; remove-peer s2; start s2": false,
	} {
		if got := after(t, text).MayNeedRecovery(); got != want {
			t.Errorf("%s: MayNeedRecovery = %t", text, got)
		}
	}
}
