package proxy

import (
	"cmp"
	"maps"
	"slices"
)

// Binding is one of a gateway's bind addresses.
type Binding struct {
	Name, Address string
	Port          int
}

// Bindings returns a gateway's bind addresses, sorted by name. If an address has several names, the first wins.
func (snap *Snapshot) Bindings(g Gateway) []Binding {
	var all []Binding
	if !g.NoDefaultBind {
		all = append(all, Binding{"default", cmp.Or(snap.Service.Address, "0.0.0.0"), snap.Service.Port})
	}
	if g.BindTaggedAddresses {
		for name, at := range snap.Service.TaggedAddresses {
			all = append(all, Binding{name, at.Address, at.Port})
		}
	}
	for name, at := range g.BindAddresses {
		all = append(all, Binding{name, at.Address, at.Port})
	}
	slices.SortFunc(all, func(a, b Binding) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address), a.Port-b.Port)
	})
	seen := map[Binding]bool{}
	return slices.DeleteFunc(all, func(b Binding) bool {
		b.Name = ""
		defer func() { seen[b] = true }()
		return seen[b]
	})
}

// BoundHosts returns a gateway's distinct bind hosts, for gateways whose ports come from their config entry.
func (snap *Snapshot) BoundHosts(g Gateway) []string {
	seen := map[string]bool{}
	for _, b := range snap.Bindings(g) {
		seen[b.Address] = true
	}
	return slices.Sorted(maps.Keys(seen))
}
