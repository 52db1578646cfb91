package envoy

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

func TestTokenIsASecret(t *testing.T) {
	for name, tt := range map[string]struct {
		version         envoyversion.Version
		ownAgent, hides bool
	}{
		"current Envoy":                  {"1.36.2", true, true},
		"-bootstrap":                     {"", true, true},
		"current Envoy, Consul's agent":  {"1.40.0", false, true},
		"old Envoy":                      {"1.30.1", true, false},
		"-bootstrap with Consul's agent": {"", false, false},
	} {
		b := sidecar()
		b.Token, b.Version, b.Agent.AcceptsReports = "s3cr3t", tt.version, tt.ownAgent
		text, err := b.JSON()
		if err != nil {
			t.Fatal(err)
		}
		rest := strings.Replace(compact(t, string(text)), `"generic_secret":{"secret":{"inline_string":"s3cr3t"}}`, "", 1)
		if strings.Contains(rest, b.Token) == tt.hides || strings.Contains(rest, "credential_injector") != tt.hides || (b.TokenExposed() == nil) != tt.hides {
			t.Errorf("%s: %v: %s", name, b.TokenExposed(), rest)
		}
	}
}
