package locks

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first run's `SEED`; 0 picks one")
	runs      = flag.Int("runs", 0, "run `N` consecutive seeds, and let some sessions expire instead of destroying them")
)

// A fault affects a holder or its agent. It returns a function that repairs it, or nil.
type fault struct {
	name   string
	inject func(c *cluster, k *contender) (repair func())
}

// handovers make a holder release the lock.
var handovers = []fault{
	{"its command exits", func(_ *cluster, k *contender) func() { fmt.Fprintln(k.finish); return nil }},
	{"SIGTERM", func(_ *cluster, k *contender) func() { k.signal(syscall.SIGTERM); return nil }},
	{"SIGHUP", func(_ *cluster, k *contender) func() { k.signal(syscall.SIGHUP); return nil }},
	{"Ctrl-C", func(_ *cluster, k *contender) func() { k.signalGroup(syscall.SIGINT); return nil }},
}

// outages are either repaired after a moment, or last until another contender has the lock.
var outages = []fault{
	{"SIGSTOP", func(_ *cluster, k *contender) func() {
		k.signal(syscall.SIGSTOP)
		return func() { k.signal(syscall.SIGCONT) }
	}},
	{"SIGSTOP for its group", func(_ *cluster, k *contender) func() {
		k.signalGroup(syscall.SIGSTOP)
		return func() { k.signalGroup(syscall.SIGCONT) }
	}},
	{"Ctrl-Z", func(_ *cluster, k *contender) func() {
		k.signalGroup(syscall.SIGTSTP)
		return func() { k.signalGroup(syscall.SIGCONT) }
	}},
	{"its agent hangs", func(c *cluster, k *contender) func() {
		c.Agents()[k.agent].Pause()
		return c.Agents()[k.agent].Resume
	}},
	{"its agent is killed", func(c *cluster, k *contender) func() {
		c.Agents()[k.agent].Kill()
		return c.Agents()[k.agent].Restart
	}},
	{"its agent is terminated", func(c *cluster, k *contender) func() {
		a := c.Agents()[k.agent]
		a.Terminate()
		return func() { a.Wait(); a.Restart() }
	}},
	{"its host is cut off", func(c *cluster, k *contender) func() {
		c.network.Partition([]int{k.agent}, c.hostsExcept(k.agent))
		return c.network.Heal
	}},
}

// election is always repaired, because a lasting outage needs the other two servers.
var election = fault{"the leader is killed", func(c *cluster, _ *contender) func() {
	leader := c.Leader()
	leader.Kill()
	return leader.Restart
}}

// kills cannot be repaired.
var kills = []fault{
	{"SIGKILL", func(_ *cluster, k *contender) func() { k.signal(syscall.SIGKILL); return nil }},
	{"SIGKILL for its group", func(_ *cluster, k *contender) func() { k.signalGroup(syscall.SIGKILL); return nil }},
}

func (c *cluster) hostsExcept(host int) []int {
	return slices.DeleteFunc([]int{0, 1, 2, 3}, func(h int) bool { return h == host })
}

func TestCommandsNeverOverlap(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := cmp.Or(*firstSeed, rand.Uint64N(1e9))
	for i := range cmp.Or(*runs, tier.Size(1, 2)) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := &run{cluster: startCluster(t, 1+int(seed%2)), faults: rand.New(rand.NewPCG(seed, 0)), modes: rand.New(rand.NewPCG(seed, 1)), hosts: []int{0, 1, 2, 3}}
			for range tier.Size(1, 2) + min(*runs, 2) {
				r.briefFault()
			}
			r.lastingFault()
		})
	}
}

// run is one order of faults.
type run struct {
	*cluster
	faults *rand.Rand
	modes  *rand.Rand // separate, because the number of contenders depends on timing
	hosts  []int      // for new contenders
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// briefFault injects a fault and repairs it.
func (r *run) briefFault() {
	f, pause := pick(r.faults, slices.Concat(handovers, outages, []fault{election})), time.Duration(r.faults.IntN(4000))*time.Millisecond
	k := pick(r.faults, r.awaitHolders())
	r.t.Logf("%s on %s: %s, for %s", k.name, r.Agents()[k.agent].Name, f.name, pause)
	repair := f.inject(r.cluster, k)
	if repair == nil {
		k.abandoned = true
		return
	}
	realtime.Sleep(pause) // the duration of the fault
	repair()
}

// lastingFault injects a fault, and waits until another contender has taken the holder's place.
func (r *run) lastingFault() {
	f, expire := pick(r.faults, slices.Concat(outages, kills)), r.faults.IntN(2) == 0 && *runs > 0
	k := pick(r.faults, r.awaitHolders())
	r.t.Logf("%s on %s: %s, until its session is invalidated (by expiry: %t)", k.name, r.Agents()[k.agent].Name, f.name, expire)
	repair := f.inject(r.cluster, k)
	k.abandoned, r.hosts = true, r.hostsExcept(k.agent)
	if !expire {
		r.destroySession(k, r.Agents()[r.hosts[0]])
	}
	r.awaitHolders()
	if repair != nil { // the former holder must not disturb the new one when it returns
		repair()
		realtime.Sleep(time.Second) // no overlap may happen
		r.checkOverlaps()
	}
}

// awaitHolders keeps two contenders waiting, until all slots have a running command.
func (r *run) awaitHolders() (holders []*contender) {
	filled := realtime.Poll(200*time.Millisecond, 3*agenttest.Patience, func() bool {
		holders = nil
		var waiting int
		for _, k := range r.contenders {
			switch {
			case k.abandoned || !k.running():
			case k.started():
				holders = append(holders, k)
			case slices.Contains(r.hosts, k.agent): // one on the faulty host may get the lock, but need not
				waiting++
			}
		}
		if r.checkOverlaps(); waiting < 2 {
			r.contend(pick(r.modes, r.hosts), pick(r.modes, descendants), pick(r.modes, []string{"-shell", "-shell=false", "-pass-stdin", "-timeout=1m", "-monitor-retry=0"}))
			realtime.Sleep(300 * time.Millisecond) // the pace of contenders that fail immediately
		}
		return len(holders) >= r.slots
	})
	if !filled {
		r.t.Fatalf("only %d of %d slots were taken", len(holders), r.slots)
	}
	return holders[len(holders)-r.slots:]
}

func (r *run) checkOverlaps() {
	if names := r.overlaps(); len(names) > 0 {
		r.t.Fatalf("%v started while all %d slots were in use", names, r.slots)
	}
}
