package migration

import (
	"fmt"
	"strings"
	"testing"
)

func TestSettingsThatCutTraffic(t *testing.T) {
	const lua = `"EnvoyExtensions":[{"Name":"builtin/lua","Required":true,"Arguments":{"Listener":"inbound"}}]`
	for _, tt := range []struct{ kind, fields, want string }{
		{"service-defaults", lua, "blocks required extension builtin/lua"},
		{"service-defaults", `"Protocol":"http",` + lua, "differs required extension builtin/lua"},
		{"service-defaults", `"EnvoyExtensions":[{"Name":"builtin/lua"}]`, ""},
		{"proxy-defaults", lua, "differs required extension builtin/lua"},
		{"proxy-defaults", `"Config":{"envoy_public_listener_json":"{}"}`, "differs envoy_public_listener_json"},
		{"api-gateway", `"TLS":{"Enabled":true},"Listeners":[{"Name":"a"},{"Name":"b","TLS":{"Certificates":[{}]}}]`, "differs TLS.Enabled or TLS.SDS on the listeners a"},
		{"api-gateway", `"Listeners":[{"Name":"a"},{"Name":"b","TLS":{"SDS":{"CertResource":"c"}}}]`, "differs TLS.Enabled or TLS.SDS on the listeners b"},
		{"api-gateway", `"Listeners":[{"Name":"a","Default":{"JWT":{}}}]`, "differs JWT policies on the listeners a"},
		{"api-gateway", `"Listeners":[{"Name":"a"}]`, ""},
		{"http-route", `"Rules":[{"Filters":{"JWT":{}}},{"Filters":{"JWT":{}}}]`, "differs JWT filters"},
		{"http-route", `"Rules":[{"Services":[{"Filters":{"JWT":{}}}]}]`, "differs JWT filters"},
		{"http-route", `"Status":{"Conditions":[{"Type":"Accepted","Status":"False"}]}`, "blocks not Accepted"},
		{"http-route", `"Rules":[{"Filters":{"JWT":null}}],"Status":{"Conditions":[{"Type":"Accepted","Status":"True"}]}`, ""},
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{"/v1/config/" + tt.kind: `[{"Name":"x",` + tt.fields + `}]`}))
		if err != nil {
			t.Fatal(err)
		}
		got, fine := "", false
		for _, f := range report.Findings {
			if what, ok := strings.CutPrefix(f.Subject, tt.kind+" x: "); ok {
				got += fmt.Sprint(f.Outcome, " ", what)
			}
			fine = fine || f.Subject == "config entries: 1 "+tt.kind
		}
		if got != tt.want || fine != (got == "") || report.MayRefuse != strings.HasPrefix(got, "differs") {
			t.Errorf("%s %s: %q, fine %v, MayRefuse %v; want %q", tt.kind, tt.fields, got, fine, report.MayRefuse, tt.want)
		}
	}
}
