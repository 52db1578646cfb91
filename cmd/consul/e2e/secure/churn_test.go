package secure

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

var churnNodes = flag.Int("nodes", 2000, "the `number` of short-lived nodes in TestShortLivedNodes")

// lateIndexes is how many index records a cluster adds once: for its first coordinate, deregistered node and deregistered service.
const lateIndexes = 3

// life describes one short-lived node.
type life struct {
	killed, waited bool          // waited: its name was still in use
	join           time.Duration // from its start until its service was in the catalog
}

// TestShortLivedNodes starts each node as soon as the last one with its name has left or was killed. Addresses are reused too, by
// any name. It is not parallel, because it needs the whole machine.
func TestShortLivedNodes(t *testing.T) {
	nightly(t)
	const names = 20
	total := *churnNodes
	f := newFleet(newClusterOn(t, 3+2*names, "-hcl", fastGossip, "-hcl", "performance { raft_multiplier = 5 }"), 3)
	f.addServers("s1", "s2", "s3")
	f.awaitSettled()
	token := f.joinToken("-ephemeral", "-failed-ttl=2s")
	before, beforeBytes := f.stateSize()
	old, began := f.servers[0].credentials(), time.Now()

	freeHosts, tickets, lives := make(chan *network.Host, 2*names), make(chan int, total), make(chan life, total)
	for _, host := range f.network.Hosts[f.hosts:] {
		freeHosts <- host
	}
	for i := range total {
		tickets <- i
	}
	close(tickets)
	var slots sync.WaitGroup
	defer slots.Wait()
	for slot := range names {
		slots.Go(func() {
			for i := range tickets {
				var l life
				host := <-freeHosts
				if !t.Failed() {
					t.Run(fmt.Sprint(i), func(t *testing.T) { l = f.live(t, host, fmt.Sprint("node", slot), token, i) })
				}
				freeHosts <- host
				lives <- l
			}
		})
	}

	var all []life
	awaitDepartures := func(n int) {
		for len(all) < n {
			all = append(all, <-lives)
		}
		if t.Failed() {
			t.FailNow()
		}
	}
	for i, command := range []string{"rotate-ca", "rotate-gossip-key"} {
		awaitDepartures((i + 1) * total / 4)
		started, departed := time.Now(), len(lives)
		f.consul("credentials", command)
		t.Logf("%s took %v, and %d nodes departed meanwhile", command, time.Since(started).Round(time.Millisecond), len(lives)-departed)
	}
	rotated := f.servers[0].credentials()
	awaitDepartures(total)
	t.Logf("%d nodes with %d names in %v", total, names, time.Since(began).Round(time.Second))
	logLives(t, all)

	for _, s := range f.servers { // first, because the next check saves a snapshot for each attempt
		s.Await("forget all short-lived members", func() bool {
			members, _ := s.Manager().Agent().Members(false)
			return len(members) == len(f.servers)
		})
	}
	agenttest.Retry(t, "the state has not returned to its earlier size", func() error {
		after, _ := f.stateSize()
		if added := after["Index"] - before["Index"]; added <= lateIndexes {
			after["Index"] -= added
		}
		if !maps.Equal(after, before) {
			return fmt.Errorf("it is %v, and was %v", after, before)
		}
		return nil
	})
	after, afterBytes := f.stateSize()
	t.Logf("before: %d bytes, %v; after: %d bytes, %v", beforeBytes, before, afterBytes, after)
	f.awaitSettled()
	if rotated.CAKey == old.CAKey || slices.Contains(rotated.GossipKeys, old.GossipKeys[0]) {
		t.Error("a key was not rotated")
	}
	if now := f.servers[0].credentials(); now.CAKey != rotated.CAKey || !slices.Equal(now.GossipKeys, rotated.GossipKeys) {
		t.Error("a departure has started a rotation")
	}
}

// live runs a node until its service is in the catalog, and then makes it leave or kills it.
func (f *fleet) live(t *testing.T, host *network.Host, name, token string, number int) life {
	c := *f.cluster
	c.T = t
	m, id, began := c.machineOn(host), fmt.Sprint("web-", number), time.Now()
	m.setJoinToken(token)
	m.launch(name, append(c.service(id), "-join-token-file", m.tokenFile)...)
	m.AwaitOutput("Synced service") // first, because many nodes that poll the catalog would be most of the servers' load
	m.awaitService(id)
	l := life{killed: rand.N(2) == 0, waited: strings.Contains(m.Output(), "Cannot join yet"), join: time.Since(began)}
	if l.killed {
		m.Kill()
		return l
	}
	m.Interrupt()
	if status := m.Wait(); status != 0 {
		t.Errorf("%s left with status %d", name, status)
	}
	return l
}

func logLives(t *testing.T, all []life) {
	slices.SortFunc(all, func(a, b life) int { return cmp.Compare(a.join, b.join) })
	var killed, waited int
	for _, l := range all {
		if l.killed {
			killed++
		}
		if l.waited {
			waited++
		}
	}
	t.Logf("%d left, %d were killed; %d had to wait for their name; from the start to the catalog: median %v, longest %v",
		len(all)-killed, killed, waited, all[len(all)/2].join.Round(time.Millisecond), all[len(all)-1].join.Round(time.Millisecond))
}

// stateSize counts a snapshot's records by type, and the enrolled nodes. It also returns the snapshot's size.
func (c *cluster) stateSize() (counts map[string]int, bytes int64) {
	c.Helper()
	path := filepath.Join(c.servers[0].dir, "size.snap")
	c.consul("snapshot", "save", path)
	info, err := os.Stat(path)
	agenttest.Check(c, err)
	counts = map[string]int{"enrolled": len(c.credentialStatus().Nodes)}
	var inspected struct {
		Stats []struct {
			Name  string
			Count int
		}
	}
	agenttest.Check(c, json.Unmarshal([]byte(c.consul("snapshot", "inspect", "-format=json", path)), &inspected))
	for _, records := range inspected.Stats {
		counts[records.Name] = records.Count
	}
	delete(counts, "CoordinateBatchUpdate") // the servers report their coordinates some time after they start
	return counts, info.Size()
}
