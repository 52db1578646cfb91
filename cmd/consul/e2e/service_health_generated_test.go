package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// healthGenerator writes a random catalog directly, and records the state that each instance should have.
type healthGenerator struct {
	*rand.Rand
	t       *testing.T
	catalog *api.Catalog
	want    map[string]servicehealth.Counts
}

func (g *healthGenerator) pick(options ...string) string { return options[g.IntN(len(options))] }

func (g *healthGenerator) anyCase(name string) string {
	return g.pick(name, name, name, strings.ToUpper(name))
}

func (g *healthGenerator) write(node string, s *api.AgentService, c *api.AgentCheck) {
	_, err := g.catalog.Register(&api.CatalogRegistration{Node: node, Address: "127.0.0.1", SkipNodeUpdate: true, Service: s, Check: c}, nil)
	check(g.t, err)
}

// addCheck returns the state that the new check implies.
func (g *healthGenerator) addCheck(node, id, kind string) string {
	status := g.pick("passing", g.pick("passing", "warning", g.pick("critical", "critical", "unknown")))
	g.write(g.anyCase(node), nil, &api.AgentCheck{CheckID: "check:" + id, Name: "check", ServiceID: g.anyCase(id), Status: status, Type: kind})
	return strings.Replace(status, "unknown", "critical", 1)
}

func (g *healthGenerator) addMaintenance(node, id string) string {
	if g.IntN(7) > 0 {
		return "passing"
	}
	g.write(node, nil, &api.AgentCheck{CheckID: wire.MaintenanceID(id), Name: "maintenance", ServiceID: id, Status: "critical"})
	return "maintenance"
}

func (g *healthGenerator) addInstance(node, id string, states ...string) {
	name := fmt.Sprint("s", g.IntN(12))
	g.write(node, &api.AgentService{ID: id, Service: g.pick(name, name, "renamed")}, nil)
	states = append(states, g.addCheck(node, id, ""), g.addMaintenance(node, id))
	g.write(node, &api.AgentService{ID: id, Service: g.anyCase(name)}, nil)
	for _, suffix := range []string{"-sidecar-proxy", "-envoy"} {
		if g.IntN(2) == 0 {
			continue
		}
		destination := g.pick(id, g.anyCase(id), "", "gone")
		g.write(node, &api.AgentService{
			Kind: api.ServiceKindConnectProxy, ID: id + suffix, Service: name + suffix, Port: 1,
			Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: g.anyCase(name), DestinationServiceID: destination},
		}, nil)
		state := g.addCheck(node, id+suffix, g.pick("tcp", "tcp", "alias"))
		if strings.EqualFold(destination, id) || destination == "" && suffix == "-sidecar-proxy" {
			states = append(states, state)
		}
	}
	order, counts := []string{"maintenance", "critical", "warning", "passing"}, g.want[name]
	counts.Add(order[slices.IndexFunc(order, func(state string) bool { return slices.Contains(states, state) })])
	g.want[name] = counts
}

func healthCounts(t *testing.T, a *agenttest.Agent, args ...string) map[string]servicehealth.Counts {
	t.Helper()
	stdout, _, _ := a.Consul(append([]string{"health", "-format=json"}, args...)...)
	var report struct{ Services []servicehealth.Service }
	check(t, json.Unmarshal([]byte(stdout), &report))
	counts := map[string]servicehealth.Counts{}
	for _, s := range report.Services {
		counts[strings.ToLower(s.Name)] = s.Counts
	}
	return counts
}

func TestServiceHealthOfGeneratedCatalogs(t *testing.T) {
	t.Parallel()
	for seed := range tier.Size[uint64](1, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			a := agenttest.StartServer(t, agenttest.Options{Args: []string{"-ui", "-hcl", healthTelemetry}})
			wantExit(t, a, 0, "healthy", "health", "-wait=1m", "consul")
			g := &healthGenerator{rand.New(rand.NewPCG(seed, 0)), t, a.Client().Catalog(), map[string]servicehealth.Counts{}}
			for _, node := range []string{"a", "b", "c", "d", "e", "f"} {
				own, maintenance := g.addCheck(node, "", ""), g.addMaintenance(node, "")
				for i := range 4 {
					g.addInstance(node, fmt.Sprint("i", i), own, maintenance)
				}
			}
			listed := healthCounts(t, a)
			for name, want := range g.want {
				if listed[name] != want {
					t.Errorf("the list has %+v for %s, want %+v", listed[name], name, want)
				}
			}
			compareServices(t, a, listed)
			compareTotals(t, a, listed)
		})
	}
}

// compareServices compares the list with the command for one service, the metric and the pages.
func compareServices(t *testing.T, a *agenttest.Agent, listed map[string]servicehealth.Counts) {
	t.Helper()
	read := func(path string) string { return strings.ToLower(bodyWithStatus(t, a, path, http.StatusOK)) }
	scrape, page := read(scrapePath), read("/ui/dc1/services")
	for name, want := range listed {
		if got := healthCounts(t, a, name)[name]; got != want {
			t.Errorf("%s has %+v by name, and %+v in the list", name, got, want)
		}
		for status, n := range map[string]int{"passing": want.Passing, "warning": want.Warning, "critical": want.Critical, "maintenance": want.Maintenance} {
			if series := fmt.Sprintf("service=%q,status=%q} %d\n", name, status, n); !strings.Contains(scrape, series) {
				t.Errorf("the scrape lacks %s", series)
			}
		}
		share := fmt.Sprintf(`\s*<span class="share"><span[^>]*>%d of %d<span class="hide">, %s<`, want.Good(), want.All(), want.Word())
		for start, text := range map[string]string{`data-key="` + name + `"><td>`: page, name + "</h1>": read("/ui/dc1/services/" + name + "/instances")} {
			if !regexp.MustCompile(start + share).MatchString(text) {
				t.Errorf("the page lacks %s%s", start, share)
			}
		}
	}
	var mesh wire.MeshMap
	check(t, json.Unmarshal([]byte(read("/v1/internal/ui/mesh")), &mesh))
	for _, s := range mesh.Services {
		if want := listed[s.Name]; s.Instances-s.Critical != want.Good() || s.Warning != want.Warning {
			t.Errorf("the mesh map has %+v, and the list %+v", s, want)
		}
	}
}

// compareTotals compares the list with the status, the overview, and the list from an agent that ignores ?health.
func compareTotals(t *testing.T, a *agenttest.Agent, listed map[string]servicehealth.Counts) {
	t.Helper()
	down := 0
	for _, counts := range listed {
		if counts.Word() == "down" {
			down++
		}
	}
	stdout, _, _ := a.Consul("status")
	if !strings.Contains(stdout, fmt.Sprintf(" %d of %d down", down, len(listed))) {
		t.Errorf("%d of %d are down, but the status is:\n%s", down, len(listed), stdout)
	}
	page := bodyWithStatus(t, a, "/ui/dc1", http.StatusOK)
	if down > 0 && !regexp.MustCompile(fmt.Sprintf("<h1>%d service(s are| is) down", down)).MatchString(page) {
		t.Errorf("the overview does not show that %d are down", down)
	}
	older := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL, r.Out.Host = &url.URL{Scheme: "http", Host: a.HTTPAddr, Path: r.In.URL.Path}, a.HTTPAddr
	}})
	defer older.Close()
	if got := healthCounts(t, a, "-http-addr="+older.URL); !maps.Equal(got, listed) {
		t.Errorf("without ?health, the list is %v, want %v", got, listed)
	}
}
