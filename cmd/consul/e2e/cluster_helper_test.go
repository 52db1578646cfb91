package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var clusters = flag.Bool("cluster", false, "also run the long tests of clusters")

// steadyLeader has the arguments for tests in which the leader must not change. By default, it steps down after 400 ms without
// contact, and a busy machine can stall a process for that long.
var steadyLeader = []string{"-hcl", "performance { raft_multiplier = 5 }"}

// cluster is a datacenter, with the writes that it has acknowledged.
type cluster struct {
	*agenttest.Cluster
	t      *testing.T
	client *agenttest.Agent // the first client agent, if there is one

	loads int      // the number of write loads so far, for unique keys
	acked []string // the keys of acknowledged writes; the value of each is the key itself
}

// newCluster starts three servers and a client agent on loopback addresses from 127.0.0.first on.
func newCluster(t *testing.T, first int, args ...string) *cluster {
	return startCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Options: agenttest.Options{Addr: loopback(first), Args: args}})
}

// startCluster starts a cluster with a client agent, and waits until it has a leader.
func startCluster(t *testing.T, spec agenttest.Spec) *cluster {
	c := agenttest.StartCluster(t, spec)
	c.Leader()
	return &cluster{Cluster: c, t: t, client: c.Clients[0]}
}

// newServers starts n servers on loopback addresses from 127.0.0.first on, and does not wait for a leader.
func newServers(t *testing.T, n, first int, args ...string) *cluster {
	return &cluster{t: t, Cluster: agenttest.StartCluster(t, agenttest.Spec{Servers: n, Options: agenttest.Options{Addr: loopback(first), Args: args}})}
}

func loopback(last int) string { return fmt.Sprintf("127.0.0.%d", last) }

// awaitMember waits until each of the agents sees the member with this status.
func (c *cluster) awaitMember(name string, status int, agents ...*agenttest.Agent) {
	c.t.Helper()
	began := time.Now()
	for _, a := range agents {
		a.AwaitMember(name, status)
	}
	c.t.Logf("all see %s with status %d, after %v", name, status, rounded(time.Since(began)))
}

// load is the outcome of requests that were repeated while the test did something else.
type load struct {
	done   int
	failed []error
	gap    time.Duration // the longest time between two requests that succeeded
}

// repeat repeats a request until the returned function is called. A request that is cancelled
// by that call does not count as failed.
func (c *cluster) repeat(request func(ctx context.Context, n int) error) (end func() *load) {
	ctx, cancel := context.WithCancel(c.t.Context())
	s := &load{}
	var running sync.WaitGroup
	running.Go(func() {
		last := time.Now()
		for n := 0; ctx.Err() == nil; n++ {
			err := request(ctx, n)
			switch now := time.Now(); {
			case err == nil:
				s.done++
				s.gap = max(s.gap, now.Sub(last))
				last = now
				if !*clusters {
					realtime.Sleep(5 * time.Millisecond) // paces the load, which shares the cores with parallel tests
				}
			case !errors.Is(err, context.Canceled):
				s.failed = append(s.failed, err)
				select { // a pause after each failure
				case <-time.After(10 * time.Millisecond):
				case <-ctx.Done():
				}
			}
		}
	})
	return func() *load {
		cancel()
		running.Wait()
		return s
	}
}

// report logs the outcome of a load. The test fails if no request has succeeded or, with
// noFailures, if one has failed.
func (c *cluster) report(what string, s *load, noFailures bool) {
	c.t.Helper()
	c.t.Logf("%s: %d done, %d failed, longest gap %v", what, s.done, len(s.failed), rounded(s.gap))
	if len(s.failed) > 0 {
		c.t.Logf("the first and the last failure: %v; %v", s.failed[0], s.failed[len(s.failed)-1])
	}
	switch {
	case s.done == 0:
		c.t.Errorf("%s: none was done, so the test shows nothing; %v", what, errors.Join(s.failed...))
	case noFailures && len(s.failed) > 0:
		c.t.Errorf("%s: %d failed, want 0: %v", what, len(s.failed), errors.Join(s.failed[:min(5, len(s.failed))]...))
	}
}

// write writes new keys through an agent, one after the other, until end is called.
func (c *cluster) write(through *agenttest.Agent) (end func() *load) {
	c.loads++
	kv, number := through.Client().KV(), c.loads
	var acked []string
	stop := c.repeat(func(ctx context.Context, n int) error {
		key := fmt.Sprintf("cluster/%d/%d", number, n)
		_, err := kv.Put(&api.KVPair{Key: key, Value: []byte(key)}, (&api.WriteOptions{}).WithContext(ctx))
		if err == nil {
			acked = append(acked, key)
		}
		return err
	})
	return func() *load {
		s := stop()
		c.acked = append(c.acked, acked...)
		return s
	}
}

// writeSome writes a few keys through an agent. The test fails if one is not acknowledged.
func (c *cluster) writeSome(through *agenttest.Agent) {
	c.t.Helper()
	for i := range 10 {
		key := fmt.Sprintf("cluster/some/%d/%d", len(c.acked), i)
		if _, err := through.Client().KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, nil); err != nil {
			c.t.Fatalf("a write through %s: %v", through.Name, err)
		}
		c.acked = append(c.acked, key)
	}
}

// verify checks that each server returns all acknowledged writes, and waits until its own
// copy of the state has them as well.
func (c *cluster) verify(servers ...*agenttest.Agent) {
	c.t.Helper()
	for _, s := range servers {
		pairs, _, err := s.Client().KV().List("cluster/", nil)
		if lost := c.lost(pairs); err != nil || len(lost) > 0 {
			c.t.Errorf("%s: %v, lost %d of %d acknowledged writes: %q", s.Name, err, len(lost), len(c.acked), lost[:min(5, len(lost))])
		}
		s.Await("have every acknowledged write in its own copy", func() bool {
			pairs, _, err := s.Client().KV().List("cluster/", &api.QueryOptions{AllowStale: true})
			return err == nil && len(c.lost(pairs)) == 0
		})
	}
}

// lost returns the keys of acknowledged writes that pairs does not have.
func (c *cluster) lost(pairs api.KVPairs) (lost []string) {
	found := make(map[string]bool, len(pairs))
	for _, p := range pairs {
		found[p.Key] = string(p.Value) == p.Key
	}
	for _, key := range c.acked {
		if !found[key] {
			lost = append(lost, key)
		}
	}
	return lost
}

// readStale repeats a stale read from a server until end is called.
func (c *cluster) readStale(from *agenttest.Agent) (end func() *load) {
	catalog := from.Client().Catalog()
	return c.repeat(func(ctx context.Context, _ int) error {
		nodes, _, err := catalog.Nodes((&api.QueryOptions{AllowStale: true}).WithContext(ctx))
		if err == nil && len(nodes) == 0 {
			err = errors.New("no nodes at all")
		}
		return err
	})
}

// lookUp repeats a DNS query to an agent until end is called.
func (c *cluster) lookUp(name string, a *agenttest.Agent) (end func() *load) {
	return c.repeat(func(context.Context, int) error {
		addrs, err := resolve(a, name)
		if err == nil && len(addrs) == 0 {
			err = errors.New("no addresses")
		}
		return err
	})
}

// resolve returns the IPv4 addresses of a name from an agent's DNS.
func resolve(agent *agenttest.Agent, name string) (addrs []string, err error) {
	q := new(dns.Msg)
	q.SetQuestion(name, dns.TypeA)
	reply, _, err := (&dns.Client{Timeout: agenttest.Patience}).Exchange(q, agent.DNSAddr)
	if err != nil {
		return nil, err
	}
	if reply.Rcode != dns.RcodeSuccess {
		return nil, errors.New(dns.RcodeToString[reply.Rcode])
	}
	for _, rr := range reply.Answer {
		if a, ok := rr.(*dns.A); ok {
			addrs = append(addrs, a.A.String())
		}
	}
	return addrs, nil
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
