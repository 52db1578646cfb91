package supervisor

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

var (
	costSize    = flag.Int("cost-size", 30, "the number of nodes in the small cluster of TestRequestCosts")
	costFigures = flag.Bool("cost-figures", false, "log the allocations of each request in TestRequestCosts")
)

const costDataFile = "testdata/costs_data.txt"

// costRules allow everything, but not through the shortcuts for a management token.
const costRules = `
	acl = "write"  operator = "write"  keyring = "write"  mesh = "write"  peering = "write"
	service_prefix "" { policy = "write" intentions = "write" }
	node_prefix "" { policy = "write" }     key_prefix "" { policy = "write" }    session_prefix "" { policy = "write" }
	query_prefix "" { policy = "write" }    event_prefix "" { policy = "write" }  agent_prefix "" { policy = "write" }`

// costCluster is a server and a client agent with the victim's data, and with unrelated objects of every kind.
type costCluster struct {
	*matrixCluster
	meter    allocationMeter
	token    string
	touches  []string // the writes that precede each read
	revision int
}

func startCostCluster(t *testing.T, size int) *costCluster {
	c := &costCluster{}
	if *agenttest.Binary == "" {
		c.startInProcess(t)
	} else {
		c.startBinary(t)
	}
	c.fillPlaceholders(t)
	c.load(t, size)
	c.createVictim(t)
	c.token = c.newToken(t, costRules).secret
	return c
}

const costLoaders = 4

func (c *costCluster) connect(t *testing.T, server, client *site) {
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: costLoaders}
	t.Cleanup(transport.CloseIdleConnections)
	c.matrixCluster = &matrixCluster{
		server: server, client: client, values: map[string]string{},
		http: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
}

func (c *costCluster) startInProcess(t *testing.T) {
	server := newACLSite(t, "site", 1, nil, true)
	server.cfg.DataDir = "" // loading does not wait for the disk
	c.connect(t, server, newACLSite(t, "client", 2, server, false))
	for _, s := range []*site{c.server, c.client} {
		c.startAgent(s)
		t.Cleanup(func() { s.log = &logBuffer{} }) // it would bury the failures
	}
	c.meter = processMeter()
}

// startBinary runs the agents of another build, such as an earlier release.
func (c *costCluster) startBinary(t *testing.T) {
	options := agenttest.Options{
		Name: "site", Binary: *agenttest.Binary, Token: matrixManager, GRPC: true, Env: []string{"GODEBUG=memprofilerate=0"},
		Args: append(agenttest.ACLs(matrixManager, "agent"), "-ui", "-hcl", "enable_debug = true, connect { enabled = true }"),
	}
	server := agenttest.StartServer(t, options)
	server.AwaitRegistered(1)
	options.Name, options.Args = "client", append(options.Args, "-retry-join", server.LANAddr)
	client := agenttest.Start(t, options)
	client.AwaitRegistered(1)
	siteOf := func(a *agenttest.Agent) *site {
		s := &site{t: t, addr: map[string]netip.AddrPort{"http": netip.MustParseAddrPort(a.HTTPAddr), "lan": netip.MustParseAddrPort(a.LANAddr)}}
		s.cfg.GRPC.Bound = &messages.Published[[2][]net.Addr]{}
		s.cfg.GRPC.Bound.Publish(&[2][]net.Addr{{net.TCPAddrFromAddrPort(netip.MustParseAddrPort(a.GRPCAddr))}})
		return s
	}
	c.connect(t, siteOf(server), siteOf(client))
	c.meter = profileMeter(func() (profiles string) {
		for _, s := range []*site{c.server, c.client} {
			profiles += c.must(t, s, "GET /debug/pprof/heap?debug=1", "")
		}
		return profiles
	})
}

// load creates the unrelated data, and waits until the client agent has synced its services.
func (c *costCluster) load(t *testing.T, size int) {
	lines := tableLines(t, costDataFile, 2)
	for _, line := range lines {
		if line[0] == "touch" {
			c.touches = append(c.touches, line[1])
		}
	}
	c.loadNumber(t, lines, 0, size) // creates the objects that others refer to
	var loaders sync.WaitGroup
	for first := range costLoaders {
		loaders.Go(func() {
			for i := 1 + first; i < size && !t.Failed(); i += costLoaders {
				c.loadNumber(t, lines, i, size)
			}
		})
	}
	if loaders.Wait(); t.Failed() {
		t.FailNow()
	}
	c.client.await("the local services in the catalog", func() bool {
		const local = `"Service":"local-`
		return strings.Count(c.must(t, c.server, "GET /v1/catalog/node/client", ""), local) == strings.Count(c.must(t, c.client, "GET /v1/agent/services", ""), local)
	})
}

// loadNumber creates the objects with the number i.
func (c *costCluster) loadNumber(t *testing.T, lines [][]string, i, size int) {
	numbers := strings.NewReplacer("{i}", strconv.Itoa(i), "{next}", strconv.Itoa((i+1)%size), "{address}", fmt.Sprintf("127.1.%d.%d", i>>8, i&255))
	var id string
	for _, line := range lines {
		if every, err := strconv.Atoi(line[0]); line[0] != "once" && (err != nil || i%every != 0) || line[0] == "once" && i != 0 {
			continue
		}
		request, body := splitRequest(strings.ReplaceAll(numbers.Replace(line[1]), "{id}", id))
		s := c.server
		if strings.Contains(request, "/v1/agent/") {
			s = c.client
		}
		got := c.manage(t, s, request, body)
		if got.failed {
			t.Errorf("%s %s: %s", request, body, got.text)
		}
		id = jsonField(got.text, "ID")
	}
}

// replaceVictim creates all of the victim's objects again, so that no cached result about them is valid.
// With record, it also stores their state for repair.
func (c *costCluster) replaceVictim(t *testing.T, record bool) {
	if record {
		clear(c.stored)
		c.restoreVictim(t)
		return
	}
	for _, o := range victimObjects {
		c.recreate(t, o)
	}
}

// measure returns the allocations for a request, including the background work that it starts immediately.
func (c *costCluster) measure(t *testing.T, row *costRow, round int) (allocations, matrixResponse) {
	request, body := c.expand(row.request, false), c.expand(row.body, false)
	if row.isRead() {
		c.revision++
		for _, text := range c.touches {
			request, body := splitRequest(strings.ReplaceAll(text, "{revision}", strconv.Itoa(c.revision)))
			c.must(t, c.server, request, body)
		}
	} else if !row.changesVictim { // it may create an object that repair does not remove
		unique := strings.NewReplacer("evil", "evi"+strconv.Itoa(round), "{round}", strconv.Itoa(round))
		request, body = unique.Replace(request), unique.Replace(body)
	}
	before := c.meter()
	got := c.sendHTTP(t.Context(), c.client, request, body, c.token)
	cost := c.meter().minus(before)
	return allocations{max(cost.count, 1), max(cost.bytes, 1)}, got
}

// repair restores the victim's objects after a write. Finding the damaged ones takes many reads, so that is done only once.
func (c *costCluster) repair(t *testing.T, row *costRow, first bool) {
	if !row.changesVictim {
		return
	}
	if !first {
		for _, o := range row.changes {
			c.recreate(t, o)
		}
		return
	}
	changes := c.restoreVictim(t)
	for _, o := range victimObjects {
		if slices.ContainsFunc(changes, func(change string) bool { return strings.HasPrefix(change, o.read[0]+"\n") }) {
			row.changes = append(row.changes, o)
		}
	}
}
