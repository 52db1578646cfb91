package gossip

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

var lifeguard = flag.Bool("lifeguard", false, "run all experiments of TestLifeguard")

// TestLifeguard pauses some members of a pool again and again. The other members must
// never take a healthy member for failed. Then members die, and the test measures how
// soon the others detect it. This is the experiment of the paper Lifeguard: Local
// Health Awareness for More Accurate Failure Detection (Dadgar, Phillips, Currey 2017),
// with the timings of Consul's LAN pool. The network is in memory, with delays and
// packet loss, and time is virtual, so the load of the machine does not matter.
func TestLifeguard(t *testing.T) {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "members\tretransmit_mult\tpaused\tpause\tevery\tcycles\tfalse, at healthy\tfalse, at paused\tpaused seen failed\tdetection p50\tp99\tbound\t")
	all := []experiment{
		{members: 10, paused: 2, pause: 8 * time.Second, run: time.Second, cycles: 1, deaths: 1, retransmit: retransmitSafe},
		{members: 32, paused: 4, pause: 2 * time.Second, run: time.Second, cycles: 50, deaths: 5},
		{members: 32, paused: 8, pause: 8 * time.Second, run: 2 * time.Second, cycles: 20, deaths: 5},
		{members: 32, paused: 8, pause: 8 * time.Second, run: 2 * time.Second, cycles: 20, deaths: 5, retransmit: retransmitSafe},
		{members: 64, paused: 8, pause: 4 * time.Second, run: time.Second, cycles: 10, deaths: 3},
		{members: 64, paused: 8, pause: 4 * time.Second, run: time.Second, cycles: 10, deaths: 3, retransmit: retransmitSafe},
	}
	if !*lifeguard {
		all = all[:1]
	}
	for _, e := range all {
		t.Run(fmt.Sprintf("%d_of_%d_for_%s_retransmit_%d", e.paused, e.members, e.pause, e.mult()), func(t *testing.T) {
			var o outcomes
			synctest.Test(t, func(t *testing.T) { o = e.perform(t) })
			least, most := suspicion(e.members)
			t.Logf("%d false at healthy members, %d at paused ones; detection p50 %s, p99 %s", o.falseAtHealthy, o.falseAtPaused, o.p50, o.p99)
			fmt.Fprintf(w, "%d\t%d\t%d\t%s\t%s\t%d\t%d\t%d\t%d\t%.1f s\t%.1f s\t%.1f to %.1f s\t\n", e.members, e.mult(), e.paused, e.pause, e.pause+e.run, e.cycles,
				o.falseAtHealthy, o.falseAtPaused, o.pausedFailed, o.p50.Seconds(), o.p99.Seconds(), least.Seconds(), most.Seconds())
			if o.falseAtHealthy > 0 && e.retransmit == retransmitSafe {
				t.Errorf("healthy members took a healthy one for failed %d times; log lines about the first:\n%s", o.falseAtHealthy, o.first)
			}
			if o.p99 > most {
				t.Errorf("a death was detected after %s, want it within %s", o.p99, most)
			}
		})
	}
	w.Flush()
	fmt.Printf("\n%s\nThe bound is the suspicion timeout of a LAN pool, with all confirmations and with none,\nand one round of probes before it and one of gossip after it.\n", out.String())
}

// suspicion returns the bounds for the time in which a LAN pool of n members detects a
// death, by memberlist's formula.
func suspicion(n int) (least, most time.Duration) {
	c := memberlist.DefaultLANConfig()
	base := time.Duration(float64(c.SuspicionMult) * max(1, math.Log10(float64(n))) * float64(c.ProbeInterval))
	until := 2*c.ProbeInterval + time.Duration(c.RetransmitMult)*c.GossipInterval
	return base, time.Duration(c.SuspicionMaxTimeoutMult)*base + until
}

// retransmitSafe is a retransmit_mult with which every member learns that a suspicion
// was refuted. A member that learns of the suspicion but misses the refutation takes
// the other member for failed after the timeout. With the default of memberlist and
// Consul, 4, that happens to one of some hundred members while many are paused.
const retransmitSafe = 8

// experiment has the parameters of one experiment.
type experiment struct {
	members, paused int
	pause, run      time.Duration // the paused members pause and run in turns
	cycles, deaths  int
	phantoms        int // further members that only exchange pings
	retransmit      int // retransmit_mult; 0 is the default
	noSweeps        bool
}

func (e experiment) mult() int {
	return cmp.Or(e.retransmit, memberlist.DefaultLANConfig().RetransmitMult)
}

// outcomes has the results of an experiment.
type outcomes struct {
	falseAtHealthy int // healthy members that a healthy member took for failed
	falseAtPaused  int // healthy members that a paused member took for failed
	pausedFailed   int // paused members that any member took for failed
	p50, p99       time.Duration
	first          string // log lines about the first of falseAtHealthy
}

func (e experiment) perform(t *testing.T) (o outcomes) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
	p := e.pool(t)
	paused, healthy := p.all[:e.paused], p.all[e.paused:]
	for range e.cycles {
		p.cycle(paused, e.pause, e.run)
	}
	p.journal.mu.Lock()
	for _, entry := range p.journal.entries {
		switch {
		case entry.change != messages.Failed:
		case p.isOneOf(paused, entry.about):
			o.pausedFailed++
		case p.isOneOf(healthy, entry.at):
			o.falseAtHealthy++
			o.first = cmp.Or(o.first, p.suspicionsOf(entry.about))
		default:
			o.falseAtPaused++
		}
	}
	p.journal.mu.Unlock()

	var took []time.Duration
	for range e.deaths {
		dead := healthy[len(healthy)-1]
		healthy = healthy[:len(healthy)-1]
		died := time.Now()
		dead.network.pause()
		for end := time.After(2 * time.Minute); ; {
			p.cycle(paused, e.pause, e.run)
			times := p.detectionTimes(dead.name, healthy, died)
			if len(times) == len(healthy) {
				took = append(took, times...)
				break
			}
			select {
			case <-end:
				t.Fatalf("%d of %d have detected a death after two minutes", len(times), len(healthy))
			default:
			}
		}
	}
	slices.Sort(took)
	o.p50, o.p99 = took[len(took)/2], took[len(took)*99/100]
	return o
}

// pool is a pool of members that can be paused.
type pool struct {
	all     []*testMember
	network *memNetwork
	journal journal
	began   time.Time
}

type testMember struct {
	name    string
	agent   *agent
	network *pausableNetwork
}

// journal records what the members announce and log.
type journal struct {
	mu         sync.Mutex
	entries    []entry
	suspicions []string // lines of memberlist's log about suspicions
}

// entry is a change that one member has announced about another.
type entry struct {
	when      time.Time
	at, about string
	change    messages.MembershipChange
}

// pool starts the members, and waits until each of them knows all others.
func (e experiment) pool(t *testing.T) *pool {
	p := &pool{began: time.Now()}
	n := &memNetwork{transports: map[string]*memTransport{}, maxDelay: 5 * time.Millisecond, loss: 0.01}
	p.network = n
	if e.phantoms > 0 { // they cannot refute a suspicion
		n.loss = 0
	}
	for i := range e.members + e.phantoms { // the map must not change while it is in use
		n.transport(fmt.Sprintf("m%02d", i))
	}
	for i := range e.members {
		cfg := config(fmt.Sprintf("m%02d", i))
		cfg.Profile, cfg.Gossip = ProfileLAN, messages.GossipConfig{RetransmitMult: e.retransmit}
		m := &testMember{name: cfg.NodeName}
		cfg.network = func(*memberlist.NetTransportConfig) (network, error) {
			m.network = newPausableNetwork(n.transports[cfg.NodeName])
			return m.network, nil
		}
		m.agent = p.spawn(t, cfg, e.noSweeps)
		if i > 0 {
			m.agent.join(t, p.all[0].agent)
		}
		p.all = append(p.all, m)
	}
	for deadline := time.Now().Add(10 * time.Minute); !p.complete(); time.Sleep(time.Second) {
		if !time.Now().Before(deadline) {
			t.Fatal("not all members know each other")
		}
	}
	return p
}

func (p *pool) spawn(t *testing.T, cfg Config, noSweeps bool) *agent {
	sys := actortest.System(t)
	a := &agent{sys: sys, view: &messages.Published[messages.PoolView]{}, log: &logBuffer{}}
	events := actortest.NewProbeFunc(t, sys, "events", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*messages.MembersChanged); ok {
			p.journal.mu.Lock()
			defer p.journal.mu.Unlock()
			for _, m := range msg.Members {
				p.journal.entries = append(p.journal.entries, entry{time.Now(), cfg.NodeName, m.Name, msg.Change})
			}
		}
		return true
	})
	cfg.LogOutput = suspicionLog{p, cfg.NodeName}
	cfg.View, cfg.Subscribers = a.view, []ask.Receiver{events.Address[any](sys)}
	produce := New(cfg)
	a.actor, a.parent = actortest.Parent[messages.Gossip](t, sys, func() actor.Actor {
		g := produce().(*gossipActor)
		g.sweeps.running = noSweeps // no sweep is due while one runs
		return g
	}, "gossip")
	actortest.AwaitReady(t, a.parent)
	return a
}

// suspicionLog records what memberlist logs about suspicions at one member.
type suspicionLog struct {
	pool *pool
	at   string
}

func (w suspicionLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("uspect")) || bytes.Contains(line, []byte("Refuting")) {
		j := &w.pool.journal
		j.mu.Lock()
		defer j.mu.Unlock()
		j.suspicions = append(j.suspicions, fmt.Sprintf("%6.2f %s: %s", time.Since(w.pool.began).Seconds(), w.at, line))
	}
	return len(line), nil
}

// suspicionsOf returns the lines about and from a member. The caller holds the lock of
// the journal.
func (p *pool) suspicionsOf(name string) string {
	var all strings.Builder
	for _, line := range p.journal.suspicions {
		if strings.Contains(line, name) {
			all.WriteString(line)
		}
	}
	return all.String()
}

func (p *pool) complete() bool {
	return !slices.ContainsFunc(p.all, func(m *testMember) bool { return len(m.agent.view.Load().Members) < len(p.all) })
}

func (p *pool) isOneOf(some []*testMember, name string) bool {
	return slices.ContainsFunc(some, func(m *testMember) bool { return m.name == name })
}

// cycle pauses some members for a while and then lets them run for a while.
func (p *pool) cycle(some []*testMember, pause, run time.Duration) {
	for _, m := range some {
		m.network.pause()
	}
	time.Sleep(pause)
	for _, m := range some {
		m.network.resume()
	}
	time.Sleep(run)
}

// detectionTimes returns how soon each member has detected a death, for those that have.
func (p *pool) detectionTimes(dead string, by []*testMember, died time.Time) []time.Duration {
	p.journal.mu.Lock()
	defer p.journal.mu.Unlock()
	times := map[string]time.Duration{}
	for _, entry := range p.journal.entries {
		if _, twice := times[entry.at]; !twice && entry.about == dead && entry.change == messages.Failed && p.isOneOf(by, entry.at) {
			times[entry.at] = entry.when.Sub(died)
		}
	}
	return slices.Collect(maps.Values(times))
}
