package configentry

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// intentions creates config entries from lines such as "web => db (allow)".
func intentions(t *testing.T, lines ...string) []wire.ConfigEntry {
	t.Helper()
	byName := map[string]*wire.ServiceIntentions{}
	for n, line := range lines {
		var source, destination, action string
		if _, err := fmt.Sscanf(line, "%s => %s %s", &source, &destination, &action); err != nil {
			t.Fatal(err)
		}
		i := &wire.Intention{ID: fmt.Sprint("id", n), SourceName: source, DestinationName: destination, Action: api.IntentionAction(strings.Trim(action, "()"))}
		e, err := SetIntention(byName[destination], i, time.Unix(int64(n), 0))
		if err != nil {
			t.Fatal(err)
		}
		NormalizeIntentions(e)
		byName[destination] = e
	}
	var entries []wire.ConfigEntry
	for _, e := range byName {
		entries = append(entries, e)
	}
	return entries
}

func text(list []*wire.Intention) string {
	var lines []string
	for _, i := range list {
		lines = append(lines, i.String())
	}
	return strings.Join(lines, ", ")
}

func TestIntentions(t *testing.T) {
	all := wire.Intentions(intentions(t, "* => * (deny)", "web => * (allow)", "* => db (deny)", "web => db (allow)", "b => a (deny)"))
	if got, want := text(all), "b => a (deny), web => db (allow), * => db (deny), web => * (allow), * => * (deny)"; got != want {
		t.Errorf("all: %s, want %s", got, want)
	}
}

func TestSetIntention(t *testing.T) {
	entries := intentions(t, "web => db (allow)", "api => db (deny)")
	was := entries[0].(*wire.ServiceIntentions)
	before := text(wire.Intentions(entries))
	set := func(id, source, action string) (string, error) {
		e, err := SetIntention(was, &wire.Intention{ID: id, SourceName: source, DestinationName: "db", Action: api.IntentionAction(action)}, time.Unix(99, 0))
		if err != nil {
			return "", err
		}
		NormalizeIntentions(e)
		return text(wire.Intentions([]wire.ConfigEntry{e})), nil
	}
	for name, tt := range map[string]struct{ id, source, action, want, err string }{
		"replaced_by_source": {source: "web", action: "deny", want: "api => db (deny), web => db (deny)"},
		"replaced_by_id":     {id: "id0", source: "www", action: "allow", want: "api => db (deny), www => db (allow)"},
		"added":              {source: "x", action: "allow", want: "api => db (deny), web => db (allow), x => db (allow)"},
		"without_a_source":   {action: "allow", err: "SourceName must be set"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := set(tt.id, tt.source, tt.action)
			if got != tt.want || err == nil && tt.err != "" || err != nil && err.Error() != tt.err {
				t.Errorf("%q, %v; want %q, %q", got, err, tt.want, tt.err)
			}
		})
	}
	if e := RemoveIntention(was, "id0", wire.IntentionSource{}); len(e.Sources) != 1 || e.Sources[0].Name != "api" {
		t.Errorf("without id0: %+v", e.Sources)
	}
	if e := RemoveIntention(was, "", wire.IntentionSource{Name: "api"}); len(e.Sources) != 1 || e.Sources[0].Name != "web" {
		t.Errorf("without api: %+v", e.Sources)
	}
	if got := text(wire.Intentions(entries)); got != before {
		t.Errorf("the original entries have changed to %s", got)
	}
	added, err := SetIntention(was, &wire.Intention{SourceName: "x", DestinationName: "db", Action: "allow"}, time.Unix(99, 0))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []*wire.ServiceIntentions{added, RemoveIntention(was, "", wire.IntentionSource{Name: "none"})} {
		for _, s := range e.Sources { // the caller will change these
			if slices.Contains(was.Sources, s) {
				t.Errorf("the source %s is shared with the original entry", s.Name)
			}
		}
	}
	if e, err := FindIntention(entries, "id1"); err != nil || e != was {
		t.Errorf("FindIntention(id1) = %v, %v", e, err)
	}
	if _, err := FindIntention(entries, "none"); !errors.Is(err, wire.ErrIntentionNotFound) {
		t.Errorf("none: %v", err)
	}
	if err := CheckDestination(was, &wire.Intention{DestinationName: "x"}); err == nil {
		t.Error("an intention can be moved to another destination")
	}
}

// TestPeers keeps the services of cluster peers apart from our own of the same name.
func TestPeers(t *testing.T) {
	entry := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "db", Meta: map[string]string{"k": "v"}, JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}}
	set := func(i wire.Intention) {
		t.Helper()
		i.DestinationName = "db"
		next, err := SetIntention(entry, &i, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		NormalizeIntentions(next)
		entry = next
	}
	set(wire.Intention{SourceName: "web", Action: "deny"})
	set(wire.Intention{SourceName: "web", SourcePeer: "east", Action: "allow"})
	set(wire.Intention{SourceName: "*", SourcePeer: "west", Action: "allow"})
	set(wire.Intention{SourceName: "web", Action: "deny", Description: "again", Meta: entry.Meta, JWT: entry.JWT})
	all := wire.Intentions([]wire.ConfigEntry{entry})
	if got, want := text(all), "web => db (deny), peer:east/web => db (allow), peer:west/* => db (allow)"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for _, i := range all {
		if i.JWT != entry.JWT {
			t.Errorf("%s does not ask for a token", i)
		}
	}
	if got, want := text(wire.Intentions([]wire.ConfigEntry{RemoveIntention(entry, "", wire.IntentionSource{Name: "web"})})), "peer:east/web => db (allow), peer:west/* => db (allow)"; got != want {
		t.Errorf("without web: %s, want %s", got, want)
	}
	for want, i := range map[error]*wire.Intention{
		errIntentionMetaSame: {Meta: map[string]string{"other": "v"}}, errIntentionJWT: {JWT: &api.IntentionJWTRequirement{}},
	} {
		i.SourceName, i.DestinationName, i.Action = "x", "db", "allow"
		if _, err := SetIntention(entry, i, time.Time{}); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}
