//go:build bench

package bench

import (
	"cmp"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var sideScale = flag.Int("side-scale", 1, "multiplies the keys, services and nodes of TestSideBySideSecure and TestSideBySideHardened")

const (
	hardenedKeys      = 1000
	hardenedServices  = 200
	hardenedInstances = 5  // per service
	instancesPerNode  = 20 // each of a different service
	serviceToken      = 20 // for secretOf
	profileSeconds    = 4
)

// workload is one kind of request. In path and want, # stands for the number of a key or service.
type workload struct {
	name, method, path string
	names              int    // how many keys or services exist, before -side-scale
	want               string // a part of the response
	times              int    // how often the response contains it
}

var (
	kvGet       = workload{"KV GET", "GET", "/v1/kv/app/#", hardenedKeys, `"Key":"app/#","Flags":0,"Value":"MDAw`, 1}
	health      = workload{"health", "GET", "/v1/health/service/s#?passing", hardenedServices, `"ServiceName":"s#"`, hardenedInstances}
	staleHealth = workload{"stale health", "GET", "/v1/health/service/s#?passing&stale", hardenedServices, `"ServiceName":"s#"`, hardenedInstances}
	kvPut       = workload{"KV PUT", "PUT", "/v1/kv/app/#", hardenedKeys, "true", 1}
)

type protocol string

const (
	plainHTTP protocol = "HTTP"
	https     protocol = "HTTPS" // HTTP/1.1
	http2     protocol = "HTTP2"
)

// place is a listener that receives the load.
type place struct {
	name     string
	protocol protocol
	agent    int // the index in hardened.agents
}

// randomScript is a script for wrk. Each write has a new value, because a server skips a write that changes nothing.
const randomScript = `math.randomseed(%d)
local method, before, after, names = %q, %q, %q, %d
request = function()
  local body = method == "PUT" and string.rep("0", 83) .. string.format("%%.15f", math.random()) or nil
  return wrk.format(method, before .. math.random(0, names - 1) .. after, nil, body)
end
`

// afterHandshakes delays each connection's first request, because the other connections' handshakes would otherwise set the p99. A
// delay function slows wrk down, so the turns that measure CPU time have none.
var afterHandshakes = fmt.Sprintf("local sent = 0; delay = function() sent = sent + 1; return sent <= %d and 200 or 0 end", benchReaders)

// hardened is a server and a client agent with HTTPS, TLS between them, and default deny.
type hardened struct {
	agents []*agenttest.Agent // the server first
	https  []string           // their addresses
}

// TestSideBySideHardened compares builds with the same settings: the operator's own certificates, and no audit log.
func TestSideBySideHardened(t *testing.T) {
	compareClusters(t, startHardened, []workload{kvGet, health, staleHealth, kvPut},
		[]place{{"server", https, 0}, {"client", https, 1}, {"client", plainHTTP, 1}})
}

// compareClusters starts a cluster of each build, and prints a table. Each row is a subtest, such as KV_GET/client_HTTPS.
func compareClusters(t *testing.T, start func(t *testing.T, binary, certs string) *hardened, workloads []workload, places []place) {
	certs := createCertificates(t)
	names, binaries := builds(*sideBinaries)
	var all []*hardened
	for _, binary := range binaries {
		all = append(all, start(t, binary, certs))
	}
	table := newSideTable(names)
	defer table.print()
	for _, w := range workloads {
		for _, p := range places {
			t.Run(fmt.Sprintf("%s/%s %s", w.name, p.name, p.protocol), func(t *testing.T) {
				var sides []*side
				for _, h := range all {
					s := h.at(p)
					w.verify(t, s, w.names**sideScale) // also fills the caches
					sides = append(sides, s)
				}
				sides = append(sides, w.startFloor(t, sides[0], certs))
				table.add(fmt.Sprintf("%s, %s, %s", w.name, p.name, p.protocol), w.compare(t, sides))
				for _, s := range sides[:len(all)] {
					w.verify(t, s, benchReaders)
				}
				if *benchProfile != "" {
					all[0].profile(t, w, p)
				}
			})
		}
	}
}

func startHardened(t *testing.T, binary, certs string) *hardened {
	h := new(hardened)
	options := func(role string, args ...string) agenttest.Options {
		port := agenttest.FreePort(t)
		h.https = append(h.https, fmt.Sprint("127.0.0.1:", port))
		return agenttest.Options{Name: role, Binary: binary, Token: secretOf(operatorToken), Args: append(args, "-log-level", "warn", "-hcl", fmt.Sprintf(`
			enable_debug = true
			ports { https = %d, grpc_tls = -1 }
			tls { defaults { ca_file = %q, cert_file = "%[3]s.pem", key_file = "%[3]s-key.pem", verify_outgoing = true } }
			acl { enabled = true, default_policy = "deny", tokens { initial_management = %[4]q, agent = %[4]q, default = %[5]q } }`,
			port, filepath.Join(certs, "consul-agent-ca.pem"), certificateOf(certs, role), secretOf(operatorToken), secretOf(serviceToken)))}
	}
	server := agenttest.Start(t, options("server", agenttest.Bootstrap()...))
	server.AwaitRegistered(1)
	h.agents = append(h.agents, server)
	h.fill(t)
	client := agenttest.Start(t, options("client", agenttest.RetryJoin([]string{server.LANAddr})...))
	client.AwaitLeader()
	h.agents = append(h.agents, client)
	return h
}

// fill creates the service's token, the instances and the keys.
func (h *hardened) fill(t *testing.T) {
	manager, services := h.agents[0].Manager(), hardenedServices**sideScale
	// The token also fetches the profiles.
	_, _, err := manager.ACL().PolicyCreate(&api.ACLPolicy{Name: "app", Rules: `operator = "read", key_prefix "app/" { policy = "write" }`}, nil)
	check(t, err)
	_, _, err = manager.ACL().TokenCreate(&api.ACLToken{
		SecretID: secretOf(serviceToken), Policies: []*api.ACLTokenPolicyLink{{Name: "app"}},
		ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: "web"}},
	}, nil)
	check(t, err)
	concurrently(t, services*hardenedInstances, func(i int) error {
		service := fmt.Sprint("s", i%services)
		_, err := manager.Catalog().Register(&api.CatalogRegistration{
			Node: fmt.Sprint("h", i/instancesPerNode), Address: "127.0.0.9", Service: &api.AgentService{Service: service, Port: 80},
			Check: &api.AgentCheck{CheckID: fmt.Sprint("c", i), Name: "c", ServiceID: service, Status: api.HealthPassing},
		}, nil)
		return err
	})
	kvPut.verify(t, h.at(place{protocol: plainHTTP}), hardenedKeys**sideScale)
}

// at returns the side for a place. Through the client agent, the server's CPU time also counts.
func (h *hardened) at(p place) *side {
	s := &side{url: "http://" + h.agents[p.agent].HTTPAddr, http2: p.protocol == http2}
	if p.protocol != plainHTTP {
		s.url = "https://" + h.https[p.agent]
	}
	for _, a := range h.agents[:p.agent+1] {
		s.pids = append(s.pids, a.Pid())
	}
	return s
}

// profile saves the agents' CPU profiles during an additional turn.
func (h *hardened) profile(t *testing.T, w workload, p place) {
	check(t, os.MkdirAll(*benchProfile, 0o750))
	var saving sync.WaitGroup
	defer saving.Wait()
	for _, a := range h.agents[:p.agent+1] {
		saving.Go(func() {
			(&benchmark{t: t, agent: a}).saveProfile(fmt.Sprint("profile?seconds=", profileSeconds, "&token=", secretOf(serviceToken)),
				profileName(fmt.Sprintf("%s %s %s.%s", w.name, p.name, p.protocol, a.Name)))
		})
	}
	w.load(t, h.at(p), profileSeconds, false)
}

// compare returns each side's median CPU time and rate, and the p99 of one further turn.
func (w workload) compare(t *testing.T, sides []*side) []turn {
	results := medianTurns(*sideRounds, sides, func(s *side) turn { return w.load(t, s, *sideSeconds, false) })
	for i, s := range sides {
		results[i].p99 = w.load(t, s, *sideSeconds, true).p99
	}
	return results
}

// load requests random keys or services for one turn. A timed turn is for the p99.
func (w workload) load(t *testing.T, s *side, seconds int, timed bool) turn {
	if s.http2 {
		return w.loadHTTP2(t, s, seconds, timed)
	}
	before, after, _ := strings.Cut(w.path, "#")
	script := fmt.Sprintf(randomScript, rand.Int32(), w.method, before, after, w.names**sideScale)
	if timed {
		script += afterHandshakes
	}
	return s.wrk(t, 1, benchReaders, seconds, "-s", tempFile(t, script), "-H", "X-Consul-Token: "+secretOf(serviceToken), s.url)
}

// verify requests the first n keys or services, and checks the responses. It returns the response for number 0.
func (w workload) verify(t *testing.T, s *side, n int) (first bareAnswer) {
	client := &http.Client{Timeout: agenttest.Patience, Transport: &http.Transport{
		TLSClientConfig:    &tls.Config{InsecureSkipVerify: true}, // the benchmark's own agents
		DisableCompression: true, MaxConnsPerHost: benchReaders, MaxIdleConnsPerHost: benchReaders,
	}}
	defer client.CloseIdleConnections()
	concurrently(t, n, func(i int) error {
		numbered, value := strings.NewReplacer("#", fmt.Sprint(i)).Replace, ""
		if w.method == http.MethodPut {
			value = fmt.Sprintf("%0*d", writeValue, rand.Int())
		}
		req, err := http.NewRequest(w.method, s.url+numbered(w.path), strings.NewReader(value))
		if err != nil {
			return err
		}
		req.Header.Set("X-Consul-Token", secretOf(serviceToken))
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK || strings.Count(string(body), numbered(w.want)) != w.times {
			return cmp.Or(err, fmt.Errorf("%s %s: got %s %s, want %d times %s", w.method, req.URL, resp.Status, body, w.times, numbered(w.want)))
		}
		if i == 0 {
			resp.Header.Del("Date") // net/http adds it
			first = bareAnswer{Header: resp.Header, Body: body}
		}
		return err
	})
	return first
}

// startFloor starts a bare server that repeats one of the agent's responses over the same protocol. It syncs writes to disk.
func (w workload) startFloor(t *testing.T, agent *side, certs string) *side {
	response := w.verify(t, agent, 1)
	if strings.HasPrefix(agent.url, "https:") {
		response.Certificate = certificateOf(certs, "server")
	}
	if w.method == http.MethodPut {
		response.Log = filepath.Join(t.TempDir(), "log")
	}
	floor := bareSide(t, response)
	floor.http2 = agent.http2
	return floor
}
