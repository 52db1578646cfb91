package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/statuswatch"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// statusHook is the webhook of a status watch.
type statusHook struct {
	url string

	mu       sync.Mutex
	events   []statuswatch.Event
	failing  bool
	rejected int
}

func newStatusHook(t *testing.T) *statusHook {
	h := new(statusHook)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var events []statuswatch.Event
		if err := json.NewDecoder(r.Body).Decode(&events); err != nil {
			t.Error(err)
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.failing {
			h.rejected++
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		h.events = append(h.events, events...)
	}))
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

// args returns an agent's arguments for a watch with more parameters.
func (h *statusHook) args(more string) []string {
	return []string{"-hcl", fmt.Sprintf(`watches = [{ type = "status", %s, handler_type = "http", http_handler_config { path = %q } }]`, more, h.url)}
}

// await waits until the webhook has accepted exactly these events, ignoring some causes. It returns the last one.
func (h *statusHook) await(t *testing.T, ignore string, want ...string) (last statuswatch.Event) {
	t.Helper()
	agenttest.Retry(t, fmt.Sprintf("the events %q", want), func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		var got []string
		for _, e := range h.events {
			if string(e.Cause) != ignore {
				got, last = append(got, strings.TrimSpace(fmt.Sprint(e.Change, " ", e.Cause, " ", e.Name()))), e
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	return last
}

func minInstances(service, n string) *api.ServiceConfigEntry {
	return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: service, Meta: map[string]string{"min-instances": n}}
}

func TestStatusWatch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const hold = 20 * time.Second
	hook := newStatusHook(t)
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 2, Customize: func(i int, o *agenttest.Options) {
		if i == 3 {
			o.Args = append(o.Args, hook.args(fmt.Sprintf("for = %q", hold))...)
		}
	}})
	watcher, host := c.Clients[0], c.Clients[1]
	deploy := func(id string) {
		agenttest.Check(t, host.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", ID: id}))
	}
	deploy("web1")
	deploy("web2")
	watcher.WriteConfig(t, minInstances("web", "2"))
	awaitStatusText(t, watcher, 0, "No problems.")

	const seen = 3 * time.Second // longer than the watch's poll interval
	for _, id := range []string{"web1", "web2"} {
		agenttest.Check(t, host.Client().Agent().ServiceDeregister(id))
		awaitStatusText(t, watcher, 2, "[too-few-instances]", "web: 1 of 1 passing, but min-instances is 2")
		realtime.Sleep(seen) // the instance's restart
		deploy(id)
		awaitStatusText(t, watcher, 0, "No problems.")
		realtime.Sleep(seen) // the deployment's gate
	}

	leader := c.Leader()
	leader.Terminate()
	leader.Wait()
	realtime.Sleep(seen) // the server's downtime
	leader.Restart()
	awaitStatusText(t, watcher, 0, "No problems.")

	// Any alert for the steps above would arrive before this one.
	host.Interrupt()
	host.Wait()
	e := hook.await(t, "", "began too-few-instances web")
	if e.Datacenter != "dc1" || e.Detail != "no instance is registered, but min-instances is 2" || e.Remedy[0].Command != "consul health -datacenter=dc1 web" {
		t.Errorf("got %+v", e)
	}
	host.Restart()
	hook.await(t, "", "began too-few-instances web", "ended too-few-instances web")
}

// TestStatusWatchWithRejectedToken also checks that a watch keeps its open problems and undelivered events through a new token, a failed
// handler and a restart of its actor.
func TestStatusWatchWithRejectedToken(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const management, secret = "6b1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d4", "7c1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d5"
	const atStart = "no-leader"
	hook := newStatusHook(t)
	file := filepath.Join(t.TempDir(), "token")
	agenttest.Check(t, os.WriteFile(file, []byte("rejected"), 0o600))
	args := append(agenttest.ACLs(management, "agent", "default"), hook.args(fmt.Sprintf(`for = "6s", token_file = %q`, file))...)
	a := agenttest.StartServer(t, agenttest.Options{Token: management, Args: args})
	if e := hook.await(t, atStart, "began status-unreadable"); !strings.Contains(e.Detail, "ACL not found") {
		t.Errorf("got %+v", e)
	}

	hook.mu.Lock()
	hook.failing = true
	hook.mu.Unlock()
	createToken(t, a, secret, `operator = "read"`)
	agenttest.Check(t, os.WriteFile(file, []byte(secret), 0o600))
	agenttest.Check(t, a.Manager().Agent().Reload())
	a.Await("call the webhook again", func() bool {
		hook.mu.Lock()
		defer hook.mu.Unlock()
		hook.failing = hook.rejected < 2
		return !hook.failing
	})
	if _, stderr, code := a.Consul("actors", "restart", "-token="+management, "handler"); code != 0 {
		t.Fatal(stderr)
	}
	hook.await(t, atStart, "began status-unreadable", "ended status-unreadable")
}

func createToken(t *testing.T, a *agenttest.Agent, secret, rules string) string {
	t.Helper()
	policy, _, err := a.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: secret, Rules: rules}, nil)
	agenttest.Check(t, err)
	_, _, err = a.Manager().ACL().TokenCreate(&api.ACLToken{SecretID: secret, Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)
	return "-token=" + secret
}

func TestMinInstances(t *testing.T) {
	t.Parallel()
	const management = "6b1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d4"
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 1, Clients: 1, Options: agenttest.Options{Token: management, Args: append(agenttest.ACLs(management, "agent", "default"), "-ui")},
	})
	a := c.Clients[0]
	for _, instance := range [][2]string{{"web", "open"}, {"web", "closed"}, {"db", "open"}} {
		_, err := a.Manager().Catalog().Register(&api.CatalogRegistration{Node: instance[1], Address: "10.0.0.1", Service: &api.AgentService{Service: instance[0]}}, nil)
		agenttest.Check(t, err)
	}
	a.WriteConfig(t, minInstances("web", "2"), minInstances("db", "2"), minInstances("secret", "1"))
	if _, _, err := a.Manager().ConfigEntries().Set(minInstances("web", "two"), nil); err == nil || !strings.Contains(err.Error(), "must be a number") {
		t.Errorf("an invalid value: %v", err)
	}
	all := "-token=" + management
	some := createToken(t, a, "7c1f4a52-0c3e-4f7a-9d18-2e5c7a90b3d5",
		`operator = "read", node "open" { policy = "read" }, service "web" { policy = "read" }, service "db" { policy = "read" }`)
	for _, tt := range []struct {
		args         []string
		exit         int
		want, absent string
	}{
		{[]string{"status", all}, 2, "secret: no instance is registered, but min-instances is 1", "web"},
		{[]string{"status", some}, 2, "db: 1 of 1 passing, but min-instances is 2", "secret"},
		{[]string{"status", some, "-format=json"}, 2, `"Scope": "`, "secret"},
		{[]string{"status", all, "-format=json"}, 2, "secret", "Scope"},
		{[]string{"health", all}, 2, "secret   down      0/0      no instance is registered, but min-instances is 1", "proxy"},
		{[]string{"health", some}, 2, "db has too few instances", "secret"},
		{[]string{"health", some}, 2, "web      unknown", "web      degraded"},
		{[]string{"health", all, "secret"}, 2, "no instance is registered, but min-instances is 1", "ACLs"},
		{[]string{"health", some, "secret"}, 2, "No instances are registered", "min-instances"},
		{[]string{"health", all, "db"}, 2, "db       degraded  1/1      1 of 1 passing, but min-instances is 2", "ACLs"},
		{[]string{"health", some, "db"}, 2, "db has too few instances", "ACLs"},
		{[]string{"health", all, "-passing=1", "db"}, 0, "healthy", "min-instances"},
		{[]string{"health", all, "web"}, 0, "healthy", "min-instances"},
		{[]string{"health", some, "web"}, 3, "unknown", "min-instances"},
		{[]string{"watch", some, "-type=status"}, 0, `"Cause": "problems-hidden"`, "secret"},
		{[]string{"watch", all, "-type=status", "-for=0s", "cat; exit 3"}, 1, `"Change":"began","Datacenter":"dc1","Cause":"too-few-instances"`, "hidden"},
		{[]string{"watch", all, "-type=status", "-stale"}, 1, "Invalid parameters: [stale]", "Cause"},
		{[]string{"watch", all, "-type=nodes", "-for=1m"}, 1, "Invalid parameters: [for]", "Address"},
	} {
		stdout, stderr, exit := a.Consul(tt.args...)
		if out := stdout + stderr; exit != tt.exit || !strings.Contains(out, tt.want) || strings.Contains(out, tt.absent) {
			t.Errorf("%q exits with %d, want %d and %q without %q:\n%s", tt.args, exit, tt.exit, tt.want, tt.absent, out)
		}
	}
	for _, page := range []string{"overview", "services"} {
		resp, err := a.HTTPClient().Get("http://" + a.HTTPAddr + "/ui/dc1/" + page)
		agenttest.Check(t, err)
		body, err := io.ReadAll(resp.Body)
		agenttest.Check(t, err)
		agenttest.Check(t, resp.Body.Close())
		for _, want := range []string{"no instance is registered, but min-instances is 1", "1 of 1 passing, but min-instances is 2"} {
			if n := strings.Count(string(body), want); n != 1 {
				t.Errorf("the page %s has %q %d times", page, want, n)
			}
		}
	}
}
