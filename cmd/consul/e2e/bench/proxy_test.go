//go:build bench

package bench

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

const (
	benchSidecars     = 20
	benchWarmRequests = 2000          // until the heap has its size
	benchTransfer     = 1_000_000_000 // bytes through one connection
)

var benchProxyThreads = flag.String("proxy-threads", "", "GOMAXPROCS of the built-in proxies in TestBenchProxies; Envoy always has one worker")

// TestBenchProxies measures the way through two sidecars, and the memory of many. With -envoy, it measures Envoy in turns with the
// built-in proxy. It asserts nothing.
func TestBenchProxies(t *testing.T) {
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer out.Flush()
	for _, protocol := range []string{"http", "http2", "grpc", "tcp"} {
		t.Run(protocol, func(t *testing.T) { benchProtocol(t, protocol, out) })
	}
	t.Run("memory", func(t *testing.T) {
		for _, plane := range meshtest.Planes(*agenttest.Envoy) {
			t.Run(plane, func(t *testing.T) { benchSidecarMemory(t, plane, out) })
		}
	})
}

// mesh is a server with its proxies.
type mesh struct {
	t       *testing.T
	proxies meshtest.Proxies
}

// startMesh starts a server whose services all use one protocol.
func startMesh(t *testing.T, protocol string) *mesh {
	a := startServer(t, agenttest.Options{GRPC: true})
	a.WriteConfig(t, &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": protocol}})
	return &mesh{t: t, proxies: meshtest.Proxies{Agent: a}}
}

// get returns the response body from a local port, over a new connection. It returns "" if the request fails.
func get(port int, path string) string {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + meshtest.At(port) + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// benchSides names the proxies of a benchPair.
var benchSides = [2]string{"api", "web"}

// benchPair are the sidecars of a client and of a service.
type benchPair struct {
	*mesh
	entrance int    // the port of the upstream
	pprof    [2]int // the ports with the profiles of built-in proxies
	pids     [2]int
}

func (p *benchPair) cpu() time.Duration {
	return agenttest.CPUTime(p.pids[0]) + agenttest.CPUTime(p.pids[1])
}

// passage is the result of a measurement.
type passage struct {
	requests  int
	rate      float64 // operations a second
	cost, p99 time.Duration
}

func benchProtocol(t *testing.T, protocol string, out io.Writer) {
	m := startMesh(t, protocol)
	service := m.benchService(protocol)
	if *benchProxyThreads != "" {
		t.Setenv("GOMAXPROCS", *benchProxyThreads) // the agent and this process have already read it
	}
	var pairs []*benchPair
	for _, plane := range meshtest.Planes(*agenttest.Envoy) {
		p := &benchPair{mesh: m, entrance: agenttest.FreePort(t)}
		m.proxies.Register(t, plane+"-api", api.AgentServiceConnectProxyConfig{LocalServicePort: service})
		m.proxies.Register(t, plane+"-web", api.AgentServiceConnectProxyConfig{LocalServicePort: 1, Upstreams: []api.Upstream{{DestinationName: plane + "-api", LocalBindPort: p.entrance}}})
		for i, side := range benchSides {
			args := []string{"-proxy-id", plane + "-" + side}
			if plane == meshtest.BuiltIn && *benchProfile != "" {
				p.pprof[i] = agenttest.FreePort(t)
				args = append(args, "-pprof-addr", meshtest.At(p.pprof[i]))
			}
			p.pids[i] = m.proxies.Start(t, plane, args...)
		}
		pairs = append(pairs, p)
	}
	results := make([][]passage, len(pairs))
	for _, p := range pairs {
		m.proxies.Agent.Await("let a request through", func() bool { return p.works(protocol) })
		for done := 0; protocol != "tcp" && done < benchWarmRequests; {
			done += p.measure(protocol).requests
		}
	}
	for range benchRounds {
		for i, p := range pairs {
			results[i] = append(results[i], p.measure(protocol))
		}
	}
	for i, all := range results {
		slices.SortFunc(all, func(a, b passage) int { return cmp.Compare(a.cost, b.cost) })
		if r := all[len(all)/2]; protocol == "tcp" {
			fmt.Fprintf(out, "tcp\t%s\t%.0f MB/s\t%.2f s of CPU for 1 GB\t\t\n", meshtest.Planes(*agenttest.Envoy)[i], r.rate/1e6, r.cost.Seconds())
		} else {
			fmt.Fprintf(out, "%s\t%s\t%.0f/s\t%d µs of CPU\tp99 %.1f ms\t\n", protocol, meshtest.Planes(*agenttest.Envoy)[i], r.rate, r.cost.Microseconds(), r.p99.Seconds()*1000)
		}
	}
	if *benchProfile != "" {
		pairs[0].profile(protocol)
	}
}

// benchService starts a service with a protocol. One for tcp answers a number with as many bytes.
func (m *mesh) benchService(protocol string) int {
	switch protocol {
	case "grpc":
		return meshtest.ServeGRPCHealth(m.t)
	case "tcp":
		return meshtest.Serve(m.t, func(ln net.Listener) {
			block := make([]byte, 256<<10)
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				left := 0
				for _, err = fmt.Fscanln(c, &left); left > 0 && err == nil; left -= len(block) {
					_, err = c.Write(block[:min(left, len(block))])
				}
				c.Close()
			}
		})
	}
	reply := []byte(strings.Repeat("x", 1024))
	return meshtest.ServeHTTP(m.t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(reply) })
}

// clients returns those for a protocol with requests. With HTTP/2, they share one connection.
func (p *benchPair) clients(protocol string) func(int) (op, func()) {
	var shared op
	switch protocol {
	case "http":
		return overHTTP(p.t, meshtest.At(p.entrance), getting("/"))
	case "grpc":
		client := meshtest.HealthClient(p.t, p.entrance)
		shared = func() error {
			_, err := client.Check(p.t.Context(), &grpc_health_v1.HealthCheckRequest{})
			return err
		}
	default:
		client := meshtest.HTTP2Client(p.t)
		shared = func() error {
			resp, err := client.Get("http://" + meshtest.At(p.entrance))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if n, err := io.Copy(io.Discard, resp.Body); err != nil || n != 1024 {
				return fmt.Errorf("%s with %d bytes: %w", resp.Status, n, err)
			}
			return nil
		}
	}
	return func(int) (op, func()) { return shared, func() {} }
}

func (p *benchPair) works(protocol string) bool {
	switch protocol {
	case "tcp":
		return p.download(1) == nil
	case "http":
		return len(get(p.entrance, "/")) == 1024
	}
	request, _ := p.clients(protocol)(0)
	return request() == nil
}

// download has the service for tcp send some bytes.
func (p *benchPair) download(size int) error {
	c, err := net.Dial("tcp", meshtest.At(p.entrance))
	if err != nil {
		return err
	}
	defer c.Close()
	fmt.Fprintln(c, size)
	for block := make([]byte, 256<<10); size > 0; {
		n, err := c.Read(block)
		if size -= n; err != nil && size > 0 {
			return err
		}
	}
	return nil
}

func (p *benchPair) measure(protocol string) passage {
	before, began := p.cpu(), time.Now()
	if protocol == "tcp" {
		check(p.t, p.download(benchTransfer))
		return passage{rate: benchTransfer / time.Since(began).Seconds(), cost: p.cpu() - before}
	}
	connect, took := p.clients(protocol), make([][]time.Duration, benchReaders)
	s := drive(p.t, 0, benchReaders, func(client int) (op, func()) {
		request, end := connect(client)
		return func() error {
			defer func(began time.Time) { took[client] = append(took[client], time.Since(began)) }(time.Now())
			return request()
		}, end
	})
	all := slices.Concat(took...)
	slices.Sort(all)
	return passage{requests: len(all), rate: s.rate, cost: (p.cpu() - before) / time.Duration(len(all)), p99: all[len(all)*99/100]}
}

// profile saves a CPU profile of each proxy under load.
func (p *benchPair) profile(protocol string) {
	check(p.t, os.MkdirAll(*benchProfile, 0o750))
	var profiles [2]chan string
	for i, port := range p.pprof {
		profiles[i] = make(chan string, 1)
		go func() { profiles[i] <- get(port, "/debug/pprof/profile?seconds=5") }()
	}
	for i, side := range benchSides {
		for len(profiles[i]) == 0 {
			p.measure(protocol)
		}
		profile := <-profiles[i]
		if profile == "" {
			p.t.Fatalf("the proxy of %s returned no profile", side)
		}
		check(p.t, os.WriteFile(filepath.Join(*benchProfile, "proxy-"+protocol+"-"+side+".pprof"), []byte(profile), 0o600))
	}
}

// benchSidecarMemory measures the memory of sidecars in a ring, each of which has passed on some requests to the next.
func benchSidecarMemory(t *testing.T, plane string, out io.Writer) {
	m := startMesh(t, "http")
	service := m.benchService("http")
	var entrances, pids []int
	for i := range benchSidecars {
		entrances = append(entrances, agenttest.FreePort(t))
		m.proxies.Register(t, fmt.Sprint("s", i), api.AgentServiceConnectProxyConfig{
			LocalServicePort: service, Upstreams: []api.Upstream{{DestinationName: fmt.Sprint("s", (i+1)%benchSidecars), LocalBindPort: entrances[i]}},
		})
		if plane == meshtest.Envoy {
			pids = append(pids, m.proxies.Start(t, plane, "-proxy-id", fmt.Sprint("s", i)))
		}
	}
	if plane == meshtest.BuiltIn {
		pids = append(pids, m.proxies.Start(t, plane, "-all"))
	}
	for range 10 {
		for _, port := range entrances {
			m.proxies.Agent.Await("let a request through", func() bool { return len(get(port, "/")) == 1024 })
		}
	}
	var resident, own float64
	for _, pid := range pids {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		check(t, err)
		var all, anonymous float64
		for line := range strings.Lines(string(status)) {
			fmt.Sscanf(line, "VmRSS: %f kB", &all)
			fmt.Sscanf(line, "RssAnon: %f kB", &anonymous)
		}
		resident, own = resident+all/1024, own+anonymous/1024
	}
	fmt.Fprintf(out, "%d sidecars\t%s\t%.0f MiB resident\t%.0f MiB without the program\t\t\n", benchSidecars, plane, resident, own)
}
