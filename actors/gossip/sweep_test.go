package gossip

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// sweptPool is a pool of which the first members are spared by the test.
type sweptPool struct {
	at       []*memTransport
	networks []*pausableNetwork
	agents   []*agent
	logs     *observer.ObservedLogs // of the first member
	pings    *pingCounter           // of the first member
}

const sweptMembers, sparedMembers = 9, 4

func inSweptPool(t *testing.T, test func(*testing.T, *sweptPool)) {
	inVirtualTime(t, sweptMembers, func(t *testing.T, at []*memTransport) {
		core, logs := observer.New(zap.InfoLevel)
		p := &sweptPool{at: at, logs: logs}
		p.pings = &pingCounter{network: at[0], pinged: map[time.Time]map[string]bool{}}
		p.networks = append(p.networks, newPausableNetwork(p.pings))
		for _, on := range at[1:] {
			p.networks = append(p.networks, newPausableNetwork(on))
		}
		for i := range at {
			cfg := configOn(p.networks[i], fmt.Sprint("m", i), "node")
			cfg.Gossip.SuspicionMult = 30 // no member fails during a test
			if i == 0 {
				cfg.Logger = zap.New(core)
			}
			p.agents = append(p.agents, start(t, cfg))
			if i > 0 {
				p.agents[i].join(t, p.agents[0])
			}
		}
		p.agents[0].join(t, p.agents[sweptMembers-1])
		time.Sleep(10 * time.Second)
		test(t, p)
	})
}

// sweeps returns how many of the first member's sweeps have suspected members.
func (p *sweptPool) sweeps() int {
	synctest.Wait()
	return p.logs.FilterMessageSnippet("suspecting them").Len()
}

func (p *sweptPool) eachVictim(do func(i int)) {
	for i := sparedMembers; i < sweptMembers; i++ {
		do(i)
	}
}

func (p *sweptPool) cutVictims() {
	p.at[0].net.drop(func(from, to int) bool { return (from > sparedMembers) != (to > sparedMembers) })
}

// TestSweepSpares lists the faults that slow memberlist's probes, but are not the death of many machines.
func TestSweepSpares(t *testing.T) {
	for name, fault := range map[string]func(*sweptPool){
		"stalled_agents": func(p *sweptPool) { p.eachVictim(func(i int) { p.networks[i].pause() }) },
		"killed_agents":  func(p *sweptPool) { p.eachVictim(func(i int) { p.at[i].down.Store(true) }) },
		"blocked_UDP":    func(p *sweptPool) { p.eachVictim(func(i int) { p.at[i].deaf.Store(true) }) },
		"cut_off":        func(p *sweptPool) { p.at[0].net.drop(func(from, to int) bool { return from == 1 || to == 1 }) },
		"two_machines": func(p *sweptPool) {
			p.at[0].net.drop(func(from, to int) bool { return max(from, to) > sweptMembers-2 })
		},
		"reached_through_a_relay": func(p *sweptPool) {
			const relay = sparedMembers
			p.at[0].net.drop(func(from, to int) bool { return from != relay && to != relay && (from > relay) != (to > relay) })
		},
		"no_TCP_at_all": func(p *sweptPool) {
			for _, on := range p.at {
				on.noTCP.Store(true)
			}
			p.cutVictims()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSweptPool(t, func(t *testing.T, p *sweptPool) {
				fault(p)
				time.Sleep(20 * time.Second)
				if n := p.sweeps(); n > 0 {
					t.Errorf("%d sweeps have suspected members", n)
				}
			})
		})
	}
}

// TestSweepSparesLossyLink matters because the link would also lose the refutations. TestPacketLoss shows the effect.
func TestSweepSparesLossyLink(t *testing.T) {
	inSweptPool(t, func(t *testing.T, p *sweptPool) {
		p.at[0].net.lose(0.55, func(from, to int) bool { return (from > sparedMembers) != (to > sparedMembers) }, 1)
		time.Sleep(2 * time.Minute)
		if n := p.sweeps(); n > 0 {
			t.Errorf("%d sweeps have suspected members", n)
		}
	})
}

// pingCounter records the largest number of members that a network has pinged over UDP at one instant.
type pingCounter struct {
	network
	mu     sync.Mutex
	pinged map[time.Time]map[string]bool
	most   int
}

func (c *pingCounter) WriteToAddress(packet []byte, to memberlist.Address) (time.Time, error) {
	if firstKind(openPacket(nil, packet)) == pingMsg {
		c.mu.Lock()
		now := time.Now()
		if c.pinged[now] == nil {
			c.pinged[now] = map[string]bool{}
		}
		c.pinged[now][to.Addr] = true
		c.most = max(c.most, len(c.pinged[now]))
		c.mu.Unlock()
	}
	return c.network.WriteToAddress(packet, to)
}

// TestSweepOfStalledAgentsUsesNoGossip matters because each response over UDP uses up one of the few transmissions of a refutation.
func TestSweepOfStalledAgentsUsesNoGossip(t *testing.T) {
	inSweptPool(t, func(t *testing.T, p *sweptPool) {
		p.eachVictim(func(i int) { p.networks[i].pause() })
		time.Sleep(time.Minute)
		p.pings.mu.Lock()
		defer p.pings.mu.Unlock()
		if p.pings.most == 0 || p.pings.most >= sweptMembers-1 {
			t.Errorf("up to %d members were pinged at once; want some, but not all", p.pings.most)
		}
	})
}

// TestSuspectsLearnOfTheSweep heals a partition after gossip has stopped repeating the suspicions. TestShortPartitions shows the effect.
func TestSuspectsLearnOfTheSweep(t *testing.T) {
	inSweptPool(t, func(t *testing.T, p *sweptPool) {
		p.cutVictims()
		for end := time.Now().Add(time.Minute); p.sweeps() == 0; time.Sleep(100 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("no sweep")
			}
		}
		time.Sleep(2 * time.Second)
		before := len(p.agents[0].log.text())
		p.at[0].net.drop(nil)
		time.Sleep(time.Second)
		if log := p.agents[0].log.text()[before:]; !regexp.MustCompile(`push/pull sync with: m[4-8]`).MatchString(log) {
			t.Errorf("no sync with a suspect:\n%s", log)
		}
	})
}

func TestSweepPause(t *testing.T) {
	var s sweeps
	now := time.Now()
	for i, tt := range []struct {
		suspects string
		seconds  time.Duration
	}{{"a b c", 10}, {"a b c", 20}, {"c d e", 40}, {"c", 80}, {"c", 160}, {"c", 320}, {"c", 320}, {"f g h", 10}, {"f", 20}, {"", 10}, {"f", 10}} {
		s.finish(strings.Fields(tt.suspects), now)
		if pause := tt.seconds * time.Second; s.due(time.Second, now.Add(pause-1)) || !s.due(time.Second, now.Add(pause)) {
			t.Errorf("sweep %d: the pause is not %v", i, pause)
		}
	}
}
