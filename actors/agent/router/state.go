package router

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// state holds the servers that can be reached, in the order in which to try them.
type state struct {
	local     string                       // this datacenter: its servers are taken from the LAN pool, all others from the WAN pool
	order     map[string][]messages.Server // by datacenter
	failed    map[string][]messages.Server // failed servers by datacenter, sorted by name
	impaired  map[netip.AddrPort]bool      // see messages.Routes
	conflicts map[string]int               // by server: consecutive calls of datacenterConflicts that have found it
}

func newState(local string) *state {
	return &state{local: local, order: map[string][]messages.Server{}, impaired: map[netip.AddrPort]bool{}}
}

// update takes over the members of the pools and reports whether anything changed. Known
// servers keep their positions. New ones are inserted at random positions, so that not
// all agents use the same server. They never displace the server in use, because a server
// that has just started holds requests until the leader contacts it. randomIndex returns a
// number below n.
func (s *state) update(lan, wan *messages.PoolView, randomIndex func(n int) int) bool {
	alive := map[string]map[string]messages.Server{}
	near, far := func(dc string) bool { return dc == s.local }, func(dc string) bool { return dc != s.local }
	s.gather(alive, lan, near)
	s.gather(alive, wan, far)
	failed := map[string][]messages.Server{}
	gatherFailed(failed, lan, near)
	gatherFailed(failed, wan, far)
	changed := !maps.EqualFunc(failed, s.failed, slices.Equal)
	s.failed = failed
	for dc, order := range s.order {
		kept := slices.DeleteFunc(slices.Clone(order), func(was messages.Server) bool {
			is, ok := alive[dc][key(was)]
			return !ok || is.Addr != was.Addr
		})
		for i, was := range kept { // its ID or version may have changed
			kept[i] = alive[dc][key(was)]
		}
		if !slices.Equal(kept, order) {
			changed = true
			s.order[dc] = kept
		}
		if len(kept) == 0 {
			delete(s.order, dc)
		}
	}
	for dc, servers := range alive {
		inUse := min(1, len(s.order[dc]))
		for _, server := range sorted(servers) {
			if slices.ContainsFunc(s.order[dc], func(o messages.Server) bool { return key(o) == key(server) }) {
				continue
			}
			changed = true
			s.order[dc] = slices.Insert(slices.Clone(s.order[dc]), inUse+randomIndex(len(s.order[dc])+1-inUse), server)
		}
	}
	return changed
}

// gatherFailed adds the failed servers of a pool to into, by datacenter.
func gatherFailed(into map[string][]messages.Server, pool *messages.PoolView, match func(dc string) bool) {
	if pool == nil {
		return
	}
	for _, m := range pool.ServerCandidates() { // sorted by name
		if s, ok := m.Server(); ok && s.Status == messages.MemberFailed && match(s.Datacenter) && !pool.Foreign(s) {
			into[s.Datacenter] = append(into[s.Datacenter], s)
		}
	}
}

// gather adds the alive servers of a pool to into, by datacenter and name.
func (s *state) gather(into map[string]map[string]messages.Server, pool *messages.PoolView, match func(dc string) bool) {
	if pool == nil {
		return
	}
	for _, m := range pool.ServerCandidates() {
		server, ok := m.Server()
		if !ok || server.Status != messages.MemberAlive || !match(server.Datacenter) || pool.Foreign(server) {
			continue
		}
		if into[server.Datacenter] == nil {
			into[server.Datacenter] = map[string]messages.Server{}
		}
		into[server.Datacenter][key(server)] = server
	}
}

// demote moves a server to the end of its datacenter's order. It reports whether the
// order has changed.
func (s *state) demote(dc, address string) bool {
	order := s.order[dc]
	i := slices.IndexFunc(order, func(o messages.Server) bool { return o.Addr.String() == address })
	if i < 0 || i == len(order)-1 {
		return false
	}
	failed := order[i]
	s.order[dc] = append(slices.Delete(slices.Clone(order), i, i+1), failed)
	return true
}

// rotate moves the first server of each datacenter to the end, so that the load spreads
// again after servers have joined or failed. It skips impaired servers.
func (s *state) rotate() {
	for dc, order := range s.order {
		next := slices.IndexFunc(order[1:], func(o messages.Server) bool { return !s.impaired[o.Addr] })
		s.order[dc] = rotated(order, next+1)
	}
}

// routes returns the order for publication.
func (s *state) routes() *messages.Routes {
	r := &messages.Routes{Servers: make(map[string][]messages.Server, len(s.order)), Failed: s.failed, Impaired: s.impaired}
	for dc, order := range s.order {
		r.Servers[dc] = order // the slice is replaced on changes, never modified
	}
	return r
}

// missingFromWAN returns the WAN addresses of this datacenter's servers that are not in
// the WAN pool.
func missingFromWAN(lan, wan *messages.PoolView) (addresses []string) {
	if lan == nil || wan == nil {
		return nil
	}
	for _, m := range lan.Members {
		s, ok := m.Server()
		port := m.Tags["wan_join_port"]
		if !ok || port == "" || s.Status != messages.MemberAlive || lan.Foreign(s) {
			continue
		}
		name := s.Name + "." + s.Datacenter
		if there, ok := wan.Member(name); ok && there.Status == messages.MemberAlive {
			continue
		}
		addresses = append(addresses, name+"/"+hostPort(m.Addr, port))
	}
	return addresses
}

// conflictThreshold is how many times in a row datacenterConflicts must find a server
// before it reports it. A server that starts may join the WAN pool before the LAN pool.
const conflictThreshold = 6

// datacenterConflicts returns the servers that claim to be in this datacenter in the WAN
// pool and are not in the LAN pool: two datacenters have the same name. It returns each
// server once, and again after the server was gone.
func (s *state) datacenterConflicts(lan, wan *messages.PoolView) (conflicting []messages.Server) {
	seen := map[string]int{}
	defer func() { s.conflicts = seen }()
	if lan == nil || wan == nil {
		return nil
	}
	known := map[string]bool{}
	for _, m := range lan.Members {
		known[identity.Fold(m.Name)] = true
	}
	for _, m := range wan.Members {
		server, ok := m.Server()
		if !ok || server.Datacenter != s.local || server.Status != messages.MemberAlive || known[key(server)] {
			continue
		}
		if seen[key(server)] = s.conflicts[key(server)] + 1; seen[key(server)] == conflictThreshold {
			conflicting = append(conflicting, server)
		}
	}
	return conflicting
}

// lastKnownServers returns the last known addresses of the servers if none of them is
// alive. Servers that left one after the other and came back do not know this agent, so
// it must contact them.
func lastKnownServers(lan *messages.PoolView) (addresses []string) {
	if lan == nil {
		return nil
	}
	for _, m := range lan.Members {
		s, ok := m.Server()
		switch {
		case !ok, s.Status == messages.MemberAlive && lan.Foreign(s):
		case s.Status == messages.MemberAlive:
			return nil
		default:
			addresses = append(addresses, m.Name+"/"+hostPort(m.Addr, strconv.Itoa(int(m.Port))))
		}
	}
	return addresses
}

func key(s messages.Server) string { return identity.Fold(s.Name) }

func sorted(servers map[string]messages.Server) []messages.Server {
	all := make([]messages.Server, 0, len(servers))
	for _, s := range servers {
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b messages.Server) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func hostPort(addr netip.Addr, port string) string {
	if addr.Is6() {
		return "[" + addr.String() + "]:" + port
	}
	return addr.String() + ":" + port
}
