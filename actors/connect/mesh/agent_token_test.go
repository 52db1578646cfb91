package mesh

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAgentWithoutMeshRead runs an API gateway at a client agent whose token is as weak as a node identity.
func TestAgentWithoutMeshRead(t *testing.T) {
	updateWith := func(meshPolicy string) (u proxy.Update) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, true)
			f.update(func(tx *state.Tx) error {
				return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{
					{ID: "agent", Name: "agent", Rules: `service_prefix "" { policy = "read" }`},
					{ID: "edge", Name: "edge", Rules: `service "edge" { policy = "write" } mesh = "` + meshPolicy + `"`},
				}})
			})
			f.update(func(tx *state.Tx) error {
				return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "accessor-of-edge", SecretID: "edge", Policies: []wire.ACLLink{{ID: "edge"}}}}})
			})
			tls := api.APIGatewayTLSConfiguration{Certificates: []api.ResourceReference{{Kind: api.FileSystemCertificate, Name: "site"}}}
			for _, e := range []wire.ConfigEntry{
				&api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: "edge", Listeners: []api.APIGatewayListener{{Name: "l", Port: 443, Protocol: "http", TLS: tls}}},
				&api.FileSystemCertificateConfigEntry{Kind: api.FileSystemCertificate, Name: "site"},
				&api.HTTPRouteConfigEntry{Kind: api.HTTPRoute, Name: "shop"},
				&api.JWTProviderConfigEntry{Kind: api.JWTProvider, Name: "okta"},
			} {
				f.update(func(tx *state.Tx) error {
					_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
					return err
				})
			}
			f.publish("edge", &wire.NodeService{Kind: wire.ServiceKindAPIGateway, ID: "web-proxy", Service: "edge"})
			w := f.watch("", "")
			time.Sleep(time.Minute)
			for len(w.updates) > 0 {
				u = <-w.updates
			}
		})
		return u
	}
	if u := updateWith("read"); u.Snapshot == nil || len(u.Snapshot.Tokens.Providers) != 1 || len(u.Unknown) > 0 || u.Partial {
		t.Errorf("the gateway's token has mesh:read, but the update is %+v", u)
	}
	if u := updateWith("deny"); u.Snapshot != nil || !strings.Contains(strings.Join(u.Unknown, " "), "needs mesh:read") {
		t.Errorf("no token has mesh:read, but the update is %+v", u)
	}
}
