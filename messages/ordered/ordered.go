// Package ordered provides sorted collections for published snapshots. Assigning one makes an independent copy in constant time, and
// a change copies only O(log n) nodes.
package ordered

import (
	"hash/maphash"
	"iter"
)

// Map maps strings to values. The zero value is empty.
type Map[V any] struct {
	root *node[V]
	size int
}

// node is an immutable node of a treap: a search tree by key, and a heap by the key's hash, which keeps it balanced.
type node[V any] struct {
	key         string
	rank        uint64
	left, right *node[V]
	value       V
}

var seed = maphash.MakeSeed()

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.size }

// Get returns a key's value, or the zero value.
func (m Map[V]) Get(key string) (value V) {
	if n := m.root.find(key); n != nil {
		return n.value
	}
	return value
}

// All iterates over the entries, ordered by key.
func (m Map[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) { m.root.walk(yield) }
}

// Set adds or replaces an entry.
func (m *Map[V]) Set(key string, value V) {
	if m.root.find(key) == nil {
		m.size++
	}
	low, high := m.root.split(key)
	m.root = join(join(low, &node[V]{key: key, rank: maphash.String(seed, key), value: value}), high)
}

// Delete removes an entry if it exists.
func (m *Map[V]) Delete(key string) {
	if m.root.find(key) != nil {
		m.root, m.size = join(m.root.split(key)), m.size-1
	}
}

func (n *node[V]) find(key string) *node[V] {
	for n != nil && key != n.key {
		if key < n.key {
			n = n.left
		} else {
			n = n.right
		}
	}
	return n
}

func (n *node[V]) walk(yield func(string, V) bool) bool {
	return n == nil || n.left.walk(yield) && yield(n.key, n.value) && n.right.walk(yield)
}

// split returns the trees with the keys before and after a key.
func (n *node[V]) split(key string) (low, high *node[V]) {
	switch {
	case n == nil:
	case key == n.key:
		low, high = n.left, n.right
	case key < n.key:
		high = new(*n)
		low, high.left = n.left.split(key)
	default:
		low = new(*n)
		low.right, high = n.right.split(key)
	}
	return low, high
}

// join merges two trees. All keys in low precede all keys in high.
func join[V any](low, high *node[V]) *node[V] {
	switch {
	case low == nil:
		return high
	case high == nil:
		return low
	case low.rank > high.rank:
		return &node[V]{low.key, low.rank, low.left, join(low.right, high), low.value}
	default:
		return &node[V]{high.key, high.rank, join(low, high.left), high.right, high.value}
	}
}

// Index maps keys to sets of IDs. The zero value is empty.
type Index struct{ sets Map[Map[struct{}]] }

// Get returns a key's IDs, sorted, in a new slice.
func (x Index) Get(key string) (ids []string) {
	for id := range x.sets.Get(key).All() {
		ids = append(ids, id)
	}
	return ids
}

// Add adds an ID to a key's set.
func (x *Index) Add(key, id string) {
	set := x.sets.Get(key)
	set.Set(id, struct{}{})
	x.sets.Set(key, set)
}

// Remove removes an ID from a key's set.
func (x *Index) Remove(key, id string) {
	set := x.sets.Get(key)
	if set.Delete(id); set.Len() == 0 {
		x.sets.Delete(key)
	} else {
		x.sets.Set(key, set)
	}
}
