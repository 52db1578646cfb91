package secure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

var long = flag.Bool("long", false, "also run the nightly tests, and renew certificates that last a minute")

func TestMain(m *testing.M) { agenttest.Main(m) }

// nightly marks a test that only `make secure` runs.
func nightly(t *testing.T) {
	t.Helper()
	if !*long {
		t.Skip("a nightly test: make secure")
	}
}

const maxMachines = 16

// timing promotes servers quickly, and keeps a busy test machine from causing elections.
const timing = `
autopilot { server_stabilization_time = "1s", last_contact_threshold = "2s" }
performance { raft_multiplier = 2 }`

// cluster is a secure cluster on its own network.
type cluster struct {
	*testing.T
	network *network.Network
	hosts   int      // how many are in use
	args    []string // for every agent
	token   string   // the management token

	servers, clients []*machine
}

// machine is a host with an agent.
type machine struct {
	*agenttest.Agent
	c         *cluster
	host      *network.Host
	launcher  agenttest.Host // starts the agent instead of host; optional
	dir       string         // the working directory of the agent and of commands
	args      []string       // after `consul agent`; each start reads them
	tokenFile string
}

// newCluster returns a cluster without agents. Each agent will get args.
func newCluster(t *testing.T, args ...string) *cluster {
	t.Helper()
	return newClusterOn(t, maxMachines, args...)
}

// newClusterOn is newCluster for a network with a given number of hosts.
func newClusterOn(t *testing.T, hosts int, args ...string) *cluster {
	t.Helper()
	tier.Long(t)
	n, err := network.New(t, hosts)
	agenttest.Require(t, err)
	return &cluster{T: t, network: n, args: append([]string{"-hcl", timing}, args...)}
}

// startCluster starts the servers s1, s2, … and the client agents c1, c2, …, and waits until all of them work.
func startCluster(t *testing.T, servers, clients int, args ...string) *cluster {
	t.Helper()
	c := newCluster(t, args...)
	c.found("s1")
	for i := 2; i <= servers; i++ {
		c.servers = append(c.servers, c.join(fmt.Sprint("s", i), c.joinToken("-server"), "-server"))
	}
	for i := 1; i <= clients; i++ {
		c.clients = append(c.clients, c.join(fmt.Sprint("c", i), c.joinToken()))
	}
	c.awaitWorking()
	return c
}

func certTTL(ttl time.Duration) []string {
	return []string{"-hcl", fmt.Sprintf("agent_ca { cert_ttl = %q }", ttl)}
}

// found starts the first server, and waits until its management token works.
func (c *cluster) found(name string, args ...string) *machine {
	c.Helper()
	m := c.newMachine().launch(name, append([]string{"-server", "-bootstrap", "-secure"}, args...)...)
	c.servers = append(c.servers, m)
	m.AwaitOutput("Consul agent running!")
	c.useToken(m.read("secure/management.token"))
	m.AwaitRegistered(1)
	return m
}

// useToken sets the management token for all later requests and commands.
func (c *cluster) useToken(token string) {
	c.token = strings.TrimSpace(token)
	for _, m := range c.all() {
		m.SetManagementToken(c.token)
	}
}

// join launches an agent with a join token on a new machine. It does not wait, or add the machine to servers or clients.
func (c *cluster) join(name, token string, args ...string) *machine {
	c.Helper()
	m := c.newMachine()
	m.setJoinToken(token)
	return m.launch(name, append([]string{"-join-token-file", m.tokenFile}, args...)...)
}

func (c *cluster) joinToken(flags ...string) string {
	c.Helper()
	return c.consul(append([]string{"join-token", "create"}, flags...)...)
}

// consul runs a command on a running server, and returns its standard output. The command must succeed.
func (c *cluster) consul(args ...string) string {
	c.Helper()
	stdout, err := running(c.servers)[0].consul(args...)
	agenttest.Check(c, err)
	return stdout
}

func (c *cluster) all() []*machine { return slices.Concat(c.servers, c.clients) }

func running(machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), (*machine).Ended)
}

func agents(machines []*machine) (all []*agenttest.Agent) {
	for _, m := range machines {
		all = append(all, m.Agent)
	}
	return all
}

// awaitWorking waits until exactly the cluster's servers vote, and every agent works.
func (c *cluster) awaitWorking() {
	c.Helper()
	agenttest.AwaitVoters(agents(c.servers)...)
	for _, m := range c.all() {
		m.awaitWorking()
	}
}

// awaitClean waits until `consul status` reports no problem.
func (c *cluster) awaitClean() {
	c.Helper()
	agenttest.Retry(c, "a clean status", func() error {
		_, err := running(c.servers)[0].consul("status")
		return err
	})
}

func (c *cluster) newMachine() *machine {
	c.hosts++
	return c.machineOn(c.network.Hosts[c.hosts-1])
}

func (c *cluster) machineOn(host *network.Host) *machine {
	dir := c.TempDir()
	return &machine{c: c, host: host, dir: dir, tokenFile: filepath.Join(dir, "join.token")}
}

// launch starts the machine's agent with an empty data directory, and does not wait.
func (m *machine) launch(name string, args ...string) *machine {
	m.c.Helper()
	dataDir := filepath.Join(m.c.TempDir(), "data")
	m.args = slices.Concat([]string{"-node", name, "-data-dir", dataDir}, m.c.args, args)
	m.startWithArgs(name, dataDir)
	return m
}

func (m *machine) startWithArgs(name, dataDir string) {
	m.c.Helper()
	m.start(name, dataDir, func(cmd *exec.Cmd) { cmd.Args, cmd.Dir = append(cmd.Args[:2], m.args...), m.dir })
}

func (m *machine) start(name, dataDir string, prepare func(*exec.Cmd)) {
	m.c.Helper()
	m.Agent = agenttest.Launch(m.c, agenttest.Options{
		Name: name, DataDir: dataDir, Token: m.c.token, Launch: prepare,
		Host: cmp.Or[agenttest.Host](m.launcher, m.host), Addr: m.host.IP, Client: "127.0.0.1",
	})
}

func (m *machine) setJoinToken(token string) {
	m.c.Helper()
	agenttest.Check(m.c, os.WriteFile(m.tokenFile, []byte(token), 0o600))
}

// consul runs a command with the management token.
func (m *machine) consul(args ...string) (stdout string, err error) {
	return m.run([]string{"CONSUL_HTTP_TOKEN=" + m.c.token}, "consul", args...)
}

// run runs a program on the machine. Its error includes all output.
func (m *machine) run(env []string, program string, args ...string) (stdout string, err error) {
	ctx, cancel := context.WithTimeout(m.c.Context(), 2*agenttest.Patience)
	defer cancel()
	var out, errs strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}, env...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = m.dir, &out, &errs, agenttest.Patience
	if err = m.host.Start(cmd); err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(cmd.Args, " "), err, &out, &errs)
	}
	return out.String(), err
}

// read returns a file of the data directory.
func (m *machine) read(name string) string {
	m.c.Helper()
	text, err := os.ReadFile(filepath.Join(m.DataDir, name))
	agenttest.Check(m.c, err)
	return string(text)
}

// credentials holds the fields of secure/credentials.json that the tests use.
type credentials struct {
	Secret, Cert, Key, CAKey, AgentToken, DNSToken string
	Roots, GossipKeys                              []string
}

func (m *machine) credentials() (saved credentials) {
	m.c.Helper()
	agenttest.Check(m.c, json.Unmarshal([]byte(m.read("secure/credentials.json")), &saved))
	return saved
}

// awaitWorking waits until the agent forwards writes, resolves names, is alive in the catalog, and has synced its node with its own token.
func (m *machine) awaitWorking() {
	m.c.Helper()
	m.AwaitOutput("Consul agent running!")
	agenttest.Retry(m.c, m.Name+" does not work", func() error {
		if _, err := m.Manager().KV().Put(&api.KVPair{Key: "works/" + m.Name}, nil); err != nil {
			return err
		}
		checks, _, err := m.Manager().Health().Node(m.Name, nil)
		checks = slices.DeleteFunc(checks, func(c *api.HealthCheck) bool { return c.ServiceID != "" }) // a sidecar may not run yet
		if err != nil || len(checks) == 0 || checks.AggregatedStatus() != api.HealthPassing {
			return errors.Join(err, errors.New("it is not healthy in the catalog"))
		}
		node, _, err := m.Manager().Catalog().Node(m.Name, nil)
		if err != nil || node == nil || node.Node.TaggedAddresses["lan"] != m.Addr {
			return errors.Join(err, errors.New("it has not synced its node"))
		}
		return m.resolve("consul.service.consul.")
	})
}

// resolve returns an error unless the agent's DNS server has an address for a name.
func (m *machine) resolve(name string) error {
	_, err := m.addresses(name)
	return err
}

func (m *machine) addresses(name string) (all []string, err error) {
	conn, err := m.Dial(m.c.Context(), "udp", m.DNSAddr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := &dns.Client{Timeout: agenttest.Patience / 4}
	reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1400, false), &dns.Conn{Conn: conn})
	if err != nil {
		return nil, err
	}
	if len(reply.Answer) == 0 {
		return nil, fmt.Errorf("no address for %s: %s", name, dns.RcodeToString[reply.Rcode])
	}
	for _, rr := range reply.Answer {
		all = append(all, dns.Field(rr, 1))
	}
	return all, nil
}
