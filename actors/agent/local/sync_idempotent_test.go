package local

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// registrations has services with missing, empty and filled fields. The catalog may
// store each of them in another form.
func registrations() map[string]*messages.RegisterService {
	of := func(s wire.NodeService, checks ...*wire.HealthCheck) *messages.RegisterService {
		r := &messages.RegisterService{Service: &s}
		for _, c := range checks {
			r.Checks = append(r.Checks, messages.CheckDefinition{Check: c})
		}
		return r
	}
	full, check := filled[wire.NodeService](), filled[wire.HealthCheck]()
	full.Kind, full.PeerName, full.Weights = "", "", &wire.Weights{Passing: 3, Warning: 2}
	full.Connect.SidecarService = nil
	check.CheckID, check.Status, check.PeerName = "full", wire.HealthPassing, ""
	return map[string]*messages.RegisterService{
		"name_only":             of(wire.NodeService{Service: "web"}),
		"id_like_the_name":      of(wire.NodeService{ID: "web", Service: "web"}),
		"nil_collections":       of(wire.NodeService{ID: "w", Service: "web"}, &wire.HealthCheck{CheckID: "c"}),
		"empty_collections":     of(wire.NodeService{ID: "w", Service: "web", Tags: []string{}, Meta: map[string]string{}, TaggedAddresses: map[string]wire.ServiceAddress{}, Weights: &wire.Weights{Passing: 1}}, &wire.HealthCheck{CheckID: "c", ServiceTags: []string{}, Definition: wire.HealthCheckDefinition{Header: map[string][]string{}, ScriptArgs: []string{}}}),
		"tags":                  of(wire.NodeService{ID: "w", Service: "web", Tags: []string{"b", "a", "b"}}, &wire.HealthCheck{CheckID: "c"}),
		"check_by_name":         of(wire.NodeService{ID: "w", Service: "web"}, &wire.HealthCheck{Name: "c"}),
		"check_of_another_node": of(wire.NodeService{ID: "w", Service: "web"}, &wire.HealthCheck{CheckID: "c", Node: "other"}),
		"check_with_definition": of(wire.NodeService{ID: "w", Service: "web"}, &wire.HealthCheck{CheckID: "c", Definition: wire.HealthCheckDefinition{HTTP: "http://x", Interval: time.Second}}),
		"check_with_indexes":    of(wire.NodeService{ID: "w", Service: "web"}, &wire.HealthCheck{CheckID: "c", RaftIndex: wire.RaftIndex{CreateIndex: 7, ModifyIndex: 9}}),
		"proxy_of_any_values":   of(wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "p", Service: "p", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web", Config: map[string]any{"int": 5, "uint": uint8(7), "float": 2.0, "list": []any{1, "a", map[string]any{"x": 1}}, "strings": []string{"s"}, "nothing": nil, "empty": map[string]any{}}}}),
		"sidecar_definition":    of(wire.NodeService{ID: "w", Service: "web", Connect: wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{Port: 5}}}),
		"empty_locality":        of(wire.NodeService{ID: "w", Service: "web", Locality: &wire.Locality{}}),
		"all_fields":            of(full, &check),
		"tag_override":          of(wire.NodeService{ID: "w", Service: "web", EnableTagOverride: true}, &wire.HealthCheck{CheckID: "c"}),
	}
}

// TestSyncWritesOnce registers services in the real catalog. What the catalog changes
// in them must not count as a difference, or each sync would write them again.
func TestSyncWritesOnce(t *testing.T) {
	for name, r := range registrations() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				s.want(t, "after the start", "node")
				must(t, s, r)
				synctest.Wait()
				if got := s.takeWrites(); len(got) != 1 {
					t.Fatalf("a registration causes the writes %q, want one", got)
				}
				time.Sleep(10 * syncInterval)
				s.want(t, "ten minutes later")

				must(t, s, r)
				s.want(t, "registered again")

				s.crash()
				time.Sleep(10 * syncInterval)
				s.want(t, "after a restart of the actor")
			})
		})
	}
}

// TestSyncWritesOnceAfterRestart does the same after the registration was persisted and
// loaded.
func TestSyncWritesOnceAfterRestart(t *testing.T) {
	for name, r := range registrations() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, c := t.TempDir(), newCatalog()
				onDisk := func(cfg *Config) { cfg.DataDir = dir }
				s := newStageOn(t, c, onDisk)
				must(t, s, r)
				for id := range s.view.Load().Checks.All() { // the result after a restart
					must(t, s, result(id, wire.HealthCritical, ""))
				}
				synctest.Wait()
				s.stop()
				c.takeWrites()
				s = newStageOn(t, c, onDisk)
				time.Sleep(10 * syncInterval)
				s.want(t, "after a restart of the agent")
				if got := s.view.Load().Services.Len(); got != 1 {
					t.Errorf("after a restart %d services are registered, want 1", got)
				}
			})
		})
	}
}

// TestNodeInfoIsWrittenOnce does the same for the description of the node.
func TestNodeInfoIsWrittenOnce(t *testing.T) {
	full := filled[wire.Node]()
	full.ID, full.Node, full.PeerName = nodeID, nodeName, ""
	for name, n := range map[string]*wire.Node{
		"usual":             testNode(),
		"all_fields":        &full,
		"nothing":           {Node: nodeName, Address: "127.0.0.1"},
		"empty_collections": {Node: nodeName, Address: "127.0.0.1", Meta: map[string]string{}, TaggedAddresses: map[string]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, func(cfg *Config) { cfg.Node = n })
				time.Sleep(10 * syncInterval)
				s.want(t, "ten minutes later", "node")
			})
		})
	}
}

// TestViewsAreImmutable reads views while the endpoints fill in missing fields of
// registrations. The race detector reports a shared value.
func TestViewsAreImmutable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		stop := make(chan struct{})
		go func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
					for _, c := range s.view.Load().Checks.All() {
						_ = c.Type + c.Node + c.CheckID
					}
					for _, svc := range s.view.Load().Services.All() {
						_ = svc.ID
					}
				}
			}
		}()
		for i := range 50 {
			must(t, s, web("w", messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: "c"}}))
			must(t, s, result("c", []string{wire.HealthPassing, wire.HealthCritical}[i%2], ""))
			time.Sleep(time.Millisecond)
		}
		close(stop)
	})
}

// TestLeaderWritesTheSameNode starts an agent whose node also has the service and the
// check that the leader registers for servers.
func TestLeaderWritesTheSameNode(t *testing.T) {
	leader := &wire.RegisterRequest{
		Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1", SkipNodeUpdate: true,
		Service: &wire.NodeService{ID: wire.ConsulServiceID, Service: wire.ConsulServiceName, Port: 8300},
		Check:   &wire.HealthCheck{Node: nodeName, CheckID: wire.SerfCheckID, Name: wire.SerfCheckName, Status: wire.HealthPassing},
	}
	for name, tt := range map[string]struct {
		server bool
		want   []string
	}{
		"server":                   {server: true, want: []string{"node"}},
		"client_that_was_a_server": {want: []string{"node", "-consul"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCatalog()
				c.registerOutside(t, leader)
				s := newStageOn(t, c, func(cfg *Config) { cfg.Server = tt.server })
				time.Sleep(3 * syncInterval)
				s.want(t, "after three syncs", tt.want...)
				if s.check(wire.SerfCheckID) == nil {
					t.Error("the leader's check was deregistered")
				}
			})
		})
	}
}

// TestUnknownRegistrationsAreRemoved registers a service and checks for this node
// without the agent. They are removed, and so is a check of the server's own service.
func TestUnknownRegistrationsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1",
			Service: &wire.NodeService{ID: wire.ConsulServiceID, Service: wire.ConsulServiceName},
			Check:   &wire.HealthCheck{Node: nodeName, CheckID: "x", ServiceID: wire.ConsulServiceID},
		})
		c.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true,
			Service: &wire.NodeService{ID: "stray", Service: "stray"},
			Check:   &wire.HealthCheck{Node: nodeName, CheckID: "y", ServiceID: "stray"},
		})
		s := newStageOn(t, c, func(cfg *Config) { cfg.Server = true })
		s.want(t, "at the start", "node", "-stray", "-x")
	})
}

// TestNodeIsFoundByNameOnly has another node whose ID begins with the name of this one.
// The catalog finds nodes by such a prefix, too, but the services of that node must
// stay.
func TestNodeIsFoundByNameOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: "other", ID: nodeID, Address: "127.0.0.9",
			Service: &wire.NodeService{ID: "db", Service: "db"},
		})
		read := c.read
		s := newStageOn(t, c, func(cfg *Config) {
			cfg.Node = &wire.Node{Node: nodeID[:4], Address: "127.0.0.1", Datacenter: "dc1"}
			cfg.Read = read
		})
		time.Sleep(3 * syncInterval)
		for _, w := range s.takeWrites() {
			if w == "-db" {
				t.Error("a service of another node was deregistered")
			}
		}
	})
}

// TestNameOfAnotherNode checks that nothing is written while another node has the same
// name.
func TestNameOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, ID: "11111111-882b-9ddc-4a9d-5b6758e4159e", Address: "127.0.0.9",
			Service: &wire.NodeService{ID: "db", Service: "db"},
			Check:   &wire.HealthCheck{Node: nodeName, CheckID: wire.SerfCheckID, Status: wire.HealthPassing},
		})
		s := newStageOn(t, c)
		must(t, s, web("web"))
		time.Sleep(syncInterval)
		s.want(t, "while another node has the name")
		if !s.logged("could not sync node info") {
			t.Error("the failure was not logged")
		}
		if c.service("db") == nil || c.node().Address != "127.0.0.9" {
			t.Error("the other node was changed")
		}
	})
}

func TestTagOverride(t *testing.T) {
	registered := func(tags ...string) *messages.RegisterService {
		return &messages.RegisterService{
			Service: &wire.NodeService{ID: "w", Service: "web", Tags: tags, EnableTagOverride: true},
			Checks:  []messages.CheckDefinition{ttlCheck("c", "w")},
		}
	}
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, registered("a"))
		s.want(t, "registered", "node", "w+c")

		s.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true,
			Service: &wire.NodeService{ID: "w", Service: "web", Tags: []string{"b"}, EnableTagOverride: true},
		})
		time.Sleep(2 * syncInterval)
		s.want(t, "after another agent has changed the tags", "c")
		if got := s.check("c").ServiceTags; !slices.Equal(got, []string{"b"}) {
			t.Errorf("the catalog's check has the tags %v, want b", got)
		}
		v := s.view.Load()
		if got := v.Services.Get("w").Tags; !slices.Equal(got, []string{"b"}) || !slices.Equal(v.Checks.Get("c").ServiceTags, got) {
			t.Errorf("the view has the tags %v and %v, want b", got, v.Checks.Get("c").ServiceTags)
		}

		must(t, s, registered("c"))
		s.want(t, "after the agent has changed the tags", "w+c")
		if got := s.service("w").Tags; !slices.Equal(got, []string{"c"}) {
			t.Errorf("the catalog has the tags %v, want c", got)
		}
		s.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true,
			Service: &wire.NodeService{ID: "w", Service: "web", Tags: []string{"d"}, EnableTagOverride: true},
		})
		time.Sleep(2 * syncInterval)
		s.want(t, "after another change by another agent", "c")
	})
}

// TestTagOverrideOutlivesRegistration registers a service again, over HTTP and by a reload, after
// another agent has changed its tags.
func TestTagOverrideOutlivesRegistration(t *testing.T) {
	registered := func(port int, tags ...string) *messages.RegisterService {
		return &messages.RegisterService{
			Service: &wire.NodeService{ID: "w", Service: "web", Port: port, Tags: tags, EnableTagOverride: true},
			Checks:  []messages.CheckDefinition{ttlCheck("c", "w")},
		}
	}
	for name, again := range map[string]func(t *testing.T, s *stage, r *messages.RegisterService){
		"over_http": func(t *testing.T, s *stage, r *messages.RegisterService) { must(t, s, r) },
		"reload": func(t *testing.T, s *stage, r *messages.RegisterService) {
			r.FromConfig = true
			must(t, s, &messages.ReplaceDefinitions{Services: []*messages.RegisterService{r}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				override := func(port int, tag string) {
					s.registerOutside(t, &wire.RegisterRequest{
						Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true,
						Service: &wire.NodeService{ID: "w", Service: "web", Port: port, Tags: []string{tag}, EnableTagOverride: true},
					})
				}
				want := func(when, tag string, port int) {
					t.Helper()
					synctest.Wait()
					got, check := s.service("w"), s.check("c")
					if !slices.Equal(got.Tags, []string{tag}) || got.Port != port || !slices.Equal(check.ServiceTags, got.Tags) {
						t.Errorf("%s: the catalog has the tags %q and %q, port %d; want %q, port %d", when, got.Tags, check.ServiceTags, got.Port, tag, port)
					}
					if local := s.view.Load().Services.Get("w").Tags; !slices.Equal(local, got.Tags) {
						t.Errorf("%s: the agent has the tags %q", when, local)
					}
				}
				again(t, s, registered(1, "standby"))
				want("registered", "standby", 1)
				override(1, "primary")
				time.Sleep(2 * syncInterval)
				want("overridden", "primary", 1)
				again(t, s, registered(1, "standby"))
				want("registered again", "primary", 1)
				override(1, "witness") // the agent does not know this tag when it writes the port
				again(t, s, registered(2, "standby"))
				want("registered with another port", "witness", 2)
				again(t, s, registered(2, "new"))
				want("registered with other tags", "new", 2)
			})
		})
	}
}

func TestForeignChangesAreUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w", ttlCheck("c", "w")))
		s.want(t, "registered", "node", "w+c")
		s.registerOutside(t, &wire.RegisterRequest{
			Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true,
			Service: &wire.NodeService{ID: "w", Service: "web", Port: 99, Tags: []string{"x"}},
			Check:   &wire.HealthCheck{Node: nodeName, CheckID: "c", ServiceID: "w", Status: wire.HealthPassing},
		})
		time.Sleep(2 * syncInterval)
		s.want(t, "after another agent has changed the service", "w+c")
		if got := s.service("w"); got.Port != 80 || !slices.Equal(got.Tags, []string{"v1"}) || s.check("c").Status != wire.HealthCritical {
			t.Errorf("the catalog has %+v", got)
		}
	})
}

// TestVirtualAddressesStay checks that addresses which servers add are not removed.
func TestVirtualAddressesStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("w"))
		s.want(t, "registered", "node", "w")
		given := *s.service("w")
		given.TaggedAddresses = map[string]wire.ServiceAddress{"consul-virtual": {Address: "240.0.0.1", Port: 80}}
		s.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, SkipNodeUpdate: true, Service: &given})
		time.Sleep(2 * syncInterval)
		s.want(t, "after a server has added an address")
	})
}

// filled returns a value in which every field is set.
func filled[T any]() (v T) {
	fill(reflect.ValueOf(&v).Elem(), 0)
	return v
}

func fill(v reflect.Value, depth int) {
	if depth > 12 {
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(time.Second))
		if v.Type() == reflect.TypeFor[int]() {
			v.SetInt(1)
		}
	case reflect.Uint, reflect.Uint64:
		v.SetUint(1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth+1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth+1)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		key, val := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, depth+1)
		fill(val, depth+1)
		v.SetMapIndex(key, val)
	case reflect.Interface:
		v.Set(reflect.ValueOf("x"))
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), depth+1)
		}
	default:
		panic("cannot fill a " + v.Type().String())
	}
}
