package state

import (
	"net/netip"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// NodeByAddress returns the node whose address is addr, or nil, and its node. Different spellings of an
// address are equal. If several nodes match, it returns the first by name. It does not
// search tagged addresses.
func (q *Queries) NodeByAddress(ws memdb.WatchSet, addr netip.Addr) *wire.Node {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, byAddress, canonical(addr))
	watch(ws, ch)
	return node
}

// ServiceByAddress returns the service whose own address is addr, or nil. Different
// spellings of an address are equal. If several services match, it returns the first by
// node and ID. It does not search tagged addresses.
func (q *Queries) ServiceByAddress(ws memdb.WatchSet, addr netip.Addr) (service *wire.NodeService, node string) {
	ch, row := firstWatch[nodeService](q.tx, tableServices, byAddress, canonical(addr))
	watch(ws, ch)
	if row == nil {
		return nil, ""
	}
	return row.Service, q.storedNodeName(row.Node)
}

// HasNodeWithSuffix reports whether a node has a name that ends in a dot followed by
// name. DNS needs this for node names that consist of several labels, such as "rack.1".
func (q *Queries) HasNodeWithSuffix(ws memdb.WatchSet, name string) bool {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, bySuffix, name)
	watch(ws, ch)
	return node != nil
}

// maxName is the maximum length of a name in a DNS query.
const maxName = 255

// suffixes returns the part of a name after each of its dots. A name that is too long for
// DNS has none.
func suffixes(name string) (all []string) {
	for len(name) <= maxName {
		_, rest, ok := strings.Cut(name, ".")
		if !ok {
			return all
		}
		if name = rest; name != "" {
			all = append(all, name)
		}
	}
	return nil
}

// addressKey returns the key of a row in the address index. It returns nil, which leaves
// the row out of the index, if text is empty or is a host name.
func addressKey(text string) []string {
	if text == "" {
		return nil
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return nil
	}
	return []string{canonical(addr)}
}

// canonical returns the one spelling of an address that the address index uses.
func canonical(addr netip.Addr) string { return addr.Unmap().String() }
