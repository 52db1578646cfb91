//go:build bench

package bench

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var (
	sideBySide   = flag.String("side-by-side", "", "the HTTP addresses of running agents, A,B, for TestSideBySide; by default it starts its own")
	sideBinaries = flag.String("side-binaries", "", "other builds of this project for the TestSideBySide tests, separated by commas")
	sideRounds   = flag.Int("side-turns", 3, "the number of turns for each figure of the TestSideBySide tests")
	sideSeconds  = flag.Int("side-seconds", 1, "the duration of each turn")
)

const (
	// sidePrefix begins the names of what the test writes, and removes afterwards.
	sidePrefix    = "side-by-side"
	sideNodes     = 1000 // on which it registers instances
	sideInstances = 20   // of the service that it reads
)

// The paths and bodies of writes, in Lua. n counts the requests, and unique is another text for each.
const (
	someKey   = `"/v1/kv/` + sidePrefix + `/" .. (n % 1000)`
	newValue  = `string.rep("v", 100 - #unique) .. unique`
	sameValue = `string.rep("v", 100)`

	registerPath = `"/v1/catalog/register"`
	newInstance  = `instance(n % nodes, unique)`
	sameInstance = `instance(n % 100, "same")`
)

// putScript is a script for wrk.
const putScript = `n, nodes = 0, %d
setup = function(thread) thread:set("begun", tostring(thread):sub(-6) .. os.time()) end
function instance(node, id)
  return '{"Node": "%s-load-' .. node .. '", "Address": "10.0.0.2", "Service": {"ID": "' .. id .. '", "Service": "load-' .. (n %% 100) ..
    '", "Port": 80}, "Check": {"CheckID": "' .. id .. '", "Name": "c", "Status": "passing", "ServiceID": "' .. id .. '"}}'
end
request = function()
  n = n + 1
  local unique = begun .. "-" .. n
  return wrk.format("PUT", %s, nil, %s)
end
`

// side is one of the agents, or a bare server.
type side struct {
	url, dns string
	http2    bool
	pids     []int // the processes whose CPU time counts; none if the agent runs on another machine
}

// TestSideBySide compares single servers in the best case: plaintext, no ACLs, repeated reads. For writes, a bare server also takes
// turns. Each row is a subtest.
func TestSideBySide(t *testing.T) {
	prepare := startSides
	if *sideBySide != "" {
		prepare = runningSides
	}
	sides, table := prepare(t)
	defer table.print()
	bare := bareSide(t, bareAnswer{Body: []byte("true")})
	durable := bareSide(t, bareAnswer{Body: []byte("true"), Log: filepath.Join(t.TempDir(), "log")})
	row := func(work string, floor *side, run sideLoad) {
		t.Run(work, func(t *testing.T) {
			var turns []func() speed
			for _, s := range append(slices.Clip(sides), floor) {
				if s != nil {
					turns = append(turns, func() speed { got := run(t, s); return speed{got.rate, got.cpu} })
				}
			}
			var means []turn
			for _, got := range mean(*sideRounds, turns...) {
				means = append(means, turn{rate: got.rate, cpu: got.cost})
			}
			table.add(work, means)
		})
	}
	row("KV GET", nil, getLoad("/v1/kv/"+sidePrefix))
	row("health/service, 20 instances", nil, getLoad("/v1/health/service/"+sidePrefix+"?passing"))
	row("catalog/services", nil, getLoad("/v1/catalog/services"))
	row("catalog/nodes", nil, getLoad("/v1/catalog/nodes"))
	row("DNS A, 20 instances", nil, dnsLoad)
	row("KV PUT, 1 client", durable, putLoad(1, someKey, newValue))
	row("KV PUT, 64 clients", durable, putLoad(64, someKey, newValue))
	row("KV PUT of the same value, 64 clients", bare, putLoad(64, someKey, sameValue))
	row("catalog/register of the same, 16 clients", bare, putLoad(16, registerPath, sameInstance))
	row("catalog/register, 16 clients", durable, putLoad(16, registerPath, newInstance))
}

// startSides starts a server of each build. The table begins with their sizes.
func startSides(t *testing.T) (sides []*side, table *sideTable) {
	names, binaries := builds(*sideBinaries)
	var sizes, memory []string
	for _, binary := range binaries {
		file, err := os.Stat(binary)
		check(t, err)
		a := agenttest.StartServer(t, agenttest.Options{Binary: binary, Args: []string{"-log-level", "warn", "-hcl", "ports { grpc_tls = -1 }"}})
		a.AwaitRegistered(1)
		realtime.Sleep(3 * time.Second) // until the agent has released the memory that it needed to start
		sizes = append(sizes, fmt.Sprintf("%.1f MB", float64(file.Size())/1e6))
		memory = append(memory, fmt.Sprintf("%.1f MiB", (&benchmark{t: t, agent: a}).memory()))
		fillSide(t, a.Client())
		sides = append(sides, &side{url: "http://" + a.HTTPAddr, dns: a.DNSAddr, pids: []int{a.Pid()}})
	}
	table = newSideTable(names)
	table.addCells("binary size", sizes)
	table.addCells("resident memory of an idle server", memory)
	return sides, table
}

// runningSides prepares the agents in -side-by-side, whose DNS port must be 8600. It removes the test's data afterwards.
func runningSides(t *testing.T) (sides []*side, table *sideTable) {
	addrs := strings.Split(*sideBySide, ",")
	for _, addr := range addrs {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			t.Fatalf("-side-by-side is %q, want HOST:PORT,HOST:PORT: %v", *sideBySide, err)
		}
		client, err := api.NewClient(&api.Config{Address: addr})
		check(t, err)
		t.Cleanup(func() {
			_, _ = client.KV().DeleteTree(sidePrefix, nil)
			for kind, nodes := range map[string]int{"-": sideInstances, "-load-": sideNodes} {
				for i := range nodes {
					_, _ = client.Catalog().Deregister(&api.CatalogDeregistration{Node: fmt.Sprint(sidePrefix, kind, i)}, nil)
				}
			}
		})
		fillSide(t, client)
		s := &side{url: "http://" + addr, dns: net.JoinHostPort(host, "8600")}
		if pid := pidOf(addr); pid != 0 {
			s.pids = []int{pid}
		}
		sides = append(sides, s)
	}
	return sides, newSideTable(addrs)
}

// fillSide registers a service and writes a key.
func fillSide(t *testing.T, client *api.Client) {
	for i := range sideInstances {
		_, err := client.Catalog().Register(&api.CatalogRegistration{
			Node: fmt.Sprint(sidePrefix, "-", i), Address: "10.0.0.1", Service: &api.AgentService{Service: sidePrefix, Port: 80},
		}, nil)
		check(t, err)
	}
	_, err := client.KV().Put(&api.KVPair{Key: sidePrefix, Value: make([]byte, 100)}, nil)
	check(t, err)
}

func bareSide(t *testing.T, response bareAnswer) *side {
	addr, pid := startBare(t, response)
	if response.Certificate != "" {
		return &side{url: "https://" + addr, pids: []int{pid}}
	}
	return &side{url: "http://" + addr, pids: []int{pid}}
}

// pidOf returns the process that listens at an address of this machine, or 0.
func pidOf(addr string) int {
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !at.Addr().Is4() {
		return 0
	}
	ip := at.Addr().As4()
	local := fmt.Sprintf("%02X%02X%02X%02X:%04X", ip[3], ip[2], ip[1], ip[0], at.Port())
	table, _ := os.ReadFile("/proc/net/tcp")
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 10 || f[1] != local || f[3] != "0A" { // listening
			continue
		}
		files, _ := filepath.Glob("/proc/[0-9]*/fd/*")
		for _, file := range files {
			if to, _ := os.Readlink(file); to == "socket:["+f[9]+"]" {
				pid, _ := strconv.Atoi(strings.Split(file, "/")[2])
				return pid
			}
		}
	}
	return 0
}

// sideLoad loads a side for one turn.
type sideLoad func(*testing.T, *side) turn

func getLoad(path string) sideLoad {
	return func(t *testing.T, s *side) turn { return s.wrk(t, 2, 16, *sideSeconds, s.url+path) }
}

func putLoad(conns int, path, body string) sideLoad {
	return func(t *testing.T, s *side) turn {
		return s.wrk(t, min(conns, 2), conns, *sideSeconds, "-s", tempFile(t, fmt.Sprintf(putScript, sideNodes, sidePrefix, path, body)), s.url)
	}
}

func dnsLoad(t *testing.T, s *side) turn {
	host, port, _ := net.SplitHostPort(s.dns)
	queries := tempFile(t, sidePrefix+".service.consul. A\n")
	return s.measure(t, perfSucceeded, "dnsperf", "-s", host, "-p", port, "-d", queries, "-l", fmt.Sprint(*sideSeconds), "-c", "8", "-T", "2")
}

func tempFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "input")
	check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

var (
	wrkRequests   = regexp.MustCompile(` ([1-9]\d*) requests in`)
	wrkP99        = regexp.MustCompile(`(?m)^ +99% +(\S+)`)
	wrkErrors     = regexp.MustCompile(`Non-2xx|Socket errors`)
	perfSucceeded = regexp.MustCompile(`NOERROR (\d+) \(100\.00%\)`)
)

func (s *side) wrk(t *testing.T, threads, conns, seconds int, args ...string) turn {
	flags := strings.Fields(fmt.Sprintf("--latency -t%d -c%d -d%ds", threads, conns, seconds))
	return s.measure(t, wrkRequests, "wrk", append(flags, args...)...)
}

// measure runs a program that loads the agent. count finds the number of requests in its output.
func (s *side) measure(t *testing.T, count *regexp.Regexp, program string, args ...string) turn {
	t.Helper()
	before, began := cpuTime(s.pids), time.Now()
	out, err := exec.Command(program, args...).CombinedOutput()
	took, used := time.Since(began), cpuTime(s.pids)-before
	found := count.FindSubmatch(out)
	if err != nil || found == nil || wrkErrors.Match(out) {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), cmp.Or(err, errors.New("requests failed")), out)
	}
	n, _ := strconv.ParseFloat(string(found[1]), 64)
	got := turn{rate: n / took.Seconds(), cpu: float64(used.Microseconds()) / n}
	if found := wrkP99.FindSubmatch(out); found != nil {
		p99, err := time.ParseDuration(string(found[1]))
		check(t, err)
		got.p99 = p99.Seconds() * 1000
	}
	return got
}

// sideTable is a Markdown table with a column for each agent, one for the bare server, and one for the ratio of the last agent's CPU
// time to the first's.
type sideTable struct {
	agents int
	text   strings.Builder
}

func newSideTable(names []string) *sideTable {
	table := &sideTable{agents: len(names)}
	table.addCells("Measure", append(slices.Clip(names), "bare server", names[len(names)-1]+" needs"))
	table.addCells("---", slices.Repeat([]string{"---"}, len(names)+2))
	return table
}

func (s *sideTable) add(work string, results []turn) {
	cells := make([]string, s.agents+2)
	for i, got := range results {
		cells[i] = fmt.Sprintf("%s µs, %s/s", number(got.cpu), number(got.rate))
		if got.p99 > 0 {
			cells[i] += fmt.Sprintf(", p99 %s ms", number(got.p99))
		}
	}
	if first, last := results[0].cpu, results[s.agents-1].cpu; first > 0 && last > 0 {
		cells[s.agents+1] = fmt.Sprintf("%.2fx", last/first)
	}
	s.addCells(work, cells)
}

func (s *sideTable) addCells(title string, cells []string) {
	fmt.Fprintf(&s.text, "| %s | %s |%s\n", title, strings.Join(cells, " | "), strings.Repeat(" |", s.agents+2-len(cells)))
}

func (s *sideTable) print() { fmt.Printf("\nTimes in µs are CPU time per request.\n\n%s\n", &s.text) }
