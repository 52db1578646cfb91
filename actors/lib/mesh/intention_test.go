package mesh

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// intentions reads lines such as "web => db (allow)".
func intentions(t *testing.T, lines ...string) []*wire.Intention {
	t.Helper()
	var entries []wire.ConfigEntry
	for _, line := range lines {
		var from, destination, action string
		if _, err := fmt.Sscanf(line, "%s => %s %s", &from, &destination, &action); err != nil {
			t.Fatal(err)
		}
		source, err := wire.ParseIntentionSource(from)
		if err != nil {
			t.Fatal(err)
		}
		s := &api.SourceIntention{Name: source.Name, Peer: source.Peer, Action: api.IntentionAction(strings.Trim(action, "()"))}
		if action == "(permissions)" {
			s.Action, s.Permissions = "", []*api.IntentionPermission{{Action: "allow"}}
		}
		e := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: destination, Sources: []*api.SourceIntention{s}}
		configentry.NormalizeIntentions(e)
		entries = append(entries, e)
	}
	return wire.Intentions(entries)
}

func TestMatching(t *testing.T) {
	all := intentions(t, "* => * (deny)", "web => * (allow)", "* => db (deny)", "web => db (allow)", "b => a (deny)", "peer:east/b => a (allow)")
	for _, tt := range []struct {
		source      wire.IntentionSource
		destination string
		want        string
	}{
		{wire.IntentionSource{}, "db", "web => db (allow), * => db (deny), web => * (allow), * => * (deny)"},
		{wire.IntentionSource{Name: "b"}, "", "b => a (deny), * => db (deny), * => * (deny)"},
		{wire.IntentionSource{Peer: "east", Name: "b"}, "", "peer:east/b => a (allow)"},
	} {
		var found []string
		for _, i := range Matching(all, tt.source, tt.destination) {
			found = append(found, i.String())
		}
		if got := strings.Join(found, ", "); got != tt.want {
			t.Errorf("from %q to %q: %s, want %s", tt.source, tt.destination, got, tt.want)
		}
	}
}

func TestDecide(t *testing.T) {
	ours := intentions(t, "* => * (deny)", "web => * (allow)", "* => db (deny)", "web => db (allow)", "b => a (deny)", "api => a (permissions)")
	theirs := intentions(t, "web => db (deny)", "peer:east/web => db (allow)", "peer:west/* => db (allow)")
	for _, tt := range []struct {
		all                 []*wire.Intention
		source, destination string
		want                string // allowed, for some requests, by
	}{
		{ours, "web", "db", "true true web => db (allow)"},
		{ours, "api", "db", "false false * => db (deny)"},
		{ours, "web", "x", "true true web => * (allow)"},
		{ours, "api", "x", "false false * => * (deny)"},
		{ours, "b", "a", "false false b => a (deny)"},
		{ours, "api", "a", "false true api => a (permissions)"},
		{theirs, "web", "db", "false false web => db (deny)"},
		{theirs, "peer:east/web", "db", "true true peer:east/web => db (allow)"},
		{theirs, "peer:west/web", "db", "true true peer:west/* => db (allow)"},
		{theirs, "api", "db", "true true <nil>"},
		{theirs, "peer:east/api", "db", "true true <nil>"},
	} {
		source, err := wire.ParseIntentionSource(tt.source)
		if err != nil {
			t.Fatal(err)
		}
		d := Decide(tt.all, source, tt.destination, false)
		if got := fmt.Sprint(d.Allowed, " ", d.AllowsSome(), " ", d.By); got != tt.want {
			t.Errorf("%s => %s: %s, want %s", tt.source, tt.destination, got, tt.want)
		}
		for _, deny := range []bool{false, true} {
			if got, want := NewDecisions(tt.all, deny).Decide(source, tt.destination), Decide(tt.all, source, tt.destination, deny); got != want {
				t.Errorf("%s => %s: prepared, the decision is %v, want %v", tt.source, tt.destination, got, want)
			}
		}
		if d.By == nil && Decide(tt.all, source, tt.destination, true).Allowed {
			t.Errorf("%s => %s is allowed against the default", tt.source, tt.destination)
		}
	}
}

func TestReason(t *testing.T) {
	for want, by := range map[string]*wire.Intention{
		"Default behavior configured by ACLs":                                                       nil,
		"Matched L4 intention: default/db => default/web (Precedence: 9, Action: DENY)":             intentions(t, "db => web (deny)")[0],
		"Matched L7 intention: default/db => default/web (Precedence: 9, Permissions: 1)":           intentions(t, "db => web (permissions)")[0],
		"Matched L4 intention: peer(east)/default/db => default/web (Precedence: 9, Action: ALLOW)": intentions(t, "peer:east/db => web (allow)")[0],
	} {
		if got := (Decision{By: by}).Reason(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
