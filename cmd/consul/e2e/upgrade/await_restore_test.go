package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// shortHold makes a request without a leader fail quickly.
var shortHold = []string{"-hcl", `performance { rpc_hold_timeout = "1s" }`}

// saveBackup returns the snapshot of a lost cluster with ACLs, in which a client agent holds a lock on the key k.
func saveBackup(t *testing.T) (path string) {
	s := agenttest.StartServer(t, agenttest.Options{Name: "lost", Token: appToken, Args: agenttest.ACLs(appToken, "default", "agent")})
	holder := agenttest.Start(t, agenttest.Options{Name: "holder", Args: retryJoin([]*agenttest.Agent{s})})
	var session string
	agenttest.Retry(t, "create a session", func() (err error) {
		session, _, err = s.Client().Session().Create(&api.SessionEntry{Node: holder.Name}, nil)
		return err
	})
	_, _, err := s.Client().KV().Acquire(&api.KVPair{Key: "k", Session: session}, nil)
	agenttest.Check(t, err)
	path = filepath.Join(t.TempDir(), "backup.snap")
	expectCommand(t, s, 0, "Saved", "snapshot", "save", path)
	s.Kill()
	holder.Kill()
	return path
}

func expectCommand(t *testing.T, a *agenttest.Agent, status int, text string, args ...string) {
	t.Helper()
	if stdout, stderr, got := a.Consul(args...); got != status || !strings.Contains(stdout+stderr, text) {
		t.Fatalf("consul %v at %s exited with %d, want %d and %q:\n%s%s", args, a.Name, got, status, text, stdout, stderr)
	}
}

// expectWaiting checks that an agent rejects a token from the snapshot as it would without a leader.
func expectWaiting(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	a.Await("report the wait", func() bool {
		stdout, _, _ := a.Consul("status", "-token", appToken)
		return strings.Contains(stdout, "until a snapshot is restored")
	})
	client := a.Client()
	read := func(o api.QueryOptions) func() error {
		return func() error { o.Token = appToken; _, _, err := client.KV().Get("k", &o); return err }
	}
	for name, request := range map[string]func() error{
		"read": read(api.QueryOptions{}), "stale read": read(api.QueryOptions{AllowStale: true}), "blocking read": read(api.QueryOptions{WaitIndex: 1 << 20}),
		"write":        func() error { _, err := client.KV().Put(&api.KVPair{Key: "k"}, nil); return err },
		"renewal":      func() error { _, err := client.Raw().Write("/v1/session/renew/"+token, nil, nil, nil); return err },
		"backup":       func() error { _, _, err := client.Snapshot().Save(nil); return err },
		"stale backup": func() error { _, _, err := client.Snapshot().Save(&api.QueryOptions{AllowStale: true}); return err },
	} {
		if err := request(); err == nil || !strings.Contains(err.Error(), "No cluster leader") {
			t.Errorf("%s at %s: %v", name, a.Name, err)
		}
	}
	if leader, err := client.Status().Leader(); leader != "" || err != nil {
		t.Errorf("%s reports the leader %q: %v", a.Name, leader, err)
	}
	if err := resolveShop(a.DNSAddr); err == nil || errors.Is(err, errWrongAnswer) {
		t.Errorf("DNS at %s: %v", a.Name, err)
	}
}

func awaitLock(a *agenttest.Agent) {
	a.Await("have the lock", func() bool {
		pair, _, err := a.Client().KV().Get("k", &api.QueryOptions{Token: appToken})
		return err == nil && pair != nil && pair.Session != ""
	})
}

// TestAwaitRestore has the flag on one of three servers.
func TestAwaitRestore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	backup := saveBackup(t)
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 3, Clients: 1,
		Options: agenttest.Options{Args: slices.Concat(shortHold, []string{"-hcl", `acl { enabled = true, default_policy = "deny" }`})},
		Customize: func(i int, o *agenttest.Options) {
			if i == 2 {
				o.Args = append(o.Args, "-await-restore")
			}
		},
	})
	first := c.Servers[0]
	for _, a := range []*agenttest.Agent{first, c.Servers[2], c.Clients[0]} {
		expectWaiting(t, a)
	}
	var management *api.ACLToken
	agenttest.Retry(t, "bootstrap the ACLs", func() (err error) {
		management, _, err = first.Client().ACL().Bootstrap()
		return err
	})
	first.SetManagementToken(management.SecretID)

	c.Servers[2].Kill() // the others no longer see the flag
	first.Restart()
	c.Servers[1].Restart()
	first.Await("elect a leader", func() bool { _, err := first.Manager().Operator().AutopilotState(nil); return err == nil })
	expectWaiting(t, first)

	whole, err := os.ReadFile(backup)
	agenttest.Check(t, err)
	if err := first.Manager().Snapshot().Restore(nil, strings.NewReader(string(whole[:len(whole)/2]))); err == nil {
		t.Error("half a snapshot was restored")
	}
	expectCommand(t, first, 1, "do not work before the restore", "snapshot", "restore", "-token", appToken, backup)
	expectCommand(t, first, 1, "No cluster leader", "snapshot", "activate", "-token", management.SecretID)
	for _, a := range []*agenttest.Agent{first, c.Servers[1], c.Clients[0]} {
		expectCommand(t, a, 0, "+ KVS k", "snapshot", "restore", "-dry-run", "-token", management.SecretID, backup)
	}
	expectCommand(t, first, 0, "have not checked your token", "snapshot", "restore", "-dry-run", "-token", appToken, backup)
	expectWaiting(t, first)

	agenttest.Retry(t, "restore", func() error { return first.Manager().Snapshot().Restore(nil, strings.NewReader(string(whole))) })
	c.Servers[2].Restart()
	for _, a := range c.Agents() {
		awaitLock(a)
	}
}

// TestAwaitRestoreSparesMissingNodes checks that the leader and its successor give the snapshot's client agents time to join.
func TestAwaitRestoreSparesMissingNodes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	backup := saveBackup(t)
	s := agenttest.Start(t, agenttest.Options{Token: token, Args: agenttest.Bootstrap(append(agenttest.ACLs(token), "-await-restore")...)})
	next := agenttest.Start(t, agenttest.Options{
		Name: "next", Token: token, Args: slices.Concat(retryJoin([]*agenttest.Agent{s}), agenttest.ACLs(token), []string{"-server"}),
	})
	agenttest.AwaitVoters(s, next)
	expectCommand(t, s, 0, "Restored", "snapshot", "restore", "-token", token, backup)
	awaitReconciled := func(leader *agenttest.Agent) {
		leader.Await("mark the lost server as failed", func() bool { // nodes are reconciled in the order of their names
			checks, _, err := leader.Manager().Health().Node("lost", nil)
			return err == nil && checks.AggregatedStatus() == api.HealthCritical
		})
		awaitLock(leader)
	}
	awaitReconciled(s)

	_, err := s.Manager().Catalog().Register(&api.CatalogRegistration{ // so that the next leader has to mark it again
		Node: "lost", SkipNodeUpdate: true, Check: &api.AgentCheck{CheckID: "serfHealth", Name: "Serf Health Status", Status: api.HealthPassing},
	}, nil)
	agenttest.Check(t, err)
	agenttest.Retry(t, "transfer the leadership", func() error { _, err := s.Manager().Operator().RaftLeaderTransfer("", nil); return err })
	next.AwaitOutput("cluster leadership acquired")
	awaitReconciled(next)
}

// TestAwaitRestoreNeverHidesData leaves the flag in the configuration of servers whose cluster has data.
func TestAwaitRestoreNeverHidesData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := agenttest.StartServer(t, agenttest.Options{Name: "first"})
	expectCommand(t, first, 0, "Success", "kv", "put", "k", "v")
	first.Terminate()
	first.Wait()
	first = agenttest.StartServer(t, agenttest.Options{Name: first.Name, DataDir: first.DataDir, Ports: first.Ports, Args: []string{"-await-restore"}})
	added := agenttest.Start(t, agenttest.Options{Name: "added", Args: append(retryJoin([]*agenttest.Agent{first}), "-server", "-await-restore")})
	agenttest.AwaitVoters(first, added)
	added.Restart()
	first.Restart()
	for _, s := range []*agenttest.Agent{first, added} {
		s.AwaitRegistered(2)
		agenttest.Retry(t, "write at "+s.Name, func() error { _, err := s.Client().KV().Put(&api.KVPair{Key: s.Name}, nil); return err })
		expectCommand(t, s, 0, "v", "kv", "get", "-stale", "k")
	}
}
