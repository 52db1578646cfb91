package messages

import (
	"net/netip"
	"testing"
)

func TestForceLeavesOfServersThatOnlyTheWANLists(t *testing.T) {
	wan := pool("s1.dc1", "s2.dc1", "s3.dc2")
	for i, dc := range []string{"dc1", "dc1", "dc2"} {
		wan.Members[i].Addr = netip.IPv6Loopback()
		wan.Members[i].Tags = map[string]string{"role": "consul", "port": "8300", "dc": dc, "id": "id"}
	}
	for node, want := range map[string][3]string{ // the name and ID for the LAN pool, and the name for the WAN pool
		"s1":     {"s1", "", "s1.dc1"},
		"s2":     {"s2", "id", "s2.dc1"},
		"s2.dc1": {"s2", "id", "s2.dc1"},
		"s3.dc2": {"", "", "s3.dc2"},
		"ghost":  {"ghost", "", ""},
	} {
		inLAN, inWAN := ForceLeaves(node, "dc1", pool("s1"), wan)
		if got := [3]string{inLAN.Node, inLAN.NodeID, inWAN.Node}; got != want {
			t.Errorf("%s: got %q, want %q", node, got, want)
		}
	}
}
