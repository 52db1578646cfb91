package platforms

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestLargeNumbers writes 4294967295 on a 64-bit leader. A 32-bit agent must limit the number, and keep the data around it.
func TestLargeNumbers(t *testing.T) {
	t.Parallel()
	o, want := agenttest.Options{Name: "leader", Args: agenttest.Bootstrap(), Binary: *binary64, DataDir: tempDir(t)}, "2147483647"
	if *binary64 == "" {
		o.Binary, o.Launch, want = *agenttest.Binary, launch, "4294967295"
	}
	leader := agenttest.Start(t, o)
	leader.AwaitRegistered(1)
	put(t, leader, "config", `{"Kind": "service-defaults", "Name": "web", "UpstreamConfig": {"Defaults": {"Limits": {"MaxConnections": 4294967295}}}}`)
	put(t, leader, "catalog/register", `{"Node": "external", "Address": "127.0.0.1",
		"Service": {"Service": "web", "Port": 80, "Weights": {"Passing": 4294967295, "Warning": 1}}}`)
	put(t, leader, "kv/last", `"applied"`)
	wantNumbers(t, leader, "4294967295")

	t.Run("client", func(t *testing.T) {
		a := start(t, agenttest.Options{Name: "client", Args: []string{"-retry-join", leader.LANAddr}})
		wantNumbers(t, a, want)
	})
	t.Run("write", func(t *testing.T) {
		a, file := startServer(t), filepath.Join(tempDir(t), "entry.hcl")
		put(t, a, "config", `{"Kind": "service-defaults", "Name": "api", "MaxInboundConnections": 4294967295}`)
		wantContains(t, get(t, a, "config/service-defaults/api"), `"MaxInboundConnections":`+want)

		agenttest.Check(t, os.WriteFile(file, []byte(`Kind = "service-defaults", Name = "db", MaxInboundConnections = 4294967295`), 0o600))
		consul(t, leader, "config", "write", file)
		wantContains(t, get(t, leader, "config/service-defaults/db"), `"MaxInboundConnections":`+want)
	})
	t.Run("configuration", func(t *testing.T) {
		a := start(t, agenttest.Options{Name: "large", Args: append(agenttest.Bootstrap(), "-hcl", "limits { rpc_max_burst = 4294967295 }")})
		wantContains(t, get(t, a, "agent/self"), `"RPCMaxBurst":`+want)
	})
	t.Run("restore", func(t *testing.T) {
		a, backup := startServer(t), filepath.Join(tempDir(t), "backup")
		consul(t, leader, "snapshot", "save", backup)
		consul(t, a, "snapshot", "restore", backup)
		wantNumbers(t, a, want)
	})
	t.Run("follower", func(t *testing.T) {
		a := start(t, agenttest.Options{Name: "follower", Args: []string{"-server", "-retry-join", leader.LANAddr}})
		last, _, err := leader.Client().KV().Get("last", nil)
		agenttest.Check(t, err)
		a.Await("replicate the last write", func() bool { return appliedIndex(t, a) >= last.ModifyIndex })
		leader.Kill() // so that no read can be forwarded
		wantNumbers(t, a, want)
	})
}

func appliedIndex(t *testing.T, a *agenttest.Agent) uint64 {
	t.Helper()
	var self struct {
		Stats struct {
			Raft struct {
				Applied uint64 `json:"applied_index,string"`
			}
		}
	}
	agenttest.Check(t, json.Unmarshal([]byte(get(t, a, "agent/self")), &self))
	return self.Stats.Raft.Applied
}

func put(t *testing.T, a *agenttest.Agent, path, body string) {
	t.Helper()
	_, err := a.Client().Raw().Write("/v1/"+path, json.RawMessage(body), nil, nil)
	if err != nil {
		t.Fatalf("PUT %s: %v", path, err)
	}
}

func wantNumbers(t *testing.T, a *agenttest.Agent, want string) {
	t.Helper()
	a.Await("have the last write", func() bool { return strings.Contains(get(t, a, "kv/last?raw&stale"), `"applied"`) })
	wantContains(t, get(t, a, "config/service-defaults?stale"), `"MaxConnections":`+want)
	wantContains(t, get(t, a, "health/service/web?stale"), `"Weights":{"Passing":1,`) // every server replaces an invalid weight
	wantContains(t, resolve(t, a, "udp", "web.service.consul.", dns.TypeSRV), " 80 external.node.dc1.consul.")
}
