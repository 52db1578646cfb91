package ordered

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// TestMapMatchesBuiltin applies random changes, and then compares every earlier copy with a built-in map.
func TestMapMatchesBuiltin(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	copies, models := []Map[int]{{}}, []map[string]int{{}}
	for i := range 2000 {
		m, model, key := copies[i], maps.Clone(models[i]), strconv.Itoa(random.IntN(100))
		if random.IntN(3) == 0 {
			m.Delete(key)
			delete(model, key)
		} else {
			m.Set(key, i+1)
			model[key] = i + 1
		}
		copies, models = append(copies, m), append(models, model)
	}
	for i, m := range copies {
		var keys []string
		for key := range m.All() {
			keys = append(keys, key)
		}
		probe := strconv.Itoa(random.IntN(100))
		if want := models[i]; !maps.Equal(maps.Collect(m.All()), want) || m.Len() != len(want) || !slices.IsSorted(keys) || m.Get(probe) != want[probe] {
			t.Fatalf("copy %d has the keys %q and the length %d, want %v", i, keys, m.Len(), want)
		}
	}
}

func height[V any](n *node[V]) int {
	if n == nil {
		return 0
	}
	return 1 + max(height(n.left), height(n.right))
}

func TestMapStaysBalanced(t *testing.T) {
	var m Map[int]
	for i := range 20000 {
		m.Set(fmt.Sprintf("%05d", i), i)
	}
	for i := range 10000 {
		m.Delete(fmt.Sprintf("%05d", 2*i))
	}
	if got := height(m.root); got > 80 { // about 30 is typical
		t.Errorf("the height is %d", got)
	}
}

func TestIndex(t *testing.T) {
	var x Index
	x.Add("web", "b")
	x.Add("web", "a")
	x.Add("db", "c")
	before := x
	x.Remove("web", "b")
	x.Remove("db", "c")
	x.Remove("missing", "c")
	if got := fmt.Sprint(before.Get("web"), before.Get("db"), x.Get("web"), x.Get("db"), x.sets.Len()); got != "[a b] [c] [a] [] 1" {
		t.Error(got)
	}
}
