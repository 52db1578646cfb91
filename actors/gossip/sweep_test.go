package gossip

import (
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/messages"
)

// sweptPool is a pool of which the first members are spared by the test.
type sweptPool struct {
	at       []*memTransport
	networks []*pausableNetwork
	agents   []*agent
	logs     *observer.ObservedLogs // of the first member
}

const sweptMembers, sparedMembers = 9, 4

func inSweptPool(t *testing.T, test func(*testing.T, *sweptPool)) {
	inVirtualTime(t, sweptMembers, func(t *testing.T, at []*memTransport) {
		core, logs := observer.New(zap.InfoLevel)
		p := &sweptPool{at: at, logs: logs}
		for i, on := range at {
			p.networks = append(p.networks, newPausableNetwork(on))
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
	sweep := func(suspects ...string) (pause time.Duration) {
		s.finish(suspects, time.Second, now)
		for ; !s.due(time.Second, now); now = now.Add(time.Second) {
			pause += time.Second
		}
		return pause
	}
	expect := func(what string, got time.Duration, seconds time.Duration) {
		t.Helper()
		if got != seconds*time.Second {
			t.Errorf("%s: a pause of %v, want %d s", what, got, seconds)
		}
	}
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 320, 320} {
		expect("suspects that refute", sweep("a", "b", "c"), seconds)
	}
	s.membersChanged(&messages.MembersChanged{Change: messages.Failed, Members: []messages.Member{{Name: "other"}}})
	expect("another member's failure", sweep("a", "b", "c"), 320)
	s.membersChanged(&messages.MembersChanged{Change: messages.Failed, Members: []messages.Member{{Name: "b"}}})
	expect("a suspect's failure", sweep("d", "e", "f"), 10)
	expect("no suspects", sweep(), 10)
	now = now.Add(time.Hour)
	expect("an hour later", sweep("d", "e", "f"), 10)
}
