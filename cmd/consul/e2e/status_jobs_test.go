package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// jobThreshold is how long a job must fail before the status reports it.
const jobThreshold = 30 * time.Second

// awaitStatusText waits until `consul status` exits with a code and prints all of some strings.
func awaitStatusText(t *testing.T, a *agenttest.Agent, code int, texts ...string) (output string) {
	t.Helper()
	agenttest.Retry(t, fmt.Sprintf("a status with %q", texts), func() error {
		var got int
		output, _, got = a.Consul("status")
		if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(output, text) }) {
			return fmt.Errorf("exit code %d:\n%s", got, output)
		}
		return nil
	})
	return output
}

// expectOnlyCauses fails if the status shows any other cause during a period.
func expectOnlyCauses(t *testing.T, a *agenttest.Agent, period time.Duration, allowed ...statusrpc.Cause) {
	t.Helper()
	for range period / time.Second {
		var status statusrpc.Status
		_, err := a.Client().Raw().Query("/v1/operator/status", &status, nil)
		agenttest.Check(t, err)
		for _, p := range status.Problems {
			if !slices.Contains(allowed, p.Cause) {
				t.Fatalf("unexpected problem: %+v", p)
			}
		}
		realtime.Sleep(time.Second) // the sampling rate
	}
}

func TestStatusOfFailingJob(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := agenttest.Start(t, agenttest.Options{Args: agenttest.Bootstrap("-hcl", `raft_snapshot_interval = "200ms", raft_snapshot_threshold = 1`)})
	a.AwaitLeader()
	dir := filepath.Join(a.DataDir, "raft", "snapshots")
	a.Pause() // it would create the directory again
	agenttest.Check(t, os.Rename(dir, dir+".moved"))
	agenttest.Check(t, os.WriteFile(dir, nil, 0o600))
	a.Resume()
	_, err := a.Client().KV().Put(&api.KVPair{Key: "k"}, nil)
	agenttest.Check(t, err)
	realtime.Sleep(jobThreshold) // the fault's duration
	awaitStatusText(t, a, 1, "[job-failing]", "raft (write a snapshot)", "not a directory")
	agenttest.Check(t, os.Remove(dir))
	awaitStatusText(t, a, 0, "No problems.")
}

func TestStatusOfInvalidChain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{})
	a.WriteConfig(t,
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "old", Protocol: "tcp"},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "billing", Failover: map[string]api.ServiceResolverFailover{"*": {Service: "old"}}},
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}})
	awaitStatusText(t, a, 1, "[discovery-chain-invalid]", "billing")
	a.WriteConfig(t, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "old", Protocol: "http"})
	awaitStatusText(t, a, 0, "No problems.")
}

func TestStatusAdvice(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first := agenttest.Start(t, agenttest.Options{Args: agenttest.Bootstrap()})
	alone := awaitStatusText(t, first, 0, "No problems.")
	if strings.Contains(alone, "ADVICE") {
		t.Errorf("a single server needs bootstrap mode:\n%s", alone)
	}
	for i, flag := range []string{"-server", "-server", `-hcl=reconnect_timeout = "1h"`} {
		agenttest.Start(t, agenttest.Options{Name: fmt.Sprint("n", i), Args: []string{flag, "-retry-join", first.LANAddr}})
	}
	awaitStatusText(t, first, 0, "ADVICE", "remove -bootstrap", "n2, reconnect_timeout", "No problems.")
}

// TestStatusStaysClean restarts every agent while a check fails and requests are rejected.
func TestStatusStaysClean(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1})
	client := c.Clients[0]
	check := &api.AgentServiceCheck{TCP: fmt.Sprint("127.0.0.1:", agenttest.FreePort(t)), Interval: "1s"}
	agenttest.Check(t, client.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "down", Check: check}))
	busyMachine := []statusrpc.Cause{condition.DiskSlow, condition.ElectionsFrequent, condition.Incomplete}
	stopped := []statusrpc.Cause{condition.ServerFailed, condition.ServerUnhealthy, condition.NoFailureTolerance, condition.NoLeader}
	for _, a := range c.Agents() {
		a.Terminate()
		a.Wait()
		a.Restart()
		expectOnlyCauses(t, c.Others(a)[0], 3*time.Second, slices.Concat(busyMachine, stopped)...)
		agenttest.AwaitVoters(c.Servers...)
		awaitStatusText(t, client, 0, "1 of 2 down")
	}
	for range 4 {
		for _, route := range []string{"catalog/register", "agent/service/register", "config", "session/create"} {
			_, err := client.Client().Raw().Write("/v1/"+route, map[string]string{"Node": "unknown"}, nil, nil)
			if err == nil {
				t.Fatalf("%s accepted an invalid request", route)
			}
		}
		expectOnlyCauses(t, client, jobThreshold/3, busyMachine...)
	}
}

func TestOutdatedWANJoinListInFederation(t *testing.T) {
	t.Parallel()
	retired := fmt.Sprint("127.0.0.1:", agenttest.FreePort(t))
	a := agenttest.StartServer(t, agenttest.Options{Args: []string{"-retry-join-wan", retired, "-retry-interval-wan", "1s"}})
	reported := func() bool {
		out, _, _ := a.Consul("status")
		return strings.Contains(out, "join the WAN pool")
	}
	realtime.Sleep(25 * time.Second) // a job must fail for 30 s, and each poll starts a process
	a.Await("report the failing join", reported)
	agenttest.StartServer(t, agenttest.Options{Name: "far", Args: []string{"-datacenter", "dc2", "-retry-join-wan", a.WANAddr}})
	a.Await("clear the entry", func() bool { return !reported() })
}
