//go:build bench

package bench

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	scaleSizes = flag.String("scale", "1,10", "sizes for TestScale, as multiples of the usual size")
	scaleParts = flag.String("scale-parts", "server,queries,kinds,cluster", "the parts of TestScale to run: one server, queries that wait, the memory of each kind of object, three servers")
	scaleAddr  = flag.String("scale-addr", "127.0.0.1", "the address of the agents of TestScale")
	scaleCalm  = flag.Duration("scale-calm", time.Minute, "how long TestScale waits before it reads the resident memory")
)

// TestScale measures a server with the state of a large cluster, at several sizes, and how much each cost grows from
// the first to the last. With -consul-binary it measures a Consul of HashiCorp's. It asserts nothing;
// docs/reference/performance.md explains the table.
func TestScale(t *testing.T) {
	var all []*scaled
	for text := range strings.SplitSeq(*scaleSizes, ",") {
		s := &scaled{benchmark: benchmark{t: t}, values: map[string]float64{}}
		if _, err := fmt.Sscan(text, &s.factor); err != nil {
			t.Fatalf("-scale: %v", err)
		}
		s.size = usual.times(s.factor)
		for part := range strings.SplitSeq(*scaleParts, ",") {
			switch part {
			case "server":
				s.oneServer()
			case "queries":
				s.wait()
			case "kinds":
				s.eachKind()
			case "cluster":
				s.threeServers()
			default:
				t.Fatalf("-scale-parts: there is no part %q", part)
			}
		}
		all = append(all, s)
	}
	fmt.Println(scaleTable(all))
}

// scaled has the figures for one size.
type scaled struct {
	benchmark
	factor  float64
	size    population
	dataDir string   // of the next agent; empty: a new one
	rows    []string // in the order of the table
	values  map[string]float64
}

func (s *scaled) record(row string, value float64) {
	s.t.Logf("%gx: %-60s %10.3f", s.factor, row, value)
	s.rows = append(s.rows, row)
	s.values[row] = value
}

func (s *scaled) launch(name string, args ...string) *agenttest.Agent {
	o := agenttest.Options{Name: name, Addr: *scaleAddr, Binary: *agenttest.ConsulBinary, DataDir: s.dataDir, Args: []string{
		"-server", "-log-level", "warn", "-hcl", "enable_debug = true",
		"-hcl", "limits { http_max_conns_per_client = 0 rpc_max_conns_per_client = 0 }",
	}}
	o.Args = append(o.Args, args...)
	return agenttest.Launch(s.t, o)
}

// spend records the CPU time and the time that something takes.
func (s *scaled) spend(what string, do func()) {
	began, cpu := time.Now(), agenttest.CPUTime(s.agent.Pid())
	do()
	s.record(what+", CPU (s)", (agenttest.CPUTime(s.agent.Pid()) - cpu).Seconds())
	s.record(what+", time (s)", time.Since(began).Seconds())
}

func (s *scaled) oneServer() {
	s.agent = s.launch("scale", "-bootstrap")
	s.awaitLeader()
	file := s.size.writeArchive(s.t, "all")
	stop := s.profileUntil(fmt.Sprint("restore", s.size.keys))
	s.spend("restore", func() { s.restore(file) })
	stop()
	s.memories("after the restore")
	s.requests()
	s.save()
	s.agent.Kill()
	began := time.Now()
	s.dataDir = s.agent.DataDir
	s.agent = s.launch("scale", "-bootstrap") // it may need more time than Restart waits
	s.dataDir = ""
	s.awaitKey(keyName(s.size.keys - 1))
	s.record("start from disk, CPU (s)", agenttest.CPUTime(s.agent.Pid()).Seconds())
	s.record("start from disk, time (s)", time.Since(began).Seconds())
	s.memories("after the start")
	s.agent.Kill()
}

func (s *scaled) restore(file string) {
	f, err := os.Open(file)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	s.request(http.MethodPut, "/v1/snapshot", f)
}

// request sends a request without a time limit, and discards the answer.
func (s *scaled) request(method, path string, body io.Reader) {
	req, err := http.NewRequest(method, "http://"+s.agent.HTTPAddr+path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		s.t.Fatalf("%s %s: %s, %v", method, path, resp.Status, err)
	}
}

// awaitKey waits until the agent returns a key.
func (s *scaled) awaitKey(key string) {
	if !realtime.Poll(5*time.Millisecond, 10*agenttest.Patience, func() bool {
		resp, err := http.Get("http://" + s.agent.HTTPAddr + "/v1/kv/" + key)
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}) {
		s.t.Fatalf("there is no key %s: %s", key, s.agent.Output())
	}
}

// memories records the size of the heap after a collection, and the resident memory a while later.
func (s *scaled) memories(when string) {
	s.record("heap "+when+" (MiB)", s.heap())
	s.record("heap "+when+" (million objects)", s.heapFigure("HeapObjects")/1e6)
	realtime.Sleep(*scaleCalm) // the agent returns unused memory meanwhile
	s.record("resident "+when+" (MiB)", s.memory())
}

// heap returns the size of the live heap in MiB.
func (s *scaled) heap() float64 { return s.heapFigure("HeapAlloc") / (1 << 20) }

// heapFigure returns a field of the agent's runtime.MemStats after a collection.
func (s *scaled) heapFigure(name string) float64 {
	s.get("/debug/pprof/heap?gc=1")
	var n float64
	_, after, _ := strings.Cut(s.get("/debug/pprof/heap?gc=1&debug=1"), "# "+name+" = ")
	fmt.Sscan(after, &n) //nolint:errcheck // on an error, the result is 0
	return n
}

// requests records the CPU time of one request of each kind, from one client.
func (s *scaled) requests() {
	cost := func(what string, count int, connect func(int) (op, func())) {
		work, end := connect(0)
		defer end()
		var cpu time.Duration
		for i := range count + count/4 {
			if i == count/4 {
				cpu = agenttest.CPUTime(s.agent.Pid())
			}
			if err := work(); err != nil {
				s.t.Fatalf("%s: %v", what, err)
			}
		}
		s.record(what+", CPU (µs)", float64((agenttest.CPUTime(s.agent.Pid())-cpu).Microseconds())/float64(count))
	}
	over := func(next func(int) func([]byte) []byte) func(int) (op, func()) {
		return overHTTP(s.t, s.agent.HTTPAddr, next)
	}
	value := strings.Repeat("v", 100)
	write := func(client, n int) string {
		return fmt.Sprintf("/v1/kv/new/%d/%d/%d", client, n, time.Now().UnixNano())
	}
	cost("KV GET", 4000, over(getting("/v1/kv/"+keyName(s.size.keys/2))))
	cost("KV PUT", 1000, over(putting(write, func(int, int) string { return value })))
	cost("catalog/register", 1000, over(putting(
		func(int, int) string { return "/v1/catalog/register" },
		func(_, n int) string {
			return fmt.Sprintf(`{"Node":"%s","SkipNodeUpdate":true,"Service":{"ID":"new","Service":"%s","Port":%d}}`, nodeName(n%s.size.nodes), serviceName(1), 1+n%60000)
		})))
	cost("health/service, 100 instances", 4000, over(getting("/v1/health/service/"+serviceName(2))))
	packet, _ := question(s.t, s.agent.DNSAddr, nodeName(7)+".node.consul.", dns.TypeA, 1)
	cost("DNS A, one node", 10_000, overDNS(s.t, s.agent.DNSAddr, packet))
}

// save takes a snapshot, and a second one during which it records how long reads and writes take.
func (s *scaled) save() {
	take := func() { s.request(http.MethodGet, "/v1/snapshot", nil) }
	s.spend("snapshot", take)
	quiet := s.probe()
	realtime.Sleep(3 * time.Second) // the measured period
	read, written := quiet()
	s.record("longest read, at rest (ms)", read)
	s.record("longest write, at rest (ms)", written)
	busy := s.probe()
	take()
	read, written = busy()
	s.record("longest read, during a snapshot (ms)", read)
	s.record("longest write, during a snapshot (ms)", written)
}

// probe reads and writes keys until end is called, which returns the longest times in milliseconds.
func (s *scaled) probe() (end func() (read, written float64)) {
	kv, stop := s.agent.Client().KV(), make(chan struct{})
	longest := func(do func() error) <-chan float64 {
		result := make(chan float64, 1)
		go func() {
			var most time.Duration
			for tick := time.NewTicker(2 * time.Millisecond); ; {
				select {
				case <-stop:
					tick.Stop()
					result <- float64(most.Microseconds()) / 1000
					return
				case <-tick.C:
				}
				began := time.Now()
				if err := do(); err != nil {
					s.t.Error(err)
				}
				most = max(most, time.Since(began))
			}
		}()
		return result
	}
	reads := longest(func() error { _, _, err := kv.Get(keyName(1), nil); return err })
	writes := longest(func() error { _, err := kv.Put(&api.KVPair{Key: "probe", Value: []byte("v")}, nil); return err })
	return func() (float64, float64) {
		close(stop)
		return <-reads, <-writes
	}
}

// eachKind records the memory that an object of each kind takes.
func (s *scaled) eachKind() {
	s.agent = s.launch("kinds", "-bootstrap")
	s.awaitLeader()
	heapOf := func(p population) float64 {
		s.restore(p.writeArchive(s.t, "kind"))
		return s.heap() * (1 << 20)
	}
	empty, of := heapOf(population{nodes: 1}), s.size
	nodes := heapOf(population{nodes: of.nodes})
	s.record("memory of a node with a check (bytes)", (nodes-empty)/float64(of.nodes))
	s.record("memory of an instance with a check (bytes)", (heapOf(population{nodes: of.nodes, instances: of.instances})-nodes)/float64(of.instances))
	s.record("memory of a session (bytes)", (heapOf(population{nodes: of.nodes, sessions: of.sessions})-nodes)/float64(of.sessions))
	s.record("memory of a key of 100 bytes (bytes)", (heapOf(population{nodes: 1, keys: of.keys})-empty)/float64(of.keys))
	s.agent.Kill()
}

// threeServers records how long a cluster cannot write when its leader changes, and what that costs the next leader.
func (s *scaled) threeServers() {
	patient := []string{"-hcl", "performance { raft_multiplier = 10 }"} // the three and the test share the machine
	first := s.launch("one", append(patient, "-bootstrap")...)
	s.agent = first
	s.awaitLeader()
	join := append(patient, agenttest.RetryJoin([]string{first.LANAddr})...)
	servers := []*agenttest.Agent{first, s.launch("two", join...), s.launch("three", join...)}
	first.AwaitHealthy(3)
	file := s.size.writeArchive(s.t, "three")
	s.spend("restore, leader of three", func() { s.restore(file) })
	for _, follower := range servers[1:] {
		s.agent = follower
		s.awaitKey(keyName(s.size.keys-1) + "?stale")
	}
	first.AwaitHealthy(3)
	s.agent = servers[1]
	spent := agenttest.CPUTime(servers[1].Pid()) + agenttest.CPUTime(servers[2].Pid())
	gap := s.probe()
	first.Interrupt()
	first.Wait()
	_, written := gap()
	s.record("longest write, leader leaves (ms)", written)
	s.record("leader change, CPU of the two others (s)", (agenttest.CPUTime(servers[1].Pid()) + agenttest.CPUTime(servers[2].Pid()) - spent).Seconds())
	for _, a := range servers[1:] {
		a.Kill()
	}
}

// scaleTable formats the figures of all sizes, and the growth from the first to the last.
func scaleTable(all []*scaled) string {
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, s := range all {
		fmt.Fprintf(&out, "%gx: %+v\n", s.factor, s.size)
	}
	first, last := all[0], all[len(all)-1]
	for _, row := range first.rows {
		fmt.Fprintf(w, "%s\t", row)
		for _, s := range all {
			fmt.Fprintf(w, "%.4g\t", s.values[row])
		}
		if first.values[row] > 0 {
			fmt.Fprintf(w, "%.2fx\t", last.values[row]/first.values[row])
		}
		fmt.Fprintln(w)
	}
	w.Flush()
	fmt.Fprintf(&out, "the size grows %.2fx\n", last.factor/first.factor)
	return out.String()
}
