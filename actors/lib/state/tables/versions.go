package tables

import "iter"

// versionMark is set in below.mark if the other bits are the highest version in the subtree. No write has such an ID.
const versionMark = 1 << 63

// Since yields the rows whose IDs have a prefix and are not less than from, and whose Index.Version is at least version, in order. It
// skips older subtrees, so after the first call its cost depends on the number of changes and not on the size of the table.
func (r Rows) Since(version uint64, prefix, from string) iter.Seq[any] {
	return func(yield func(any) bool) {
		if rows, _ := r.root.seek(r.id.appendKey(nil, prefix)); rows != nil {
			r.id.since(rows, version, string(r.id.appendKey(nil, from)), yield)
		}
	}
}

// since returns false if yield did.
func (ix *Index) since(n *node, version uint64, from string, yield func(any) bool) bool {
	if n.key < from[:min(len(from), len(n.key))] || version > 0 && ix.highestVersion(n) < version {
		return true
	}
	if n.row != nil && n.key >= from && ix.Version(n.row) >= version && !yield(n.row) {
		return false
	}
	if n.below == nil {
		return true
	}
	for _, next := range n.below.nodes {
		if !ix.since(next, version, from, yield) {
			return false
		}
	}
	return true
}

// highestVersion returns the highest version in a committed subtree. Readers cache it, so that writes need not maintain it.
func (ix *Index) highestVersion(n *node) (highest uint64) {
	if n.row != nil {
		highest = ix.Version(n.row)
	}
	if n.below == nil {
		return highest
	}
	if mark := n.below.mark.Load(); mark&versionMark != 0 {
		return mark &^ versionMark
	}
	for _, next := range n.below.nodes {
		highest = max(highest, ix.highestVersion(next))
	}
	n.below.mark.Store(highest | versionMark)
	return highest
}
