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

func TestExtensionWithVersionConstraint(t *testing.T) {
	for _, tt := range []struct {
		constraint string // the cluster runs 1.16.1
		required   bool
		want       string
	}{
		{"", true, ""},
		{">= 1.16", true, ""},
		{"~> 1.16", true, "blocks"},
		{"< 2.0.0", false, "differs"},
		{"< 1.15", true, "differs"},
		{">= 1.20", false, "differs"},
	} {
		entry := fmt.Sprintf(`[{"Name":"x","EnvoyExtensions":[{"Name":"builtin/ext-authz","Required":%v,"ConsulVersion":%q}]}]`, tt.required, tt.constraint)
		report, err := Check(t.Context(), answering(t, map[string]string{"/v1/config/service-defaults": entry}))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range report.Findings {
			if strings.HasPrefix(f.Subject, "service-defaults x: ConsulVersion") {
				got += fmt.Sprint(f.Outcome)
			}
		}
		if got != tt.want {
			t.Errorf("%q, required %v: got %q, want %q", tt.constraint, tt.required, got, tt.want)
		}
	}
}
