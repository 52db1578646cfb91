//go:build bench

package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	// A server is capped as in a container: it gets the GOMEMLIMIT that it derives from a cgroup limit, and is killed when its
	// resident memory exceeds the cap. This needs no privileges.
	floodCap     = 1024 // MiB
	floodGoLimit = "GOMEMLIMIT=819MiB"
	floodTime    = 20 * time.Second
	// floodVariable makes the test binary send a load: it holds the load's index and the server's addresses. A separate process keeps
	// thousands of goroutines from delaying the client whose latency is measured.
	floodVariable = "E2E_FLOOD"
	floodToken    = "5d0e6a4c-7b1f-4c58-9a36-2f8e1d7c4b90"
)

// TestBenchUnauthorized measures the peak memory of a server capped at 1 GiB while a client without a token sends costly input, and
// the latency that a client with a token sees meanwhile. It asserts nothing; docs/reference/performance.md explains the table.
func TestBenchUnauthorized(t *testing.T) {
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer out.Flush()
	fmt.Fprintln(out, "input\tpeak memory\tKV read: median, p99, failed\tnew gRPC client: median, p99, failed")
	for i, load := range floods() {
		t.Run(load.name, func(t *testing.T) {
			f := startFlood(t)
			ctx, cancel := context.WithTimeout(t.Context(), floodTime)
			defer cancel()
			var peak, reads, calls string
			f.running.Go(func() { peak = f.watchMemory(ctx); cancel() })
			f.running.Go(func() { reads = probeLatency(ctx, f.readKey) })
			f.running.Go(func() { calls = probeLatency(ctx, f.callGRPC) })
			sender := exec.CommandContext(ctx, os.Args[0])
			sender.Env = append(os.Environ(), fmt.Sprint(floodVariable, "=", i, " ", f.agent.GRPCAddr, " ", f.agent.ServerAddr, " ", f.agent.HTTPAddr))
			if err := sender.Run(); ctx.Err() == nil {
				t.Errorf("the sender has exited early: %v", err)
			}
			f.running.Wait()
			fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", load.name, peak, reads, calls)
		})
	}
}

// runFlood sends the load that floodVariable describes, until the process is killed.
func runFlood(args string) error {
	var index int
	var to floodTarget
	if _, err := fmt.Sscan(args, &index, &to.grpc, &to.server, &to.http); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*floodTime) // in case the test has died
	defer cancel()
	floods()[index].send(ctx, to)
	<-ctx.Done()
	return nil
}

// floodTarget holds the addresses of the server.
type floodTarget struct{ grpc, server, http string }

// floodLoad starts the clients without a token. They stop when ctx is done.
type floodLoad struct {
	name string
	send func(ctx context.Context, to floodTarget)
}

func floods() []floodLoad {
	const (
		follow    = "/actorconsul.mesh.v1.Descriptions/Follow"
		ads       = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
		login     = "/hashicorp.consul.acl.ACLService/Login"
		subscribe = "/subscribe.StateChangeSubscription/Subscribe"
	)
	field := func(number protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
	}
	message := func(parts ...[]byte) []byte {
		body := slices.Concat(parts...)
		return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	upstreams := func(n int) []byte {
		return message(field(1, binary.BigEndian.AppendUint32([]byte("\x81\xa7Service\x81\xa5Proxy\x81\xa9Upstreams\xdd"), uint32(n)), bytes.Repeat([]byte{0x80}, n)))
	}
	unfinished := func(size int) []byte { return message(make([]byte, size))[:size] }
	invented := message(field(1, field(1, []byte("invented")), field(3, field(1, field(1, []byte("node_name")), field(2, field(3, []byte("nowhere")))))),
		field(2, []byte("type.googleapis.com/envoy.config.cluster.v3.Cluster")))
	return []floodLoad{
		{"none", func(context.Context, floodTarget) {}},
		{"one dense msgpack message of 1 MB", floodCalls{path: follow, body: upstreams(1e6), clients: 1}.send},
		{"dense msgpack of 4 MB, 4 clients", floodCalls{path: follow, body: upstreams(4e6), clients: 4, repeat: true}.send},
		{"dense protobuf of 4 MB, 4 clients", floodCalls{path: ads, body: message(field(1, bytes.Repeat(field(9), 2e6))), clients: 4, repeat: true}.send},
		{"2,000 unfinished requests of 4 MB", floodCalls{path: login, body: unfinished(4e6), clients: 2000, hold: true}.send},
		{"10,000 unfinished requests of 30 KB", floodCalls{path: login, body: unfinished(30e3), header: 50e3, clients: 10000, hold: true}.send},
		{"10,000 xDS streams for an invented proxy", floodCalls{path: ads, body: invented, clients: 10000, hold: true}.send},
		{"10,000 unfinished calls on port 8300", floodCalls{path: subscribe, body: unfinished(16e3), header: 15e3, clients: 10000, hold: true, port8300: true}.send},
		{"190 web forms of 4 MB", sendForms},
	}
}

// flood is a server under load.
type flood struct {
	agent   *agenttest.Agent
	running sync.WaitGroup
}

func startFlood(t *testing.T) *flood {
	args := append(agenttest.ACLs(floodToken), "-ui", "-log-level", "warn", "-hcl", "connect { enabled = true }")
	f := &flood{agent: agenttest.StartServer(t, agenttest.Options{GRPC: true, Env: []string{floodGoLimit}, Args: args})}
	f.agent.Await("accept the token", func() bool { return f.readKey(t.Context()) == nil })
	return f
}

// watchMemory returns the peak of the server's resident memory until ctx is done.
func (f *flood) watchMemory(ctx context.Context) string {
	for kib := 0; ; realtime.Sleep(5 * time.Millisecond) { // the sampling interval
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", f.agent.Pid()))
		for line := range strings.Lines(string(status)) {
			fmt.Sscanf(line, "VmHWM: %d kB", &kib)
		}
		switch {
		case kib>>10 > floodCap:
			f.agent.Kill()
			return "killed at 1 GiB"
		case f.agent.Ended():
			return "crashed"
		case ctx.Err() != nil:
			return fmt.Sprintf("%d MiB", kib>>10)
		}
	}
}

func (f *flood) readKey(ctx context.Context) error {
	_, _, err := f.agent.Client().KV().Get("key", (&api.QueryOptions{Token: floodToken}).WithContext(ctx))
	return err
}

// callGRPC connects and makes one call, as a proxy does when it starts.
func (f *flood) callGRPC(ctx context.Context) error {
	conn, err := grpc.NewClient("passthrough:///"+f.agent.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = pbdataplane.NewDataplaneServiceClient(conn).GetSupportedDataplaneFeatures(
		metadata.AppendToOutgoingContext(ctx, "x-consul-token", floodToken), &pbdataplane.GetSupportedDataplaneFeaturesRequest{})
	return err
}

// probeLatency repeats a request every 10 ms until ctx is done, and summarizes the results.
func probeLatency(ctx context.Context, request func(context.Context) error) string {
	var took []float64 // ms
	failed := 0
	for ; ctx.Err() == nil; realtime.Sleep(10 * time.Millisecond) { // paces the probes
		began := time.Now()
		err := request(ctx)
		took = append(took, time.Since(began).Seconds()*1000)
		if deadline, _ := ctx.Deadline(); err != nil && ctx.Err() == nil && time.Now().Before(deadline) {
			failed++
		}
	}
	if len(took) == 0 {
		return "none"
	}
	slices.Sort(took)
	return fmt.Sprintf("%.1f ms, %.0f ms, %d of %d", took[len(took)/2], took[len(took)*99/100], failed, len(took))
}

// floodDialer connects from an address other than that of the client with a token.
var floodDialer = &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}

// floodCalls describes concurrent gRPC calls.
type floodCalls struct {
	path     string
	body     []byte
	header   int // bytes of padding
	clients  int
	hold     bool // the client does not close its side
	repeat   bool
	port8300 bool
}

func (c floodCalls) send(ctx context.Context, to floodTarget) {
	addr, first, padding := to.grpc, []byte(nil), strings.Repeat("x", c.header)
	if c.port8300 {
		addr, first = to.server, []byte{8} // selects gRPC
	}
	const callsPerConn = 2000
	var transport *http.Transport
	for i := range c.clients {
		if i%callsPerConn == 0 {
			transport = floodTransport(ctx, first)
		}
		over := transport
		go func() {
			for again := true; again; again = c.repeat && ctx.Err() == nil {
				body := io.Reader(bytes.NewReader(c.body))
				if c.hold {
					body = io.MultiReader(body, stalledReader{ctx})
				}
				r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+c.path, body)
				r.Header = http.Header{"Content-Type": {"application/grpc"}, "Padding": {padding}}
				if resp, err := over.RoundTrip(r); err == nil {
					resp.Body.Close()
				}
			}
		}()
	}
}

// floodTransport returns a client with one HTTP/2 connection, on which it sends first before anything else.
func floodTransport(ctx context.Context, first []byte) *http.Transport {
	transport := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1}
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = func(_ context.Context, network, addr string) (net.Conn, error) {
		conn, err := floodDialer.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		_, err = conn.Write(first)
		return conn, err
	}
	return transport
}

// stalledReader blocks until its context is done.
type stalledReader struct{ ctx context.Context }

func (r stalledReader) Read([]byte) (int, error) {
	<-r.ctx.Done()
	return 0, r.ctx.Err()
}

// sendForms posts forms that the web interface rejects and shows again, and does not read the responses.
func sendForms(ctx context.Context, to floodTarget) {
	const size = 4_000_000
	request := fmt.Appendf(nil, "POST /ui/dc1/kv/a HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\nvalue=%s",
		size, strings.Repeat(`"`, size-len("value=")))
	for range 190 {
		go func() {
			if conn, err := floodDialer.DialContext(ctx, "tcp", to.http); err == nil {
				context.AfterFunc(ctx, func() { conn.Close() })
				_, _ = conn.Write(request) // the server may reject it
			}
		}()
	}
}
