package mesh

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The public service and the protected one both lead to a third service, whose intentions decide whether that is a bypass.
func TestSharedTargetOfProtectedChain(t *testing.T) {
	allow := func(source, destination string) *wire.Intention {
		return &wire.Intention{SourceName: source, DestinationName: destination, Action: api.IntentionActionAllow}
	}
	for name, c := range map[string]struct {
		public, protected, target string
		intention                 *wire.Intention
		reported                  bool
	}{
		"allowed":             {"shop", "admin", "app", allow("shop", "app"), false},
		"unknown":             {"shop", "admin", "app", nil, true},
		"another source":      {"shop", "admin", "app", allow("gw", "app"), true},
		"any source":          {"shop", "admin", "app", allow("*", "app"), true},
		"any destination":     {"shop", "admin", "app", allow("shop", "*"), true},
		"denied":              {"shop", "admin", "app", &wire.Intention{SourceName: "shop", DestinationName: "app", Action: api.IntentionActionDeny}, true},
		"a peer's service":    {"shop", "admin", "app", &wire.Intention{SourceName: "shop", SourcePeer: "p", DestinationName: "app", Action: api.IntentionActionAllow}, true},
		"named by a rule":     {"shop", "admin", "admin", allow("shop", "admin"), true},
		"closer to protected": {"shop", "shop-admin", "shop-admin-v2", nil, true},
		"closer to public":    {"shop-web", "shop", "shop-web-v2", nil, false},
	} {
		jwt := api.HTTPFilters{JWT: &api.JWTFilter{Providers: []*api.APIGatewayJWTProvider{{Name: "idp"}}}}
		results := map[dependency]any{
			entryOf{api.APIGateway, "gw"}: &wire.ConfigEntryResponse{Entry: &api.APIGatewayConfigEntry{Listeners: []api.APIGatewayListener{{Protocol: "http"}}}},
			boundRoutesOf{"gw"}:           &apigateway.Bound{Listeners: []apigateway.BoundListener{{Routes: []apigateway.Reference{{Kind: api.HTTPRoute, Name: "r"}}}}},
			leafOf{service: "gw"}:         &wire.IssuedCert{},
			jwtProviders{}:                &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"idp": {JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{}}}}},
			httpRoutes{}: &[]*api.HTTPRouteConfigEntry{{Name: "r", Rules: []api.HTTPRouteRule{
				{Services: []api.HTTPService{{Name: c.public}}}, {Filters: jwt, Services: []api.HTTPService{{Name: c.protected}}},
			}}},
		}
		for _, service := range []string{c.public, c.protected} {
			results[chainOf{service: service, in: "dc1"}] = proxy.NewChain(&wire.DiscoveryChain{
				ServiceName: service, Protocol: "http", StartNode: "n", Nodes: map[string]*wire.DiscoveryNode{"n": {Type: "resolver", Resolver: &wire.DiscoveryResolver{Target: "t"}}},
				Targets: map[string]*wire.DiscoveryTarget{"t": {ID: "t", Service: c.target, Datacenter: "dc1"}},
			})
		}
		if c.intention != nil {
			results[intentionsTo{c.target}] = &proxy.Intentions{List: []*wire.Intention{c.intention}}
		}
		_, problems := gatewayResults(wire.ServiceKindAPIGateway, results).gateway().APIPorts()
		if strings.Contains(fmt.Sprint(problems), "JWT requirement of rule 1") != c.reported || !c.reported && problems != nil {
			t.Errorf("%s: the problems are %v", name, problems)
		}
	}
}

// Clients must be able to verify the gateway to see the status 503 of an unbound route.
func TestMeshCertificateCoversUnboundRoutes(t *testing.T) {
	l := &proxy.APIListener{APIGatewayListener: &api.APIGatewayListener{}, Unbound: []*api.HTTPRouteConfigEntry{{Hostnames: []string{"a.test"}}}}
	if got := apiNames(&proxy.API{Entry: &api.APIGatewayConfigEntry{TLS: api.GatewayTLSConfig{Enabled: true}}, Listeners: []*proxy.APIListener{l}}); got != "a.test" {
		t.Errorf("the names are %q", got)
	}
}

func TestInlineCertificatesAreSelectedAgainOverTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		f, key, start := newFixture(t, false), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Now()
		listener := api.APIGatewayListener{Name: "l", Port: 443, Protocol: "http"}
		inline := func(name, host string, from, until time.Duration) wire.ConfigEntry {
			c := &x509.Certificate{NotBefore: start.Add(from), NotAfter: start.Add(until), DNSNames: []string{host}}
			der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
			if err != nil {
				t.Fatal(err)
			}
			listener.TLS.Certificates = append(listener.TLS.Certificates, api.ResourceReference{Kind: api.InlineCertificate, Name: name})
			return &api.InlineCertificateConfigEntry{Kind: api.InlineCertificate, Name: name, Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
		}
		entries := []wire.ConfigEntry{inline("old", "a.test", -day, time.Hour), inline("new", "a.test", 2*time.Hour, day), inline("wildcard", "*.test", -day, day)}
		for _, e := range append(entries,
			&api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: "web", Listeners: []api.APIGatewayListener{listener}},
			&api.HTTPRouteConfigEntry{Kind: api.HTTPRoute, Name: "r", Parents: []api.ResourceReference{{Name: "web"}}, Rules: []api.HTTPRouteRule{{Filters: api.HTTPFilters{JWT: &api.JWTFilter{}}}}},
		) {
			f.update(func(tx *state.Tx) error {
				_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
				return err
			})
		}
		f.publish("web", &wire.NodeService{Kind: wire.ServiceKindAPIGateway, ID: "web-proxy", Service: "web"})
		w := f.watch("", "")
		for _, want := range []string{"old", "wildcard", "new"} {
			if synctest.Wait(); len(w.updates) != 1 {
				t.Fatalf("%d updates at %s, want one with the certificate %s", len(w.updates), time.Since(start), want)
			}
			ports, problems := (<-w.updates).Snapshot.At(time.Now()).APIPorts()
			if len(ports) != 1 || ports[0].Certificates[0].Name != want {
				t.Fatalf("at %s, want the certificate %s: %+v, %v", time.Since(start), want, ports, problems)
			}
			time.Sleep(time.Hour)
		}
	})
}
