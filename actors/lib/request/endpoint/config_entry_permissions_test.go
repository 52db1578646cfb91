package endpoint

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

func tokenWith(rules string) acl.Rights {
	return &acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(rules)}}, acl.Options{})}
}

// TestEveryKindHasPermissions lists, for each kind, the tokens that may read and write an entry named "db".
func TestEveryKindHasPermissions(t *testing.T) {
	tokens := [][2]string{
		{"none", ``},
		{"web-read", `service "web" { policy = "read" }`},
		{"web-write", `service "web" { policy = "write" }`},
		{"db-read", `service "db" { policy = "read" }`},
		{"db-write", `service "db" { policy = "write" }`},
		{"db-intentions", `service "db" { policy = "deny" intentions = "write" }`},
		{"mesh-read", `mesh = "read"`},
		{"mesh-write", `mesh = "write"`},
	}
	service, gateway := [2]string{"db-read db-write", "db-write"}, [2]string{"db-read db-write", "mesh-write"}
	mesh, open := [2]string{"mesh-read mesh-write", "mesh-write"}, [2]string{"none web-read web-write db-read db-write db-intentions mesh-read mesh-write", "mesh-write"}
	want := map[string][2]string{
		api.ServiceDefaults: service, api.ServiceResolver: service, api.ServiceRouter: service, api.ServiceSplitter: service,
		api.IngressGateway: gateway, api.TerminatingGateway: gateway, api.APIGateway: gateway, wire.BoundAPIGateway: gateway,
		api.ExportedServices: mesh, api.SamenessGroup: mesh, api.HTTPRoute: mesh, api.TCPRoute: mesh, api.InlineCertificate: mesh, api.FileSystemCertificate: mesh,
		api.ProxyDefaults: open, api.MeshConfig: open,
		api.ServiceIntentions: {"db-read db-write db-intentions", "db-intentions"},
		api.JWTProvider:       {"web-write db-write mesh-read mesh-write", "mesh-write"},
		api.RateLimit:         {}, api.RateLimitIPConfig: {}, api.InferenceGateway: {},
		"a-future-kind": {},
	}
	for _, kind := range append(configentry.Kinds(func(*configentry.Kind) bool { return true }), "a-future-kind") {
		e, err := wire.NewOpaqueConfigEntry(map[string]any{"Kind": kind, "Name": "db"})
		if err != nil {
			t.Fatal(err)
		}
		var readers, writers []string
		for _, token := range tokens {
			env := &Env{Rights: tokenWith(token[1])}
			reads := authorizeEntryRead(env, e) == nil
			equal(t, kind+" in a list for "+token[0], canReadEntry(env.Rights, e), reads)
			if reads {
				readers = append(readers, token[0])
			}
			if authorizeEntryWrite(env, e) == nil {
				writers = append(writers, token[0])
			}
		}
		if expected, listed := want[kind]; !listed {
			t.Errorf("this test lacks the kind %s", kind)
		} else {
			equal(t, "readers and writers of "+kind, [2]string{strings.Join(readers, " "), strings.Join(writers, " ")}, expected)
		}
	}
}

func TestRoutingNeedsReadOnTargets(t *testing.T) {
	resolver := func(f api.ServiceResolverFailover) wire.ConfigEntry {
		return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", Failover: map[string]api.ServiceResolverFailover{"*": f}}
	}
	const own = `service "web" { policy = "write" } `
	for i, e := range []wire.ConfigEntry{
		&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "web", Routes: []api.ServiceRoute{{}, {Destination: &api.ServiceRouteDestination{Service: "db"}}}},
		&api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: "web", Splits: []api.ServiceSplit{{}, {Service: "db"}}},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", Redirect: &api.ServiceResolverRedirect{Service: "db"}},
		resolver(api.ServiceResolverFailover{Service: "db"}),
		resolver(api.ServiceResolverFailover{Targets: []api.ServiceResolverFailoverTarget{{Service: "other", Peer: "p"}, {Service: "db"}}}),
	} {
		if err := authorizeEntryWrite(&Env{Rights: tokenWith(own)}, e); !errors.Is(err, wire.ErrPermissionDenied) {
			t.Errorf("entry %d without service:read on db: %v", i, err)
		}
		if err := authorizeEntryWrite(&Env{Rights: tokenWith(own + `service "db" { policy = "read" }`)}, e); err != nil {
			t.Errorf("entry %d: %v", i, err)
		}
	}
}
