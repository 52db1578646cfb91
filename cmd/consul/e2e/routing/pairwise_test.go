package routing

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// A pair is a value for each of two factors, with f < g.
type pair struct {
	f, g factor
	v, w string
}

func (c combination) pairs() (all []pair) {
	for g := range factorCount {
		for f := range g {
			if c[f] != "" && c[g] != "" {
				all = append(all, pair{f, g, c[f], c[g]})
			}
		}
	}
	return all
}

// generator builds a covering array greedily.
type generator struct {
	*rand.Rand
	covered map[pair]bool
}

// generate returns combinations that contain every feasible pair.
func generate(seed uint64) (all []combination) {
	gen := generator{rand.New(rand.NewPCG(seed, 0)), map[pair]bool{}}
	for _, p := range gen.allPairs() {
		if gen.covered[p] {
			continue
		}
		var c combination
		c[p.f], c[p.g] = p.v, p.w
		if gen.complete(&c) {
			all = append(all, c)
			for _, p := range c.pairs() {
				gen.covered[p] = true
			}
		}
	}
	return all
}

// allPairs returns the pairs in random order, except that the largest factors, which need the most combinations, come first.
func (gen generator) allPairs() (all []pair) {
	for g := range factorCount {
		for f := range g {
			for _, v := range factors[f].values {
				for _, w := range factors[g].values {
					all = append(all, pair{f, g, v, w})
				}
			}
		}
	}
	return ranked(gen.Rand, all, func(p pair) int { return len(factors[p.f].values) * len(factors[p.g].values) })
}

// complete fills in the missing values, and prefers values that cover new pairs. It returns false if every choice conflicts.
func (gen generator) complete(c *combination) bool {
	f := slices.Index(c[:], "")
	if f < 0 || c.conflicts() {
		return !c.conflicts()
	}
	newPairs := func(value string) int {
		c[f] = value
		return len(slices.DeleteFunc(c.pairs(), func(p pair) bool { return gen.covered[p] }))
	}
	values := ranked(gen.Rand, factors[f].values, newPairs)
	if cheapest := factors[calleeProxy].values[0]; factor(f) == calleeProxy && newPairs(cheapest) == newPairs(values[0]) {
		values = factors[calleeProxy].values // each Envoy is a process
	}
	for _, c[f] = range values {
		if gen.complete(c) {
			return true
		}
	}
	c[f] = ""
	return false
}

// ranked returns the items by descending score. Ties are in random order.
func ranked[T any](r *rand.Rand, items []T, score func(T) int) []T {
	items = slices.Clone(items)
	r.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	slices.SortStableFunc(items, func(a, b T) int { return score(b) - score(a) })
	return items
}

// checkCoverage verifies the generator's result by enumerating all feasible combinations.
func checkCoverage(t *testing.T, generated []combination) {
	t.Helper()
	covered := map[pair]bool{}
	for _, c := range generated {
		if c.conflicts() || slices.Contains(c[:], "") {
			t.Fatalf("invalid combination: %v", c)
		}
		for _, p := range c.pairs() {
			covered[p] = true
		}
	}
	var visit func(c combination, g factor, missing *pair)
	visit = func(c combination, g factor, missing *pair) {
		switch {
		case c.conflicts():
		case g < factorCount:
			for _, c[g] = range factors[g].values {
				missing := missing
				for f := range g {
					if !covered[pair{f, g, c[f], c[g]}] {
						missing = &pair{f, g, c[f], c[g]}
					}
				}
				visit(c, g+1, missing)
			}
		case missing != nil:
			t.Fatalf("no case has %s=%s and %s=%s", factors[missing.f].name, missing.v, factors[missing.g].name, missing.w)
		}
	}
	visit(combination{}, 0, nil)
}
