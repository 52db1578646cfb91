//go:build bench

package bench

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var (
	writeServers = flag.String("writes-servers", "1,3", "the cluster sizes for TestWrites")
	writeOthers  = flag.String("writes-binaries", "", "other builds of this project for TestWrites, separated by commas")
)

const (
	writeRounds  = 5
	writeTurn    = 1500 * time.Millisecond
	writeKeys    = 1000    // that the measured writes update
	snapshotKeys = 100_000 // that are stored before the snapshots
	writeValue   = 100     // bytes
)

// cluster is a key/value store under test. Its clients talk to the leader.
type cluster struct {
	name     string
	pids     []int
	put      func(key string, value []byte) error
	snapshot func() error // downloads a snapshot
	watch    prefixWatch  // only for etcd
	agents   []*benchmark // the leader first; none for etcd
}

// turn is the result of one period of load.
type turn struct {
	rate, cpu float64 // requests a second; µs of CPU for each request, on all agents together
	p50, p99  float64 // ms
}

// TestWrites starts clusters of this build, and of etcd and Consul if their binaries are given, and writes to them in alternating
// turns. The clients are the official ones' transports: net/http for Consul's API, and one gRPC connection for etcd.
func TestWrites(t *testing.T) {
	for _, servers := range numbers(t, *writeServers) {
		t.Run(fmt.Sprint(servers), func(t *testing.T) {
			all := startClusters(t, servers)
			w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
			defer w.Flush()
			fmt.Fprintf(w, "servers: %d\t\twrites/s\tCPU, µs\tp50, ms\tp99, ms\n", servers)
			row := func(work string, run func(*cluster) turn) {
				for i, a := range all[0].agents {
					defer a.profileUntil(fmt.Sprintf("%s server %d of %d", work, i+1, servers))()
				}
				for i, got := range medianTurns(writeRounds, all, run) {
					fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f\t%.2f\t%.2f\n", work, all[i].name, got.rate, got.cpu, got.p50, got.p99)
				}
			}
			row("1 client", func(c *cluster) turn { return c.load(t, 1) })
			row("64 clients", func(c *cluster) turn { return c.load(t, 64) })
			for _, c := range all {
				c.fill(t)
			}
			row("4 clients during snapshots", func(c *cluster) turn { return c.loadDuringSnapshots(t, 4) })
		})
	}
}

// builds lists the binaries to compare: this build, the comma-separated others, and Consul if it is given.
func builds(others string) (names, binaries []string) {
	names, binaries = []string{"this build"}, []string{*agenttest.Binary}
	for binary := range strings.FieldsFuncSeq(others, func(r rune) bool { return r == ',' }) {
		names, binaries = append(names, filepath.Base(binary)), append(binaries, binary)
	}
	if *agenttest.ConsulBinary != "" {
		names, binaries = append(names, "Consul"), append(binaries, *agenttest.ConsulBinary)
	}
	return names, binaries
}

func startClusters(t *testing.T, servers int) (all []*cluster) {
	names, binaries := builds(*writeOthers)
	for i, binary := range binaries {
		all = append(all, startAgents(t, names[i], binary, servers))
	}
	if *etcdBinary != "" {
		all = append(all, startEtcd(t, servers))
	}
	return all
}

func startAgents(t *testing.T, name, binary string, servers int) *cluster {
	c := &cluster{name: name}
	started := agenttest.StartCluster(t, agenttest.Spec{Servers: servers, Options: agenttest.Options{Binary: binary, Args: []string{
		"-log-level", "warn", "-hcl", "enable_debug = true", "-hcl", "ports { grpc_tls = -1 }", "-hcl", "limits { http_max_conns_per_client = 1000 }",
	}}})
	leader := started.Leader()
	for _, a := range slices.Insert(started.Others(leader), 0, leader) {
		c.agents, c.pids = append(c.agents, &benchmark{t: t, agent: a}), append(c.pids, a.Pid())
	}
	config := api.DefaultConfig()
	config.Address, config.Transport.MaxIdleConnsPerHost = c.agents[0].agent.HTTPAddr, 100
	client, err := api.NewClient(config)
	check(t, err)
	c.put = func(key string, value []byte) error {
		_, err := client.KV().Put(&api.KVPair{Key: key, Value: value}, nil)
		return err
	}
	c.snapshot = func() error {
		archive, _, err := client.Snapshot().Save(nil)
		if err != nil {
			return err
		}
		defer archive.Close()
		_, err = io.Copy(io.Discard, archive)
		return err
	}
	return c
}

// medianTurns runs the clusters' turns alternately, and returns the median of each figure.
func medianTurns[T any](rounds int, all []T, run func(T) turn) []turn {
	turns := make([][]turn, len(all))
	for range rounds {
		for i, c := range all {
			turns[i] = append(turns[i], run(c))
		}
	}
	medians := make([]turn, len(all))
	for i := range all {
		var rate, cpu, p50, p99 []float64
		for _, got := range turns[i] {
			rate, cpu, p50, p99 = append(rate, got.rate), append(cpu, got.cpu), append(p50, got.p50), append(p99, got.p99)
		}
		medians[i] = turn{rankOf(rate, 0.5), rankOf(cpu, 0.5), rankOf(p50, 0.5), rankOf(p99, 0.5)}
	}
	return medians
}

// rankOf sorts values, and returns the one below which the given share lies.
func rankOf[T cmp.Ordered](values []T, share float64) T {
	slices.Sort(values)
	return values[int(float64(len(values))*share)]
}

// writesSent makes every value unique, because a server skips a write that changes nothing.
var writesSent atomic.Int64

// load writes for one turn.
func (c *cluster) load(t *testing.T, clients int) turn {
	latencies := make([][]float64, clients)
	began, cpu := time.Now(), cpuTime(c.pids)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for sent := time.Now(); sent.Sub(began) < writeTurn; sent = time.Now() {
				n := writesSent.Add(1)
				if err := c.put(fmt.Sprint("bench/", n%writeKeys), fmt.Appendf(nil, "%0*d", writeValue, n)); err != nil {
					t.Errorf("%s: %v", c.name, err)
					return
				}
				latencies[i] = append(latencies[i], time.Since(sent).Seconds()*1000)
			}
		})
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
	took, used, done := time.Since(began), cpuTime(c.pids)-cpu, slices.Concat(latencies...)
	n := float64(len(done))
	return turn{n / took.Seconds(), float64(used.Microseconds()) / n, rankOf(done, 0.5), rankOf(done, 0.99)}
}

// loadDuringSnapshots is load while another client downloads one snapshot after another.
func (c *cluster) loadDuringSnapshots(t *testing.T, clients int) turn {
	ctx, stop := context.WithCancel(t.Context())
	var saving sync.WaitGroup
	defer saving.Wait()
	defer stop()
	saving.Go(func() {
		for ctx.Err() == nil {
			if err := c.snapshot(); err != nil {
				t.Errorf("%s: %v", c.name, err)
				return
			}
		}
	})
	return c.load(t, clients)
}

// fill stores the keys that make a snapshot take time.
func (c *cluster) fill(t *testing.T) {
	concurrently(t, snapshotKeys, func(i int) error { return c.put(fmt.Sprint("stored/", i), fmt.Appendf(nil, "%0*d", writeValue, i)) })
}
