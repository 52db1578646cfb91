package discoverychain

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// A proxy applies only one splitter to a request, so nested splitters are flattened: a split that leads to another splitter is
// replaced by that splitter's splits.

// maxSplits limits the total number of splits in a chain. Thirty entries could otherwise expand to a billion.
const maxSplits = 10_000

// mergeSplitters flattens nested splitters.
func (c *compiler) mergeSplitters() error {
	merged, total := map[string]bool{}, 0
	var merge func(name string) error
	merge = func(name string) error {
		node := c.nodes[name]
		if merged[name] || node.Type != "splitter" {
			return nil
		}
		merged[name] = true
		var splits []*wire.DiscoverySplit
		for _, outer := range node.Splits {
			if err := merge(outer.NextNode); err != nil {
				return err
			}
			next := c.nodes[outer.NextNode]
			if next.Type != "splitter" {
				splits = append(splits, outer)
				continue
			}
			if total += len(next.Splits); total > maxSplits {
				return fmt.Errorf("the splitters in discovery chain %q lead to more than %d destinations: remove some of the splitters that lead to other splitters", c.Service, maxSplits)
			}
			splits = append(splits, mergeInto(outer, next.Splits)...)
		}
		node.Splits = splits
		return nil
	}
	for name := range c.nodes {
		if err := merge(name); err != nil {
			return err
		}
	}
	return nil
}

// mergeInto returns an inner splitter's splits, scaled by the outer split's weight.
func mergeInto(outer *wire.DiscoverySplit, inner []*wire.DiscoverySplit) (splits []*wire.DiscoverySplit) {
	sum := 0
	for _, s := range inner {
		share := hundredths(outer.Weight) * hundredths(s.Weight)
		sum += share
		splits = append(splits, &wire.DiscoverySplit{
			Definition: mergeSplit(outer.Definition, s.Definition), NextNode: s.NextNode, Weight: percent(roundedShare(share)),
		})
	}
	spreadRest(splits, roundedShare(sum))
	return splits
}

// whole is 100 % in hundredths.
const whole = 10_000

func hundredths(weight float32) int { return int(math.Round(float64(weight * 100))) }

func percent(hundredths int) float32 { return float32(hundredths) / 100 }

// roundedShare returns the product of two weights in hundredths as one weight in hundredths.
func roundedShare(product int) int { return int(math.Round(float64(product) / whole)) }

// spreadRest distributes the rounding remainder so that the weights add up to sum, in hundredths. It adjusts the largest splits,
// where that matters least.
func spreadRest(splits []*wire.DiscoverySplit, sum int) {
	for _, s := range splits {
		sum -= hundredths(s.Weight)
	}
	largest := slices.Clone(splits)
	slices.SortStableFunc(largest, func(a, b *wire.DiscoverySplit) int { return cmp.Compare(b.Weight, a.Weight) })
	for _, s := range largest {
		step := min(max(sum, -1), 1)
		if step == 0 {
			return
		}
		s.Weight, sum = percent(hundredths(s.Weight)+step), sum-step
	}
}

// mergeSplit combines an inner split with the outer split's header changes. A request passes the outer split first, and its
// response passes it last.
func mergeSplit(outer, inner *api.ServiceSplit) *api.ServiceSplit {
	merged := *inner
	merged.RequestHeaders = mergeHeaders(outer.RequestHeaders, inner.RequestHeaders)
	merged.ResponseHeaders = mergeHeaders(inner.ResponseHeaders, outer.ResponseHeaders)
	return &merged
}

// mergeHeaders combines two sets of header changes. last takes precedence.
func mergeHeaders(first, last *api.HTTPHeaderModifiers) *api.HTTPHeaderModifiers {
	switch {
	case first == nil:
		return last
	case last == nil:
		return first
	}
	merged := api.HTTPHeaderModifiers{Remove: slices.Clone(first.Remove)}
	merged.Add, merged.Set = mergeValues(first.Add, last.Add), mergeValues(first.Set, last.Set)
	for _, name := range last.Remove {
		if !slices.Contains(first.Remove, name) {
			merged.Remove = append(merged.Remove, name)
		}
	}
	return &merged
}

func mergeValues(first, last map[string]string) map[string]string {
	if len(first)+len(last) == 0 {
		return nil
	}
	merged := map[string]string{}
	maps.Copy(merged, first)
	maps.Copy(merged, last)
	return merged
}
