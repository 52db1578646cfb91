package ui

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/telemetry"
)

// meshShapes returns the calls of meshes that are hard to group or to lay out. No two names have a common prefix.
func meshShapes() map[string]string {
	random := rand.New(rand.NewPCG(1, 2))
	calls := func(n int, ends func(i int) (from, to int)) string {
		var all strings.Builder
		for i := range n {
			if from, to := ends(i); from != to {
				fmt.Fprintf(&all, "s%d>s%d ", from, to)
			}
		}
		return all.String()
	}
	chain := func(i int) (int, int) { return i, i + 1 }
	complete := func(n int) string { return calls(n*n, func(i int) (int, int) { return i / n, i % n }) }
	sparse := func(n int) string { return calls(2*n, func(i int) (int, int) { return i / 2, random.IntN(n) }) }
	return map[string]string{
		"chain-80": calls(79, chain), "chain-2000": calls(1999, chain), "complete-13": complete(13), "complete-80": complete(80),
		"random-80": sparse(80), "random-200": sparse(200), "random-2000": sparse(2000),
		"star-2000":  calls(2000, func(i int) (int, int) { return 0, i }),
		"pairs-2000": calls(1000, func(i int) (int, int) { return 2 * i, 2*i + 1 }),
	}
}

// TestMapLayoutIsBounded checks that no mesh gives the layout, which takes quadratic time, a large input.
func TestMapLayoutIsBounded(t *testing.T) {
	for name, calls := range meshShapes() {
		if d := mapOf(t, meshOf(calls), telemetry.Summary{}, "").Drawing; len(d.Lines) > maxLines || len(d.Boxes) > maxBoxes || d.Columns > maxColumns {
			t.Errorf("%s: %d lines, %d boxes and %d columns", name, len(d.Lines), len(d.Boxes), d.Columns)
		}
	}
}

// BenchmarkMapShapes renders the map from a fake API.
func BenchmarkMapShapes(b *testing.B) {
	for name, calls := range meshShapes() {
		h := handler(&fakeAPI{answers: map[string]any{"/v1/internal/ui/mesh": meshOf(calls)}})
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if got := get(h, "/ui/dc1/mesh"); got.Code != http.StatusOK {
					b.Fatal(got.Code)
				}
			}
		})
	}
}
