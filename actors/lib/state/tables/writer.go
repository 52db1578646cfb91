package tables

// writer changes trees. It copies the nodes that readers can see, and changes its own.
type writer struct {
	id       uint64     // of the current write
	busy     bool       // a write has begun and not ended
	filling  bool       // nobody has read the tables yet, so nobody watches them
	replaced []replaced // nodes to notify when the write is committed
	edits    []Edit     // see Txn.Edits

	keys, oldKeys keyList // of the row that is being written, and of the row that it replaces
}

// The limits of the buffers that the next write uses again.
const (
	maxKeptReplaced = 4096
	maxKeptKeys     = 4096 // bytes
)

func (w *writer) begin() {
	if w.busy {
		panic("tables: two writes at a time")
	}
	w.id++
	w.busy, w.filling = true, false
}

func (w *writer) end() {
	clear(w.replaced)
	w.busy, w.replaced, w.edits = false, w.replaced[:0], nil
	if cap(w.replaced) > maxKeptReplaced || cap(w.keys.text)+cap(w.oldKeys.text) > maxKeptKeys {
		*w = writer{id: w.id}
	}
}

// shape returns a node without a key and a row that has the same nodes below it as n, and room for more.
func (w *writer) shape(n *node, more int) *node {
	if n.below == nil && more == 0 {
		return new(node)
	}
	from := new(below)
	if n.below != nil {
		from = n.below
	}
	next := newBranch(len(from.nodes) + more)
	next.below.mark.Store(w.id)
	next.below.labels = from.labels
	next.below.nodes = append(next.below.nodes, from.nodes...)
	return next
}

// copyOf returns a copy of a node, which replaces it. It has the same row, and room for more nodes below it.
func (w *writer) copyOf(n *node, more int) *node {
	next := w.shape(n, more)
	next.key, next.row = n.key, n.row
	if w.filling {
		return next
	}
	var kept chan struct{}
	if was := n.watch.Load(); was != nil && was.row != nil {
		kept = was.row
		next.watch.Store(&watch{row: kept})
	}
	w.replaced = append(w.replaced, replaced{n, kept})
	return next
}

// own returns n or a copy of it. The writer may change the nodes below the result, and add more of them.
func (w *writer) own(n *node, more int) *node {
	if b := n.below; b != nil && b.mark.Load() == w.id && len(b.nodes)+more <= cap(b.nodes) {
		return n
	}
	return w.copyOf(n, more)
}

// withRow returns a node that replaces n and has another row. row may be nil. The key is equal
// to that of n, and may share memory with the row.
func (w *writer) withRow(n *node, key string, row any) *node {
	if !w.filling {
		w.replaced = append(w.replaced, replaced{node: n})
	}
	next := w.shape(n, 0)
	next.key, next.row = key, row
	return next
}

// insert adds a row to the tree whose root is at place. It returns the row that had the key before, or nil.
func (w *writer) insert(place **node, key string, row any) (old any) {
	for same := 0; ; same++ {
		n := *place
		switch same = common(n.key, key, same); {
		case same < len(n.key):
			*place = w.fork(n, same, key, row)
			return nil
		case same == len(key):
			*place = w.withRow(n, key, row)
			return n.row
		}
		i, found := n.find(key[same])
		if !found {
			*place = w.own(n, 1)
			(*place).link(&node{key: key, row: row})
			return nil
		}
		if own := w.own(n, 0); own != n {
			n, *place = own, own
		}
		place = &n.below.nodes[i]
	}
}

// fork returns a node that has n and a new row. Their keys have only the first bytes in common.
func (w *writer) fork(n *node, same int, key string, row any) *node {
	if !w.filling {
		n = w.copyOf(n, 0) // so that readers who watch the keys with a shorter beginning are notified
	}
	both := newBranch(2)
	both.key = key[:same]
	both.below.mark.Store(w.id)
	both.link(n)
	if same == len(key) {
		both.row = row
	} else {
		both.link(&node{key: key, row: row})
	}
	return both
}

// remove deletes the row with a key, which exists, below n. It returns n or the node that
// replaces it, or nil if nothing is left.
func (w *writer) remove(n *node, key []byte) *node {
	if len(key) == len(n.key) {
		return w.withRow(n, n.key, nil).pruned()
	}
	label := key[len(n.key)]
	i, _ := n.find(label)
	next := w.remove(n.below.nodes[i], key)
	n = w.own(n, 0)
	if next != nil {
		n.below.nodes[i] = next
		return n
	}
	n.unlink(label)
	return n.pruned()
}

// pruned returns a node that has lost its row or a node below it, or what takes its place if it is
// not needed any more. The root is always needed.
func (n *node) pruned() *node {
	if n.below != nil && len(n.below.nodes) == 0 {
		n.below = nil
	}
	switch {
	case n.row != nil || n.key == "":
		return n
	case n.below == nil:
		return nil
	case len(n.below.nodes) == 1:
		return n.below.nodes[0]
	default:
		return n
	}
}
