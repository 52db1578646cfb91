package autopilot

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
)

// raftVersion is the first raft protocol that identifies servers by their IDs.
const raftVersion = 3

// A poolServer is a server in the LAN pool.
type poolServer struct {
	messages.Server
	// conflicting is set if another live server claims the same ID or address, and the
	// peer set does not show that this one is right. Nothing is changed for such a
	// server until an operator has solved the conflict.
	conflicting bool

	inGossip messages.MemberStatus // Status, before verify has corrected it
}

func (m *poolServer) alive() bool { return m != nil && m.Status == messages.MemberAlive }

// usable reports whether the server is alive and has no conflict.
func (m *poolServer) usable() bool { return m.alive() && !m.conflicting }

func (m *poolServer) describe() string {
	return fmt.Sprintf("server %q (ID %q, %s)", m.Name, m.ID, m.Addr)
}

// poolServers has the servers of a datacenter, as the LAN pool knows them.
type poolServers struct {
	byID     map[string]*poolServer
	problems []string              // conflicts that an operator has to solve; each text names all sides
	revoked  []messages.RaftServer // the peers that were removed from a secure cluster
}

// sorted returns the servers in the order of their IDs.
func (p poolServers) sorted() (all []*poolServer) {
	for _, id := range slices.Sorted(maps.Keys(p.byID)) {
		all = append(all, p.byID[id])
	}
	return all
}

// readPool finds the server for each ID. If a live member has the ID, it is that
// server, whatever else the pool remembers of the ID: a server may come back under
// another name.
func readPool(members []messages.Member, datacenter string, peers []messages.RaftServer) poolServers {
	p := poolServers{byID: map[string]*poolServer{}}
	claims := map[string][]messages.Server{}
	for _, m := range members {
		s, ok := m.Server()
		if !ok || s.ID == "" || s.Datacenter != datacenter {
			continue
		}
		if s.RaftVsn < raftVersion {
			p.problems = append(p.problems, fmt.Sprintf(
				"server %q (%s) speaks raft protocol %d and cannot be in the peer set, which needs %d; upgrade it, or set its raft_protocol to %d",
				s.Name, s.Addr, s.RaftVsn, raftVersion, raftVersion))
			continue
		}
		claims[s.ID] = append(claims[s.ID], s)
	}
	for _, id := range slices.Sorted(maps.Keys(claims)) {
		p.byID[id] = p.resolveID(id, claims[id], addressOf(peers, id))
		p.byID[id].inGossip = p.byID[id].Status
	}
	p.findAddressConflicts(peers)
	return p
}

// statusOrder orders the members that claim the same ID: live ones first, then those
// that may come back, then those that have left.
func statusOrder(s messages.MemberStatus) int {
	order := []messages.MemberStatus{messages.MemberAlive, messages.MemberLeaving, messages.MemberFailed, messages.MemberLeft}
	if i := slices.Index(order, s); i >= 0 {
		return i
	}
	return len(order)
}

// resolveID decides which of the members that claim an ID is the server with that ID.
func (p *poolServers) resolveID(id string, claims []messages.Server, known string) *poolServer {
	slices.SortFunc(claims, func(a, b messages.Server) int {
		return cmp.Or(cmp.Compare(statusOrder(a.Status), statusOrder(b.Status)), cmp.Compare(a.Name, b.Name))
	})
	alive := liveClaims(claims)
	if len(alive) < 2 {
		return &poolServer{Server: claims[0]}
	}
	var sides []string
	holder := -1
	for i, s := range alive {
		sides = append(sides, fmt.Sprintf("%q (%s)", s.Name, s.Addr))
		if sameAddress(known, s.Addr) {
			holder = i
		}
	}
	outcome := "the peer set is unchanged"
	if holder >= 0 {
		outcome = fmt.Sprintf("the peer set keeps %q", alive[holder].Name)
	}
	p.problems = append(p.problems, fmt.Sprintf("node ID %q is claimed by the servers %s; %s; on all but one of them, unset node_id, remove the file node-id from the data directory and start them again",
		id, strings.Join(sides, " and "), outcome))
	if holder < 0 {
		return &poolServer{Server: alive[0], conflicting: true}
	}
	return &poolServer{Server: alive[holder]}
}

// liveClaims returns the live members among claims, one for each address. If a server
// has restarted under a new name, its old name counts as alive, too, until the pool
// notices.
func liveClaims(claims []messages.Server) (alive []messages.Server) {
	for _, s := range claims {
		known := slices.ContainsFunc(alive, func(o messages.Server) bool { return o.Addr == s.Addr })
		if s.Status == messages.MemberAlive && !known {
			alive = append(alive, s)
		}
	}
	return alive
}

// findAddressConflicts finds live servers that claim the same address. If the peer set
// has one of them at that address, that one keeps it.
func (p *poolServers) findAddressConflicts(peers []messages.RaftServer) {
	byAddr := map[netip.AddrPort][]*poolServer{}
	for _, id := range slices.Sorted(maps.Keys(p.byID)) {
		if s := p.byID[id]; s.alive() {
			byAddr[s.Addr] = append(byAddr[s.Addr], s)
		}
	}
	addrs := slices.SortedFunc(maps.Keys(byAddr), netip.AddrPort.Compare)
	for _, addr := range addrs {
		claimants := byAddr[addr]
		if len(claimants) < 2 {
			continue
		}
		var sides []string
		outcome := "the peer set is unchanged"
		for _, s := range claimants {
			sides = append(sides, fmt.Sprintf("%q (ID %q)", s.Name, s.ID))
			if s.conflicting = s.conflicting || !sameAddress(addressOf(peers, s.ID), addr); !s.conflicting {
				outcome = fmt.Sprintf("the peer set keeps %q there", s.Name)
			}
		}
		p.problems = append(p.problems, fmt.Sprintf("address %s is claimed by the servers %s; %s; give each its own address or server port",
			addr, strings.Join(sides, " and "), outcome))
	}
}

// addressOf returns the address of a server in the peer set, or "" if it is not in it.
func addressOf(peers []messages.RaftServer, id string) string {
	for _, p := range peers {
		if p.ID == id {
			return p.Address
		}
	}
	return ""
}

// sameAddress reports whether an address of the peer set is addr.
func sameAddress(known string, addr netip.AddrPort) bool {
	if known == addr.String() {
		return true
	}
	k, err := netip.ParseAddrPort(known)
	return err == nil && k.Port() == addr.Port() && k.Addr().Unmap() == addr.Addr().Unmap()
}
