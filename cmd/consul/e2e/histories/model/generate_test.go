package model

import (
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// TestGenerate checks that one night's worth of seeds is repeatable, survives the text format, and uses every event and recipe.
func TestGenerate(t *testing.T) {
	used := map[story.Verb]bool{}
	recipes := map[story.Recipe]bool{}
	type slowShape struct{ secure, slowDisks, pauses bool }
	shapes := map[slowShape]bool{}
	for seed := range uint64(300) {
		s := Generate(seed)
		parsed, err := story.Parse(s.String())
		if err != nil || parsed.String() != Generate(seed).String() {
			t.Fatalf("seed %d: %v; generated:\n%sparsed:\n%s", seed, err, s, parsed)
		}
		shapes[slowShape{s.Shape.Secure, s.Shape.SlowDisks, s.Shape.Pauses}] = true
		recipes[s.Shape.Recipe] = true
		events := 0
		for _, step := range s.Steps {
			events += len(step.Events)
			for _, e := range step.Events {
				used[e.Verb] = true
			}
		}
		if events > maxEvents {
			t.Errorf("seed %d has %d events", seed, events)
		}
	}
	if len(recipes) != len(story.Recipes) {
		t.Errorf("only these recipes occur: %v", recipes)
	}
	if len(shapes) != 6 {
		t.Errorf("slow disks, pauses and neither must each occur with and without secure: %+v", shapes)
	}
	for _, verb := range story.Verbs {
		if !used[verb] {
			t.Errorf("no history has the event %s", verb)
		}
	}
}

// TestOutages checks that many histories lose the quorum, and then demand its return while a server is still down.
func TestOutages(t *testing.T) {
	const seeds = 300
	outages := 0
	for seed := range uint64(seeds) {
		if regainsBareQuorum(Generate(seed)) {
			outages++
		}
	}
	if outages < seeds/4 {
		t.Errorf("only %d of %d histories", outages, seeds)
	}
}

func regainsBareQuorum(s story.Story) bool {
	g := generator{cluster: New(s.Shape)}
	g.settle()
	c, lost := g.cluster, false
	for _, step := range s.Steps {
		for _, e := range step.Events {
			g.apply(e)
		}
		c.EndStep(nil)
		lost = lost || !c.MustLead()
		if step.Hurried {
			continue
		}
		if lost && c.MustLead() && c.has(func(n *Node) bool { return n.Name.MayVote() && !n.Up }) {
			return true
		}
		g.settle()
	}
	return false
}
