package ui

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// canaryChoice holds the values with which the canary form opens. Empty ones are not chosen yet.
type canaryChoice struct{ by, stable, canary, weight string }

// currentCanary returns the choice that a running canary was started with, or else the default subset as the stable instances.
func (r *pageRequest) currentCanary(service string, values map[string]map[string]int) (c canaryChoice) {
	var resolver api.ServiceResolverConfigEntry
	_ = r.read(&resolver, "/v1/config/", api.ServiceResolver+"/"+service) // without it, there are no subsets
	choiceFor := func(subset string) (by, choice string) {
		filter := resolver.Subsets[subset].Filter
		for by, counts := range values {
			for value := range counts {
				if strings.Contains(filter, value) && sameFilter(filter, subsetFilter(by, value, true)) {
					return by, "=" + value
				}
			}
		}
		return "", ""
	}
	if running := r.weights(service); running.IsCanary() {
		_, stable := choiceFor(running.Splits[0].Subset)
		c.by, c.canary = choiceFor(running.Splits[1].Subset)
		c.stable, c.weight = cmp.Or(stable, allOthers), running.Splits[1].Weight
		return c
	}
	c.by, c.stable = choiceFor(resolver.DefaultSubset)
	return c
}

// complete proposes the latest version as the canary, and the most common other value as stable. options has the most common value first.
func (c *canaryChoice) complete(options []formOption, pool *subsetPool, by string) {
	registered := map[string]uint64{} // when each value first appeared
	for _, n := range pool.instances {
		values := n.Service.Tags
		if key, isMeta := strings.CutPrefix(by, byMeta); isMeta {
			values = []string{n.Service.Meta[key]}
		}
		for _, value := range values {
			registered["="+value] = min(cmp.Or(registered["="+value], math.MaxUint64), n.Service.CreateIndex)
		}
	}
	except := func(value string) []formOption {
		return slices.DeleteFunc(slices.Clone(options), func(o formOption) bool { return o.Value == value })
	}
	if others := except(c.stable); c.canary == "" && len(others) > 0 {
		slices.Reverse(others) // of equals, the rarest is chosen
		c.canary = slices.MaxFunc(others, func(a, b formOption) int {
			return cmp.Or(slices.Compare(versionNumbers(a.Value), versionNumbers(b.Value)), cmp.Compare(registered[a.Value], registered[b.Value]))
		}).Value
	}
	if others := except(c.canary); c.stable == "" && len(others) > 0 {
		c.stable = others[0].Value
	}
	c.stable, c.weight = cmp.Or(c.stable, allOthers), cmp.Or(c.weight, "10")
}

var versionChoice = lazyregexp.New(`^=v?(\d+(?:\.\d+)*)(?:$|[-+])`)

// versionNumbers returns the numbers in a choice such as "=v1.10", or nil if it is not a version.
func versionNumbers(choice string) (numbers []int) {
	if m := versionChoice().FindStringSubmatch(choice); m != nil {
		for part := range strings.SplitSeq(m[1], ".") {
			n, _ := strconv.Atoi(part) // a number that is too large becomes the largest int
			numbers = append(numbers, n)
		}
	}
	return numbers
}
