//go:build bench

package bench

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/healthstream/streamtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	streamServices  = flag.Int("stream-services", 1000, "the number of services in TestBenchStream")
	streamInstances = flag.Int("stream-instances", 10, "the number of instances of each service in TestBenchStream")
)

const streamChanges = 1000

// TestBenchStream compares one health stream with one blocking query per service. Each change is delivered before the next one is
// written, so no changes are combined.
func TestBenchStream(t *testing.T) {
	b := &benchmark{t: t, agent: startServer(t, agenttest.Options{})}
	s := &streamBench{benchmark: b, critical: map[[2]int]bool{}}
	s.register()
	fmt.Printf("\n%d services of %d instances, %d changes\n\n", *streamServices, *streamInstances, streamChanges)
	fmt.Println("| Client | Connections | Bytes at the start | Bytes for the changes | Server CPU |\n|---|---|---|---|---|")
	s.measure("none", false, nil)
	for _, compress := range []bool{true, false} {
		s.measure("blocking queries", compress, (*healthWatcher).block)
		s.measure("stream", compress, (*healthWatcher).stream)
	}
}

type streamBench struct {
	*benchmark
	critical map[[2]int]bool // by service and instance
}

func streamService(i int) string { return fmt.Sprintf("service-%05d", i) }

func streamNode(service, instance int) string {
	return fmt.Sprintf("node-%04d", (service**streamInstances+instance)%max(500, *streamInstances))
}

func streamCheck(service, instance int, status string) *api.TxnOp {
	name := streamService(service)
	return &api.TxnOp{Check: &api.CheckTxnOp{Verb: api.CheckSet, Check: api.HealthCheck{
		Node: streamNode(service, instance), CheckID: "service:" + name, Name: "Service '" + name + "' check", ServiceID: name, Status: status,
		Output: "HTTP GET http://localhost:8080/health: " + map[string]string{api.HealthPassing: "200 OK", api.HealthCritical: "503 Service Unavailable"}[status],
	}}}
}

func (s *streamBench) write(ops ...*api.TxnOp) {
	ok, resp, _, err := s.agent.Client().Txn().Txn(ops, nil)
	if err != nil || !ok {
		s.t.Fatal(err, resp)
	}
}

func (s *streamBench) register() {
	var ops api.TxnOps
	nodes := map[string]bool{}
	for service := range *streamServices {
		for instance := range *streamInstances {
			node, name := streamNode(service, instance), streamService(service)
			if n := len(nodes); !nodes[node] {
				nodes[node] = true
				ops = append(ops, &api.TxnOp{Node: &api.NodeTxnOp{Verb: api.NodeSet, Node: api.Node{
					Node: node, ID: fmt.Sprintf("%08x-0000-4000-8000-%012x", rand.Uint32(), rand.Uint64()>>16), Address: fmt.Sprintf("10.0.%d.%d", n/250, n%250),
				}}})
			}
			ops = append(ops, &api.TxnOp{Service: &api.ServiceTxnOp{Verb: api.ServiceSet, Node: node, Service: api.AgentService{
				ID: name, Service: name, Tags: []string{"v1", "primary"}, Port: 20000 + rand.IntN(10000),
			}}}, streamCheck(service, instance, api.HealthPassing))
			if len(ops) >= 120 {
				s.write(ops...)
				ops = nil
			}
		}
	}
	s.write(append(ops, streamCheck(0, 0, api.HealthPassing))...)
}

// measure prints one row. watch returns when the watcher has the current state.
func (s *streamBench) measure(name string, compress bool, watch func(*healthWatcher, context.Context)) {
	ctx, cancel := context.WithCancel(s.t.Context())
	w := &healthWatcher{t: s.t, url: "http://" + s.agent.HTTPAddr + "/v1/health/", updates: make(chan struct{})}
	w.transport = &http.Transport{DialContext: w.dial, DisableCompression: !compress, MaxIdleConnsPerHost: *streamServices}
	defer w.transport.CloseIdleConnections()
	defer w.running.Wait()
	defer cancel()
	if watch != nil {
		watch(w, ctx)
	}
	realtime.Sleep(time.Second) // until the agent has parked all queries
	initial, cpu, random := w.bytes.Load(), agenttest.CPUTime(s.agent.Pid()), rand.New(rand.NewPCG(1, 1))
	for range streamChanges {
		at, status := [2]int{random.IntN(*streamServices), random.IntN(*streamInstances)}, api.HealthPassing
		if s.critical[at] = !s.critical[at]; s.critical[at] {
			status = api.HealthCritical
		}
		if s.write(streamCheck(at[0], at[1], status)); watch != nil {
			w.awaitUpdates(1)
		}
	}
	if compress {
		name += ", gzip"
	}
	fmt.Printf("| %s | %d | %d kB | %d kB | %.2f s |\n", name, w.connections.Load(), initial/1000, (w.bytes.Load()-initial)/1000, (agenttest.CPUTime(s.agent.Pid()) - cpu).Seconds())
}

// healthWatcher is a client that watches all services. It counts the TCP payload in both directions.
type healthWatcher struct {
	t                  *testing.T
	url                string
	transport          *http.Transport
	connections, bytes atomic.Int64
	updates            chan struct{}
	running            sync.WaitGroup
}

func (w *healthWatcher) awaitUpdates(n int) {
	timeout := time.NewTimer(agenttest.Patience)
	defer timeout.Stop()
	for range n {
		select {
		case <-w.updates:
		case <-timeout.C:
			w.t.Fatal("an update did not arrive")
		}
	}
}

func (w *healthWatcher) updated(ctx context.Context) {
	select {
	case w.updates <- struct{}{}:
	case <-ctx.Done():
	}
}

func (w *healthWatcher) get(ctx context.Context, path string, read func(*http.Response) error) {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, w.url+path, nil) // the URL is valid
	resp, err := w.transport.RoundTrip(req)
	if err == nil {
		defer resp.Body.Close()
		if err = fmt.Errorf("status %s", resp.Status); resp.StatusCode == http.StatusOK {
			err = read(resp)
		}
	}
	if err != nil && ctx.Err() == nil {
		w.t.Error(err)
	}
}

func (w *healthWatcher) block(ctx context.Context) {
	for i := range *streamServices {
		w.running.Go(func() {
			for index := "0"; ctx.Err() == nil && !w.t.Failed(); w.updated(ctx) {
				w.get(ctx, "service/"+streamService(i)+"?stale&index="+index, func(resp *http.Response) error {
					index = resp.Header.Get("X-Consul-Index")
					_, err := io.Copy(io.Discard, resp.Body)
					return err
				})
			}
		})
		w.awaitUpdates(1)
	}
}

func (w *healthWatcher) stream(ctx context.Context) {
	var names []string
	for i := range *streamServices {
		names = append(names, streamService(i))
	}
	w.running.Go(func() {
		w.get(ctx, "stream?service="+strings.Join(names, ","), func(resp *http.Response) error {
			in, copied, previous := bufio.NewReader(resp.Body), new(streamtest.Copy), ""
			for {
				e, err := copied.Apply(in)
				if err != nil {
					return err
				}
				if e.Type == "sync" && previous != "sync" { // not a heartbeat
					w.updated(ctx)
				}
				previous = e.Type
			}
		})
	})
	w.awaitUpdates(1)
}

func (w *healthWatcher) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	w.connections.Add(1)
	return &meteredConn{conn, w}, nil
}

type meteredConn struct {
	net.Conn
	watcher *healthWatcher
}

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.watcher.bytes.Add(int64(n))
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.watcher.bytes.Add(int64(n))
	return n, err
}
