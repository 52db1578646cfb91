package model

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// after returns the state after a story whose lines are separated by semicolons. The peer set is observed only at the start.
// The option consul is previous, with Consul as that release.
func after(t *testing.T, text string) *Cluster {
	t.Helper()
	s := parse(t, strings.Replace(text, ", consul ", ", previous ", 1))
	c := New(s.Shape)
	c.FromConsul = strings.Contains(text, ", consul ")
	voters := c.Names(func(n *Node) bool { return n.Name.MayVote() && (!s.Shape.Zones || n.Name <= "s3") })
	c.Met(s.Shape.Names())
	c.Observe(Peers{Voters: voters, CaughtUp: s.Shape.Names()})
	for _, name := range c.Names(func(n *Node) bool { return n.Name.IsClient() }) {
		c.Node(name).Locked()
	}
	for _, step := range s.Steps {
		for _, e := range step.Split() {
			if !c.Allows(e) {
				t.Fatalf("%s: %v is not allowed", text, e)
			}
			c.Apply(e)
		}
		c.EndStep(nil)
	}
	return c
}

func parse(t *testing.T, text string) story.Story {
	t.Helper()
	s, err := story.Parse("cluster: " + strings.ReplaceAll(text, ";", "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestMustLead(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 1; kill s1; start s1":                             true,
		"servers 2; kill s1":                                       false,
		"servers 3; kill s1":                                       true,
		"servers 3; kill s1; pause s2":                             false,
		"servers 3; kill s1 s2; start s1":                          true,
		"servers 5; kill s1; hang-disk s2":                         true,
		"servers 1, replicas 1; kill r1":                           true,
		"servers 3; partition s1 from s2 s3":                       true,
		"servers 3; kill s3; block-rpc s1 to s2":                   false,
		"servers 3; block-gossip s1 from s2 s3; kill s3":           true,
		"servers 3; move s1 s2 s3; start s1 s2":                    true,
		"servers 3; move s1 s2; start s1 s2; partition s3 from s1": false,

		// An empty server does not count until it has the log.
		"servers 3; wipe s1; start s1":          true,
		"servers 3; wipe s1; start s1; kill s2": false,
		"servers 2; wipe s1; start s1":          false,

		// A new server may have become a voter.
		"servers 3; add s4; kill s1":    true,
		"servers 3; add s4; kill s1 s4": false,

		// A leave shrinks the peer set if a quorum is there.
		"servers 3; leave s1 s2":                                true,
		"servers 3; interrupt s1 s2":                            true,
		"servers 3; leave s1 s2 s3; start s1":                   false,
		"servers 3; leave s1 s2 s3; start s1 s2 s3":             true,
		"servers 3; kill s3 & interrupt s1; start s3":           true,
		"servers 3; interrupt s1 & kill s3":                     false,
		"servers 3; kill s3; force-leave s3; start s3; kill s2": false,

		"servers 5, zones; kill s1":    true,
		"servers 5, zones; kill s1 s4": false,
	} {
		if got := after(t, text).MustLead(); got != want {
			t.Errorf("%s: MustLead = %t", text, got)
		}
	}
}

func TestLeaveWithoutQuorum(t *testing.T) {
	for verb, want := range map[story.Verb]bool{story.Leave: true, story.Interrupt: false} {
		c := after(t, "servers 3; kill s3")
		c.Observe(Peers{Voters: []story.Name{"s1", "s2", "s3"}})
		c.Apply(story.On(verb, "s2"))
		c.EndStep(nil)
		if got := c.MustLead(); got != want { // only a leave over the API can be rejected
			t.Errorf("%s: MustLead = %t", verb, got)
		}
	}
}

func TestObservationRestoresCertainty(t *testing.T) {
	all := []story.Name{"s1", "s2", "s3"}
	for _, caughtUp := range [][]story.Name{nil, all} {
		c := after(t, "servers 3, fixed-ids; wipe s1; start s1")
		c.Observe(Peers{Voters: all, CaughtUp: caughtUp})
		c.Apply(story.On(story.Kill, "s2"))
		if got := c.MustLead(); got != (caughtUp != nil) {
			t.Errorf("caught up: %v; MustLead = %t", caughtUp, got)
		}
	}
}

func TestAllows(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 1; wipe s1":                      false,
		"servers 2; wipe s1":                      true,
		"servers 3; kill s1 s3; wipe s2":          true,
		"servers 3; wipe s1; start s1; wipe s2":   false,
		"servers 5; wipe s1; wipe s2":             true,
		"servers 5; wipe s1 s2; wipe s3":          false,
		"servers 3; start s1":                     false,
		"servers 3; kill s4":                      false,
		"servers 3; pause s1; stop s1":            false,
		"servers 3; rotate-ca":                    false,
		"servers 3; repoint s1":                   false,
		"servers 3, neighbour; merge s1; wipe s2": true,

		"servers 3, clients 1, secure; wipe c1":                                       false,
		"servers 3, clients 1, secure, ephemeral; wipe c1":                            true,
		"servers 3, clients 1, secure, ephemeral; wipe c1; start c1; wipe s1":         true,
		"servers 3, clients 1; clone c1":                                              true,
		"servers 3, secure; rotate-ca; rotate-ca; rotate-ca":                          true,
		"servers 3, secure; rotate-ca; rotate-ca; kill s3; remove-peer s3; rotate-ca": false,
		"servers 3, clients 1; clone s1":                                              false,
		"servers 3, clients 1; pause s1; clone c1":                                    false,

		"servers 3, previous s1; wipe s2": true,
		"servers 3, pauses; pause s1":     false,
	} {
		i := strings.LastIndex(text, ";")
		last := parse(t, "servers 1"+text[i:]).Steps[0].Events[0]
		if got := after(t, text[:i]).Allows(last); got != want {
			t.Errorf("%s: Allows = %t", text, got)
		}
	}
}

func TestDisturbed(t *testing.T) {
	for text, want := range map[string]bool{
		"kill s1 s2 s3; start s1 s2":                        false,
		"block-rpc c1 from s1 s2 s3":                        false,
		"block-gossip s2 s3 from s1 c1":                     false,
		"block-gossip s2 s3 from s1 c1; kill s1":            true,
		"block-gossip s2 s3 from s1 c1; block-rpc s1 to s2": true,
		"block-gossip c1 to s1 s2 s3; heal":                 true,
		"pause c1; heal":                                    true,
		"restore-snapshot":                                  true,
	} {
		if got := after(t, "servers 3, clients 1; "+text).Node("c1").Disturbed; got != want {
			t.Errorf("%s: Disturbed = %t", text, got)
		}
	}
}

func TestPromisesToApplications(t *testing.T) {
	for text, want := range map[string]struct{ reads, dns string }{
		"; transfer-to s2":        {"[s1 s2 s3 c1]", "[s1 s2 s3 c1]"},
		"; kill s1; pause s2":     {"[s3 c1]", "[s3 c1]"},
		"; block-rpc c1 from s1":  {"[]", "[s1 s2 s3 c1]"},
		"; fill-disk s1":          {"[]", "[s2 s3 c1]"},
		"; restore-snapshot":      {"[s1 s2 s3]", "[]"},
		", previous s1":           {"[s1 s2 s3 c1]", "[s1 s2 s3 c1]"},
		", consul s1":             {"[]", "[s1 s2 s3 c1]"},
		", consul c1; leave s1":   {"[s2 s3]", "[s2 s3 c1]"},
		", previous c1; leave s1": {"[s2 s3 c1]", "[s2 s3 c1]"},
	} {
		c := after(t, "servers 3, clients 1"+text)
		reads := fmt.Sprint(c.Names(func(n *Node) bool { return c.MustKeepReads(n.Name) }))
		dns := fmt.Sprint(c.Names(func(n *Node) bool { return c.MustResolve(n.Name) }))
		if reads != want.reads || dns != want.dns {
			t.Errorf("%s: reads at %s and DNS at %s, want %v", text, reads, dns, want)
		}
	}
}

func TestBroken(t *testing.T) {
	for text, want := range map[string]string{
		"stop s1; kill c1":              "[s1 c1]",
		"leave s1; stop c1":             "[]",
		"pause s2":                      "[s2]",
		"pause s2; heal":                "[]",
		"block-rpc s1 from s2 s3 c1":    "[s1]",
		"block-rpc s1 from s2":          "[]",
		"block-gossip c1 from s1 s2 s3": "[c1]",
	} {
		if got := fmt.Sprint(after(t, "servers 3, clients 1; "+text).Broken()); got != want {
			t.Errorf("%s: Broken = %s, want %s", text, got, want)
		}
	}
}

func TestMustKeepVote(t *testing.T) {
	for text, want := range map[string]bool{
		"servers 3, pauses":         true,
		"servers 5, pauses":         true,
		"servers 3; add s4":         true,
		"servers 3, pauses; add s4": false,
	} {
		if got := after(t, text).MustKeepVote("s1"); got != want {
			t.Errorf("%s: MustKeepVote = %t", text, got)
		}
	}
}

func TestMustForget(t *testing.T) {
	for text, want := range map[string]string{
		"secure; kill c1":                       "[]",
		"secure, ephemeral; kill c1 s1":         "[c1]",
		"secure, ephemeral; wipe c1; stop c2":   "[c1 c2]",
		"secure, ephemeral; kill c1; start c1":  "[]",
		"secure, ephemeral; kill c1 s1 s2":      "[]",
		"secure, ephemeral; kill c1 & pause s1": "[]",
	} {
		if got := fmt.Sprint(after(t, "servers 3, clients 2, "+text).MustForget()); got != want {
			t.Errorf("%s: MustForget = %s, want %s", text, got, want)
		}
	}
}

func TestLedger(t *testing.T) {
	l := NewLedger()
	l.Acknowledge("saved", l.Epoch())
	saved, before := l.Keys(), l.Epoch()
	l.Acknowledge("rolled back", before)
	l.BeginRestore(saved)
	during := l.Epoch()
	l.Acknowledge("during", during)
	l.EndRestore()
	l.Acknowledge("began before", before)
	l.Acknowledge("began during", during)
	l.Acknowledge("after", l.Epoch())
	if got := l.Keys().Missing([]string{"other"}); !slices.Equal(got, []string{"after", "saved"}) {
		t.Errorf("required keys: %q", got)
	}
}
