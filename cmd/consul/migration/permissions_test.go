package migration

import (
	"fmt"
	"strings"
	"testing"
)

func TestChangedPermissionsAreListed(t *testing.T) {
	const entries = `[{"Name":"*","Sources":[{"Name":"*","Action":"deny"},{"Name":"ops","Action":"allow"}]},
		{"Name":"db","Sources":[
			{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathExact":"/health"}}]},
			{"Name":"ops","Permissions":[{"Action":"allow","HTTP":{"PathExact":"/health"}}]},
			{"Name":"job","Permissions":[{"Action":"deny","HTTP":{"Header":[{"Name":"x","Regex":"[äö]"}]}}]},
			{"Name":"api","Permissions":[{"Action":"deny","HTTP":{"PathExact":"/admin"}},{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}]}]`
	always := []string{"differs permission 1 of the intention job => db", "differs intentions that restrict by method, header or regular expression: db"}
	for policy, want := range map[string][]string{
		"deny":  append([]string{"differs requests that match no permission: job => db", "differs requests that match no permission: web => db"}, always...),
		"allow": append([]string{"blocks requests that match no permission: job => db", "differs requests that match no permission: web => db"}, always...),
	} {
		self := fmt.Sprintf(`{"DebugConfig":{"DefaultIntentionPolicy":%q}}`, policy)
		report, err := Check(t.Context(), answering(t, map[string]string{"/v1/config/service-intentions": entries, "/v1/agent/self": self}))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range report.Findings {
			if strings.Contains(f.Subject, "permission:") || strings.Contains(f.Subject, "regular expression") {
				got = append(got, fmt.Sprint(f.Outcome, " ", f.Subject))
			}
		}
		for _, finding := range want {
			if len(got) != len(want) || !strings.Contains(strings.Join(got, "\n"), finding) {
				t.Errorf("default %s: %q, want %d findings with %q", policy, got, len(want), finding)
			}
		}
	}
}
