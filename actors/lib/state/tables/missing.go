package tables

// missing holds a placeholder node for each hash group of absent keys, for readers that watch for a row to appear. They would otherwise
// watch the nearest tree node, which changes with every nearby row, and in a small table with every row. It is immutable once the write
// that created it commits.
type missing struct {
	writer uint64
	groups [1 << 10]*node
}

func newMissing() *missing {
	m := &missing{}
	nodes := make([]node, len(m.groups))
	for i := range m.groups {
		m.groups[i] = &nodes[i]
	}
	return m
}

// groupOf hashes a key with FNV-1a. Using package hash would make every lookup key escape to the heap.
func groupOf[K string | []byte](key K) uint32 {
	hash := uint32(2166136261)
	for i := range len(key) {
		hash = (hash ^ uint32(key[i])) * 16777619
	}
	return (hash ^ hash>>16) % uint32(len(missing{}.groups))
}

// watch returns a Watch that fires when a row with this key prefix appears. The prefix must consist of whole fields.
func (m *missing) watch(fields []byte) Watch { return Watch{m.groups[groupOf(fields)], false} }

// appears returns the groups after a key is inserted. It replaces the node for each prefix, because the key may be the first to have it.
func (w *writer) appears(m *missing, key string) *missing {
	if m == nil || w.filling {
		return m
	}
	if m.writer != w.id {
		m = &missing{w.id, m.groups}
	}
	for i, b := range []byte(key) {
		if b == 0 { // the end of a field
			group := &m.groups[groupOf(key[:i+1])]
			w.replaced = append(w.replaced, replaced{node: *group})
			*group = &node{}
		}
	}
	return m
}
