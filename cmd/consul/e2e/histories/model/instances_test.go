package model

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// atRest returns the state after a story whose steps are checked, unless they are hurried.
func atRest(t *testing.T, s story.Story) *Cluster {
	t.Helper()
	c := after(t, strings.TrimPrefix(s.Shape.String(), "cluster: "))
	c.Rested()
	for _, step := range s.Steps {
		for _, e := range step.Split() {
			if !c.Allows(e) {
				t.Fatalf("%s: %v is not allowed", s, e)
			}
			c.Apply(e)
		}
		c.EndStep(nil)
		if !step.Hurried && c.MustRest() {
			c.Rested()
		}
	}
	return c
}

var marks = map[Verdict]string{Included: "+", Omitted: "-", Either: "?"}

// TestLookupAt lists the verdicts of c3 on the instances of c1, c2 and c3.
func TestLookupAt(t *testing.T) {
	const one, two = "servers 1, clients 3, neighbour;", "servers 2, clients 3;"
	for text, want := range map[string]string{
		one + "kill c1; fail-check c2": "--+",
		one + "move c1; start c1":      "+++",

		one + "kill s1; stop c1":                         "-++",
		one + "kill s1; stop c1; rename c1; start c1":    "+++",
		one + "kill s1; move c1; start c1":               "-++",
		one + "kill s1 c1; rebuild c1":                   "-++",
		one + "kill s1; pause c1; fail-check c3":         "-+-",
		one + "kill s1; fail-check c1; pass-check c1":    "+++",
		one + "fail-check c1; kill s1; pass-check c1":    "-++",
		one + "kill c1; kill s1; start c1":               "-++",
		one + "kill c1, then; kill s1; start c1":         "???",
		one + "kill s1 c1; fail-check c2; fail-check c3": "+++",
		one + "kill s1; partition c2 c3 from s1 c1":      "-++",

		// Without a witness, an agent keeps what it last knew.
		one + "kill s1 c1; partition c3 from s1 c1 c2; start c1": "-++",
		one + "kill s1; kill c1; kill c2":                        "-++",
		one + "kill s1; kill c1 c2":                              "?++",
		two + "kill s1; kill c1 c2":                              "--+",

		// An agent that has rejoined through a server remains a witness without it.
		two + "kill s1; leave c2; move c2; start c2; partition c2 c3 from s1 s2 c1": "--+",

		one + "kill s1 c3; start c3":           "SERVFAIL",
		two + "kill s1 c1 c3; start c3":        "-++ or SERVFAIL",
		one + "kill s1 c3; start c3; start s1": "+++",
	} {
		c := atRest(t, parse(t, text))
		l := c.LookupAt(c.Node("c3"))
		got := marks[l.Instances["c1"]] + marks[l.Instances["c2"]] + marks[l.Instances["c3"]]
		if l.MustFail {
			got = "SERVFAIL"
		} else if l.MayFail {
			got += " or SERVFAIL"
		}
		if got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// TestAlive lists the verdict of c3 on the member c1.
func TestAlive(t *testing.T) {
	const one, two = "servers 1, clients 3, neighbour, reaping;", "servers 2, clients 3;"
	for text, want := range map[string]string{
		one + "kill s1; stop c1; reap c1; start c1": "+",
		one + "kill s1; move c1; start c1":          "+",
		one + "kill s1 c1; rebuild c1":              "-",
		one + "kill s1; stop c1; move c1; start c1": "?",
		one + "stop c1; move c1; kill s1; start c1": "?",
		two + "kill s1; stop c1; move c1; start c1": "+",
	} {
		c := atRest(t, parse(t, text))
		if got := marks[c.Alive(c.Node("c3"), c.Node("c1"))]; got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// TestClientOutages checks that each event happens to a client agent without a quorum and without a server, and that the model then
// knows the catalog.
func TestClientOutages(t *testing.T) {
	type situation struct {
		verb      story.Verb
		hasServer bool
	}
	seen := map[situation]bool{}
	for seed := range uint64(600) {
		if !HasClientOutage(seed) {
			continue
		}
		s := Generate(seed)
		for i, step := range s.Steps {
			c := atRest(t, story.Story{Shape: s.Shape, Steps: s.Steps[:i+1]})
			if !step.Hurried && !c.MustRest() || !c.MayLead() && c.has(func(n *Node) bool { return n.instance.healthy == Either }) {
				t.Errorf("seed %d: the model cannot predict DNS after %v", seed, step)
			}
			for _, e := range step.Split() {
				if !c.MayLead() && len(e.Nodes) > 0 && e.Nodes[0].IsClient() {
					seen[situation{e.Verb, c.has(func(n *Node) bool { return n.Up && n.Name.MayVote() })}] = true
				}
			}
		}
	}
	for _, verb := range []story.Verb{
		story.Kill, story.Stop, story.Interrupt, story.Leave, story.Start, story.Rename, story.Move, story.Reap, story.Rebuild,
		story.ForceLeave, story.FailCheck, story.PassCheck, story.Pause, story.Partition,
	} {
		if !seen[situation{verb, true}] || !seen[situation{verb, false}] {
			t.Errorf("%s does not occur in both kinds of outage", verb)
		}
	}
}
