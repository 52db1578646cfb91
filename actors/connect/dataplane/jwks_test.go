package dataplane

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestUnusableJWKSFileIsNamed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.json")
	set := &api.JSONWebKeySet{Local: &api.LocalJWKS{Filename: file}}
	required := &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "idp"}}}
	plan := &traffic.Plan{Snapshot: &proxy.Snapshot{
		Service: &wire.NodeService{},
		Tokens:  &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"idp": {Name: "idp", JSONWebKeySet: set}, "unused": {Name: "unused", JSONWebKeySet: set}}},
		Inbound: []*proxy.Inbound{{Intentions: &proxy.Intentions{List: []*wire.Intention{{JWT: required}}}}},
	}}
	const valid = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	for _, next := range []string{"{", `{"keys":[]}`, `{"keys":[{"kty":"RSA"}]}`, valid} { // at first, the file is missing
		if got := jwksProblems(plan.RequiredProviders()); len(got) != 1 || !strings.Contains(got[0].Error(), file) {
			t.Errorf("before writing %s, the problems are %v", next, got)
		}
		if err := os.WriteFile(file, []byte(next), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(jwksProblems(plan.RequiredProviders())...); err != nil {
		t.Error(err)
	}
}
