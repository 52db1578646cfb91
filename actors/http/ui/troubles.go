package ui

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxTroubles is how many groups of failing instances the page of a service describes, and maxTraits how many traits of each.
	maxTroubles = 4
	maxTraits   = 3
	// byChance is the significance level: a trait that healthy instances also have is suspect only if a coincidence is at most this likely.
	byChance = 0.02
)

// trait is a property that instances can share: a tag, service or node metadata, or the node.
type trait struct {
	Kind string // one of traitKinds
	Text string // in the form that a search matches
}

// traitKinds are the kinds of traits, in the order in which pages show them.
var traitKinds = []string{"node", "metadata", "node metadata", "tag"}

// traitsOf returns the traits of an instance, each once.
func traitsOf(n *wire.CheckServiceNode) (all []trait) {
	for i, texts := range [][]string{{n.Node.Node}, metaTexts(n.Service.Meta), metaTexts(n.Node.Meta), n.Service.Tags} {
		for _, text := range slices.Compact(slices.Sorted(slices.Values(texts))) {
			all = append(all, trait{traitKinds[i], text})
		}
	}
	return all
}

func (t trait) compare(o trait) int {
	return cmp.Or(cmp.Compare(slices.Index(traitKinds, t.Kind), slices.Index(traitKinds, o.Kind)), cmp.Compare(t.Text, o.Text))
}

// trouble describes a group of instances that fail in the same way.
type trouble struct {
	State   string
	Count   int
	Check   *wire.HealthCheck // says why; nil: they have different reasons
	Since   time.Time         // when the first instance entered this state; zero: unknown
	Suspect []suspect
}

// suspect is a trait shared by all instances in a failing group, and by few healthy instances.
type suspect struct {
	trait
	Healthy int // instances that pass and have it
}

// troubles returns what the failing instances of a service have in common, the worst first.
func troubles(rows []InstanceRow) (all []trouble) {
	passing := slices.DeleteFunc(slices.Clone(rows), func(row InstanceRow) bool { return row.State != wire.HealthPassing })
	if len(rows)-len(passing) < 2 {
		return nil
	}
	healthy := countTraits(passing)
	describe := func(group []InstanceRow, c *wire.HealthCheck) trouble {
		t := trouble{State: group[0].State, Count: len(group), Check: c, Suspect: suspects(group, healthy, len(passing))}
		for _, row := range group {
			if t.Since.IsZero() || !row.Since.IsZero() && row.Since.Before(t.Since) {
				t.Since = row.Since
			}
		}
		return t
	}
	reasons := reasonsOf(rows, func(row InstanceRow) wire.HealthChecks { return row.Checks })
	critical := slices.DeleteFunc(slices.Clone(rows), func(row InstanceRow) bool { return row.State != wire.HealthCritical })
	if len(critical) > len(reasons[0].Of) {
		if t := describe(critical, nil); len(t.Suspect) > 0 {
			all = append(all, t)
		}
	}
	for _, r := range reasons {
		if len(r.Of) > 1 && len(all) < maxTroubles {
			all = append(all, describe(r.Of, r.Check))
		}
	}
	return all
}

func countTraits(rows []InstanceRow) map[trait]int {
	counts := map[trait]int{}
	for _, row := range rows {
		for _, t := range traitsOf(row.CheckServiceNode) {
			counts[t]++
		}
	}
	return counts
}

// suspects returns the traits that distinguish a group from the passing instances, most distinctive first. healthy counts the passing
// instances with each trait.
func suspects(group []InstanceRow, healthy map[trait]int, passing int) (all []suspect) {
	counts := countTraits(group)
	for _, t := range slices.SortedFunc(maps.Keys(counts), trait.compare) {
		chance := 1.0 // the probability that an equally large random sample of the group and the healthy instances all have the trait
		for i := range group {
			chance *= float64(healthy[t]+i+1) / float64(passing+i+1)
		}
		rare := healthy[t] == 0 || chance <= byChance && 2*healthy[t] <= passing
		pair := len(group) == 2 && t.Kind == "node metadata" // any two nodes have something in common
		if counts[t] == len(group) && passing > 0 && rare && !pair {
			all = append(all, suspect{t, healthy[t]})
		}
	}
	slices.SortStableFunc(all, func(a, b suspect) int { return cmp.Compare(a.Healthy, b.Healthy) })
	return all[:min(maxTraits, len(all))]
}
