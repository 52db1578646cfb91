package migration

import (
	"slices"
	"testing"
)

func TestRetiredValuesAndKeys(t *testing.T) {
	const history, restore, revoked = "key history", "mesh CA in a snapshot restore", "revoked intermediate CA"
	for name, tt := range map[string]struct {
		config, provider string
		want             []string
	}{
		"no mesh":          {``, "Consul", nil},
		"Consul":           {`"AutoEncryptAllowTLS":true`, "Consul", []string{restore}},
		"earlier release":  {`"AutoEncryptAllowTLS":true,"KVHistorySize":1`, "Vault", []string{history, restore, revoked}},
		"history disabled": {`"KVHistorySize":0`, "Consul", nil},
		"this release":     {`"AutoEncryptAllowTLS":true,"KVHistorySize":1,"KVHistoryPrefixes":[]`, "Vault", nil},
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{
			"/v1/agent/self": `{"DebugConfig":{` + tt.config + `}}`, "/v1/connect/ca/roots": `{"Roots":[{"Active":true,"Name":"` + tt.provider + ` CA Primary Cert"}]}`,
		}))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range report.Findings {
			if slices.Contains([]string{history, restore, revoked}, f.Subject) {
				got = append(got, f.Subject)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}
