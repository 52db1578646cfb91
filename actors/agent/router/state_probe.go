package router

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// usedInterval is the longest time between two probes of a server in use. A blocking query looks the same whether its server
	// has nothing new or has stopped receiving the log.
	usedInterval = 10 * time.Second
	// The time between two extra rounds doubles while no server passes, because all agents are then probing all servers.
	minBackoff, maxBackoff = 250 * time.Millisecond, 4 * time.Second
)

// row is one server's probe and its result.
type row struct {
	server        messages.Server
	used          bool // it is the first server, or a call is waiting for it
	padded, fresh bool // see Config.Check and Config.Diagnose

	err   error
	suits bool                // the server can take the round's request
	fault statusrpc.Condition // zero if the connection works. Only a survey sets it.
	down  bool                // the server does not respond to gossip either, which is not this agent's problem
}

func (r row) passed() bool { return r.err == nil }

func (r row) responded() bool { return r.err == nil || errors.Is(r.err, messages.ErrImpaired) }

// round is a set of concurrent probes in one datacenter.
type round struct {
	datacenter string
	rows       []row
	earlier    []row // failures of the round that this one completes
	complete   bool  // it includes every server
	finished   bool  // until then, a result contains only the rows that have arrived
	began      time.Time

	survey, extra, rotation bool                 // its purpose
	lastKnown               bool                 // see lastKnownRound
	request                 *messages.FindServer // waits for the result; may be nil
}

// pace limits a datacenter's extra rounds.
type pace struct {
	began, next time.Time // the latest extra round; the end of the backoff
	running     bool
	failures    int  // consecutive extra rounds that no server passed
	suspect     bool // another datacenter has failed a call or a round, and has not passed one since
}

// prober decides which servers to probe, and which ones requests avoid.
type prober struct {
	*state
	survey
	self     string // this agent's name
	inUse    func(messages.Server) bool
	interval time.Duration // usedInterval with jitter
	paces    map[string]pace
	leader   leaderChecks
}

func newProber(s *state, client bool, inUse func(messages.Server) bool, interval time.Duration) *prober {
	return &prober{state: s, survey: survey{client: client, suspects: map[string]bool{}}, inUse: inUse, interval: interval, paces: map[string]pace{}}
}

// callFailed brings the next survey forward and includes the server in it, or includes another datacenter in the periodic rounds.
func (p *prober) callFailed(dc, address string) {
	if c := p.paces[dc]; dc == p.local {
		p.suspects[address] = true
	} else {
		c.suspect = true
		p.paces[dc] = c
	}
}

// newRound returns a round of the servers that include selects.
func (p *prober) newRound(dc string, include func(row) bool) round {
	r := round{datacenter: dc, complete: true}
	others := slices.DeleteFunc(slices.Clone(p.order[dc]), func(s messages.Server) bool { return dc == p.local && s.Name == p.self })
	for i, s := range others {
		inUse := p.inUse(s)
		// A lost packet stalls the whole connection, so an agent does not risk its only one, or a busy one to another datacenter.
		next := row{server: s, used: i == 0 || inUse, padded: len(others) > 1 && (p.client || dc != p.local && !inUse)}
		if include(next) {
			r.rows = append(r.rows, next)
		} else {
			r.complete = false
		}
	}
	return r
}

func (p *prober) matters(r row) bool { return r.used || p.impaired[r.server.Addr] }

// remoteRound returns another datacenter's periodic round, if one is due. A datacenter that is never called may be unreachable by design.
func (p *prober) remoteRound(dc string, now time.Time) round {
	called := func(s messages.Server) bool { return p.inUse(s) || p.impaired[s.Addr] }
	if c := p.paces[dc]; dc != p.local && now.Sub(c.began) >= p.interval && (c.suspect || slices.ContainsFunc(p.order[dc], called)) {
		return p.extra(dc, p.matters, now)
	}
	return round{}
}

// extra returns a round outside the survey. It is empty during the backoff, and if there is no server to switch to.
func (p *prober) extra(dc string, include func(row) bool, now time.Time) round {
	c := p.paces[dc]
	if c.running || now.Before(c.next) || len(p.order[dc]) < 2 && !c.suspect {
		return round{}
	}
	r := p.newRound(dc, include)
	r.extra, c.running, c.began = true, len(r.rows) > 0, now
	p.paces[dc] = c
	return r
}

// forRequest returns a round of the servers that a request can use.
func (p *prober) forRequest(q *messages.FindServer) round {
	r := p.newRound(q.Among[0].Datacenter, func(r row) bool { return indexOf(q.Among, r.server.Addr) >= 0 })
	r.request = q
	return r
}

// rotation returns a round of the next server that is not impaired.
func (p *prober) rotation() round {
	r := p.newRound(p.local, func(r row) bool { return r.server != p.order[p.local][0] && !p.impaired[r.server.Addr] })
	r.rows, r.rotation = r.rows[:min(1, len(r.rows))], true
	return r
}

// apply moves the servers that have failed so far to the end of the order, and returns the newly impaired ones. A server is impaired
// only by comparison: if none passes, each is as good as any other.
func (p *prober) apply(r round) (newly []row) {
	if r.finished || !slices.ContainsFunc(r.rows, row.passed) { // a finished round has no new rows
		return nil
	}
	if i := slices.Index(p.order[r.datacenter], r.rows[0].server); r.rotation && i > 0 {
		p.order[r.datacenter] = rotated(p.order[r.datacenter], i)
	}
	p.forget(func(addr netip.AddrPort) bool {
		return slices.ContainsFunc(r.rows, func(r row) bool { return r.passed() && r.server.Addr == addr })
	})
	for _, failed := range r.rows {
		if failed.err == nil {
			continue
		}
		if !p.impaired[failed.server.Addr] {
			newly = append(newly, failed)
		}
		p.impaired[failed.server.Addr] = true
		p.demote(r.datacenter, failed.server.Addr.String())
	}
	return newly
}

// finish ends a round. If no server has passed and some were not probed, it returns a round of the others.
func (p *prober) finish(r round, now time.Time) round {
	dc, c, passed := r.datacenter, p.paces[r.datacenter], slices.ContainsFunc(r.rows, row.passed)
	c.running, c.suspect = c.running && !r.extra, !passed && dc != p.local
	if passed {
		c.failures = 0
	} else if r.extra && r.complete {
		c.failures++
	}
	if r.extra && (passed || r.complete) {
		c.next = now.Add(backoff.Delay(c.failures, minBackoff, maxBackoff))
	}
	p.paces[dc] = c
	for _, failed := range r.rows {
		if !failed.responded() && dc == p.local && !r.survey {
			p.callFailed(dc, failed.server.Addr.String())
		}
	}
	switch {
	case passed:
	case r.complete:
		p.forget(func(addr netip.AddrPort) bool { return indexOf(p.order[dc], addr) >= 0 })
	default:
		probed := func(s row) bool { return slices.ContainsFunc(r.rows, func(r row) bool { return r.server == s.server }) }
		rest := p.extra(dc, func(s row) bool { return !probed(s) }, now)
		rest.earlier, rest.complete = r.rows, true
		return rest
	}
	return round{}
}

// forget removes the selected servers and the servers that are gone from the impaired set. It replaces the map, which is published.
func (p *prober) forget(selected func(netip.AddrPort) bool) {
	p.impaired = maps.Clone(p.impaired)
	alive := slices.Concat(slices.Collect(maps.Values(p.order))...)
	maps.DeleteFunc(p.impaired, func(addr netip.AddrPort, _ bool) bool { return selected(addr) || indexOf(alive, addr) < 0 })
}

func indexOf(servers []messages.Server, addr netip.AddrPort) int {
	return slices.IndexFunc(servers, func(s messages.Server) bool { return s.Addr == addr })
}

// rotated returns a copy of order that begins with the server at index i.
func rotated(order []messages.Server, i int) []messages.Server {
	return slices.Concat(order[i:], order[:i])
}
