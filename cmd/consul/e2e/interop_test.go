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

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestInterop joins a client agent of Consul to our server, and our client agent to a server of Consul.
// docs/design/formats.md has more results.
func TestInterop(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	tests := []struct {
		name                    string
		theirServer, theirAgent bool
		first                   int
	}{
		{"their_client_at_our_server", false, true, 91},
		{"our_client_at_their_server", true, false, 93},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := agenttest.StartCluster(t, agenttest.Spec{Servers: 1, Options: agenttest.Options{Addr: loopback(tt.first), Binary: interopBinary(tt.theirServer)}})
			server, client := c.Leader(), c.AddClient(interopBinary(tt.theirAgent))
			if tt.theirAgent {
				interopStreams(t, server, client)
			}
			interop(t, server, client)
		})
	}
}

// interopBinary returns Options.Binary for an agent of Consul, if theirs is set, or of ours.
func interopBinary(theirs bool) string {
	if theirs {
		return *agenttest.ConsulBinary
	}
	return ""
}

// interopStreams sends blocking queries for a service through the client agent while the service changes, while a
// snapshot is restored, and while the server restarts. By default, Consul's client agents use gRPC on port 8300 for
// them.
func interopStreams(t *testing.T, server, client *agenttest.Agent) {
	through := client.Client()
	register := func(node string) {
		_, err := server.Client().Catalog().Register(&api.CatalogRegistration{
			Node: node, Address: "192.0.2.1", Service: &api.AgentService{Service: "streamed", Port: 80, Meta: map[string]string{"of": node}},
			Check: &api.AgentCheck{Node: node, CheckID: "c", ServiceID: "streamed", Status: api.HealthPassing},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	var index uint64
	streamed := func(opts api.QueryOptions) (nodes []string) {
		found, meta, err := through.Health().Service("streamed", "", true, &opts)
		if err != nil {
			t.Error(err)
			return nil
		}
		if meta.QueryBackend != "streaming" {
			t.Errorf("the answer is from the backend %q", meta.QueryBackend)
		}
		for _, f := range found {
			if f.Service.Meta["of"] != f.Node.Node || len(f.Checks) != 1 || f.Service.Weights.Passing != 1 {
				t.Errorf("found %+v, %+v", f.Node, f.Service)
			}
			nodes = append(nodes, f.Node.Node)
		}
		index = meta.LastIndex
		return nodes
	}
	// after returns the result of a blocking query that waits while do runs.
	after := func(do func()) []string {
		got := make(chan []string, 1)
		go func() { got <- streamed(api.QueryOptions{WaitIndex: index, WaitTime: time.Minute}) }()
		do()
		return <-got
	}
	expect := func(what string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	server.Await("serve a subscription", func() bool {
		_, meta, err := through.Health().Service("streamed", "", true, &api.QueryOptions{UseCache: true})
		return err == nil && meta.QueryBackend == "streaming"
	})
	register("a")
	server.Await("stream the first instance", func() bool { return len(streamed(api.QueryOptions{UseCache: true})) == 1 })
	expect("a blocking query with an old index", streamed(api.QueryOptions{WaitIndex: 1}), "a")
	archive, _, err := server.Client().Snapshot().Save(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	expect("after a registration", after(func() { register("b") }), "a", "b")
	expect("after a restore", after(func() {
		if err := server.Client().Snapshot().Restore(nil, archive); err != nil {
			t.Error(err)
		}
	}), "a")
	// Unlike ours, Consul's client agent notices only at its next full sync that a server has forgotten it.
	server.Await("save the client agent's address", func() bool {
		peers, _ := os.ReadFile(filepath.Join(server.DataDir, "serf", "local.snapshot"))
		return strings.Contains(string(peers), "alive: "+client.Name+" ")
	})
	server.Restart()
	server.AwaitLeader()
	expect("from the cache", streamed(api.QueryOptions{UseCache: true}), "a")
	register("c")
	server.Await("stream the instance that was registered after the restart", func() bool {
		return slices.Equal(streamed(api.QueryOptions{UseCache: true}), []string{"a", "c"})
	})
	expect("after another registration", after(func() { register("b") }), "a", "b", "c")
}

// interop uses the server through the client agent, as an application does.
func interop(t *testing.T, server, client *agenttest.Agent) {
	at, through := server.Client(), client.Client()
	server.Await("have the client agent's node in the catalog", func() bool {
		node, _, err := at.Catalog().Node(client.Name, nil)
		return err == nil && node != nil
	})
	err := through.Agent().ServiceRegister(&api.AgentServiceRegistration{
		Name: "web", Port: 80, Tags: []string{"a"}, Check: &api.AgentServiceCheck{TTL: "1h", Status: "critical"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := through.Agent().UpdateTTL("service:web", "all is well", api.HealthPassing); err != nil {
		t.Fatal(err)
	}
	for _, a := range []*api.Client{at, through} {
		server.Await("see the service pass", func() bool {
			found, _, err := a.Health().Service("web", "a", true, nil)
			return err == nil && len(found) == 1 && found[0].Node.Node == client.Name
		})
	}
	if _, meta, err := through.Health().Service("web", "", true, &api.QueryOptions{WaitIndex: 1}); err != nil || meta.LastIndex < 2 {
		t.Errorf("a blocking query: %+v, %v", meta, err)
	}
	if _, err := through.KV().Put(&api.KVPair{Key: "k", Value: []byte("v")}, nil); err != nil {
		t.Error(err)
	}
	if pair, _, err := at.KV().Get("k", nil); err != nil || pair == nil || string(pair.Value) != "v" {
		t.Errorf("k = %v, %v", pair, err)
	}
	if id, _, err := through.Session().Create(nil, nil); err != nil || id == "" {
		t.Errorf("session %q, %v", id, err)
	}
	proxies := &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"a": "b"}}
	if _, _, err := through.ConfigEntries().Set(proxies, nil); err != nil {
		t.Error(err)
	}
	for _, a := range []*api.Client{at, through} {
		all, _, err := a.ConfigEntries().List(api.ProxyDefaults, nil)
		if err != nil || len(all) != 1 || all[0].(*api.ProxyConfigEntry).Config["a"] != "b" {
			t.Errorf("config entries %+v, %v", all, err)
		}
	}
	for from, fire := range map[string]*api.Client{server.Name: at, client.Name: through} {
		if _, _, err := fire.Event().Fire(&api.UserEvent{Name: "from-" + from, Payload: []byte("p")}, nil); err != nil {
			t.Errorf("fire from %s: %v", from, err)
		}
		for _, receiver := range []*api.Client{at, through} {
			server.Await("receive the event from "+from, func() bool {
				events, _, err := receiver.Event().List("from-"+from, nil)
				return err == nil && len(events) == 1 && string(events[0].Payload) == "p"
			})
		}
	}
	if dcs, err := through.Catalog().Datacenters(); err != nil || !slices.Equal(dcs, []string{"dc1"}) {
		t.Errorf("datacenters %v, %v", dcs, err)
	}
	tags := func(a *api.Client) string {
		members, _ := a.Agent().Members(false)
		slices.SortFunc(members, func(x, y *api.AgentMember) int { return strings.Compare(x.Name, y.Name) })
		var all []string
		for _, m := range members {
			all = append(all, fmt.Sprint(m.Name, m.Status, m.Tags))
		}
		return strings.Join(all, "\n")
	}
	if here, there := tags(through), tags(at); here != there {
		t.Errorf("the client agent sees\n%s\nand the server\n%s", here, there)
	}
	client.Interrupt()
	server.Await("have deregistered the node", func() bool {
		node, _, err := at.Catalog().Node(client.Name, nil)
		return err == nil && node == nil
	})
	server.Await("see that the client agent has left", func() bool {
		return strings.Contains(tags(at), fmt.Sprintf("%s%d map", client.Name, agenttest.Left))
	})
}
