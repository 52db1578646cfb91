package fair

import (
	"cmp"
	"maps"
	"slices"
)

// maxRanked is the number of keys that a ranking holds.
const maxRanked = 1024

// ranking counts the usage of the heaviest keys (the Misra-Gries summary). A key with more than 2/maxRanked of the total cost is
// always present. Its figures may be too low by that much, but are never too high.
type ranking[K comparable] map[K]*ranked

type ranked struct {
	Usage
	weight int64 // the cost, minus what evictions have subtracted
}

func (r *ranking[K]) add(key K, u *Usage) {
	entry := (*r)[key]
	if entry == nil {
		if *r == nil {
			*r = ranking[K]{}
		}
		if len(*r) >= maxRanked {
			r.evict()
		}
		entry = new(ranked)
		(*r)[key] = entry
	}
	entry.add(u)
	entry.weight += u.Cost
}

// evict removes the lighter half. The other keys lose as much weight, so that a new heavy key can overtake them.
func (r *ranking[K]) evict() {
	weights := make([]int64, 0, len(*r))
	for _, entry := range *r {
		weights = append(weights, entry.weight)
	}
	slices.Sort(weights)
	for key, entry := range *r {
		if entry.weight -= weights[len(weights)/2]; entry.weight <= 0 {
			delete(*r, key)
		}
	}
}

// merge adds up two rankings, and sorts the result by cost.
func merge[K comparable](a, b ranking[K], name func(K) string) []Usage {
	sums := map[K]Usage{}
	for _, r := range []ranking[K]{a, b} {
		for key, entry := range r {
			sum := sums[key]
			sum.Name = name(key)
			sum.add(&entry.Usage)
			sums[key] = sum
		}
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b Usage) int { return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(a.Name, b.Name)) })
}
