package migration

import (
	"fmt"
	"strings"
	"testing"
)

func TestProxyChecks(t *testing.T) {
	authz := func(more string) string {
		return `"EnvoyExtensions":[{"Name":"builtin/ext-authz","Arguments":{"Config":{` + more + `"GrpcService":{"Target":{"URI":"127.0.0.1:1"}}}}}]`
	}
	const http = `"Listeners":[{"Protocol":"http","Port":80}]`
	for _, tt := range []struct{ kind, fields, defaults, want string }{
		{"service-defaults", authz(""), "", "differs optional extension builtin/ext-authz"},
		{"service-defaults", authz(`"FailureModeAllow":true,`), "", ""},
		{"jwt-provider", `"JSONWebKeySet":{"Remote":{"URI":"https://idp/keys"}}`, "", "differs HTTPS key server without TrustedCA"},
		{"jwt-provider", `"JSONWebKeySet":{"Remote":{"URI":"https://idp/keys","JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"ca"}}}}}`, "", "differs HTTPS key server"},
		{"jwt-provider", `"JSONWebKeySet":{"Local":{"Filename":"keys"}}`, "", ""},
		{"terminating-gateway", `"Services":[{"Name":"a","CAFile":"ca"}]`, "", "differs CAFile without SNI for a"},
		{"terminating-gateway", `"Services":[{"Name":"a","SNI":"a"}]`, "", "blocks SNI without CAFile for a"},
		{"terminating-gateway", `"Services":[{"Name":"a","CAFile":"ca","SNI":"a"},{"Name":"b"}]`, "", ""},
		{"api-gateway", http, "", "differs X-Forwarded-For"},
		{"api-gateway", http, `"forwarded_headers":"keep"`, ""},
		{"api-gateway", `"Listeners":[{"Protocol":"tcp","Port":80}]`, "", ""},
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{
			"/v1/config/" + tt.kind: `[{"Name":"x",` + tt.fields + `}]`, "/v1/config/proxy-defaults": `[{"Name":"global","Config":{` + tt.defaults + `}}]`,
		}))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range report.Findings {
			if what, ok := strings.CutPrefix(f.Subject, tt.kind+" x: "); ok {
				got += fmt.Sprint(f.Outcome, " ", what)
			}
		}
		if got != tt.want {
			t.Errorf("%s %s: got %q, want %q", tt.kind, tt.fields, got, tt.want)
		}
	}
}
