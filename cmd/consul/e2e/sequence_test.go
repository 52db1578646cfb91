package e2e

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actortest/sequence"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	sequences    = flag.Int("sequences", 0, "how many sequences of stops and starts TestSequences runs, with 10 s to find a leader; 0: two, with more time")
	sequenceSeed = flag.Int64("sequence-seed", -1, "run only the sequence with this seed; -1: all")
)

const (
	sequenceSteps = 8
	// pauseDivisor shortens the pauses of a sequence, which are meant for virtual time.
	pauseDivisor = 8
)

// TestSequences is the test of the same name in supervisor, with processes instead of actors: three servers
// are killed, stopped, made to leave and started in random order, while clients write. Whenever a majority
// of the peer set is running, there must soon be a leader. At the end, all servers must have all
// acknowledged writes, see each other, and be voters.
func TestSequences(t *testing.T) {
	t.Parallel()
	first, last := uint64(0), uint64(2)
	switch {
	case *sequenceSeed >= 0:
		first, last = uint64(*sequenceSeed), uint64(*sequenceSeed)+1
	case *sequences > 0:
		last = uint64(*sequences)
	}
	c := newServers(t, 3, 81)
	c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	for seed := first; seed < last; seed++ {
		s := &sequenceRun{cluster: c, seed: seed, model: sequence.NewModel(len(c.Servers))}
		s.run()
		if t.Failed() {
			t.Fatalf("to repeat it: -args -sequence-seed %d", seed)
		}
	}
}

// sequenceRun runs a sequence with a cluster.
type sequenceRun struct {
	*cluster
	seed    uint64
	model   *sequence.Model
	checks  int           // how often there had to be a leader
	longest time.Duration // until there was one
}

func (d *sequenceRun) run() {
	end := d.writeAnywhere()
	for i, s := range sequence.New(d.seed, len(d.Servers), sequenceSteps) {
		d.t.Logf("seed %d, step %d: %s", d.seed, i, s)
		a := d.Servers[s.Server]
		switch s.Act {
		case sequence.Kill:
			a.Kill()
		case sequence.Stop:
			a.Terminate()
			a.Wait()
		case sequence.Leave:
			a.Interrupt()
			a.Wait()
		case sequence.Start:
			a.Restart()
		}
		d.model.Do(s)
		if s.Settle && d.model.MustLead() {
			d.mustLead()
			d.observe()
		}
		realtime.Sleep(s.Pause / pauseDivisor) // the pause that the sequence prescribes
	}
	for i, a := range d.Servers {
		if !d.model.Up().Has(i) {
			a.Restart()
			d.model.Do(sequence.Step{Server: i, Act: sequence.Start})
		}
	}
	d.mustLead()
	agenttest.AwaitVoters(d.Servers...)
	for _, a := range d.Servers {
		d.awaitMember(a.Name, agenttest.Alive, d.Servers...)
	}
	d.report(fmt.Sprintf("seed %d: writes", d.seed), end(), false)
	d.verify(d.Servers...)
	d.t.Logf("seed %d: there had to be a leader %d times, and it took at most %v; %d acknowledged writes, none lost", d.seed, d.checks, rounded(d.longest), len(d.acked))
}

// running returns the running servers.
func (d *sequenceRun) running() (all []*agenttest.Agent) {
	for _, i := range d.model.Up().Servers() {
		all = append(all, d.Servers[i])
	}
	return all
}

// mustLead waits until a write through a running server is acknowledged. The test fails if that takes too
// long.
func (d *sequenceRun) mustLead() {
	d.t.Helper()
	budget := agenttest.Patience
	if *sequences > 0 {
		budget = 10 * time.Second
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(d.t.Context(), budget)
	defer cancel()
	up, n := d.running(), 0
	var err error
	if !realtime.Poll(10*time.Millisecond, budget, func() bool {
		key := fmt.Sprintf("cluster/led/%d/%d", d.seed, n)
		_, err = up[n%len(up)].Client().KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, (&api.WriteOptions{}).WithContext(ctx))
		n++
		return err == nil
	}) {
		d.t.Fatalf("seed %d: there is no leader after %v: %s; the last error: %v", d.seed, budget, d.model, err)
	}
	d.checks, d.longest = d.checks+1, max(d.longest, time.Since(began))
}

// observe passes the peer set to the model, if it does not change during a write.
func (d *sequenceRun) observe() {
	up := d.running()[0]
	before, err := d.voters(up)
	if err != nil {
		return
	}
	if _, err := up.Client().KV().Put(&api.KVPair{Key: "observed"}, nil); err != nil {
		return
	}
	if after, err := d.voters(up); err == nil && after == before {
		d.model.Observed(before)
	}
}

func (d *sequenceRun) voters(a *agenttest.Agent) (all sequence.Set, err error) {
	conf, err := a.Client().Operator().RaftGetConfiguration(nil)
	if err != nil {
		return 0, err
	}
	for _, s := range conf.Servers {
		i := slices.IndexFunc(d.Servers, func(a *agenttest.Agent) bool { return a.ServerAddr == s.Address })
		if s.Voter && i >= 0 {
			all |= sequence.Of(i)
		}
	}
	return all, nil
}

// writeAnywhere writes new keys through all servers in turn, also those that are not running, until end is
// called.
func (c *cluster) writeAnywhere() (end func() *load) {
	c.loads++
	var kvs []*api.KV
	for _, s := range c.Servers {
		kvs = append(kvs, s.Client().KV())
	}
	number := c.loads
	var acked []string
	stop := c.repeat(func(ctx context.Context, n int) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		key := fmt.Sprintf("cluster/%d/%d", number, n)
		_, err := kvs[n%len(kvs)].Put(&api.KVPair{Key: key, Value: []byte(key)}, (&api.WriteOptions{}).WithContext(ctx))
		if err == nil {
			acked = append(acked, key)
			realtime.Sleep(5 * time.Millisecond) // to limit the number of keys
		}
		return err
	})
	return func() *load {
		s := stop()
		c.acked = append(c.acked, acked...)
		return s
	}
}
