package convergence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/healthstream/streamtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	rootToken   = "c0000000-0000-4000-8000-000000000001"
	clientToken = "c0000000-0000-4000-8000-000000000002"
	dnsToken    = "c0000000-0000-4000-8000-000000000003"
	dnsAccessor = "c0000000-0000-4000-8000-000000000004"
	joinToken   = "c0000000-0000-4000-8000-000000000005" // works before there is a leader

	requestTimeout = 10 * time.Second
)

// commonConfig shortens the timers that a fault or a quiet period would otherwise wait for.
const commonConfig = `
gossip_lan { probe_interval = "400ms", probe_timeout = "200ms", gossip_interval = "100ms", suspicion_mult = 3 }
performance { rpc_hold_timeout = "2s" }
acl { enabled = true, default_policy = "deny", token_ttl = "500ms", policy_ttl = "500ms", role_ttl = "500ms" }
acl { tokens { dns = "` + dnsToken + `", agent_recovery = "` + joinToken + `" } }`

// serverConfig keeps the raft log short, so that a server that is behind receives a snapshot.
const serverConfig = `
connect { enabled = true }
session_ttl_min = "1s"
raft_snapshot_threshold = 1000
raft_snapshot_interval = "2s"
raft_trailing_logs = 200
autopilot { server_stabilization_time = "100ms" }`

// member is an agent that keeps its name and addresses when it restarts or loses its data.
type member struct {
	*agenttest.Agent
	http *http.Client
	down atomic.Bool // writers avoid it
}

// cluster is a primary datacenter with three servers and a client agent, a secondary datacenter, and a peer.
type cluster struct {
	t                       *testing.T
	network                 *network.Network // members[i] runs on host i; nil if no selected fault needs it
	primary                 *agenttest.Cluster
	members, servers        []*member
	client, secondary, peer *member
	providerURL             string // of the OIDC provider

	backups  map[*member]string // the latest snapshot of each datacenter, by its first server
	sessions sync.Map           // by slot number, a session that writers share
	locks    lockHistory
	streams  []*streamtest.Copy
	keys     []*keyCopy

	mismatches, rollbacks int // the totals at the last quiet period
}

func startCluster(t *testing.T, logs string) *cluster {
	c := &cluster{t: t, backups: map[*member]string{}}
	logs = filepath.Join(logs, filepath.Base(t.Name()))
	c.must(os.MkdirAll(logs, 0o700))
	if needsNetwork(t) {
		var err error
		c.network, err = network.New(t, 6)
		c.must(err)
	}
	const management = `acl { tokens { initial_management = "` + rootToken + `", agent = "` + rootToken + `" } }`
	const replication = `acl { enable_token_replication = true, tokens { replication = "` + rootToken + `", agent = "` + rootToken + `" } }`
	const primary = `primary_datacenter = "dc1"`
	c.startDatacenter(logs, "secondary-", 1, "-datacenter", "dc2", "-hcl", primary, "-hcl", replication)
	c.startDatacenter(logs, "peer-", 1, "-datacenter", "other", "-hcl", management)
	c.primary = c.startDatacenter(logs, "", 3, "-hcl", primary, "-hcl", management)
	c.secondary, c.peer, c.servers = c.members[0], c.members[1], slices.Clone(c.members[2:])
	c.startProvider()
	c.joinServers()
	c.put(c.servers[0], "acl/token", `{"SecretID":"`+clientToken+`","NodeIdentities":[{"NodeName":"client","Datacenter":"dc1"}]}`)
	c.put(c.servers[0], "acl/policy", `{"Name":"dns-all","Rules":"node_prefix \"\" { policy = \"read\" } service_prefix \"\" { policy = \"read\" }"}`)
	c.put(c.servers[0], "acl/policy", `{"Name":"dns-some","Rules":"node_prefix \"\" { policy = \"read\" } service_prefix \"svc-1\" { policy = \"read\" }"}`)
	c.setDNSPolicy("dns-all")
	c.client = c.add(c.primary.AddClient("", "-hcl", primary, "-hcl", `acl { tokens { agent = "`+clientToken+`" } }, telemetry { prometheus_retention_time = "1h" }`))
	c.repair()
	agenttest.Peer(c.peer.Agent, "other", c.servers[0].Agent, "dc1")
	c.servers[0].AwaitPeering("other", api.PeeringStateActive)
	c.streams = []*streamtest.Copy{c.watchHealth(c.client), c.watchHealth(slices.Concat(c.servers, []*member{c.client, c.secondary})...)}
	c.keys = []*keyCopy{c.watchKeys("", c.client, c.secondary), c.watchKeys("&stale", c.servers...)}
	c.backUp()
	return c
}

// startDatacenter starts servers on the next free hosts, and adds them to the members.
func (c *cluster) startDatacenter(logs, prefix string, servers int, args ...string) *agenttest.Cluster {
	spec := agenttest.Spec{
		Servers: servers, ServerArgs: append(args, "-hcl", serverConfig),
		Options: agenttest.Options{Name: prefix, Client: "127.0.0.1", Token: rootToken, LogDir: logs, Peering: true, Args: []string{"-hcl", commonConfig}},
		Customize: func(_ int, o *agenttest.Options) {
			o.Args = append(o.Args, "-hcl", fmt.Sprintf("addresses { grpc_tls = %q }", o.Addr))
		},
	}
	if c.network != nil {
		spec.Hosts = c.network.Hosts[len(c.members):]
	}
	dc := agenttest.StartCluster(c.t, spec)
	for _, s := range dc.Servers {
		c.add(s)
	}
	return dc
}

func (c *cluster) add(a *agenttest.Agent) *member {
	transport := &http.Transport{DialContext: a.Dial, MaxIdleConnsPerHost: 2 * workers, DisableCompression: true}
	c.t.Cleanup(transport.CloseIdleConnections)
	m := &member{Agent: a, http: &http.Client{Transport: transport, Timeout: requestTimeout}}
	c.members = append(c.members, m)
	return m
}

// restartEmpty restarts killed members without their data.
func (c *cluster) restartEmpty(members ...*member) {
	for _, m := range members {
		c.must(os.RemoveAll(m.DataDir))
	}
	c.restart(members...)
}

func (c *cluster) kill(members ...*member) {
	for _, m := range members {
		m.Kill()
		m.down.Store(true)
	}
}

func (c *cluster) restart(members ...*member) {
	for _, m := range members {
		m.Restart()
		m.down.Store(false)
	}
}

// joinServers joins the primary's servers, and waits until all three vote.
func (c *cluster) joinServers() {
	c.await("three voters", func() error {
		for i, s := range c.servers {
			if _, err := s.send(http.MethodPut, "agent/join/"+c.servers[(i+1)%len(c.servers)].LANAddr, ""); err != nil {
				return err
			}
		}
		var raft api.RaftConfiguration
		if err := c.servers[0].get("operator/raft/configuration", &raft); err != nil {
			return err
		}
		if len(raft.Servers) != 3 || slices.ContainsFunc(raft.Servers, func(s *api.RaftServer) bool { return !s.Voter }) {
			return fmt.Errorf("the peer set is %s", toJSON(raft.Servers))
		}
		return nil
	})
}

// repair joins all agents again after a fault. Gossip would do that by itself, but only after up to a minute.
func (c *cluster) repair() {
	c.joinServers()
	for _, s := range c.servers {
		c.put(c.client, "agent/join/"+s.LANAddr, "")
		c.put(s, "agent/join/"+c.secondary.WANAddr+"?wan=1", "")
	}
}

// leader returns the primary datacenter's leader.
func (c *cluster) leader() *member {
	return c.servers[slices.Index(c.primary.Servers, c.primary.Leader())]
}

func (c *cluster) must(err error) { c.t.Helper(); agenttest.Check(c.t, err) }

// poll calls try until it succeeds, and returns its last error after the timeout.
func poll(timeout time.Duration, try func() error) error {
	deadline := time.Now().Add(timeout)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 300*time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			return err
		}
		realtime.Sleep(pause) // leaves the CPU to the agents
	}
}

func (c *cluster) await(what string, try func() error) { c.t.Helper(); agenttest.Retry(c.t, what, try) }

// retry repeats a request until it succeeds, and returns the response.
func (c *cluster) retry(m *member, method, path, body string) (response string) {
	c.t.Helper()
	c.await(method+" "+path+" on "+m.Name, func() (err error) {
		response, err = m.send(method, path, body)
		return err
	})
	return response
}

func (c *cluster) put(m *member, path, body string) {
	c.t.Helper()
	c.retry(m, http.MethodPut, path, body)
}

// statusError is a response with a status other than 200.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("%d %.200s", e.status, e.body) }

// send sends a request with the management token. The path follows /v1/.
func (m *member) send(method, path, body string) (string, error) {
	req, err := http.NewRequestWithContext(context.Background(), method, "http://"+m.HTTPAddr+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("X-Consul-Token", rootToken)
	if strings.HasPrefix(path, "agent/join/") {
		req.Header.Set("X-Consul-Token", joinToken)
	}
	resp, err := m.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &statusError{resp.StatusCode, strings.TrimSpace(string(content))}
	}
	return string(content), err
}

// get decodes the response to a GET. It leaves into unchanged if the status is 404.
func (m *member) get(path string, into any) error {
	text, err := m.send(http.MethodGet, path, "")
	if e, ok := errors.AsType[*statusError](err); ok && e.status == http.StatusNotFound {
		return nil
	}
	if err != nil {
		return fmt.Errorf("GET %s on %s: %w", path, m.Name, err)
	}
	return json.Unmarshal([]byte(text), into)
}

func toJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}
