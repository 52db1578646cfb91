package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestSecureLeaderWithPreviousRelease(t *testing.T) {
	if *previous == "" {
		t.Skip("needs the previous release: run `make upgrade`, or pass -previous PATH")
	}
	testSecureLeader(t, *previous)
}

func TestInteropSecureLeader(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs Consul: run `make mixed CONSUL=PATH`")
	}
	testSecureLeader(t, *agenttest.ConsulBinary)
}

// testSecureLeader replicates every kind of credential record to a server that does not know them.
func testSecureLeader(t *testing.T, binary string) {
	m := adoptOneServer(t, binary)
	kept, removed := m.join("Web-1.Example.COM"), m.join("DB.example")
	replaced, revoked := m.agentToken(kept), m.agentToken(removed)
	m.consul(m.secure, "snapshot", "save", "backup.snap")

	self, _, err := kept.Client().ACL().TokenReadSelf(&api.QueryOptions{Token: replaced})
	agenttest.Check(t, err)
	m.consul(m.secure, "acl", "token", "delete", "-accessor-id", self.AccessorID)
	kept.Await("get a new token", func() bool { return m.agentToken(kept) != replaced })
	m.consul(m.secure, "credentials", "rotate-ca", "-detach") // stalls, because the old server has not enrolled
	m.secure.AwaitOutput("starting a rotation")
	removed.Kill()
	m.consul(m.secure, "credentials", "remove", "-detach", removed.Name)
	tokens := map[string]bool{m.agentToken(kept): true, replaced: false, revoked: false}
	m.checkOldServer("after the writes", tokens)

	m.consul(m.secure, "snapshot", "restore", "backup.snap")
	m.checkOldServer("after the restore", tokens)
	m.old.Replace(binary) // it loads the snapshot that the check has made it take
	lead(t, m.old, m.secure, m.old)
	m.consul(kept, "kv", "put", "written", "by the old leader")
	m.checkOldServer("as the leader", tokens)

	lead(t, m.secure, m.secure, m.old)
	m.join("Last.One")
	m.checkOldServer("after its term", tokens)
}

// mixedServers is a cluster that was secured by hand, in which only one of two servers has been restarted with secure = true.
type mixedServers struct {
	*testing.T
	dir         string
	secure, old *agenttest.Agent
}

func adoptOneServer(t *testing.T, binary string) *mixedServers {
	m := &mixedServers{T: t, dir: t.TempDir()}
	m.consul(nil, "tls", "ca", "create")
	m.consul(nil, "tls", "cert", "create", "-server")
	const byHand = `tls { internal_rpc {
		ca_file = "consul-agent-ca.pem", cert_file = "dc1-server-consul-0.pem", key_file = "dc1-server-consul-0-key.pem"
		verify_incoming = true, verify_outgoing = true, verify_server_hostname = true
	} }`
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 2,
		Options: agenttest.Options{
			Token: token, GRPC: true, Ports: agenttest.Ports{SerfWAN: -1}, Launch: func(cmd *exec.Cmd) { cmd.Dir = m.dir },
			Args: append(agenttest.ACLs(token, "agent"), "-encrypt", strings.TrimSpace(m.consul(nil, "keygen")), "-https-port", "-1",
				"-hcl", `autopilot { server_stabilization_time = "1s" }`, "-hcl", "performance { raft_multiplier = 1 }"),
		},
		Customize: func(i int, o *agenttest.Options) {
			if o.Args = append(o.Args, "-config-file", m.write(o.Name+".hcl", byHand)); i == 1 {
				o.Binary = binary
			}
		},
	})
	m.secure, m.old = c.Servers[0], c.Servers[1]
	m.secure.AwaitRegistered(2)
	m.write(m.secure.Name+".hcl", `secure = true
		agent_ca { cert_file = "consul-agent-ca.pem", key_file = "consul-agent-ca-key.pem" }`)
	m.secure.Replace(current)
	lead(t, m.secure, m.secure, m.old)
	m.secure.Await("enroll", func() bool { return m.agentToken(m.secure) != "" })
	return m
}

func (m *mixedServers) write(name, text string) (path string) {
	path = filepath.Join(m.dir, name)
	agenttest.Check(m, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// consul runs a command of this build, which must succeed. agent is nil if the command needs none.
func (m *mixedServers) consul(agent *agenttest.Agent, args ...string) string {
	m.Helper()
	var stderr strings.Builder
	cmd := exec.Command(current, args...)
	if cmd.Dir, cmd.Stderr = m.dir, &stderr; agent != nil {
		cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+agent.HTTPAddr, "CONSUL_HTTP_TOKEN="+token)
	}
	stdout, err := cmd.Output()
	if err != nil {
		m.Fatalf("consul %v: %v\n%s%s", args, err, stdout, &stderr)
	}
	return string(stdout)
}

func (m *mixedServers) join(name string) *agenttest.Agent {
	m.Helper()
	file := m.write(name+".token", m.consul(m.secure, "join-token", "create", "-uses=1"))
	a := agenttest.Start(m, agenttest.Options{Name: name, GRPC: true, Args: []string{"-join-token-file", file}})
	a.AwaitOutput("Synced node info")
	return a
}

func (m *mixedServers) agentToken(a *agenttest.Agent) string { return readCredentials(m, a).AgentToken }

// records makes a server take a snapshot, and returns its credential records by key.
func (m *mixedServers) records(server *agenttest.Agent) map[string]string {
	m.Helper()
	m.consul(server, "snapshot", "save", "-stale", "own.snap")
	records := map[string]string{}
	for line := range strings.Lines(m.consul(nil, "snapshot", "decode", "own.snap")) {
		var r struct{ Data struct{ Key, Value string } }
		if json.Unmarshal([]byte(line), &r) == nil && strings.HasPrefix(r.Data.Key, "secure/") {
			records[r.Data.Key] = r.Data.Value
		}
	}
	return records
}

var stateMachineProblem = regexp.MustCompile(`(?im)^.*\[(WARN|ERR|ERROR)\].*(fsm|log entry|unknown message type|failed to restore).*$`)

// checkOldServer waits until the old server is healthy and has the other server's records. tokens maps secrets to their validity.
func (m *mixedServers) checkOldServer(when string, tokens map[string]bool) {
	m.Helper()
	m.old.AwaitHealthy(2)
	var got map[string]string
	agenttest.Retry(m, when, func() error {
		if got = m.records(m.old); !maps.Equal(got, m.records(m.secure)) {
			return errors.New("the servers' records differ")
		}
		return nil
	})
	if !strings.Contains(got["secure/cluster"], `"distribute"`) || got["secure/node/web-1.example.com"] == "" || got["secure/node/db.example"] != "" {
		m.Errorf("%s: the rotation or the nodes have changed; the records are %q", when, slices.Sorted(maps.Keys(got)))
	}
	for secret, valid := range tokens {
		_, _, err := m.old.Client().Catalog().Nodes(&api.QueryOptions{Token: secret, AllowStale: true})
		if valid && err != nil || !valid && !strings.Contains(fmt.Sprint(err), "ACL not found") {
			m.Errorf("%s: token %s: %v; want valid: %t", when, secret, err, valid)
		}
	}
	if line := stateMachineProblem.FindString(m.old.Output()); line != "" {
		m.Errorf("%s: the old server logged: %s", when, line)
	}
}
