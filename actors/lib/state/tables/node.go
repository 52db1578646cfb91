package tables

import (
	"math/bits"
	"slices"
	"sync/atomic"
)

// node is a node of a radix tree. It is immutable after the commit of the write that has
// created it, except for its channels and its mark.
type node struct {
	key   string // of its row; without a row, the beginning that all keys below have in common
	row   any    // nil: the node has no row
	below *below // nil: there are no nodes below
	watch atomic.Pointer[watch]
}

// below has the nodes below a node. The label of each is the byte that follows the key of that node.
type below struct {
	mark   atomic.Uint64 // the write that has created it, and may change it; after the commit, see versionMark
	labels [4]uint64     // a bit for each label that is there
	nodes  []*node       // sorted by label
}

// branch is a node with all that it needs to have nodes below it. It is one object, which is cheaper than three to allocate,
// to read and to mark. A is an array of *node.
type branch[A any] struct {
	node  node
	below below
	nodes A
}

// newBranch returns an empty node with room for at least size nodes below it.
func newBranch(size int) *node {
	switch {
	case size <= 2:
		b := new(branch[[2]*node])
		return b.with(b.nodes[:])
	case size <= 4:
		b := new(branch[[4]*node])
		return b.with(b.nodes[:])
	case size <= 10:
		b := new(branch[[10]*node])
		return b.with(b.nodes[:])
	case size <= 16:
		b := new(branch[[16]*node])
		return b.with(b.nodes[:])
	default:
		return new(branch[struct{}]).with(make([]*node, size+size/4))
	}
}

func (b *branch[A]) with(room []*node) *node {
	b.node.below, b.below.nodes = &b.below, room[:0]
	return &b.node
}

// find returns the position that the node with a label has below n, or would have.
func (n *node) find(label byte) (at int, found bool) {
	if n.below == nil {
		return 0, false
	}
	word, bit := label/64, uint64(1)<<(label%64)
	for _, smaller := range n.below.labels[:word] {
		at += bits.OnesCount64(smaller)
	}
	labels := n.below.labels[word]
	return at + bits.OnesCount64(labels&(bit-1)), labels&bit != 0
}

// link adds a node below n, which has room for it.
func (n *node) link(to *node) {
	label := to.key[len(n.key)]
	at, _ := n.find(label)
	n.below.labels[label/64] |= 1 << (label % 64)
	n.below.nodes = slices.Insert(n.below.nodes, at, to)
}

// unlink deletes the node with a label below n.
func (n *node) unlink(label byte) {
	at, _ := n.find(label)
	n.below.labels[label/64] &^= 1 << (label % 64)
	n.below.nodes = slices.Delete(n.below.nodes, at, at+1)
}

// common returns the length of what two keys have in common. They are equal up to from.
func common[K string | []byte](a string, b K, from int) int {
	n := min(len(a), len(b))
	for from < n && a[from] == b[from] {
		from++
	}
	return from
}

// get returns the row with a key, or nil. The Watch is that of the row or, if there is
// none, of the smallest part of the tree that would contain it.
func (n *node) get(key []byte) (any, Watch) {
	for at := 0; ; {
		if at == len(key) {
			if n.row == nil {
				return nil, Watch{n, false}
			}
			return n.row, Watch{n, true}
		}
		i, found := n.find(key[at])
		if !found {
			return nil, Watch{n, false}
		}
		n = n.below.nodes[i]
		if at = common(n.key, key, at+1); at < len(n.key) {
			return nil, Watch{n, false}
		}
	}
}

// seek returns the smallest subtree that contains all rows whose keys begin with prefix.
// rows is nil if there are none.
func (n *node) seek(prefix []byte) (rows *node, w Watch) {
	for at := 0; at < len(prefix); {
		i, found := n.find(prefix[at])
		if !found {
			return nil, Watch{n, false}
		}
		n = n.below.nodes[i]
		if at = common(n.key, prefix, at+1); at < len(n.key) && at < len(prefix) {
			return nil, Watch{n, false}
		}
	}
	return n, Watch{n, false}
}

// longest returns the row with the longest key that a text begins with, or nil.
func (n *node) longest(text []byte) (row any) {
	for at := 0; ; {
		if n.row != nil {
			row = n.row
		}
		if at == len(text) {
			return row
		}
		i, found := n.find(text[at])
		if !found {
			return row
		}
		n = n.below.nodes[i]
		if at = common(n.key, text, at+1); at < len(n.key) {
			return row
		}
	}
}

// first returns the row with the smallest key, or nil.
func (n *node) first() any {
	for n.row == nil && n.below != nil {
		n = n.below.nodes[0]
	}
	return n.row
}

// last returns the row with the greatest key, or nil.
func (n *node) last() any {
	for n.below != nil {
		n = n.below.nodes[len(n.below.nodes)-1]
	}
	return n.row
}

// each yields all rows in the order of their keys. It returns false if yield did.
func (n *node) each(yield func(any) bool) bool {
	if n.row != nil && !yield(n.row) {
		return false
	}
	if n.below == nil {
		return true
	}
	for _, next := range n.below.nodes {
		if !next.each(yield) {
			return false
		}
	}
	return true
}

// from yields the rows whose keys are not less than key, in order.
func (n *node) from(key []byte, yield func(any) bool) bool {
	at := common(n.key, key, 0)
	switch {
	case at == len(key) || at < len(n.key) && n.key[at] > key[at]:
		return n.each(yield)
	case at < len(n.key) || n.below == nil:
		return true // all keys here are less
	}
	first, _ := n.find(key[at])
	for _, next := range n.below.nodes[first:] {
		if !next.from(key, yield) {
			return false
		}
	}
	return true
}
