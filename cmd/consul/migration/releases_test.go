package migration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestFindingsDependOnReleases(t *testing.T) {
	const (
		old, current = "0.9.0-dev", "0.10.0-dev"
		intentions   = `[{"Name":"*","Sources":[{"Name":"*","Action":"deny"}]},
			{"Name":"db","Sources":[{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"Methods":["GET"]}}]}]}]`
		nodes = `[{"Node":"c1","Services":[{"Kind":"mesh-gateway","Service":"gateway"},
			{"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"b","LocalServicePort":9000}},
			{"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"a","LocalServicePort":9000,"LocalServiceAddress":"127.0.0.1"}},
			{"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"c","LocalServicePort":9000,"LocalServiceAddress":"10.0.0.2"}},
			{"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"d","LocalServicePort":9001}},
			{"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"d","LocalServicePort":9001}}]}]`

		unmatched, unchanged = "match no permission: web => db", "service-intentions: in effect as before"
		clients, gateway     = "client agents without", "registrations: gateway"
		port, sni, earlier   = "application port: a and b (c1, port 9000): ", "SNI without CAFile", "not yet upgraded"
	)
	for name, tt := range map[string]struct {
		server, client, filtered string
		want                     []string
	}{
		"earlier release": {old, old, "", []string{unmatched, clients, gateway, port, sni, earlier}},
		"earlier client":  {current, old, "", []string{unmatched, clients, gateway, port, sni, earlier}},
		"Consul client":   {current, "", "", []string{unmatched, clients, gateway, sni}},
		"earlier server":  {old, current, "", []string{unchanged, gateway, sni, earlier}},
		"hidden members":  {current, current, "filtered ", []string{unmatched, clients, gateway, sni}},
		"this release":    {current, current, "", []string{unchanged}},
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{
			"/v1/agent/self": `{"DebugConfig":{"ServerMode":true,"ACLsEnabled":true,"ACLResolverSettings":{"ACLDefaultPolicy":"deny"}}}`,
			"/v1/agent/members": tt.filtered + fmt.Sprintf(`[{"Name":"s1","Status":1,"Tags":{"role":"consul","raft_vsn":"3","actor_consul":%q}},
				{"Name":"c1","Status":1,"Tags":{"role":"node","build":"1.16.1:","actor_consul":%q}},{"Name":"left","Status":3}]`, tt.server, tt.client),
			"/v1/config/service-intentions": intentions, "/v1/internal/ui/nodes": nodes,
			"/v1/config/terminating-gateway": `[{"Name":"x","Services":[{"Name":"a","SNI":"a"}]}]`,
		}))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{unmatched, unchanged, clients, gateway, port, sni, earlier} {
			got := slices.ContainsFunc(report.Findings, func(f Finding) bool { return strings.Contains(f.Subject+": "+f.Effect, text) })
			if got != slices.Contains(tt.want, text) {
				t.Errorf("%s: %q is reported: %t", name, text, got)
			}
		}
	}
}
