package local

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// tagged returns the registration of web, with a TTL check and a sidecar.
func tagged(t *testing.T, tag string, sidecarTags ...string) *messages.RegisterService {
	t.Helper()
	r, err := definition.Service(&wire.ServiceDefinition{
		Name: "web", Port: 80, Tags: []string{tag}, Meta: map[string]string{"k": "v"}, Token: "registrar",
		Check:   wire.CheckType{CheckID: "ttl", TTL: 1 << 50},
		Connect: &wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{Port: 21000, Tags: sidecarTags}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func update(u wire.ServiceUpdate) *messages.UpdateService {
	return &messages.UpdateService{ID: "web", Update: u}
}

func addTag(tag string) *messages.UpdateService {
	return update(wire.ServiceUpdate{AddTags: []string{tag}})
}

// wantLabels checks web's labels and its sidecar's in the catalog.
func (s *stage) wantLabels(t *testing.T, when, want string) {
	t.Helper()
	synctest.Wait()
	if got := fmt.Sprint(labelsOf(s.service("web")), labelsOf(s.service("web-sidecar-proxy"))); got != want {
		t.Errorf("%s: the catalog has %s, want %s", when, got, want)
	}
}

func TestUpdateService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		withDir := func(c *Config) { c.DataDir = dir }
		s := newStage(t, withDir)
		must(t, s, tagged(t, "a"))
		must(t, s, result("ttl", wire.HealthPassing, "ok"))
		must(t, s, update(wire.ServiceUpdate{AddTags: []string{"b", "a", "b"}, SetMeta: map[string]string{"n": "1"}, RemoveMeta: []string{"k"}}))
		s.wantLabels(t, "updated", "{[a b] map[n:1]} {[a b] map[n:1]}")
		if c := s.check("ttl"); c.Status != wire.HealthPassing || c.Output != "ok" || len(c.ServiceTags) != 2 || s.view.Load().Tokens.Get("web") != "registrar" {
			t.Errorf("the check or the token has changed: %+v", c)
		}
		s.stop()
		s = newStage(t, withDir)
		s.wantLabels(t, "restarted", "{[a b] map[n:1]} {[a b] map[n:1]}")
		must(t, s, tagged(t, "a", "own"))
		must(t, s, update(wire.ServiceUpdate{Tags: []string{}, Meta: map[string]string{"z": "9"}}))
		s.wantLabels(t, "sidecar with its own tags", "{[] map[z:9]} {[own] map[z:9]}")
	})
}

func TestConcurrentUpdatesAreAllKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, tagged(t, "a"))
		var callers sync.WaitGroup
		for i := range 20 {
			callers.Go(func() {
				if _, err := ask.Do(t.Context(), s.local, addTag(fmt.Sprint(i))); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		synctest.Wait()
		if tags := s.service("web").Tags; len(tags) != 21 {
			t.Errorf("the tags are %q", tags)
		}
	})
}

func TestUpdateOfAServiceFromAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		file := func(tag string) []*messages.RegisterService {
			return []*messages.RegisterService{fromConfig(tagged(t, tag))}
		}
		start := func(tag string) *stage {
			return newStage(t, func(c *Config) { c.DataDir, c.Services = dir, file(tag) })
		}
		both := func(l string) string { return l + " " + l }
		s := start("a")
		must(t, s, addTag("b"))
		must(t, s, update(wire.ServiceUpdate{SetMeta: map[string]string{"k": "new"}}))
		s.crash()
		synctest.Wait()
		must(t, s, &messages.ReplaceDefinitions{Services: file("a")})
		s.wantLabels(t, "reloaded", both("{[a b] map[k:new]}"))
		for _, step := range []struct{ inFile, want string }{{"a", "a b"}, {"edited", "edited"}, {"a", "a"}} {
			s.stop()
			s = start(step.inFile)
			s.wantLabels(t, "restarted with "+step.inFile, both("{["+step.want+"] map[k:new]}"))
		}
		must(t, s, addTag("b"))
		for _, tag := range []string{"edited", "a"} {
			must(t, s, &messages.ReplaceDefinitions{Services: file(tag)})
			s.wantLabels(t, "reloaded with "+tag, both("{["+tag+"] map[k:new]}"))
		}
		must(t, s, &messages.ReplaceDefinitions{})
		if left := files(t, dir); len(left) > 0 {
			t.Errorf("the removed service has left %q", left)
		}
	})
}

func TestUpdateWithTagOverride(t *testing.T) {
	r := tagged(t, "a")
	r.Service.EnableTagOverride = true
	s := newStateWith(t, r)
	s.adoptTags("web", []string{"a"})
	s.adoptTags("web", []string{"a", "outside"})
	for _, step := range []struct {
		update wire.ServiceUpdate
		want   string
	}{{wire.ServiceUpdate{RemoveMeta: []string{"k"}}, "[a outside] false"}, {wire.ServiceUpdate{RemoveTags: []string{"outside"}}, "[a] true"}} {
		records, err := s.updateService(update(step.update))
		s.apply(records)
		if got := fmt.Sprint(s.services["web"].def.Tags, s.services["web"].tagsDue); err != nil || got != step.want {
			t.Errorf("%+v: got %s, %v; want %s", step.update, got, err, step.want)
		}
	}
}

func TestRejectedUpdates(t *testing.T) {
	s := newStateWith(t, tagged(t, "a"))
	s.rules.maxMeta = 1
	denied, errDenied := addTag("b"), errors.New("denied")
	denied.Authorizer = func(messages.LocalPermission) error { return errDenied }
	for r, want := range map[*messages.UpdateService]error{
		denied:                                   errDenied,
		{ID: "missing"}:                          messages.ErrUnknownService,
		addTag(strings.Repeat("x", maxTagBytes)): messages.ErrInvalidUpdate,
		update(wire.ServiceUpdate{Meta: map[string]string{"consul-x": ""}}):  messages.ErrInvalidUpdate,
		update(wire.ServiceUpdate{SetMeta: map[string]string{"second": ""}}): messages.ErrInvalidUpdate,
	} {
		if _, err := s.updateService(r); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestRejectedUpdateSaysWhy(t *testing.T) {
	s := newStateWith(t, tagged(t, "a"))
	s.rules.maxMeta = 1
	for r, want := range map[*messages.UpdateService]string{
		addTag(""): "a tag cannot be empty",
		update(wire.ServiceUpdate{Tags: []string{"a", ""}}):                  "a tag cannot be empty",
		update(wire.ServiceUpdate{SetMeta: map[string]string{"second": ""}}): "the service would have 2 metadata keys",
	} {
		if _, err := s.updateService(r); !errors.Is(err, messages.ErrInvalidUpdate) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestCheckTLSFilesAreLimitedToTheService(t *testing.T) {
	dir := t.TempDir()
	for _, tt := range []struct {
		tlsDir, service, file string
		fromConfig, allowed   bool
	}{
		{dir, "web", "web/key", false, true},
		{dir, "", "key", false, true},
		{"", "web", "../key", true, true},
		{"", "web", "web/key", false, false},
		{dir, "web", "db/key", false, false},
		{dir, "web", "key", false, false},
		{dir, "web", "web/link/../key", false, false},
		{dir, "web", "web/../../key", false, false},
		{dir, "", "web/key", false, false},
		{dir, "..", "../key", false, false},
		{dir, ".", "key", false, false},
		{dir, "web/../db", "db/key", false, false},
		{dir, "db/", "db/key", false, false},
	} {
		path := dir + filepath.FromSlash("/"+tt.file)
		if strings.HasPrefix(tt.file, "..") {
			path = filepath.Clean(path)
		}
		for _, run := range []*wire.CheckType{{TLSCAFile: path}, {TLSCertFile: path}, {TLSKeyFile: path}} {
			s, svc := newStateWith(t), &wire.NodeService{ID: "id", Service: tt.service}
			if s.rules.tlsDir = tt.tlsDir; tt.service == "" {
				svc = nil
			}
			_, err := s.checkRecord(messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: "c"}, Run: run}, svc, tt.fromConfig)
			if (err == nil) != tt.allowed || err != nil && !errors.Is(err, messages.ErrCheckFileDenied) {
				t.Errorf("%+v: %v", tt, err)
			}
		}
	}
}

func TestPersistedCheckWithDeniedFilesStaysCritical(t *testing.T) {
	s, check := newStateWith(t), checkRecord("c", "web")
	check.run = &wire.CheckType{TLSCAFile: filepath.Join(t.TempDir(), "ca.pem")}
	problems := s.restore([]record{serviceRecord("web", 80), check})
	if c := s.checks["c"]; len(problems) != 1 || c == nil || c.run != nil || c.def.Status != wire.HealthCritical {
		t.Errorf("restored %+v with %v", c, problems)
	}
}
