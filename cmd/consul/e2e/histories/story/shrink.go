package story

import (
	"cmp"
	"slices"
)

// Shrink returns a story that still fails, and that no single simplification makes shorter. firstFailing tries candidates, the
// shortest first, and returns the index of one that fails, or -1.
func Shrink(s Story, firstFailing func([]Story) int) Story {
	for {
		candidates := slices.Concat(s.withFewerSteps(), s.withSimplerSteps(), s.withSimplerShape())
		slices.SortStableFunc(candidates, func(a, b Story) int { return cmp.Compare(len(a.String()), len(b.String())) })
		i := firstFailing(candidates)
		if i < 0 {
			return s
		}
		s = candidates[i]
	}
}

// withFewerSteps omits runs of steps: all, halves, quarters and so on.
func (s Story) withFewerSteps() (all []Story) {
	for size := len(s.Steps); size > 0; size /= 2 {
		for from := 0; from < len(s.Steps); from += size {
			all = append(all, Story{s.Shape, slices.Concat(s.Steps[:from], s.Steps[min(from+size, len(s.Steps)):])})
		}
	}
	return all
}

func (s Story) withSimplerSteps() (all []Story) {
	for i, step := range s.Steps {
		for _, simpler := range step.simpler() {
			all = append(all, Story{s.Shape, replaced(s.Steps, i, simpler)})
		}
	}
	return all
}

// simpler omits an event, a node, the wait or the hurry.
func (s Step) simpler() (all []Step) {
	for i, e := range s.Events {
		if len(s.Events) > 1 {
			all = append(all, Step{replaced(s.Events, i), s.Wait, s.Hurried})
		}
		if len(e.Nodes) < 2 {
			continue
		}
		for j := range e.Nodes {
			fewer := e
			fewer.Nodes = replaced(e.Nodes, j)
			all = append(all, Step{replaced(s.Events, i, fewer), s.Wait, s.Hurried})
		}
	}
	if s.Wait > 0 {
		all = append(all, Step{s.Events, 0, s.Hurried})
	}
	if s.Hurried {
		all = append(all, Step{s.Events, s.Wait, false})
	}
	return all
}

func (s Story) withSimplerShape() (all []Story) {
	try := func(change func(*Shape)) {
		shape := s.Shape
		change(&shape)
		if shape.valid() && shape.String() != s.Shape.String() {
			all = append(all, Story{shape, s.Steps})
		}
	}
	for i := range s.Shape.options() {
		try(func(shape *Shape) { *shape.options()[i].value = false })
	}
	try(func(shape *Shape) { shape.Recipe = ExpectAll })
	try(func(shape *Shape) { shape.Previous = nil })
	try(func(shape *Shape) { shape.Replicas = 0 })
	try(func(shape *Shape) { shape.Clients = max(shape.Clients-1, 0) })
	try(func(shape *Shape) { shape.Servers = min(shape.Servers, 3) })
	return all
}

// replaced returns a copy of a list, with other elements in place of element i.
func replaced[T any](list []T, i int, with ...T) []T {
	return slices.Concat(list[:i], with, list[i+1:])
}
