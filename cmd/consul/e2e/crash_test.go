package e2e

import (
	"flag"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	crashes   = flag.Int("crashes", 8, "how often TestCrash kills the agent")
	crashSeed = flag.Uint64("crash-seed", 1, "the random seed of TestCrash; 0: a new one")
)

// TestCrash kills an agent at random moments, mostly under load, and restarts it. After each
// restart, all acknowledged writes must be there: values, deletions, registrations. None of them may
// have changed, and no index may be lower than before. The agent truncates its log and makes
// snapshots very often.
//
// The kernel still writes the data of a killed process to disk, so this does not test a loss of
// power; the tests of actors/raft do.
func TestCrash(t *testing.T) {
	t.Parallel()
	c := newCrash(t)
	opts := agenttest.Options{Name: "crash", Args: agenttest.Bootstrap(frequentSnapshots...)}
	a := agenttest.Start(t, opts)
	opts.DataDir, opts.Ports = a.DataDir, a.Ports
	c.servers = []*agenttest.Agent{a}
	for c.round = range *crashes {
		if c.round == *crashes-1 { // by chance, all other loads may be too short for an acknowledgement
			end := c.load()
			c.progress()
			end()
		}
		switch c.random.IntN(5) {
		case 0:
			a.Kill()
			c.killWhileStarting(opts)
		case 1:
			c.killUnderLoad(40 * time.Millisecond)
			a.Restart() // the second kill comes right after the restart
			c.killUnderLoad(10 * time.Millisecond)
		default:
			c.killUnderLoad(300 * time.Millisecond)
		}
		a.Restart()
		c.verify(a)
		if t.Failed() {
			t.Fatalf("in round %d", c.round)
		}
	}
	if n := c.refused.Load(); n > 0 {
		t.Errorf("%d requests were refused", n)
	}
	t.Logf("%d writes were acknowledged, none is lost", c.ledger.writes())
	if c.ledger.writes() < *crashes {
		t.Error("hardly anything was written, so the test shows nothing")
	}
}

// frequentSnapshots are arguments that make a server truncate its log and make snapshots very often.
var frequentSnapshots = []string{"-log-level", "warn",
	"-hcl", `raft_snapshot_threshold = 100 raft_snapshot_interval = "20ms" raft_trailing_logs = 20`}

// killWhileStarting starts an agent a few times, and kills it each time before or soon after it is
// running.
func (c *crash) killWhileStarting(opts agenttest.Options) {
	for range 1 + c.random.IntN(3) {
		a := agenttest.Launch(c.t, opts)
		realtime.Sleep(c.randomTime(150 * time.Millisecond)) // a random moment of the start
		a.Kill()
	}
}

// killUnderLoad starts a write load, and kills the agent after a random time below most.
func (c *crash) killUnderLoad(most time.Duration) {
	end := c.load()
	realtime.Sleep(c.randomTime(most)) // a random moment of the load
	c.servers[0].Kill()
	end()
}
