package intentionaudit

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// memoryStore renders and validates entries as the servers do.
type memoryStore struct {
	entries     map[string]*wire.ServiceIntentions // by name in lower case
	extraField  string                             // JSON that is inserted into each entry
	beforeWrite func(destination string) error     // optional
}

func (s *memoryStore) Entry(destination string) (json.RawMessage, error) {
	entry := s.entries[strings.ToLower(destination)]
	if entry == nil {
		return nil, nil
	}
	text, err := json.Marshal(configentry.Render(entry))
	return slices.Insert(text, 1, []byte(s.extraField)...), err
}

func (s *memoryStore) CheckAndSet(entry *wire.ServiceIntentions) (bool, error) {
	if s.beforeWrite != nil {
		if err := s.beforeWrite(entry.Name); err != nil {
			return false, err
		}
	}
	key := strings.ToLower(entry.Name)
	if was := s.entries[key]; was != nil && was.ModifyIndex != entry.ModifyIndex {
		return false, nil
	}
	configentry.NormalizeIntentions(entry)
	entry.ModifyIndex++
	s.entries[key] = entry
	return true, configentry.CheckSources(entry, false)
}

func (s *memoryStore) intentions() []*wire.Intention {
	var entries []wire.ConfigEntry
	for _, e := range s.entries {
		entries = append(entries, e)
	}
	return wire.Intentions(entries)
}

func writeAll(s Store, pairs string) string {
	var connections []Connection
	for word := range strings.FieldsSeq(pairs) {
		connections = append(connections, connection(word))
	}
	var lines []string
	for _, r := range Write(s, connections) {
		lines = append(lines, fmt.Sprint(r.Status, " ", r.Connection))
	}
	return strings.Join(lines, "; ")
}

func TestWriteChecksTheCurrentIntentions(t *testing.T) {
	for _, intentions := range []string{"web>db=deny", "*>db=deny", "web>*=deny", "*>*=deny", "web>db=l7", "*>db=l7all", "web>*=jwt", "api>db=jwt", "api>DB=allow"} {
		s := storeOf(intentions)
		if got := writeAll(s, "web>db"); got != "skipped web => db" || !reflect.DeepEqual(s, storeOf(intentions)) {
			t.Errorf("with %s: %s, and the intentions are %v", intentions, got, s.intentions())
		}
	}
	if got, want := writeAll(storeOf("web>db=allow"), "web>db api>db api>db *>db web>*"), "skipped web => *; skipped * => db; exists web => db; created api => db"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWriteReportsPartialFailure(t *testing.T) {
	s := storeOf("x>b=allow")
	s.beforeWrite = func(destination string) error {
		if destination == "c" {
			return errors.New("permission denied")
		}
		s.entries["b"].ModifyIndex++
		return nil
	}
	if got, want := writeAll(s, "web>a web>b web>c api>c web>d"), "created web => a; skipped web => b; failed api => c; failed web => c; created web => d"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := fmt.Sprint(s.intentions()), "[web => a (allow) web => d (allow) x => b (allow)]"; got != want {
		t.Errorf("the intentions are %s, want %s", got, want)
	}
}

func TestWriteKeepsEntriesWithUnknownFields(t *testing.T) {
	s := storeOf("api>db=allow")
	s.extraField = `"RequireMFA": true,`
	if got := writeAll(s, "web>db"); got != "failed web => db" || len(s.intentions()) != 1 {
		t.Errorf("got %q, and the intentions are %v", got, s.intentions())
	}
}

var (
	sources      = []string{"a", "b", "c", "peer:east/a", "peer:east/b", "peer:west/a"}
	destinations = []string{"a", "b", "c", "d"}
)

// randomMesh returns intentions and seen pairs in the notation of input.
func randomMesh(r *rand.Rand) (intentions, pairs string) {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	density := 3 + r.IntN(20)
	for _, source := range append([]string{"*", "peer:east/*"}, sources...) {
		for _, destination := range append([]string{"*"}, destinations...) {
			pair, effect := " "+source+">"+destination, pick("allow", "allow", "allow", "deny", "deny", "l7", "l7all", "jwt")
			if r.IntN(density) == 0 && (destination != "*" || !strings.HasPrefix(effect, "l7")) {
				intentions += pair + "=" + effect
			}
			if r.IntN(3) == 0 {
				pairs += pair + pick("", "", "=caller", "=remote", "=denied", "=imported")
			}
		}
	}
	return intentions, pairs
}

// access returns the requests that a proxy allows on a connection, as one bit for each combination of method and JWT.
func access(all []*wire.Intention, c Connection, defaultDeny bool) (allowed int) {
	policy := mesh.NewPolicy(mesh.Matching(all, wire.IntentionSource{}, c.Destination), mesh.Settings{DefaultDeny: defaultDeny})
	for i, method := range []string{"GET", "GET", "POST", "POST"} {
		request := &match.Request{Method: method, Path: "/", Header: http.Header{}}
		if policy.Evaluate(c.From(), request, func(*api.IntentionJWTRequirement) bool { return i%2 == 0 }).Allowed {
			allowed |= 1 << i
		}
	}
	return allowed
}

func listed(list []Finding, c Connection) bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return f.Connection == c })
}

// TestSwitchKeepsSeenTrafficAndOpensNothingElse checks random meshes against the proxies' own evaluation of intentions.
func TestSwitchKeepsSeenTrafficAndOpensNothingElse(t *testing.T) {
	written := 0
	for seed := range uint64(150) {
		intentions, pairs := randomMesh(rand.New(rand.NewPCG(seed, 1)))
		in, store := input(intentions, pairs), storeOf(intentions)
		for _, name := range destinations {
			in.Mesh.Services = append(in.Mesh.Services, &wire.MeshService{Name: name, Instances: 1})
		}
		report := Run(in)
		for _, result := range Write(store, Connections(report.Missing)) {
			if written++; result.Status != Created {
				t.Fatalf("seed %d: %s", seed, result)
			}
		}
		for _, source := range append([]string{"new"}, sources...) {
			for _, destination := range append([]string{"new"}, destinations...) {
				if problem := checkSwitch(in, report, store.intentions(), connection(source+">"+destination)); problem != "" {
					t.Fatalf("seed %d: %s => %s %s\nintentions:%s\npairs:%s", seed, source, destination, problem, intentions, pairs)
				}
			}
		}
		if in.Intentions = store.intentions(); len(Run(in).Missing) > 0 {
			t.Fatalf("seed %d: a second audit finds %s", seed, outline(Run(in)))
		}
	}
	if written < 150 {
		t.Errorf("only %d intentions were written", written)
	}
}

// checkSwitch compares a connection's access before the audit and after it, and returns what is wrong.
func checkSwitch(in Input, report *Report, after []*wire.Intention, c Connection) string {
	seen := false
	for _, p := range in.Traffic.Pairs {
		seen = seen || !p.LastAllowed.IsZero() && p.Callee.Peer == "" && c == Connection{p.Caller.Name, p.Caller.Peer, p.Callee.Name}
	}
	before := access(in.Intentions, c, false)
	specific := slices.DeleteFunc(slices.Clone(after), isCatchAll)
	byWildcard := append(slices.Clone(specific), storeOf("*>*=deny").intentions()...)
	switch {
	case access(after, c, false) != before:
		return "has changed under default allow"
	case !seen && access(after, c, true) != access(in.Intentions, c, true):
		return "was not seen, but has changed under default deny"
	case !seen || listed(report.Review, c):
		return ""
	case access(specific, c, true) != before:
		return "breaks under default deny"
	case access(byWildcard, c, false) != before:
		return "breaks under * => * (deny)"
	}
	return ""
}
