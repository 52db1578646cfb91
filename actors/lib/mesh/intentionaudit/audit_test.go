package intentionaudit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

var now = time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)

// connection parses "web>db" or "peer:east/web>db".
func connection(text string) Connection {
	source, destination, _ := strings.Cut(text, ">")
	c := Connection{Source: source, Destination: destination}
	if rest, ok := strings.CutPrefix(source, "peer:"); ok {
		c.SourcePeer, c.Source, _ = strings.Cut(rest, "/")
	}
	return c
}

// storeOf parses intentions such as "web>db=allow". The other effects are deny, jwt, l7 (allows GET) and l7all (also denies the rest).
func storeOf(intentions string) *memoryStore {
	s := &memoryStore{entries: map[string]*wire.ServiceIntentions{}}
	for word := range strings.FieldsSeq(intentions) {
		pair, effect, _ := strings.Cut(word, "=")
		c := connection(pair)
		key := strings.ToLower(c.Destination)
		if s.entries[key] == nil {
			s.entries[key] = &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: c.Destination, ModifyIndex: 1}
		}
		source := &api.SourceIntention{Name: c.Source, Peer: c.SourcePeer, Type: api.IntentionSourceConsul, Precedence: wire.IntentionPrecedence(c.Source, c.Destination)}
		permissions := []*api.IntentionPermission{
			{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/", Methods: []string{"GET"}}},
			{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
		}
		switch effect {
		case "l7":
			source.Permissions = permissions[:1]
		case "l7all":
			source.Permissions = permissions
		case "jwt":
			source.Action, s.entries[key].JWT = "allow", &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}
		default:
			source.Action = api.IntentionAction(effect)
		}
		s.entries[key].Sources = append(s.entries[key].Sources, source)
	}
	return s
}

// input returns two days of data in which the proxies of web, db and the gateways report. A pair is "web>db", optionally followed by
// "=caller", "=denied", "=remote" (the callee is in dc2) or "=imported" (the callee is in a peer).
func input(intentions, pairs string) Input {
	in := Input{Intentions: storeOf(intentions).intentions(), Traffic: telemetry.Summary{Since: now.Add(-48 * time.Hour), Now: now}}
	in.Mesh = wire.MeshMap{DefaultAllow: true, Services: []*wire.MeshService{
		{Name: "web", Proxied: true}, {Name: "db", Proxied: true}, {Name: "ingress", Kind: wire.ServiceKindIngressGateway},
		{Name: "egress", Kind: wire.ServiceKindTerminatingGateway, Calls: []*wire.MeshCall{{To: "legacy"}}},
	}}
	for _, s := range in.Mesh.Services {
		in.Traffic.Coverage = append(in.Traffic.Coverage, telemetry.Coverage{Service: s.Name, Proxies: 2, Reporting: 2, Since: in.Traffic.Since})
	}
	for word := range strings.FieldsSeq(pairs) {
		text, variant, _ := strings.Cut(word, "=")
		c := connection(text)
		p := telemetry.Pair{
			Caller: telemetry.Service{Name: c.Source, Peer: c.SourcePeer}, Callee: telemetry.Service{Name: c.Destination},
			Source: telemetry.SourceCaller, LastSeen: now, LastAllowed: now,
		}
		switch variant {
		case "":
			p.Source = telemetry.SourceBoth
		case "denied":
			p.Source, p.LastAllowed = telemetry.SourceCallee, time.Time{}
		case "remote":
			p.Callee.Datacenter = "dc2"
		case "imported":
			p.Callee.Peer = "east"
		}
		in.Traffic.Pairs = append(in.Traffic.Pairs, p)
	}
	return in
}

// outline returns the lists of a report as "missing web => db; unused …". A question mark follows an unconfirmed pair.
func outline(r *Report) string {
	var lines []string
	names := []string{"missing", "review", "denied", "idle", "unused", "nodata"}
	for i, list := range [][]Finding{r.Missing, r.Review, r.Denied, r.Idle, r.Unused, r.NoData} {
		for _, f := range list {
			line := fmt.Sprint(names[i], " ", f.Connection)
			if f.CallerOnly {
				line += "?"
			}
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "; ")
}

func TestRun(t *testing.T) {
	upstreams := func(in *Input) {
		in.Mesh.Services[0].Calls = []*wire.MeshCall{{To: "db"}, {To: "db", Via: "old"}, {To: "cache"}, {To: "q", Query: true}, {To: "far", Peer: "east"}}
	}
	routed := func(name string) func(*Input) {
		return func(in *Input) {
			in.Mesh.Services[0].Calls = []*wire.MeshCall{{To: "db", Via: name}, {To: name}}
			in.Routing = []wire.ConfigEntry{&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: name, Routes: []api.ServiceRoute{{
				Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathPrefix: "/db"}}, Destination: &api.ServiceRouteDestination{Service: "db"},
			}}}}
		}
	}
	silent := func(in *Input) { in.Traffic.Coverage[1].Reporting = 1 }
	for name, tt := range map[string]struct {
		intentions, pairs, want string
		change                  func(*Input)
	}{
		"default only":             {"", "web>db", "missing web => db", nil},
		"allowed":                  {"web>db=allow *>web=allow api>*=allow", "web>db db>web api>db", "", nil},
		"catch-all allow":          {"*>*=allow", "web>db", "missing web => db", nil},
		"catch-all with a JWT":     {"*>*=jwt", "web>db", "review web => db", nil},
		"catch-all deny":           {"*>*=deny", "web>db peer:east/web>db", "missing peer:east/web => db; denied web => db", nil},
		"wildcard of a peer":       {"peer:east/*>*=allow", "peer:east/web>db peer:west/web>db", "missing peer:west/web => db", nil},
		"denied traffic":           {"", "web>db=denied", "denied web => db", nil},
		"denied since":             {"web>*=deny", "web>db", "denied web => db", nil},
		"default deny":             {"api>db=l7", "web>db api>db", "denied web => db", func(in *Input) { in.Mesh.DefaultAllow = false }},
		"L7 falls through":         {"web>db=l7 api>db=l7all", "web>db api>db", "review web => db", nil},
		"L7 under a deny":          {"web>db=l7 *>*=deny", "web>db", "", nil},
		"L7 with denials only":     {"web>db=l7", "web>db=denied", "review web => db", nil},
		"JWT on the destination":   {"api>db=jwt", "web>db api>db", "review web => db", nil},
		"letter case":              {"api>DB=deny", "web>db", "review web => db", nil},
		"unknown destination":      {"", "web>ghost=caller web>gone", "review web => ghost; review web => gone", nil},
		"router without a service": {"", "web>db", "missing web => db", routed("rt")},
		"router of a service":      {"", "web>db", "missing web => db; missing web => legacy", routed("legacy")},
		"odd names":                {"", "*>db web>* >db a/b>db peer:*/web>db", "review web => *; review  => db; review * => db; review a/b => db; review peer:*/web => db", nil},
		"caller only":              {"", "web>db=caller web>db=denied", "missing web => db?", nil},
		"other clusters":           {"", "web>db web>db=remote web>far=remote web>api=imported", "missing web => db; missing web => far?", nil},
		"gateways":                 {"", ">ingress ingress>web egress>legacy=caller web>legacy", "missing web => legacy; missing ingress => web", nil},
		"idle upstreams":           {"web>cache=deny", "", "idle web => db", upstreams},
		"unused":                   {"api>db=allow web>*=allow web>db=allow *>legacy=l7 peer:east/web>db=allow", "web>db", "unused web => *; unused api => db; unused * => legacy; nodata peer:east/web => db", nil},
		"federated":                {"api>db=allow web>db=allow *>db=allow", "", "unused web => db; nodata * => db; nodata api => db", func(in *Input) { in.Federated = true }},
		"silent proxies":           {"api>db=allow web>db=allow db>web=allow *>web=allow", "", "unused web => db; nodata api => db; nodata * => web; nodata db => web", silent},
		"dropped samples":          {"web>db=allow", "", "nodata web => db", func(in *Input) { in.Traffic.Dropped = 1 }},
		"filtered":                 {"web>db=allow *>db=allow", "", "unused web => db; nodata * => db", func(in *Input) { in.Filtered = true }},
		"Envoy as destination":     {"web>db=allow api>db=allow *>db=allow api>*=allow", "web>db=caller job>db=denied", "denied job => db; nodata api => *; nodata * => db; nodata api => db", nil},
	} {
		in := input(tt.intentions, tt.pairs)
		if tt.change != nil {
			tt.change(&in)
		}
		if got := outline(Run(in)); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestOnlyWorkingConnectionsAreMissing(t *testing.T) {
	type counts = telemetry.Counts
	const review, confirmed, unconfirmed = "review web => db", "missing web => db", "missing web => db?"
	resent := func(in *Input) { in.Traffic.Pairs[0].LastSeen = in.Traffic.Since.Add(-time.Hour) }
	closed := func(in *Input) { in.Traffic.Pairs[0].LastSeen = now.Add(-time.Minute) }
	for name, tt := range map[string]struct {
		pairs  string
		counts counts
		want   string
		change func(*Input)
	}{
		"some errors":                {"web>db", counts{Requests: 9, Errors: 8}, confirmed, nil},
		"only errors and denials":    {"web>db", counts{Requests: 9, Errors: 8, Denied: 1}, review, nil},
		"the callee's report lags":   {"web>db", counts{Connections: 9, FailedConnections: 3}, review, nil},
		"failures long ago":          {"web>db=caller", counts{}, review, func(in *Input) { in.Traffic.Pairs[0].LastAllowed = time.Time{} }},
		"failures in dc2":            {"web>db=remote", counts{Requests: 1, Errors: 1}, review, nil},
		"requests to Envoy":          {"web>db=caller", counts{Requests: 9}, unconfirmed, closed},
		"open connection to Envoy":   {"web>db=caller", counts{Connections: 1}, unconfirmed, nil},
		"closed connection":          {"web>db=caller", counts{Connections: 1}, review, closed},
		"a silent destination":       {"web>db=caller", counts{Connections: 1}, unconfirmed, func(in *Input) { closed(in); in.Traffic.Coverage[1].Reporting = 1 }},
		"before it reported":         {"web>db=caller", counts{Connections: 1}, unconfirmed, func(in *Input) { closed(in); in.Traffic.Coverage[1].Since = now }},
		"resent by the caller alone": {"web>db=caller api>db", counts{Requests: 9}, "missing api => db; " + review, resent},
		"resent for Envoy":           {"web>db=caller", counts{}, unconfirmed, resent},
		"it reports other requests":  {"web>db=caller api>db", counts{Requests: 9}, "missing api => db; " + review, nil},
	} {
		in := input("", tt.pairs)
		for i := range in.Traffic.Pairs {
			in.Traffic.Pairs[i].Counts = tt.counts
		}
		if tt.change != nil {
			tt.change(&in)
		}
		if got := outline(Run(in)); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestWarnings(t *testing.T) {
	if got := Run(input("", "")).Warnings; len(got) > 0 {
		t.Errorf("complete data has the warnings %q", got)
	}
	for want, change := range map[string]func(*Input){
		"covers only 5 minutes":                        func(in *Input) { in.Traffic.Since = now.Add(-5 * time.Minute) },
		"for db covers less than a day":                func(in *Input) { in.Traffic.Coverage[1].Since = now.Add(-time.Hour) },
		"2 of the proxies did not report: n/p, 1 more": func(in *Input) { in.Traffic.Coverage[1].Reporting, in.Traffic.Coverage[1].Silent = 0, []string{"n/p"} },
		"no proxy measures web":                        func(in *Input) { in.Traffic.Coverage = in.Traffic.Coverage[1:] },
		"dropped samples: 7":                           func(in *Input) { in.Traffic.Dropped = 7 },
		"ACLs may hide":                                func(in *Input) { in.Filtered = true },
		"from cluster peers":                           func(in *Input) { in.Exports = true },
		"Audit each":                                   func(in *Input) { in.Federated = true },
	} {
		in := input("", "")
		change(&in)
		if got := Run(in).Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want one warning with %q", got, want)
		}
	}
}
