package configentry

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// Weights have two decimals. The sum is compared in hundredths, because fractions add up inexactly.
func hundredths(weight float32) int { return int(math.Round(float64(weight * 100))) }

func normalizeServiceSplitter(e *api.ServiceSplitterConfigEntry) {
	for i := range e.Splits {
		e.Splits[i].Weight = float32(hundredths(e.Splits[i].Weight)) / 100
	}
}

func checkServiceSplitter(e *api.ServiceSplitterConfigEntry) error {
	if len(e.Splits) == 0 {
		return errors.New("no splits configured")
	}
	sum := 0
	var seen []api.ServiceSplit
	for i, split := range e.Splits {
		if err := routecheck.Written.Split(&split); err != nil {
			return fmt.Errorf("Splits[%d]: %w", i, err)
		}
		sum += hundredths(split.Weight)
		split.Weight, split.Service = 0, cmp.Or(split.Service, e.Name)
		// Two splits to one destination may differ in their headers.
		if slices.ContainsFunc(seen, func(s api.ServiceSplit) bool { return reflect.DeepEqual(s, split) }) {
			return fmt.Errorf("split destination occurs more than once: service=%q, subset=%q, namespace=%q, partition=%q",
				split.Service, split.ServiceSubset, split.Namespace, split.Partition)
		}
		seen = append(seen, split)
	}
	if sum != 100*100 {
		return fmt.Errorf("the sum of all split weights must be 100, not %f", float32(sum)/100)
	}
	return nil
}

func relatedToSplitter(e *api.ServiceSplitterConfigEntry, yield func(string) bool) {
	for _, split := range e.Splits {
		if !yield(split.Service) {
			return
		}
	}
}

func splitterTargets(e *api.ServiceSplitterConfigEntry) []string {
	return slices.Collect(func(yield func(string) bool) { relatedToSplitter(e, yield) })
}
