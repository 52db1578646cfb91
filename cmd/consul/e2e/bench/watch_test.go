//go:build bench

package bench

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	benchWaiters   = flag.Int("bench-waiters", 10000, "the number of blocking queries in TestBenchWatch")
	benchInstances = flag.Int("bench-instances", 1000, "the number of instances of the service in TestBenchWatch")
	benchPlain     = flag.Bool("bench-plain", false, "the clients of TestBenchWatch do not accept gzip")
)

const (
	benchSettle = 5 * time.Second // for the agent to finish its work after a burst of requests, and to collect garbage
	benchRest   = 5 * time.Second // the duration of the measurement at rest
)

// TestBenchWatch measures the cost of many blocking queries for the same service: at rest, during unrelated writes, and
// when the service changes. It asserts nothing; docs/reference/performance.md has the figures.
func TestBenchWatch(t *testing.T) {
	b := &benchmark{t: t, agent: startServer(t, agenttest.Options{}, "-hcl", `telemetry { prometheus_retention_time = "24h" }`)}
	b.watch()
}

// watchers has the clients with blocking queries.
type watchers struct {
	*benchmark
	path    string
	waiters []*waiter
	slowest atomic.Int64 // when the last client has received its answer in a round, in Unix nanoseconds
	bytes   atomic.Int64 // the size of all bodies in a round
	answers sync.WaitGroup
}

// waiter is a client with a blocking query on its own connection.
type waiter struct {
	conn  net.Conn
	in    *bufio.Reader
	index string
	token string // header line; optional
}

func (b *benchmark) watch() {
	for i := range *benchInstances {
		b.registerInstance(i, "passing")
	}
	c := &watchers{benchmark: b, path: "/v1/health/service/crowd"}
	index := answerOf(b.t, "http://"+b.agent.HTTPAddr+c.path).Header.Get("X-Consul-Index")
	b.collectGarbage()
	before, goroutines := b.memory(), b.goroutines()

	for i := range *benchWaiters {
		conn, err := net.Dial("tcp", b.agent.HTTPAddr)
		if err != nil {
			b.t.Fatal(err)
		}
		defer conn.Close()
		w := &waiter{conn: conn, in: bufio.NewReaderSize(conn, 2<<10), index: index}
		if b.tokens > 0 {
			w.token = "X-Consul-Token: " + secretOf(i%b.tokens) + "\r\n"
		}
		c.waiters = append(c.waiters, w)
		c.send(w)
	}
	realtime.Sleep(benchSettle) // until the agent has parked all queries
	peak := b.memory()
	b.collectGarbage()
	n := float64(len(c.waiters))
	fmt.Printf("\n%d waiters for a service of %d instances (gzip: %v)\n", len(c.waiters), *benchInstances, !*benchPlain)
	fmt.Printf("  each takes %.1f KiB (%.1f KiB before a collection) and %.2f goroutines\n",
		(b.memory()-before)*1024/n, (peak-before)*1024/n, float64(b.goroutines()-goroutines)/n)
	c.rest()
	c.unrelatedWrites()
	for i := range 3 {
		c.change(i)
	}
}

func (b *benchmark) registerInstance(i int, status string) {
	node := fmt.Sprintf("crowd-%04d", i)
	_, err := b.agent.Client().Catalog().Register(&api.CatalogRegistration{
		Node: node, Address: fmt.Sprintf("10.%d.%d.1", i/250, i%250),
		Service: &api.AgentService{ID: "crowd-1", Service: "crowd", Tags: []string{"v1", "primary"}, Port: 8000},
		Checks: api.HealthChecks{{
			Node: node, CheckID: "service:crowd", Name: "Service 'crowd' check", Status: status, ServiceID: "crowd-1",
			Output: "HTTP GET http://localhost:8080/health: 200 OK",
		}},
	}, nil)
	if err != nil {
		b.t.Fatal(err)
	}
}

// send sends a blocking query for a change after the waiter's index.
func (c *watchers) send(w *waiter) {
	accept := "Accept-Encoding: gzip\r\n" // as Go's clients do
	if *benchPlain {
		accept = ""
	}
	_, err := fmt.Fprintf(w.conn, "GET %s?index=%s&wait=10m HTTP/1.1\r\nHost: bench\r\nUser-Agent: Go-http-client/1.1\r\n%s%s\r\n", c.path, w.index, accept, w.token)
	if err != nil {
		c.t.Error(err)
	}
}

// receive reads an answer, discards its body, and stores its index.
func (c *watchers) receive(w *waiter) error {
	length := -1
	for first := true; ; first = false {
		line, err := w.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if first && !bytes.HasPrefix(line, []byte("HTTP/1.1 200 ")) {
			return fmt.Errorf("answered %q", line)
		}
		if len(line) <= 2 {
			break
		}
		if n, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if length, err = strconv.Atoi(string(bytes.TrimSpace(n))); err != nil {
				return err
			}
		}
		if n, ok := bytes.CutPrefix(line, []byte("X-Consul-Index: ")); ok {
			w.index = string(bytes.TrimSpace(n))
		}
	}
	if length < 0 {
		return fmt.Errorf("an answer without a length")
	}
	c.bytes.Add(int64(length))
	_, err := io.CopyN(io.Discard, w.in, int64(length))
	return err
}

// rest measures the CPU time while all clients wait and nothing changes.
func (c *watchers) rest() {
	cpu := agenttest.CPUTime(c.agent.Pid())
	realtime.Sleep(benchRest) // the measured period
	fmt.Printf("  at rest: %.1f %% CPU\n", 100*float64(agenttest.CPUTime(c.agent.Pid())-cpu)/float64(benchRest))
}

// unrelatedWrites measures the CPU time for writes that do not change the service, and counts the clients that get an
// answer.
func (c *watchers) unrelatedWrites() {
	const writes = 1000
	stop := make(chan struct{})
	woken := c.woken(stop)
	was, cpu := c.counters(), agenttest.CPUTime(c.agent.Pid())
	kv := c.agent.Client().KV()
	for i := range writes / 2 {
		if _, err := kv.Put(&api.KVPair{Key: fmt.Sprintf("elsewhere/%d", i), Value: []byte("v")}, nil); err != nil {
			c.t.Fatal(err)
		}
		if _, err := c.agent.Client().Catalog().Register(&api.CatalogRegistration{
			Node: "elsewhere", Address: "10.9.9.9", Service: &api.AgentService{Service: "elsewhere", Port: 1 + i},
		}, nil); err != nil {
			c.t.Fatal(err)
		}
	}
	cpu = agenttest.CPUTime(c.agent.Pid()) - cpu
	realtime.Sleep(time.Second) // the period in which no waiter may wake
	close(stop)
	fmt.Printf("  %d unrelated writes: %d waiters woken, %.2f s CPU%s\n", writes, woken(), cpu.Seconds(), c.countersSince(was))
}

// woken counts the clients that receive something before stop is closed.
func (c *watchers) woken(stop chan struct{}) func() int64 {
	var n atomic.Int64
	var all sync.WaitGroup
	for _, w := range c.waiters {
		all.Go(func() {
			if _, err := w.in.Peek(1); err == nil {
				n.Add(1)
			}
		})
	}
	all.Go(func() {
		<-stop
		for _, w := range c.waiters {
			w.conn.SetReadDeadline(time.Now()) //nolint:errcheck // a network connection always supports it
		}
	})
	return func() int64 {
		all.Wait()
		for _, w := range c.waiters {
			w.conn.SetReadDeadline(time.Time{}) //nolint:errcheck // as above
		}
		return n.Load()
	}
}

// change changes the service, and measures the time until all clients have received the answer.
func (c *watchers) change(round int) {
	c.bytes.Store(0)
	var failed atomic.Int64
	for _, w := range c.waiters {
		c.answers.Go(func() {
			if err := c.receive(w); err != nil && failed.Add(1) == 1 {
				c.t.Error(err)
			}
			now := time.Now().UnixNano()
			for last := c.slowest.Load(); now > last && !c.slowest.CompareAndSwap(last, now); last = c.slowest.Load() {
			}
		})
	}
	realtime.Sleep(time.Second) // until all readers are blocked
	c.collectGarbage()
	was, cpu, before := c.counters(), agenttest.CPUTime(c.agent.Pid()), c.memory()
	began := time.Now()
	c.registerInstance(7, []string{"critical", "passing"}[round%2])
	c.answers.Wait()
	took := time.Duration(c.slowest.Load() - began.UnixNano())
	after := c.memory()
	indexes := map[string]int{}
	for _, w := range c.waiters {
		indexes[w.index]++
	}
	fmt.Printf("  a change: the last waiter has all %d KB after %.2f s, %.2f s CPU%s; %d failed, %d indexes, %.0f MiB, was %.0f\n",
		c.bytes.Load()/int64(len(c.waiters))/1000, took.Seconds(), (agenttest.CPUTime(c.agent.Pid()) - cpu).Seconds(), c.countersSince(was), failed.Load(), len(indexes), after, before)
	cpu = agenttest.CPUTime(c.agent.Pid())
	for _, w := range c.waiters {
		c.send(w)
	}
	realtime.Sleep(benchSettle) // the measured period
	fmt.Printf("  all wait again: %.2f s CPU\n", (agenttest.CPUTime(c.agent.Pid()) - cpu).Seconds())
}

// counters returns the agent's metrics about blocking queries.
func (c *watchers) counters() map[string]float64 {
	counters := map[string]float64{}
	for line := range strings.Lines(c.get("/v1/agent/metrics?format=prometheus")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && strings.HasPrefix(name, "consul_watch_") {
			counters[name], _ = strconv.ParseFloat(value, 64)
		}
	}
	return counters
}

// countersSince formats the increase of the counters.
func (c *watchers) countersSince(was map[string]float64) string {
	text := ""
	now := c.counters()
	for _, name := range []string{"evaluated", "encoded", "woken"} {
		if n, ok := now["consul_watch_"+name]; ok {
			text += fmt.Sprintf(", %.0f %s", n-was["consul_watch_"+name], name)
		}
	}
	return text
}

// goroutines returns the number of the agent's goroutines.
func (b *benchmark) goroutines() int {
	n := 0
	fmt.Sscanf(b.get("/debug/pprof/goroutine?debug=1"), "goroutine profile: total %d", &n) //nolint:errcheck // on an error, the result is 0
	return n
}

// collectGarbage makes the agent collect its garbage twice: objects in a sync.Pool survive the first collection.
func (b *benchmark) collectGarbage() {
	for range 2 {
		b.get("/debug/pprof/heap?gc=1")
	}
	realtime.Sleep(benchSettle) // until the freed memory is returned
}

func (b *benchmark) get(path string) string {
	resp, err := http.Get("http://" + b.agent.HTTPAddr + path)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return string(slices.Clip(body))
}
