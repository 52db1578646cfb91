package local

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

func proxyWithUpstream(id, service string, port int) *messages.RegisterService {
	return &messages.RegisterService{Service: &wire.NodeService{
		Kind: wire.ServiceKindConnectProxy, ID: id, Service: service + "-proxy", SocketPath: "/run/" + id,
		Proxy: wire.ConnectProxyConfig{DestinationServiceName: service, Upstreams: []wire.Upstream{{DestinationName: "db", LocalBindPort: port}}},
	}}
}

func wantClaimants(t *testing.T, v *messages.LocalView, when string, want ...string) {
	t.Helper()
	var got []string
	for _, c := range v.Claims.Get("9191") {
		got = append(got, c.ID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s, the port is claimed by %q, want %q", when, got, want)
	}
}

func TestPortKeepsItsOwner(t *testing.T) {
	dir := t.TempDir()
	onDisk := func(c *Config) { c.DataDir = dir }
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, onDisk)
		must(t, s, proxyWithUpstream("batch", "batch", 9000))
		must(t, s, proxyWithUpstream("web1", "web", 9191))
		must(t, s, proxyWithUpstream("batch", "batch", 9191))
		must(t, s, proxyWithUpstream("web1", "web", 9191))
		must(t, s, proxyWithUpstream("web2", "web", 9191))
		wantClaimants(t, s.view.Load(), "during a deployment", "web1", "web2", "batch")
		must(t, s, &messages.DeregisterService{ID: "web1"})
		synctest.Wait()
		s.stop()

		s = newStage(t, onDisk)
		wantClaimants(t, s.view.Load(), "after a restart", "web2", "batch")
		must(t, s, &messages.DeregisterService{ID: "web2"})
		wantClaimants(t, s.view.Load(), "after the owner has left", "batch")
		synctest.Wait()
		s.stop()

		s = newStage(t, onDisk)
		must(t, s, proxyWithUpstream("web3", "web", 9191))
		wantClaimants(t, s.view.Load(), "after the previous owner has returned", "batch", "web3")
		synctest.Wait()
		s.stop()

		s = newStage(t, onDisk)
		wantClaimants(t, s.view.Load(), "after another restart", "batch", "web3")
		must(t, s, &messages.DeregisterService{ID: "web3"})
		synctest.Wait()
		if left := files(t, filepath.Join(dir, "claims")); len(left) > 0 {
			t.Errorf("an uncontested port has the files %q", left)
		}
	})
}

func TestVacantClaimIsIgnored(t *testing.T) {
	const use = `"Role":"listens","Host":"127.0.0.1","Port":9191`
	saved, err := decodeClaims([]byte(`[{` + use + `,"Service":"web","Vacant":true},{` + use + `,"ID":"batch","Service":"batch"}]`))
	s := newStateWith(t)
	problems := s.restore([]record{saved, {recordKey: recordKey{kindService, "batch"}, service: proxyWithUpstream("batch", "batch", 9191).Service}})
	if err := errors.Join(append(problems, err, s.do(proxyWithUpstream("web", "web", 9191)))...); err != nil {
		t.Fatal(err)
	}
	wantClaimants(t, s.view(), "after an upgrade", "batch", "web")
}

func TestReloadWithNewIDKeepsPort(t *testing.T) {
	s := newStateWith(t)
	reload := func(id string) {
		r := proxyWithUpstream(id, "web", 9191)
		r.FromConfig = true
		records, err := s.replaceDefinitions(&messages.ReplaceDefinitions{Services: []*messages.RegisterService{r}})
		if err != nil {
			t.Fatal(err)
		}
		s.apply(records)
	}
	reload("web1")
	if err := s.do(proxyWithUpstream("batch", "batch", 9191)); err != nil {
		t.Fatal(err)
	}
	reload("web2")
	wantClaimants(t, s.view(), "after a reload", "web2", "batch")
}

// The work for one claim must not grow with the number of services on its port.
func TestClaimDoesNotCopyItsQueue(t *testing.T) {
	allocations := func(services int) float64 {
		c := newClaims()
		claim := func(id string, fromConfig bool) {
			c.replace(id, []portclaim.Claim{{Use: portclaim.Use{Role: portclaim.Advertises, Port: 80}, ID: id, Service: id, FromConfig: fromConfig}})
		}
		for i := range services {
			claim(strconv.Itoa(i), false)
		}
		return testing.AllocsPerRun(10, func() { claim("0", true); claim("0", false) })
	}
	if few, many := allocations(2), allocations(2000); many > few {
		t.Errorf("%v allocations with 2 services, and %v with 2,000", few, many)
	}
}

func TestSharedTokenOutlastsRotation(t *testing.T) {
	// A step registers an instance with a token, or deregisters it. The ID's first letter is the service.
	for steps, want := range map[string]bool{
		"a=1 b=1":                     true,
		"a= b=":                       true,
		"a=1 b=1 a=2":                 true,
		"a=1 b=1 b=2 restart":         true,
		"a=1 b=1 a=2 a=3 b=4 b=5":     true,
		"a=1 b=1 a=2 b=2 b=3":         true,
		"a=1 b=1 a2=2 a":              true,
		"a=1 b=1 c=1 a=2 c=2 restart": true,
		"a=1 b=2":                     false,
		"a=1 b=2 a=3 b=4":             false,
		"a=1 a=2 b=1":                 false,
		"a=1 b=1 a=2 b b=3":           false,
		"a=1 b=1 a a=2":               false,
	} {
		s := newStateWith(t)
		for step := range strings.FieldsSeq(steps) {
			var err error
			switch id, token, register := strings.Cut(step, "="); {
			case register:
				r := proxyWithUpstream(id, id[:1], 9191)
				r.Token = token
				err = s.do(r)
			case id == "restart":
				saved := s.claims.takeUnsaved()
				for id, svc := range s.services {
					saved = append(saved, record{recordKey: recordKey{kindService, id}, service: svc.def, token: svc.token})
				}
				s = newStateWith(t)
				err = errors.Join(s.restore(saved)...)
			default:
				err = s.do(&messages.DeregisterService{ID: id})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		of := map[string]portclaim.Claim{}
		for _, c := range s.view().Claims.Get("9191") {
			of[c.Service] = c
		}
		if of["a"].SharesToken(of["b"]) != want || of["b"].SharesToken(of["a"]) != want {
			t.Errorf("%s: a shared token should be %t: %+v", steps, want, of)
		}
	}
}

func TestClaimFromConfigEntrySurvivesRestart(t *testing.T) {
	owner := proxyWithUpstream("web", "web", 9000)
	before := newStateWith(t, owner)
	before.resolve("web", &wire.ServiceConfigResponse{Expose: api.ExposeConfig{Paths: []api.ExposePath{{Path: "/", ListenerPort: 9191}}}})

	s := newStateWith(t)
	problems := s.restore(append(before.claims.takeUnsaved(), record{recordKey: recordKey{kindService, "web"}, service: owner.Service}))
	if err := errors.Join(append(problems, s.do(proxyWithUpstream("batch", "batch", 9191)))...); err != nil {
		t.Fatal(err)
	}
	wantClaimants(t, s.view(), "while config entries are unknown", "web", "batch")
	s.resolve("web", &wire.ServiceConfigResponse{})
	wantClaimants(t, s.view(), "without the entry", "batch")
}

func TestClaimedPortIsNotAssigned(t *testing.T) {
	s := newStateWith(t, proxyWithUpstream("batch", "batch", 9191))
	s.rules.ports, s.rules.exposed = portRange{9191, 9192}, portRange{9191, 9192}
	if port, err := s.sidecarPort(proxyWithUpstream("web", "web", 1).Service); port != 9192 {
		t.Errorf("a sidecar gets the port %d, %v", port, err)
	}
	if port, err := s.sidecarPort(proxyWithUpstream("web", "web", 9192).Service); err == nil {
		t.Errorf("a sidecar gets the port %d of its own upstream", port)
	}
	if port := s.exposedPort("web", "check"); port != 9192 {
		t.Errorf("a check gets the port %d", port)
	}
}

func TestProxyFilesStayOutOfDataDir(t *testing.T) {
	s := newStateWith(t)
	s.rules.dataDir = t.TempDir()
	for suffix, denied := range map[string]bool{"/node-id": true, "/a/../raft/peers.json": true, "-logs/web": false} {
		log, socket := proxyWithUpstream("web", "web", 1), proxyWithUpstream("web", "web", 0)
		log.Service.Proxy.AccessLogs.Path, socket.Service.Proxy.Upstreams[0].LocalBindSocketPath = s.rules.dataDir+suffix, s.rules.dataDir+suffix
		for _, r := range []*messages.RegisterService{log, socket} {
			r.Authorizer = owning("web", "web-proxy")
			if err := s.do(r); (err != nil) != denied {
				t.Errorf("%s: %v", suffix, err)
			}
		}
	}
}

type allButBatch struct{ acl.Rights }

func (allButBatch) Allows(r acl.Right) bool { return r.Name != "batch" }

func TestAgentReclaimsItsIDs(t *testing.T) {
	for name, taken := range map[string][2]string{"service": {"web", "x"}, "service case": {"WEB", "x"}, "check": {"x", "b"}, "check case": {"x", "B"}} {
		for servers, older := range map[string]bool{"current": false, "older": true} {
			t.Run(name+"/"+servers, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testReclaim(t, taken[0], taken[1], older) })
			})
		}
	}
}

func testReclaim(t *testing.T, serviceID, checkID string, olderServers bool) {
	s := newStage(t, func(c *Config) {
		register := c.Register
		c.Register = func(ctx context.Context, r *wire.RegisterRequest) error {
			err := register(ctx, r)
			if olderServers && err != nil && strings.Contains(err.Error(), "different owner") {
				return wire.ErrPermissionDenied
			}
			return err
		}
	})
	s.registerOutside(t, &wire.RegisterRequest{
		Node: nodeName, SkipNodeUpdate: true, Service: &wire.NodeService{ID: serviceID, Service: "batch"},
		Checks: wire.HealthChecks{{Node: nodeName, CheckID: checkID, ServiceID: serviceID, Status: wire.HealthCritical}},
	})
	s.mu.Lock()
	s.rights = allButBatch{acl.Everything}
	s.mu.Unlock()
	must(t, s, web("web", ttlCheck("a", "web"), ttlCheck("b", "web")))
	if olderServers {
		time.Sleep(2 * minRetryDelay)
	}
	synctest.Wait()
	if svc, c := s.service("web"), s.check("b"); svc == nil || svc.Service != "web" || c == nil || c.ServiceID != "web" || s.check("x") != nil {
		t.Errorf("the catalog has the service %+v and the checks %+v and %+v", svc, c, s.check("x"))
	}
}

func TestDeniedChangeKeepsHealthCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, func(c *Config) {
			register := c.Register
			c.Register = func(ctx context.Context, r *wire.RegisterRequest) error {
				if r.Service != nil && r.Service.Port == 1 {
					return wire.RemoteError("Permission denied: token lacks permission 'mesh:write'")
				}
				return register(ctx, r)
			}
		})
		must(t, s, web("web", ttlCheck("a", "web")))
		synctest.Wait()
		changed := web("web", ttlCheck("a", "web"))
		changed.Service.Port = 1
		must(t, s, changed)
		for _, status := range []string{wire.HealthPassing, wire.HealthCritical} {
			must(t, s, &messages.SetCheckStatus{ID: "a", Status: status})
			time.Sleep(time.Minute)
			if got := s.check("a").Status; got != status || s.service("web").Port == 1 {
				t.Errorf("the catalog has the status %s and %+v, want %s and the previous port", got, s.service("web"), status)
			}
		}
	})
}

func TestInstanceReclaimsItsCheckID(t *testing.T) {
	db := wire.ServiceDefinition{Name: "db", ID: "db-1", Check: ttlWithID("")}
	for id, tt := range map[string]struct {
		def   wire.ServiceDefinition
		owner string
	}{
		"service:db-1":                 {db, "db-1"},
		"service:DB-1":                 {db, "db-1"},
		"service:db-1:2":               {db, "db-1"},
		"service:db-1-sidecar-proxy:1": {withSidecarDefinition(db, wire.ServiceDefinition{Port: 21000}), "db-1-sidecar-proxy"},
	} {
		dir := t.TempDir()
		onDisk := func(c *Config) { c.DataDir = dir }
		synctest.Test(t, func(t *testing.T) {
			c := newCatalog()
			s := newStageOn(t, c, onDisk)
			first, second := defined(t, wire.ServiceDefinition{Name: "web", Check: ttlWithID(id)}), defined(t, tt.def)
			first.Authorizer, second.Authorizer = owning("web"), owning("db", "db-sidecar-proxy")
			if second.Sidecar != nil {
				second.Sidecar.Authorizer = second.Authorizer
			}
			must(t, s, first)
			must(t, s, &messages.SetCheckStatus{ID: id, Status: wire.HealthPassing, Expires: time.Now().Add(time.Hour)})
			synctest.Wait()
			must(t, s, second)
			must(t, s, &messages.RegisterCheck{CheckDefinition: ttlCheck("service:db-1:2", "db-1"), Authorizer: second.Authorizer})
			time.Sleep(time.Second)
			verify := func(where string, own, moved *wire.HealthCheck) {
				if own == nil || own.ServiceID != tt.owner || own.Status != wire.HealthCritical || moved == nil || moved.ServiceID != "web" {
					t.Errorf("%s %s: the checks are %+v and %+v", id, where, own, moved)
				}
			}
			verify("in the catalog", c.check(strings.ToLower(id)), c.check(id+definition.MovedSuffix))
			if !s.logged("renamed a check") {
				t.Errorf("%s: no warning", id)
			}
			s.stop()
			checks := maps.Collect(newStage(t, onDisk).view.Load().Checks.All())
			verify("after a restart", checks[strings.ToLower(id)], checks[id+definition.MovedSuffix])
		})
	}
}
