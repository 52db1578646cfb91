package state

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

func TestLookupByAddress(t *testing.T) {
	s := NewStore()
	err := s.Update(1, time.Unix(0, 0), func(tx *Tx) error {
		for _, n := range []*wire.Node{
			{Node: "b", Address: "10.0.0.1"},
			{Node: "a", Address: "::ffff:10.0.0.1"},
			{Node: "six", Address: "2001:DB8:0::5"},
			{Node: "tagged", Address: "10.0.0.2", TaggedAddresses: map[string]string{"wan": "10.0.0.3"}},
			{Node: "host", Address: "db.example.com"},
		} {
			if err := tx.EnsureNode(n); err != nil {
				return err
			}
		}
		for _, svc := range []*wire.NodeService{
			{ID: "2", Service: "second", Address: "10.0.0.9"},
			{ID: "1", Service: "first", Address: "10.0.0.9"},
			{ID: "0", Service: "none"},
		} {
			if err := tx.EnsureService("b", svc); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ name, addr, node, service string }{
		{"first_of_two", "10.0.0.1", "a", ""},
		{"other_spelling", "2001:db8::5", "six", ""},
		{"tagged_address", "10.0.0.3", "", ""},
		{"service", "10.0.0.9", "", "first"},
		{"no_match", "10.0.0.4", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			addr := netip.MustParseAddr(tc.addr)
			node, service := "", ""
			if n := s.View().NodeByAddress(nil, addr); n != nil {
				node = n.Node
			}
			if svc, _ := s.View().ServiceByAddress(nil, addr); svc != nil {
				service = svc.Service
			}
			if node != tc.node || service != tc.service {
				t.Errorf("found node %q and service %q, want %q and %q", node, service, tc.node, tc.service)
			}
		})
	}
}

// TestWatchAddress: a lookup by address is woken when a node or service gets or loses
// that address, and not by other writes, however many nodes there are.
func TestWatchAddress(t *testing.T) {
	f := newFixture(t)
	move := func(node, to string) {
		f.must(func(tx *Tx) error { return tx.EnsureNode(&wire.Node{Node: node, Address: to}) })
	}
	serve := func(id, at string) {
		f.must(func(tx *Tx) error {
			return tx.EnsureService("a", &wire.NodeService{ID: id, Service: id, Address: at})
		})
	}
	move("a", "10.0.0.1") // the table also wakes the watchers of a key when its tree node is split by the first similar key
	move("z", "10.0.0.3")
	serve("s", "10.1.0.1")
	serve("y", "192.0.2.9")
	watch := func(at string) memdb.WatchSet {
		ws := memdb.NewWatchSet()
		addr := netip.MustParseAddr(at)
		if f.View().NodeByAddress(ws, addr) == nil {
			f.View().ServiceByAddress(ws, addr)
		}
		if len(ws) > 2 {
			t.Errorf("%d channels are watched for %s", len(ws), at)
		}
		return ws
	}
	gone := func() { f.do(func(tx *Tx) { tx.DeleteService("a", "s") }) }
	for _, tc := range []struct {
		name, at string
		write    func()
		wakes    bool
	}{
		{"other_node", "10.0.0.1", func() { move("b", "10.0.0.2") }, false},
		{"its_node_moves", "10.0.0.1", func() { move("a", "10.0.0.9") }, true},
		{"other_service", "10.1.0.1", func() { serve("t", "192.0.2.1") }, false},
		{"service_without_an_address", "10.1.0.1", func() { serve("u", "") }, false},
		{"node_gets_the_address_of_a_service", "10.1.0.1", func() { move("c", "10.1.0.1") }, true},
		{"service_gets_an_unused_address", "10.9.9.9", func() { serve("v", "10.9.9.9") }, true},
		{"node_gets_an_unused_address", "203.0.113.1", func() { move("d", "203.0.113.1") }, true},
		{"unused_address_and_other_node", "203.0.113.77", func() { move("e", "198.51.100.1") }, false},
		{"its_node_moves_away_from_a_service", "10.1.0.1", func() { move("c", "10.0.0.7") }, true},
		{"its_service_is_deleted", "10.1.0.1", gone, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ws := watch(tc.at)
			tc.write()
			woken := false
			for ch := range ws {
				select {
				case <-ch:
					woken = true
				default:
				}
			}
			if woken != tc.wakes {
				t.Errorf("woken %t, want %t", woken, tc.wakes)
			}
		})
	}
}

func TestHasNodeWithSuffix(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"rack.1", "Host.Example.Com", "plain", "many" + strings.Repeat(".x", 20), strings.Repeat("y.", 500) + "y"} {
		f.must(func(tx *Tx) error { return tx.EnsureNode(&wire.Node{Node: name, Address: "10.0.0.1"}) })
	}
	check := func(name string, want bool) {
		t.Helper()
		if got := f.View().HasNodeWithSuffix(nil, name); got != want {
			t.Errorf("%q: %t, want %t", name, got, want)
		}
	}
	for name, want := range map[string]bool{
		"1": true, "rack.1": false, "rack": false, "com": true, "example.com": true, "EXAMPLE.com": true, "ample.com": false, "host.example.com": false,
		"plain": false, "": false, "x": true, "x.x.x": true, "y": false,
	} {
		check(name, want)
	}
	ws := memdb.NewWatchSet()
	f.View().HasNodeWithSuffix(ws, "2")
	f.must(func(tx *Tx) error { return tx.EnsureNode(&wire.Node{Node: "rack.2", Address: "10.0.0.1"}) })
	if !fired(ws) {
		t.Error("a new node with the suffix did not wake the watcher")
	}
	check("2", true)
	f.do(func(tx *Tx) { tx.DeleteNode("rack.1") })
	check("1", false)
}
