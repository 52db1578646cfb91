package autopilot

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// simulation plays a datacenter without a network. Its servers join, leave, fail and
// move, and one of them leads and applies the rules.
type simulation struct {
	t       *testing.T
	rand    *rand.Rand
	now     time.Time
	conf    wire.AutopilotConfig
	servers map[string]*simServer // by ID
	peers   []messages.RaftServer
	leader  string // ID; empty while there is no quorum
	changes int    // number of changes that all leaders have made
	ids     int
	log     []string
}

// simServer is a server, possibly one that no longer exists.
type simServer struct {
	id, name  string
	addr      netip.AddrPort
	status    messages.MemberStatus // MemberNone: the pool has forgotten it
	wiped     bool                  // its data is lost, including its ID
	successor string                // ID that it got when it lost its data
	leavesNow bool                  // it has left the peer set under the current leader, but not the pool yet
	unhealthy bool
	history   *history
	lastUp    time.Time
	lastCheck time.Time         // the last time at which it has updated its history
	health    map[string]health // as it sees the others when it leads
}

func (srv *simServer) up() bool { return srv.status == alive }

func newSimulation(t *testing.T, seed uint64, servers int) *simulation {
	sim := &simulation{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: begin, conf: defaults, servers: map[string]*simServer{}}
	for range servers {
		srv := sim.addServer()
		if len(sim.peers) == 0 {
			sim.peers = append(sim.peers, messages.RaftServer{ID: srv.id, Address: srv.addr.String(), Voter: true})
		}
	}
	sim.run(30 * time.Second)
	return sim
}

func (sim *simulation) logf(format string, args ...any) {
	sim.log = append(sim.log, fmt.Sprintf("%8v ", sim.now.Sub(begin).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

// fail ends the test and logs the last events.
func (sim *simulation) fail(format string, args ...any) {
	sim.t.Helper()
	for _, line := range sim.log[max(0, len(sim.log)-60):] {
		sim.t.Log(line)
	}
	sim.t.Fatalf(format, args...)
}

// addServer starts a new server at an unused address.
func (sim *simulation) addServer() *simServer {
	sim.ids++
	srv := &simServer{id: "id" + strconv.Itoa(sim.ids), name: "s" + strconv.Itoa(sim.ids), addr: sim.freeAddr()}
	sim.servers[srv.id] = srv
	sim.start(srv)
	return srv
}

func (sim *simulation) start(srv *simServer) {
	srv.status, srv.history, srv.health, srv.lastCheck = alive, newHistory(), nil, time.Time{}
	sim.logf("%s (%s) is up at %s", srv.name, srv.id, srv.addr)
}

func (sim *simulation) freeAddr() netip.AddrPort {
	for i := byte(1); ; i++ {
		a := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 8300)
		if !slices.ContainsFunc(slices.Collect(maps.Values(sim.servers)), func(srv *simServer) bool { return srv.addr == a }) {
			return a
		}
	}
}

func (sim *simulation) sorted(fits func(*simServer) bool) (all []*simServer) {
	for _, id := range slices.Sorted(maps.Keys(sim.servers)) {
		if fits(sim.servers[id]) {
			all = append(all, sim.servers[id])
		}
	}
	return all
}

// pick returns a random server for which which returns true, or nil.
func (sim *simulation) pick(fits func(*simServer) bool) *simServer {
	if all := sim.sorted(fits); len(all) > 0 {
		return all[sim.rand.IntN(len(all))]
	}
	return nil
}

func (sim *simulation) members() (all []messages.Member) {
	for _, srv := range sim.sorted(func(srv *simServer) bool { return srv.status != messages.MemberNone }) {
		all = append(all, messages.Member{
			Name: srv.name, Addr: srv.addr.Addr(), Port: 8301, Status: srv.status,
			Tags: map[string]string{"role": "consul", "dc": "dc1", "id": srv.id, "port": "8300", "raft_vsn": "3"},
		})
	}
	return all
}

func (sim *simulation) voter(id string) bool {
	return slices.ContainsFunc(sim.peers, func(p messages.RaftServer) bool { return p.ID == id && p.Voter })
}

// count returns the number of voters in a peer set, and how many of them are up.
func (sim *simulation) count(set []messages.RaftServer) (voters, up int) {
	for _, p := range set {
		if p.Voter {
			voters++
			if sim.servers[p.ID].up() {
				up++
			}
		}
	}
	return voters, up
}

// elect makes sure that the leader is a voter and up. Sometimes it elects another one.
func (sim *simulation) elect() {
	voters, up := sim.count(sim.peers)
	if up <= voters/2 {
		sim.leader = ""
		return
	}
	if sim.leader != "" && sim.voter(sim.leader) && sim.servers[sim.leader].up() && sim.rand.IntN(50) > 0 {
		return
	}
	if next := sim.pick(func(srv *simServer) bool { return srv.up() && sim.voter(srv.id) }); next.id != sim.leader {
		sim.leader, next.health = next.id, nil
		for _, srv := range sim.servers {
			srv.leavesNow = false // the new leader may not have seen it in the peer set
		}
		sim.logf("%s leads", next.name)
	}
}

// run lets time pass.
func (sim *simulation) run(d time.Duration) {
	pause := time.Duration(0)
	for until := sim.now.Add(d); sim.now.Before(until); sim.now = sim.now.Add(pause) {
		if pause = time.Second; sim.tick() {
			pause = 100 * time.Millisecond
		}
	}
}

// tick makes each server that is up update its history. Then the leader makes one
// change, if one is due.
func (sim *simulation) tick() (changed bool) {
	sim.elect()
	pool := readPool(sim.members(), "dc1", sim.peers)
	for _, srv := range sim.sorted((*simServer).up) {
		srv.lastUp = sim.now
		if srv.id == sim.leader || sim.now.Sub(srv.lastCheck) >= checkInterval {
			srv.history.observe(sim.peers, pool, sim.now)
			srv.lastCheck = sim.now
		}
	}
	if sim.leader == "" {
		return false
	}
	leader := sim.servers[sim.leader]
	reports := map[string]stats{}
	for _, srv := range sim.sorted((*simServer).up) {
		if !srv.unhealthy || srv.id == sim.leader {
			reports[srv.id] = stats{}
		}
	}
	s := &situation{
		self: leader.id, meta: sim.metaOf, conf: sim.conf, peers: sim.peers, pool: pool, history: leader.history, now: sim.now, reports: reports,
		silence: func(id string) time.Duration {
			if sim.servers[id].up() {
				return 0
			}
			return sim.now.Sub(sim.servers[id].lastUp)
		},
	}
	s.verify()
	s.health = assessHealth(leader.health, s.peers, s.pool, pollResult{stats: reports}, s.conf, s.now)
	leader.health = s.health
	due := s.changes()
	if len(due) > 0 {
		sim.applyChange(due[0])
	}
	return len(due) > 0
}

// metaOf puts the servers into three zones, in the order in which they were added.
func (sim *simulation) metaOf(id string) map[string]string {
	return map[string]string{"zone": strconv.Itoa(int(id[len(id)-1]) % 3)}
}

// applyChange applies a change of the leader. It fails the test if the change breaks a
// rule that must always hold.
func (sim *simulation) applyChange(c change) {
	sim.t.Helper()
	sim.logf("%s: %s", sim.servers[sim.leader].name, c.logLine)
	target, next := sim.servers[c.peer.ID], withChange(sim.peers, c)
	voters, up := sim.count(sim.peers)
	nextVoters, nextUp := sim.count(next)
	switch {
	case c.remove && target.up():
		sim.fail("a live server is removed: %s", c.logLine)
	case !c.remove && sim.voter(c.peer.ID) && !c.peer.Voter && (sim.conf.RedundancyZoneTag == "" || nextVoters < peerset.MinVoters || c.peer.ID == sim.leader):
		sim.fail("a voter loses its vote: %s", c.logLine)
	case !c.remove && target.leavesNow:
		sim.fail("a leaving server is added again: %s", c.logLine)
	case nextUp <= nextVoters/2:
		sim.fail("the quorum is lost: %d of %d voters are up after: %s", nextUp, nextVoters, c.logLine)
	case c.remove && nextVoters < voters && target.status != left && !target.wiped && (nextVoters < max(peerset.MinVoters, int(sim.conf.MinQuorum)) || voters%2 != 0 && sim.now.Sub(target.lastUp) < silenceGrace):
		sim.fail("one of %d voters is removed too early: %s", voters, c.logLine)
	case c.remove && nextUp-nextVoters/2 < up-voters/2:
		sim.fail("a removal makes the peer set weaker: %s", c.logLine)
	}
	seen := map[string]bool{}
	for _, p := range next {
		if seen[p.Address] {
			sim.fail("two servers at %s after: %s", p.Address, c.logLine)
		}
		seen[p.Address] = true
	}
	sim.peers = next
	sim.changes++
	sim.servers[sim.leader].history.recordChange(c)
}

// Events of a simulation.

func (sim *simulation) crash(srv *simServer) {
	srv.status = failed
	sim.logf("%s is down", srv.name)
}

// leave works as in Consul: the server first leaves the peer set, if the others keep a
// quorum, and then the pool.
func (sim *simulation) leave(srv *simServer) {
	rest := slices.DeleteFunc(slices.Clone(sim.peers), func(p messages.RaftServer) bool { return p.ID == srv.id })
	if voters, up := sim.count(rest); sim.leader != "" && voters > 0 && up > (voters)/2 {
		was := len(rest) < len(sim.peers) // a leader may still add a server that it has not added yet
		sim.peers = rest
		sim.logf("%s leaves the peer set", srv.name)
		if sim.leader == srv.id {
			sim.leader = ""
		}
		srv.leavesNow = was && sim.leader != ""
		sim.run(time.Duration(sim.rand.IntN(1500)) * time.Millisecond)
		srv.leavesNow = false
	}
	srv.status = left
	sim.logf("%s has left", srv.name)
}

// swapAddresses restarts all servers that are down, with their addresses exchanged.
func (sim *simulation) swapAddresses() {
	down := sim.sorted(func(srv *simServer) bool { return srv.status == failed && !srv.wiped })
	for i := range down {
		j := sim.rand.IntN(i + 1)
		down[i].addr, down[j].addr = down[j].addr, down[i].addr
	}
	for _, srv := range down {
		sim.start(srv)
	}
}

// loseData restarts a server that is down without its data: it has the same name and
// address, but a new ID. It does nothing if the lost voters would make a quorum
// impossible forever.
func (sim *simulation) loseData(srv *simServer) {
	voters, lost := 0, 0
	for _, p := range sim.peers {
		if p.Voter {
			voters++
			if sim.servers[p.ID].wiped || p.ID == srv.id {
				lost++
			}
		}
	}
	if voters-lost <= voters/2 {
		return
	}
	again := sim.addServer()
	again.name, again.addr, srv.successor = srv.name, srv.addr, again.id
	srv.status, srv.wiped, srv.addr = messages.MemberNone, true, netip.AddrPort{}
	sim.logf("%s was %s and has lost its data, it is at %s", again.id, srv.id, again.addr)
}

// randomEvent makes one random event happen.
func (sim *simulation) randomEvent() {
	up, down := (*simServer).up, func(srv *simServer) bool { return srv.status == failed && !srv.wiped }
	switch sim.rand.IntN(12) {
	case 0, 1, 2:
		if srv := sim.pick(up); srv != nil {
			sim.crash(srv)
		}
	case 3, 4:
		if srv := sim.pick(func(srv *simServer) bool { return down(srv) || srv.status == left }); srv != nil {
			sim.start(srv)
		}
	case 5:
		if srv := sim.pick(down); srv != nil {
			srv.addr = sim.freeAddr()
			sim.start(srv)
		}
	case 6:
		sim.swapAddresses()
	case 7:
		if srv := sim.pick(up); srv != nil {
			sim.leave(srv)
		}
	case 8:
		if len(sim.sorted(up)) < 8 {
			sim.addServer()
		}
	case 9:
		if srv := sim.pick(down); srv != nil {
			sim.loseData(srv)
		}
	case 10:
		if srv := sim.pick(up); srv != nil {
			srv.unhealthy = !srv.unhealthy
			sim.logf("%s is sick: %v", srv.name, srv.unhealthy)
		}
	case 11:
		if srv := sim.pick(down); srv != nil && sim.rand.IntN(3) == 0 {
			srv.status = messages.MemberNone
			sim.logf("the pool forgets %s", srv.name)
		}
	}
}

// restoreAll restarts all servers that can come back, including those that left but are
// still voters.
func (sim *simulation) restoreAll() {
	for _, srv := range sim.sorted(func(srv *simServer) bool { return !srv.wiped }) {
		srv.unhealthy = false
		if srv.status == failed || srv.status == messages.MemberNone || srv.status == left && sim.voter(srv.id) {
			if slices.ContainsFunc(sim.sorted((*simServer).up), func(o *simServer) bool { return o.addr == srv.addr }) {
				srv.addr = sim.freeAddr()
			}
			sim.start(srv)
		}
	}
}

// TestRandomEvents plays 1,000 datacenters, each with its own seed. No change may cost
// the quorum, remove a live server or take a vote away (see applyChange). When all
// servers are alive again, the peer set must be complete.
func TestRandomEvents(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	made := 0
	for seed := range uint64(1000) {
		sim := newSimulation(t, seed, 1+int(seed%6))
		sim.conf.MinQuorum = uint(seed % 5)
		sim.logf("seed %d", seed)
		sim.conf.ServerStabilizationTime = []time.Duration{time.Millisecond, 3 * time.Second, 10 * time.Second}[seed%3]
		for range 20 {
			sim.randomEvent()
			sim.run(time.Duration(sim.rand.IntN(10000)) * time.Millisecond)
		}
		sim.restoreAll()
		sim.run(readdDelay + silenceGrace)
		sim.checkFinalState()
		made += sim.changes
	}
	if made < 10_000 {
		t.Errorf("only %d changes were made, which is too few to show anything", made)
	}
}

// checkFinalState checks what must be true after all servers have been alive for a
// while.
func (sim *simulation) checkFinalState() {
	sim.t.Helper()
	voters, up := sim.count(sim.peers)
	for _, p := range sim.peers {
		srv := sim.servers[p.ID]
		switch {
		case srv.up() && !p.Voter && sim.conf.RedundancyZoneTag == "":
			sim.fail("%s is alive and does not vote", srv.name)
		case srv.up() && p.Address != srv.addr.String():
			sim.fail("%s is at %s, the peer set has it at %s", srv.name, srv.addr, p.Address)
		case !srv.up() && !p.Voter:
			sim.fail("%s is not alive and was not removed", srv.id)
		case srv.wiped && up >= max(peerset.MinVoters, int(sim.conf.MinQuorum)) && sim.voter(srv.successor):
			sim.fail("%s has lost its data and still votes, beside its successor %s", srv.id, srv.successor)
		}
	}
	for _, srv := range sim.sorted((*simServer).up) {
		if addressOf(sim.peers, srv.id) == "" {
			sim.fail("%s is alive and not in the peer set", srv.name)
		}
	}
	if dead := voters - up; dead > 0 && voters > max(peerset.MinVoters, int(sim.conf.MinQuorum)) {
		sim.fail("%d of %d voters are dead and were not removed", dead, voters)
	}
	if sim.leader == "" {
		sim.fail("there is no leader, and %d of %d voters are up", up, voters)
	}
}

// TestRandomEventsInZones is TestRandomEvents with three redundancy zones. When all servers are alive again, each zone
// must have a voter, and there must be no more than three if the zones have enough servers.
func TestRandomEventsInZones(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for seed := range uint64(250) {
		sim := newSimulation(t, seed, 1+int(seed%6))
		sim.conf.RedundancyZoneTag = "zone"
		sim.logf("seed %d", seed)
		for range 20 {
			sim.randomEvent()
			sim.run(time.Duration(sim.rand.IntN(10000)) * time.Millisecond)
		}
		sim.restoreAll()
		sim.run(readdDelay + silenceGrace)
		sim.checkFinalState()
		zones, votes := map[string]bool{}, map[string]int{}
		for _, srv := range sim.sorted((*simServer).up) {
			zone := sim.metaOf(srv.id)["zone"]
			zones[zone] = true
			if sim.voter(srv.id) {
				votes[zone]++
			}
		}
		voters, up := sim.count(sim.peers)
		if len(votes) < len(zones) || len(zones) == 3 && voters == up && voters != 3 {
			sim.fail("%d voters, of which %d are up; by zone: %v", voters, up, votes)
		}
	}
}

// TestRollingRestart plays consul#8118: the servers restart one after the other, quickly or
// slowly, with less than server_stabilization_time between. A majority is always up, so there must
// always be a leader, and each server must get its vote back soon.
func TestRollingRestart(t *testing.T) {
	for _, servers := range []int{3, 4, 5} {
		for _, way := range []string{"killed", "left", "moved", "slow"} {
			t.Run(fmt.Sprintf("%d_servers_%s", servers, way), func(t *testing.T) {
				sim := newSimulation(t, 1, servers)
				for range 3 {
					for _, srv := range sim.sorted((*simServer).up) {
						if way == "left" {
							sim.leave(srv)
						} else {
							sim.crash(srv)
						}
						sim.run(4 * time.Second)
						if way == "slow" {
							sim.run(2 * silenceGrace)
						}
						if way == "moved" {
							srv.addr = sim.freeAddr()
						}
						sim.start(srv)
						sim.run(4 * time.Second)
						if sim.leader == "" {
							sim.fail("there is no leader after the restart of %s", srv.name)
						}
						if !sim.voter(srv.id) {
							sim.fail("%s came back 4 s ago and has no vote", srv.name)
						}
					}
				}
				sim.checkFinalState()
			})
		}
	}
}
