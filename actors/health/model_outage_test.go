package health

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/router"
	"github.com/actor-consul/consul/actors/dns"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// When the servers return, the observer's replica catches up after replicaTime.
	replicaTime = 20 * time.Second
	// Gossip forgets a failed member of the node "b" after reapTime, as it does with an ephemeral node.
	reapTime = 30 * time.Second
)

func (n *modelNode) id() string { return "00000000-0000-0000-0000-00000000000" + n.name }

func (n *modelNode) port() uint16 { return uint16(n.name[0]) }

// dnsObserver is the router and the DNS actor of a client agent, which has its own view of the pool, and a replica that can fall behind.
// The model plays gossip, so it cannot show whether agents find each other again. The histories do that.
type dnsObserver struct {
	router    ask.Address[messages.Router]
	responder messages.Published[messages.DNSResponder]
	lan       messages.Published[messages.PoolView]
	frozen    messages.Published[state.View] // the replica; nil while it is up to date

	cutOff, noRPC bool       // guarded by world.mu
	slandered     *modelNode // a member that runs, but is listed as failed
	lostAt        time.Time  // the last moment without a leader
	failedSince   map[string]time.Time

	replica     map[*modelInstance]level // the health in the replica
	samples     [][]string               // the responses during the current step
	last        []string                 // the response at the end of the previous step
	wasCutOff   bool
	wasRequired map[*modelInstance]bool
}

func (w *world) startObserver() {
	o := &dnsObserver{failedSince: map[string]time.Time{}}
	o.lan.Publish(&messages.PoolView{})
	w.observer = o
	set := new(messages.Published[omitted.Set])
	view := func() *state.View {
		if view := o.frozen.Load(); view != nil {
			return view
		}
		return w.store.View()
	}
	age := func() time.Duration {
		if o.frozen.Load() != nil {
			return time.Hour
		}
		return 0
	}
	actortest.Spawn[messages.Health](w.t, w.sys, dns.New(dns.Config{
		Logger: zap.NewNop(), Domain: "consul.", Datacenter: "dc1", NodeName: "observer", Client: true, Omitted: set, Responder: &o.responder,
		Rights: func() acl.Rights { return acl.Everything }, DNS: messages.DNSConfig{AllowStale: true}, View: view, Age: age,
	}), dns.Name)
	o.router = actortest.Spawn[messages.Router](w.t, w.sys, router.New(router.Config{
		Logger: zap.NewNop(), Datacenter: "dc1", Client: true, LAN: &o.lan, Omitted: set, Catalog: view, Age: age,
		Routes: new(messages.Published[messages.Routes]), Raft: new(messages.Published[messages.RaftStatus]),
		InUse: func(messages.Server) bool { return false }, Certificates: func() *tls.Config { return nil },
		Diagnose: func(context.Context, string, error, bool) (none statusrpc.Condition) { return none },
		Check: func(context.Context, messages.Server, bool) (err error) {
			w.locked(func() {
				if w.outage || o.cutOff || o.noRPC {
					err = wire.ErrNoServers
				}
			})
			return err
		},
	}), router.Name)
}

// outageEvent changes what the servers, the observer or a node can reach.
func (w *world) outageEvent(random *rand.Rand, n *modelNode) string {
	o := w.observer
	switch kind := random.IntN(10); {
	case kind < 4 && w.outage:
		w.locked(func() { w.outage = false })
		w.startLeader()
		return "the quorum returns"
	case kind < 4:
		w.locked(func() { w.outage = true })
		return "the quorum is lost"
	case kind < 6 || o.cutOff:
		w.locked(func() { o.cutOff = !o.cutOff && random.IntN(2) == 0 })
		return fmt.Sprint("observer cut off: ", o.cutOff)
	case kind == 6 || o.noRPC:
		w.locked(func() { o.noRPC = !o.noRPC })
		return fmt.Sprint("observer without RPC: ", o.noRPC)
	case kind == 7 || n.down:
		o.slandered = n
		w.pass(reapTime / 2)
		o.slandered = nil
		return n.name + ": a false failure"
	default:
		w.locked(func() { n.isolated = !n.isolated })
		w.gossip(n, func(m *messages.Member) {
			m.Status = map[bool]messages.MemberStatus{true: messages.MemberFailed, false: messages.MemberAlive}[n.isolated]
		})
		return fmt.Sprint(n.name, ": isolated ", n.isolated)
	}
}

// pass lets time pass. Every second, it plays the observer's replica and gossip, and then samples its DNS.
func (w *world) pass(d time.Duration) {
	o := w.observer
	for range d / time.Second {
		now := time.Now()
		if w.outage || o.cutOff || o.noRPC {
			if o.lostAt = now; o.frozen.Load() == nil {
				o.frozen.Publish(w.store.View())
			}
		}
		if now.Sub(o.lostAt) > replicaTime {
			o.frozen.Publish(nil)
		}
		w.gossipToObserver(now)
		time.Sleep(time.Second)
		synctest.Wait()
		o.samples = append(o.samples, w.lookup(o.responder.Load(), "web"))
	}
}

func (w *world) gossipToObserver(now time.Time) {
	o := w.observer
	self := messages.Member{Name: "observer", Status: messages.MemberAlive, Tags: map[string]string{"dc": "dc1"}}
	members := append(slices.Clone(w.lan.Load().Members), self, messages.Member{
		Name: "witness", Addr: netip.MustParseAddr("192.0.2.2"), Status: messages.MemberAlive,
		Tags: map[string]string{"id": "witness", "role": "consul", "dc": "dc1", "port": "8300"},
	})
	if o.cutOff {
		members = slices.Clone(o.lan.Load().Members)
	}
	for at, m := range members {
		if o.cutOff || o.slandered != nil && o.slandered.name == m.Name {
			members[at].Status = messages.MemberFailed
		}
		if members[at].Status != messages.MemberFailed || o.failedSince[m.Name].IsZero() {
			o.failedSince[m.Name] = now
		}
	}
	members = slices.DeleteFunc(members, func(m messages.Member) bool { return m.Name == "b" && now.Sub(o.failedSince[m.Name]) > reapTime })
	if !reflect.DeepEqual(members, o.lan.Load().Members) {
		o.lan.Publish(&messages.PoolView{Local: self.Name, Members: members, PingAll: w.pingFromObserver, ReadPool: w.readFromObserver})
		o.router.Tell(&messages.MembersChanged{Pool: messages.LAN})
	}
}

func (w *world) pingFromObserver(addrs []netip.AddrPort) (responded []bool) {
	w.locked(func() {
		for _, at := range addrs {
			silent := func(i *modelInstance) bool { return i.node.port() == at.Port() && (i.node.down || i.node.isolated) }
			responded = append(responded, !w.observer.cutOff && !slices.ContainsFunc(w.instances, silent))
		}
	})
	return responded
}

func (w *world) readFromObserver(netip.AddrPort) ([]messages.Member, error) {
	return w.lan.Load().Members, nil
}

// checkObserver checks the observer's responses during a step.
func (w *world) checkObserver() {
	o := w.observer
	if o.frozen.Load() == nil {
		o.replica = maps.Clone(w.stored)
	}
	final, required := o.samples[len(o.samples)-1], map[*modelInstance]bool{}
	for _, i := range w.instances {
		if o.replica[i] != dead && i.health() != dead {
			required[i] = true
		}
	}
	for _, i := range w.instances {
		lists := func(records []string) bool {
			return slices.ContainsFunc(records, func(r string) bool { return strings.HasPrefix(r, fmt.Sprint(i.port, "/")) })
		}
		omits := func(records []string) bool { return !lists(records) }
		// A failed check that has reached the catalog is in no tag, so an observer without RPC cannot know of it.
		knowable := i.node.down || i.node.isolated || i.health() == dead && w.stored[i] != dead && i.written != dead
		var problem string
		switch {
		case o.cutOff && o.wasCutOff && lists(final) != lists(o.last):
			problem = "changes while the observer is cut off"
		case o.cutOff && required[i] && !o.wasCutOff && omits(final):
			problem = "is dropped by an observer that is cut off"
		case o.cutOff:
		case o.replica[i] == dead && lists(final):
			problem = "is returned although the replica says that it is critical"
		case required[i] && omits(final):
			problem = "is healthy, but omitted"
		case required[i] && o.wasRequired[i] && lists(o.last) && slices.ContainsFunc(o.samples, omits):
			problem = "was omitted for a moment"
		case len(required) == 0 && o.replica[i] != dead && len(final) == 0:
			problem = "is omitted although nothing else remains"
		case len(required) == 0 || len(o.wasRequired) == 0:
		case knowable && lists(final):
			problem = "has failed, but is still returned"
		case omits(o.last) && omits(final) && !o.wasCutOff && slices.ContainsFunc(o.samples, lists):
			problem = "reappeared for a moment"
		}
		if problem != "" {
			w.must(fmt.Errorf("at the observer, %s %s: from %v to %v", i.id, problem, o.last, final))
		}
	}
	o.samples, o.last, o.wasCutOff, o.wasRequired = nil, final, o.cutOff, required
}
