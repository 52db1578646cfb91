package upgrade

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// appToken is the client agents' token. Unlike token, it exists only in the state.
const appToken = "0d5c1f6e-8a7b-4c1d-9e2f-3a4b5c6d7e8f"

// TestCutover follows the migration guide from one cluster of this project to another.
func TestCutover(t *testing.T) {
	tier.Long(t)
	t.Run("new_machines", func(t *testing.T) { startCutover(t, "", "", 100).toNewMachines("new-") })
	t.Run("old_names", func(t *testing.T) { startCutover(t, "", "", 100).toNewMachines("old-") })
	t.Run("same_machines", func(t *testing.T) { startCutover(t, "", "", 100).inPlace() })
}

// TestInteropCutover follows the migration guide from Consul, and back.
func TestInteropCutover(t *testing.T) {
	binary := consulBinary(t)
	t.Run("new_machines_and_back", func(t *testing.T) {
		c := startCutover(t, binary, binary, 100_000)
		c.toNewMachines("new-")
		c.backToConsul()
	})
	t.Run("same_machines", func(t *testing.T) { startCutover(t, binary, binary, 100_000).inPlace() })
	t.Run("old_names", func(t *testing.T) { startCutover(t, binary, "", 100).toNewMachines("old-") })
}

// cutover is a datacenter with ACLs, TLS, gossip encryption and a service mesh, whose servers are replaced under load.
type cutover struct {
	*deployment
	dir      string
	binary   string // of the first servers
	servers  []*agenttest.Agent
	clients  []*agenttest.Agent // the first one runs this project
	keys     int
	firstKey *api.KVPair
	root     string // of the mesh CA
	traffic  *cutoverLoad
}

func startCutover(t *testing.T, binary, secondClient string, keys int) *cutover {
	c := &cutover{deployment: &deployment{T: t, upstreams: map[string]string{}}, dir: t.TempDir(), binary: binary, keys: keys}
	c.ownCommand("tls", "ca", "create")
	c.ownCommand("tls", "cert", "create", "-server")
	c.ownCommand("tls", "cert", "create", "-client")
	c.servers = c.startServers("old-", binary)
	leader := agenttest.AwaitLeader(c.servers...)
	leader.AwaitRegistered(3)
	_, _, err := leader.Manager().ACL().TokenCreate(&api.ACLToken{SecretID: appToken, Policies: []*api.ACLLink{{Name: "global-management"}}}, nil)
	agenttest.Check(t, err)
	c.fill(leader.Manager())
	for i, binary := range []string{"", secondClient} {
		args := slices.Concat(c.agentArgs("client"), retryJoin(c.servers),
			[]string{"-hcl", fmt.Sprintf("acl { tokens { default = %q, agent = %[1]q } }", appToken)})
		c.clients = append(c.clients, agenttest.Start(t, agenttest.Options{Name: fmt.Sprint("client", i), Binary: binary, Token: appToken, GRPC: true, Args: args}))
	}
	c.startMesh()
	leader.AwaitHealthy(3)
	c.traffic = startCutoverLoad(c)
	return c
}

func retryJoin(servers []*agenttest.Agent) []string {
	return (&agenttest.Cluster{Servers: servers}).Join()
}

func (c *cutover) agentArgs(role string) []string {
	return []string{"-encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", "-hcl", fmt.Sprintf(`
		connect { enabled = true }
		acl { enabled = true, default_policy = "deny" }
		tls { internal_rpc {
			ca_file = "%[1]s/consul-agent-ca.pem", cert_file = "%[1]s/dc1-%[2]s-consul-0.pem", key_file = "%[1]s/dc1-%[2]s-consul-0-key.pem"
			verify_incoming = true, verify_outgoing = true, verify_server_hostname = true
		} }`, c.dir, role)}
}

func (c *cutover) serverArgs(more ...string) []string {
	return slices.Concat(c.agentArgs("server"), agenttest.ACLs(token, "default", "agent"), more)
}

func (c *cutover) startServers(prefix, binary string, args ...string) []*agenttest.Agent {
	options := agenttest.Options{Name: prefix, Binary: binary, Token: token, Args: c.serverArgs(args...)}
	return agenttest.StartCluster(c, agenttest.Spec{Servers: 3, Options: options}).Servers
}

func (c *cutover) fill(client *api.Client) {
	for n := 0; n < c.keys; {
		var ops api.TxnOps
		for ; n < c.keys && len(ops) < 64; n++ {
			ops = append(ops, &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: fmt.Sprint("data/", n), Value: fmt.Appendf(nil, "%0100d", n)}})
		}
		if ok, _, _, err := client.Txn().Txn(ops, nil); !ok {
			c.Fatalf("write the keys: %v", err)
		}
	}
	var err error
	c.firstKey, _, err = client.KV().Get("data/0", nil)
	agenttest.Check(c, err)
}

func (c *cutover) startMesh() {
	client, port := c.clients[0], agenttest.FreePort(c)
	dc := &datacenter{client: client, proxies: map[string]*exec.Cmd{}}
	c.await("register shop", func() error {
		return client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "shop", Address: shopAddress})
	})
	c.upstreams[allowed] = meshtest.At(port)
	c.startSidecar(dc, "", "db", meshtest.Serve(c, serveDatabase))
	c.startSidecar(dc, "", allowed, 0, api.Upstream{DestinationName: "db", LocalBindPort: port})
	client.WriteConfig(c, &api.ServiceIntentionsConfigEntry{
		Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{Name: allowed, Action: api.IntentionActionAllow}},
	})
	c.await("call db", func() error { return c.callDatabase(allowed) })
	roots, _, err := client.Client().Connect().CARoots(nil)
	agenttest.Check(c, err)
	c.root = roots.ActiveRootID
}

// command returns a command of this project's binary, whatever the agents run.
func (c *cutover) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.Context(), "consul", args...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "CONSUL_HTTP_TOKEN="+token)
	return cmd
}

func (c *cutover) ownCommand(args ...string) {
	c.Helper()
	if output, err := c.command(args...).CombinedOutput(); err != nil {
		c.Fatalf("consul %v: %v\n%s", args, err, output)
	}
}

// fence saves the final snapshot, and stops all servers.
func (c *cutover) fence() {
	leader := agenttest.AwaitLeader(c.servers...)
	cmd := c.command("snapshot", "save", "-final", "-http-addr", leader.HTTPAddr, "final.snap")
	pipe, err := cmd.StdoutPipe()
	agenttest.Check(c, err)
	cmd.Stderr = cmd.Stdout
	agenttest.Check(c, cmd.Start())
	output := bufio.NewReader(pipe)
	if prompt, _ := output.ReadString('\n'); !strings.Contains(prompt, "Now stop") {
		c.Fatalf("snapshot save -final: %s", prompt)
	}
	began := time.Now()
	for _, s := range c.servers {
		if s != leader {
			s.Terminate()
		}
	}
	if prompt, _ := output.ReadString('\n'); !strings.Contains(prompt, "Now stop this server") {
		c.Fatalf("snapshot save -final: %s", prompt)
	}
	leader.Terminate()
	result, _ := io.ReadAll(output)
	if err := cmd.Wait(); err != nil {
		c.Fatalf("snapshot save -final: %v\n%s", err, result)
	}
	for _, s := range c.servers {
		s.Wait()
	}
	c.Logf("fenced after %v: %s", time.Since(began), result)
}

func (c *cutover) join(server *agenttest.Agent) {
	c.ownCommand("join", "-http-addr", server.HTTPAddr, c.clients[0].LANAddr, c.clients[1].LANAddr)
}

func (c *cutover) restore(server *agenttest.Agent) {
	began := time.Now()
	c.ownCommand("snapshot", "restore", "-http-addr", server.HTTPAddr, "final.snap")
	c.Logf("restored in %v", time.Since(began))
}

func (c *cutover) toNewMachines(namePrefix string) {
	next := c.startServers(namePrefix, "", "-await-restore")
	next[0].AwaitHealthy(3)
	c.traffic.read(next[0])
	c.fence()
	c.join(next[0])
	c.restore(next[0])
	c.ownCommand("snapshot", "activate", "-http-addr", next[0].HTTPAddr)
	c.verify("to new machines", next)
}

func (c *cutover) inPlace() {
	c.traffic.read(c.servers[0])
	c.fence()
	var next []*agenttest.Agent
	for _, s := range c.servers {
		agenttest.Check(c, os.Rename(filepath.Join(s.DataDir, "raft"), filepath.Join(s.DataDir, "raft.before")))
		ports := s.Ports
		ports.RPC = 0
		args := append(c.serverArgs("-server", "-bootstrap-expect=3", "-await-restore"), retryJoin(c.servers)...)
		next = append(next, agenttest.Launch(c, agenttest.Options{Name: s.Name, DataDir: s.DataDir, Ports: ports, Token: token, Args: args}))
	}
	next[0].AwaitHealthy(3)
	c.restore(next[0])
	c.ownCommand("snapshot", "activate", "-http-addr", next[0].HTTPAddr)
	c.verify("on the same machines", next)
}

// backToConsul restores before it joins, because Consul's servers would answer from their empty state. Their leader deregisters
// missing nodes once a minute, counted from its election.
func (c *cutover) backToConsul() {
	next := c.startServers("back-", c.binary)
	next[0].AwaitHealthy(3)
	next[0].AwaitRegistered(3)
	c.fence()
	c.ownCommand("operator", "raft", "transfer-leader", "-http-addr", next[0].HTTPAddr)
	agenttest.AwaitLeader(next...)
	c.restore(next[0])
	for _, s := range next {
		s.Await("have the snapshot", func() bool {
			key, _, _ := s.Client().KV().Get(c.firstKey.Key, &api.QueryOptions{AllowStale: true, Token: appToken})
			return key != nil
		})
	}
	c.join(next[0])
	c.verify("back to Consul", next)
}

// verify checks the state on the new servers, once each part of the load has reached them.
func (c *cutover) verify(stage string, next []*agenttest.Agent) {
	c.servers = next
	c.traffic.awaitProgress()
	client := c.clients[0].Client()
	for _, a := range next {
		acknowledged := c.traffic.acknowledged()
		c.await("the acknowledged writes at "+a.Name, func() error { return hasKeys(a.Manager(), acknowledged) })
	}
	keys, _, err := client.KV().Keys("data/", "", nil)
	if err != nil || len(keys) != c.keys {
		c.Errorf("%d keys, want %d: %v", len(keys), c.keys, err)
	}
	if key, _, err := client.KV().Get(c.firstKey.Key, nil); err != nil || key == nil || key.ModifyIndex != c.firstKey.ModifyIndex {
		c.Errorf("the first key is %+v, want %+v: %v", key, c.firstKey, err)
	}
	if roots, _, err := next[0].Manager().Connect().CARoots(nil); err != nil || roots.ActiveRootID != c.root {
		c.Errorf("the mesh CA's roots are %+v, want %s: %v", roots, c.root, err)
	}
	c.checks++
	c.datacenters = []*datacenter{{client: c.clients[0]}}
	c.await("issue a certificate", func() error { return c.issueCertificate(c.datacenters[0]) })
	c.traffic.awaitProgress()
	c.traffic.report(stage)
}
