package fields

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// TestEnvoyRejectsStoredValues stores entries without validation, as an earlier release may have, and passes Envoy's errors to the
// builder until Envoy accepts a fallback. Only batch may refuse traffic in it.
func TestEnvoyRejectsStoredValues(t *testing.T) {
	v, sections, snapshots := newValidator(t), sectionsOf(readExamples(t, "values.txt")), map[string]*proxy.Snapshot{}
	synctest.Test(t, func(t *testing.T) {
		w := newMeshWorld(t, sections[0], nil)
		v.must(w.write("catalog", parse(`{"Node": "a", "Address": "10.1.0.2", "Service": {"Service": "batch", "Port": 80}}`)))
		for _, text := range []string{
			`{"Kind": "ingress-gateway", "Name": "ingress", "Listeners": [{"Port": 8080, "Protocol": "http", "Services": [{"Name": "batch"}, {"Name": "shop"}]}]}`,
			`{"Kind": "service-router", "Name": "batch", "Routes": [{"Destination": {"ResponseHeaders": {"Set": {"a": "%GRPC_STATUS(CAMEL)%"}}}}]}`,
			`{"Kind": "service-intentions", "Name": "batch", "Sources": [{"Name": "web", "Permissions": [
				{"Action": "deny", "HTTP": {"PathRegex": "\\p{Cn}"}}, {"Action": "allow", "HTTP": {"PathPrefix": "/"}}]}]}`,
			`{"Kind": "http-route", "Name": "shared", "Parents": [{"Name": "edge"}], "Rules": [
				{"Matches": [{"Path": {"Match": "prefix", "Value": "/a"}}], "Services": [{"Name": "batch"}]}, {"Services": [{"Name": "shop"}]}]}`,
		} {
			entry, err := configentry.DecodeJSON([]byte(text))
			v.must(err)
			configentry.Normalize(entry)
			v.must(w.apply(&wire.ConfigEntryRequest{Datacenter: "dc1", Op: wire.ConfigEntryUpsert, Entry: entry}))
		}
		w.settle()
		for id, p := range w.proxies {
			snapshots[id] = p.latest.Load()
		}
	})
	for _, tt := range []struct {
		proxy      string
		kind       envoy.Kind
		name, want string
	}{
		{"edge", envoy.Route, "8081", `"cluster":"shop.`}, {"ingress", envoy.Route, "8080", `"cluster":"shop.`},
		{"egress", envoy.Listener, "default:0.0.0.0:8444", "upstream.legacy"},
		{"web-proxy", envoy.Route, "batch", "503"}, {"mesh", envoy.Route, "batch", "503"},
	} {
		accepted, problems := v.fallback(snapshots[tt.proxy], tt.kind, tt.name)
		if !strings.Contains(accepted, tt.want) || strings.Count(problems, proxy.RefusalMark) != 1 || !strings.Contains(problems, `the service "batch`) {
			t.Errorf("%s has %.2000s\nand the problems %s", tt.proxy, accepted, problems)
		}
	}
}

// fallback returns the first version of a resource that Envoy accepts, and the builder's problems.
func (v *validator) fallback(snap *proxy.Snapshot, kind envoy.Kind, name string) (accepted, problems string) {
	b := &envoy.Builder{EnvoyVersion: "1.40.0", SystemRoots: someRoots}
	for {
		built, problem := b.Build(snap)
		r := built.Of[kind][name]
		if r == nil {
			return "no " + name, fmt.Sprint(problem)
		}
		reason := v.rejection(r)
		if reason == "" {
			m, err := r.Body.UnmarshalNew()
			v.must(err)
			accepted, err = envoytype.Text(m)
			v.must(err)
			return strings.ReplaceAll(accepted, " ", ""), fmt.Sprint(problem)
		}
		if !b.Rejected(kind, name, r.Version, reason) {
			return "nothing, after " + reason, fmt.Sprint(problem)
		}
	}
}
