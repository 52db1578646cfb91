package router

import (
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

const (
	// A round pings at most maxNewPings machines that DNS still returns, turnPings in their turn, and maxWitnesses live members.
	maxNewPings, turnPings, maxWitnesses = 256, 8, 8
	// pingInterval is the shortest time between two pings of one machine, and between two turns.
	pingInterval = 900 * time.Millisecond
	// turnSpread is the random delay of a turn for each live member. The whole pool pings the same machines, and one rejoin serves all.
	turnSpread = 10 * time.Millisecond
	// readInterval is the shortest time between two reads of one machine's pool.
	readInterval = 5 * time.Second
)

// pingRound pings machines that gossip does not list as alive. Only the actor may use the machines.
type pingRound struct {
	machines []*machine
	inTurn   int              // how many of them, from the start
	addrs    []netip.AddrPort // of the machines, and then of the witnesses
}

// nextPings returns the round that is due. It has no addresses if none is. random returns a number below n.
func (o *outage) nextPings(pool *messages.PoolView, now time.Time, random func(n int) int) (r pingRound) {
	var suspects, witnesses []*machine
	for _, m := range o.machines {
		switch {
		case m.name == pool.Local && (m.status == messages.MemberAlive || m.status == messages.MemberLeaving):
		case m.status == messages.MemberAlive:
			witnesses = append(witnesses, m)
		case m.gone || o.leaderless:
			suspects = append(suspects, m)
		}
	}
	spread := time.Duration(random(len(witnesses)+1)) * turnSpread
	switch {
	case len(suspects) == 0:
		o.nextTurn = time.Time{}
	case o.nextTurn.IsZero():
		o.nextTurn = now.Add(spread)
	case !now.Before(o.nextTurn):
		o.nextTurn = now.Add(max(pingInterval, 2*spread))
		slices.SortFunc(suspects, func(a, b *machine) int { return a.turn.Compare(b.turn) })
		r.inTurn = min(len(suspects), turnPings)
		r.machines, suspects = slices.Clone(suspects[:r.inTurn]), suspects[r.inTurn:]
	}
	suspects = slices.DeleteFunc(suspects, func(m *machine) bool {
		return m.gone || now.Sub(m.pinged) < pingInterval || len(witnesses) == 0 && m.status != messages.MemberLeft
	})
	slices.SortFunc(suspects, func(a, b *machine) int { return a.pinged.Compare(b.pinged) })
	r.machines = append(r.machines, suspects[:min(len(suspects), maxNewPings)]...)
	for i, m := range r.machines {
		if m.pinged, r.addrs = now, append(r.addrs, m.gossipAddr()); i < r.inTurn {
			m.turn = now
		}
	}
	if slices.ContainsFunc(r.machines, func(m *machine) bool { return !m.gone }) {
		for range min(len(witnesses), maxWitnesses) {
			i := random(len(witnesses))
			r.addrs, witnesses = append(r.addrs, witnesses[i].gossipAddr()), slices.Delete(witnesses, i, i+1)
		}
	}
	return r
}

// pinged omits the silent machines. Silence counts only if a witness has responded, or the machine has announced its leave, because this
// agent may be cut off itself. It returns the responding machine whose pool should be read, or nil.
func (o *outage) pinged(r pingRound, responded []bool, now time.Time) (toRead *machine) {
	witnessed := slices.Contains(responded[len(r.machines):], true)
	for i, m := range r.machines {
		switch {
		case m.status == messages.MemberAlive: // it has returned meanwhile
		case !responded[i]:
			m.gone = m.gone || o.leaderless && (witnessed || m.status == messages.MemberLeft)
		case m.status == messages.MemberLeaving && !m.gone: // a rejoin would disturb its leave
		case i < r.inTurn && now.Sub(m.read) >= readInterval && (toRead == nil || m.read.Before(toRead.read)):
			toRead = m
		}
	}
	return toRead
}

// identified applies the pool that was read at a responding machine's address, which is empty after an error. self is this agent.
// It reports whether to rejoin the machine. Servers return by themselves, unless they are retired.
func (o *outage) identified(m *machine, members []messages.Member, self messages.Member, now time.Time) (rejoin bool) {
	m.read = now
	i := slices.IndexFunc(members, func(n messages.Member) bool {
		return n.Status == messages.MemberAlive && n.Addr == m.Addr && n.Port == m.port
	})
	switch {
	case m.status == messages.MemberAlive:
		return false
	case len(members) == 0:
		m.gone = m.gone && m.replaced
		return false
	case i < 0: // it is leaving
		m.gone = m.gone || o.leaderless
		return false
	}
	agent := members[i]
	_, isServer := agent.Server()
	cluster, theirs := self.Tags[messages.ClusterTag], agent.Tags[messages.ClusterTag]
	sameNode, hasCluster := machineOf(agent) == m.Machine, theirs != "" && cluster != ""
	foreign := hasCluster && theirs != cluster || agent.Tags["dc"] != self.Tags["dc"]
	if foreign || !sameNode && (agent.Name != m.name || !hasCluster && slices.ContainsFunc(members, isLiveServer)) {
		m.gone, m.replaced = m.gone || o.leaderless, true
		return false
	}
	m.runs(agent, o.leaderless, now)
	return !isServer && !m.retired && (sameNode || hasCluster)
}

func isLiveServer(m messages.Member) bool {
	s, ok := m.Server()
	return ok && s.Status == messages.MemberAlive
}
