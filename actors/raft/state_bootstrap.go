package raft

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/messages"
)

// bootstrapConfig is what a server with bootstrap_expect compares the LAN pool with.
type bootstrapConfig struct {
	servers       int    // bootstrap_expect
	self          string // node ID of this server
	datacenter    string // only servers of this datacenter count; empty: all do
	ignoresConsul bool   // see Config.AwaitRestore
}

func (c Config) expecting(servers int) bootstrapConfig {
	return bootstrapConfig{servers: servers, self: c.NodeID, datacenter: c.Datacenter, ignoresConsul: c.AwaitRestore}
}

// A bootstrapPlan is the result of that comparison. If there are neither peers nor a
// problem, the server waits for more members.
type bootstrapPlan struct {
	peers   []messages.RaftServer // the first peer set, sorted by ID
	problem string                // why there can be no peer set; an operator has to solve it
}

// plan returns the first peer set when enough voting servers are alive in the LAN pool,
// and all of them have the same bootstrap_expect. The tags are those of Consul, see
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/bootstrap.
func (c bootstrapConfig) plan(pool *messages.PoolView) bootstrapPlan {
	if pool == nil {
		return bootstrapPlan{}
	}
	var peers []messages.RaftServer
	voters, selfFound := 0, false
	for _, m := range pool.Members {
		if !c.counts(m) {
			continue
		}
		if problem := c.conflict(m); problem != "" {
			return bootstrapPlan{problem: problem}
		}
		s, err := serverOf(m)
		if err != nil {
			return bootstrapPlan{problem: err.Error()}
		}
		peers = append(peers, s)
		selfFound = selfFound || s.ID == c.self
		if s.Voter {
			voters++
		}
	}
	if voters < c.servers || !selfFound {
		return bootstrapPlan{}
	}
	slices.SortFunc(peers, func(a, b messages.RaftServer) int { return cmp.Compare(a.ID, b.ID) })
	return bootstrapPlan{peers: peers}
}

// counts reports whether m is a live server of this datacenter.
func (c bootstrapConfig) counts(m messages.Member) bool {
	if s, _ := m.Server(); s.Consul && c.ignoresConsul {
		return false
	}
	return m.Status == messages.MemberAlive && isServer(m) &&
		(c.datacenter == "" || m.Tags["dc"] == c.datacenter)
}

// conflict returns why m and this server cannot create a peer set together, or "".
func (c bootstrapConfig) conflict(m messages.Member) string {
	if _, ok := m.Tags["bootstrap"]; ok {
		return fmt.Sprintf("member %s has bootstrap set, so it creates its own peer set and will add this server to it; "+
			"unset bootstrap_expect here, or bootstrap there", m.Name)
	}
	if expect := m.Tags["expect"]; expect != "" && expect != strconv.Itoa(c.servers) {
		return fmt.Sprintf("member %s expects %s servers and this one %d; give bootstrap_expect the same value on all of them",
			m.Name, expect, c.servers)
	}
	return ""
}

// duplicate returns why Raft would reject a peer set, or "". Gossip lists a server as alive for a few seconds after another one has
// taken its address or its data directory.
func duplicate(peers []messages.RaftServer) string {
	const reason = "bootstrap_expect is waiting: two servers have the %s %s; unless one has just replaced the other, give each its own"
	for i, p := range peers {
		for _, earlier := range peers[:i] {
			switch {
			case p.Address == earlier.Address:
				return fmt.Sprintf(reason, "address", p.Address)
			case p.ID == earlier.ID:
				return fmt.Sprintf(reason, "node ID", p.ID)
			}
		}
	}
	return ""
}

func isServer(m messages.Member) bool { return m.Tags["role"] == "consul" }

// serverOf returns the raft server that the tags of a member describe.
func serverOf(m messages.Member) (messages.RaftServer, error) {
	port, err := strconv.ParseUint(m.Tags["port"], 10, 16)
	if err != nil || port == 0 || m.Tags["id"] == "" {
		return messages.RaftServer{}, fmt.Errorf("member %s claims to be a server, but its tags lack a valid node ID and server port (id %q, port %q)",
			m.Name, m.Tags["id"], m.Tags["port"])
	}
	_, nonvoter := m.Tags["nonvoter"]
	_, replica := m.Tags["read_replica"]
	return messages.RaftServer{
		ID:      m.Tags["id"],
		Address: netip.AddrPortFrom(m.Addr, uint16(port)).String(),
		Voter:   !nonvoter && !replica,
	}, nil
}

// addressOf returns the address of a live server in the pool. The pool knows a new
// address before the peer set does.
func addressOf(pool *messages.PoolView, id string) (string, bool) {
	if pool == nil {
		return "", false
	}
	for _, m := range pool.Members {
		if isServer(m) && m.Tags["id"] == id && m.Status == messages.MemberAlive {
			s, err := serverOf(m)
			return s.Address, err == nil
		}
	}
	return "", false
}
