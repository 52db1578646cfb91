package router

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	store "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// node returns a client agent of the cluster A. Its number is also the last byte of its address. changes replace its name, status, address
// or tags, such as "name=x at=7".
func node(n int, changes string) messages.Member {
	m := messages.Member{Name: fmt.Sprint("n", n), Addr: nodeAddr(n), Port: 8301, Status: messages.MemberAlive,
		Tags: map[string]string{"id": fmt.Sprintf("aaaaaaaa-0000-0000-0000-%012d", n), "dc": "dc1", messages.ClusterTag: "A"}}
	for change := range strings.FieldsSeq(changes) {
		switch key, value, _ := strings.Cut(change, "="); key {
		case "name":
			m.Name = value
		case "at":
			m.Addr = nodeAddr(int(value[0] - '0'))
		case "failed", "left", "leaving":
			m.Status = messages.MemberStatus(key)
		default:
			m.Tags[key] = value
		}
	}
	return m
}

func nodeAddr(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}) }

// site is the router of the client agent n0, on a network that the test controls. The agent n1 is its witness.
type site struct {
	t       *testing.T
	cfg     Config
	sys     *actor.ActorSystem
	produce actor.Producer
	router  ask.Address[messages.Router]
	logs    *observer.ObservedLogs

	mu      sync.Mutex
	leader  bool
	pools   map[netip.Addr][]messages.Member // the addresses that respond, with the pool there; nil: TCP is blocked
	pings   int
	rejoins map[string]bool
}

func inSite(t *testing.T, members []messages.Member, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, sys: actortest.System(t), leader: true, rejoins: map[string]bool{}}
		s.cfg = healthy(Config{LAN: new(messages.Published[messages.PoolView]), Routes: new(messages.Published[messages.Routes]), Client: true})
		s.cfg.Check = func(context.Context, messages.Server, bool) (err error) {
			s.locked(func() { err = map[bool]error{false: errRefused}[s.leader] })
			return err
		}
		s.cfg.LANPool = actortest.NewProbeFunc(t, s.sys, "lan", func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*messages.JoinPool); ok && msg.Automatic {
				s.locked(func() { s.rejoins[msg.Addresses[0]] = true })
			}
			return true
		}).Address[messages.Gossip](s.sys)
		core, logs := observer.New(zap.InfoLevel)
		s.cfg.Logger, s.logs = zap.New(core), logs
		catalog := store.NewStore()
		s.cfg.Catalog, s.cfg.Age = catalog.View, func() time.Duration { return time.Hour }
		register(t, catalog, append([]messages.Member{node(1, "")}, members...))
		s.gossip(members...)
		s.respond(members...)
		s.produce = New(s.cfg)
		s.router = actortest.Spawn[messages.Router](t, s.sys, s.produce, Name)
		pass(2 * time.Second)
		test(s)
	})
}

// register gives each live member a node with an instance of "web".
func register(t *testing.T, catalog *store.Store, members []messages.Member) {
	err := catalog.Update(1, time.Now(), func(tx *store.Tx) (err error) {
		for _, m := range members {
			if m.Status == messages.MemberAlive {
				err = errors.Join(err, tx.EnsureRegistration(&wire.RegisterRequest{
					ID: m.Tags["id"], Node: m.Name, Address: m.Addr.String(), Service: &wire.NodeService{ID: "web", Service: "web"},
					Check: &wire.HealthCheck{Node: m.Name, CheckID: wire.SerfCheckID, Status: wire.HealthPassing},
				}))
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (s *site) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *site) pingCount() (n int) {
	s.locked(func() { n = s.pings })
	return n
}

func (s *site) setLeader(found bool) {
	s.locked(func() { s.leader = found })
	pass(usedInterval + 2*time.Second)
}

// gossip publishes a view with the agent itself, the witness, a server and more members.
func (s *site) gossip(more ...messages.Member) {
	members := append([]messages.Member{node(0, ""), node(1, ""), node(1, "name=server id= role=consul dc=dc1 port=8300")}, more...)
	slices.SortFunc(members, func(a, b messages.Member) int { return strings.Compare(a.Name, b.Name) })
	s.cfg.LAN.Publish(&messages.PoolView{Local: "n0", Cluster: "A", Members: members, PingAll: s.pingAll, ReadPool: s.readPool})
	s.router.Tell(&messages.MembersChanged{Pool: messages.LAN})
}

// respond sets the agents that respond besides the witness. Each knows only itself.
func (s *site) respond(agents ...messages.Member) {
	s.locked(func() {
		s.pools = map[netip.Addr][]messages.Member{nodeAddr(1): {node(1, "")}}
		for _, m := range agents {
			s.pools[m.Addr] = append(s.pools[m.Addr], m)
		}
	})
}

func (s *site) pingAll(addrs []netip.AddrPort) (responded []bool) {
	s.locked(func() {
		for _, at := range addrs {
			_, ok := s.pools[at.Addr()]
			responded, s.pings = append(responded, ok), s.pings+1
		}
	})
	return responded
}

func (s *site) readPool(at netip.AddrPort) (members []messages.Member, err error) {
	if s.locked(func() { members = s.pools[at.Addr()] }); members == nil {
		return nil, errors.New("blocked")
	}
	return members, nil
}

// omits reports whether DNS omits the instance on n2, whose address in the catalog is 10.0.0.2.
func (s *site) omits() bool {
	inst := &wire.CheckServiceNode{Node: &wire.Node{ID: strings.ToUpper(node(2, "").Tags["id"]), Address: "10.0.0.2"}, Service: &wire.NodeService{ID: "web"}}
	return s.cfg.Omitted.Load().Omits(inst, omitted.Rule{})
}

// expect waits for a turn, and checks that the result for n2 is then stable. If it was right before, it must never change.
func (s *site) expect(want bool) {
	s.t.Helper()
	if s.omits() != want {
		pass(readInterval + 3*time.Second)
	}
	for range 100 {
		if s.omits() != want {
			s.t.Fatalf("n2 is omitted: %t, want %t", !want, want)
		}
		pass(time.Second / 5)
	}
}

func TestMachineReturnsDuringOutage(t *testing.T) {
	alone := func(changes string) []messages.Member { return []messages.Member{node(2, changes)} }
	for name, tt := range map[string]struct {
		running          []messages.Member // the pool of the agent that starts
		omitted, rejoins bool
	}{
		"restarted":          {alone(""), false, true},
		"renamed":            {alone("name=renamed"), false, true},
		"without_its_tag":    {alone("cluster="), false, true},
		"still_starting":     {alone("health=" + healthtag.Starting), true, true},
		"failing":            {alone("health=" + healthtag.AllCritical), true, true},
		"moved":              {alone("at=7"), true, false},
		"reimaged":           {alone("id=id-9 cluster="), false, false},
		"another_datacenter": {alone("id=id-9 cluster= dc=dc2"), true, false},
		"another_machine":    {alone("id=id-9 name=n9"), true, false},
		"for_a_neighbour":    {alone("id=id-9 cluster=B"), true, false},
		"joined_a_neighbour": {alone("cluster=B"), true, false},
		"for_Consul":         {append(alone("id=id-9 cluster="), node(8, "at=2 name=s id=id-8 cluster= role=consul port=8300")), true, false},
		"leaving":            {alone("left"), true, false},
		"a_retired_server":   {alone("role=consul port=8300"), false, false},
	} {
		for _, status := range []string{"failed", "left", "reaped"} {
			t.Run(name+"_"+status, func(t *testing.T) {
				inSite(t, alone(""), func(s *site) {
					s.setLeader(false)
					s.expect(false)
					if s.respond(); status == "reaped" {
						s.gossip()
					} else {
						s.gossip(node(2, status))
					}
					s.expect(true)
					s.respond(tt.running...)
					s.expect(tt.omitted)
					if got := slices.Collect(maps.Keys(s.rejoins)); slices.Equal(got, []string{"10.0.0.2:8301"}) != tt.rejoins {
						s.t.Errorf("the agent has joined %v", got)
					}
				})
			})
		}
	}
}

func TestStatusAloneOmitsNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		listed  []messages.Member
		network func(*site)
		omitted bool
	}{
		"false_failure":  {[]messages.Member{node(2, "failed")}, func(*site) {}, false},
		"outdated_leave": {[]messages.Member{node(2, "left")}, func(*site) {}, false},
		"still_leaving":  {[]messages.Member{node(2, "leaving")}, func(*site) {}, false},
		"TCP_blocked":    {[]messages.Member{node(2, "failed")}, func(s *site) { s.pools[nodeAddr(2)] = nil }, false},
		"cut_off":        {[]messages.Member{node(2, "failed")}, func(s *site) { clear(s.pools) }, false},
		"former_name":    {[]messages.Member{node(2, "failed"), node(2, "name=a left")}, func(s *site) { clear(s.pools) }, false},
		"unlisted":       {nil, func(*site) {}, false},
		"new_name":       {[]messages.Member{node(2, "left"), node(2, "name=z")}, func(*site) {}, false},
		"new_node_ID":    {[]messages.Member{node(2, "id=id-9")}, func(*site) {}, false},

		"last_peer_leaves":    {[]messages.Member{node(2, "left")}, func(s *site) { clear(s.pools) }, true},
		"end_of_leave_lost":   {[]messages.Member{node(2, "leaving")}, func(s *site) { delete(s.pools, nodeAddr(2)) }, true},
		"never_listed":        {nil, func(s *site) { delete(s.pools, nodeAddr(2)) }, true},
		"moved_unnoticed":     {[]messages.Member{node(2, "at=7")}, func(s *site) { delete(s.pools, nodeAddr(2)) }, true},
		"new_node_ID_failing": {[]messages.Member{node(2, "id=id-9 health="+healthtag.AllCritical)}, func(*site) {}, true},
	} {
		for _, early := range []bool{false, true} { // before the agent notices the outage
			t.Run(fmt.Sprint(name, "_", early), func(t *testing.T) {
				inSite(t, []messages.Member{node(2, "")}, func(s *site) {
					s.setLeader(early)
					s.locked(func() { tt.network(s) })
					s.gossip(tt.listed...)
					if pass(time.Second); early && s.omits() {
						s.t.Error("n2 is omitted although there is a leader")
					}
					s.setLeader(false)
					s.expect(tt.omitted)
				})
			})
		}
	}
}

// Without a replica, the agent cannot tell whether a member has left before the outage.
func TestLeaveWithoutCatalog(t *testing.T) {
	inSite(t, []messages.Member{node(2, "left")}, func(s *site) {
		actortest.Stop(s.t, s.sys, s.router.PID())
		s.cfg.Catalog = func() *store.View { return nil }
		s.router = actortest.Spawn[messages.Router](s.t, s.sys, New(s.cfg), Name)
		s.respond()
		s.setLeader(false)
		s.expect(true)
		s.respond(node(2, ""))
		if s.expect(false); len(s.rejoins) > 0 {
			s.t.Errorf("the agent has joined %v", s.rejoins)
		}
	})
}

func TestRetiredAgentIsNotRejoined(t *testing.T) {
	inSite(t, []messages.Member{node(2, "left")}, func(s *site) {
		s.respond(node(2, ""))
		s.setLeader(false)
		if pass(time.Minute); s.pingCount() > 0 || len(s.rejoins) > 0 {
			s.t.Errorf("%d pings, and joins of %v", s.pingCount(), s.rejoins)
		}
	})
}

// TestOutageEnds also checks that a restart of the actor or a reload loses nothing, and that a catalog that never agrees wins in the end.
func TestOutageEnds(t *testing.T) {
	inSite(t, []messages.Member{node(2, "")}, func(s *site) {
		s.setLeader(false)
		s.respond()
		s.gossip()
		s.expect(true)
		actortest.Stop(s.t, s.sys, s.router.PID())
		s.router = actortest.Spawn[messages.Router](s.t, s.sys, s.produce, Name)
		s.expect(true)

		s.router.Tell(&messages.Reconfigure{DNS: messages.DNSConfig{DisableGossipHealth: true}})
		synctest.Wait()
		before := s.pingCount()
		if s.expect(false); s.pingCount() > before {
			s.t.Error("the agent pings although the feature is off")
		}
		s.router.Tell(&messages.Reconfigure{})
		s.expect(true)

		s.setLeader(true)
		s.expect(true)
		pass(catchUpTime)
		s.expect(false)
		if lines := s.logs.FilterMessageSnippet("omits").All(); len(lines) != 4 || !strings.Contains(lines[3].Message, "no longer") {
			s.t.Errorf("the log has %v; want two beginnings and two ends", lines)
		}
	})
}

func TestPingsOfManyFailures(t *testing.T) {
	const failed, alive = 600, 400
	var members []messages.Member
	for n := 2; n < 2+failed+alive; n++ {
		members = append(members, node(n, ""))
	}
	inSite(t, members, func(s *site) {
		s.setLeader(false)
		survivors := members[failed:]
		s.respond(survivors...)
		s.gossip(survivors...)
		if pass(3 * time.Second); len(*s.cfg.Omitted.Load()) != failed || s.pingCount() > failed+50 {
			s.t.Errorf("%d machines are omitted after %d pings; want %d after about as many", len(*s.cfg.Omitted.Load()), s.pingCount(), failed)
		}
		before := s.pingCount()
		if pass(time.Minute); s.pingCount() == before || s.pingCount()-before > 60*turnPings/2 {
			s.t.Errorf("%d pings in the next minute", s.pingCount()-before)
		}
	})
}
