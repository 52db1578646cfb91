package wire

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

func TestStoredForeignIntentionsAllowNothing(t *testing.T) {
	type sources = []*api.SourceIntention
	allow, deny := api.IntentionActionAllow, api.IntentionActionDeny
	got := fmt.Sprint(Intentions([]ConfigEntry{
		&ServiceIntentions{Name: "db", Sources: sources{
			{Name: "a", Namespace: "team", Action: allow},
			{Name: "b", Partition: "team", Action: deny},
			{Name: "c", Namespace: "team", Permissions: []*api.IntentionPermission{{Action: allow}}},
			{Name: "d", Namespace: "*", Partition: "default", Action: allow},
		}},
		&ServiceIntentions{Name: "jwt", Namespace: "team", JWT: &api.IntentionJWTRequirement{}, Sources: sources{{Name: "e", Action: allow}}},
		&ServiceIntentions{Name: "open", Namespace: "team", Sources: sources{{Name: "*", Action: allow}}},
	}))
	if want := "[b => db (deny) c => db (deny) d => db (allow) e => jwt (deny)]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStoredForeignGatewayServices(t *testing.T) {
	for _, e := range []ConfigEntry{
		&api.TerminatingGatewayConfigEntry{Services: []api.LinkedService{{Name: "*", Namespace: "team"}, {Name: "db"}}},
		&api.IngressGatewayConfigEntry{Listeners: []api.IngressListener{{Services: []api.IngressService{{Name: "*", Partition: "team"}, {Name: "db"}}}}},
	} {
		if got := GatewayServices(e); len(got) != 1 || got[0].Service.Name != "db" {
			t.Errorf("%T has %d services, want only db", e, len(got))
		}
	}
}

func TestForeignTenantsInProtobuf(t *testing.T) {
	for i, tt := range []struct {
		format  ProtoMessage
		data    string
		foreign bool
	}{
		{GenerateTokenFormat, "\x12\x01t", true},
		{EstablishFormat, "\x1a\x01t", true},
		{PeerNameFormat, "\x12\x01t", true},
		{PeerNameFormat, "\x12\x07default", false},
		{PeeringListFormat, "\x0a\x01t", true},
		{ServiceBundleFormat, "\x12\x01t", true},
		{ServiceBundleFormat, "\x1a\x01t", true},
		{peerCheck, "\x6a\x03\x0a\x01t", true},
		{peerService, "\x82\x01\x03\x0a\x01t", true},
		{peerService, "\x82\x01\x03\x12\x01t", false}, // the peer's own partition
	} {
		if err := tt.format.Unmarshal([]byte(tt.data), &struct{}{}); errors.As(err, new(*identity.ForeignError)) != tt.foreign || !tt.foreign && err != nil {
			t.Errorf("case %d: error = %v", i, err)
		}
	}
}
