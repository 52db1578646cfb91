package migration

import (
	"fmt"
	"strings"
	"testing"
)

func TestOverriddenIntentions(t *testing.T) {
	const entries = `[{"Name":"*","Sources":[{"Name":"web","Action":"allow"},{"Name":"bad","Action":"deny"}]},
		{"Name":"db","Sources":[{"Name":"*","Action":"deny"}]}, {"Name":"open","Sources":[{"Name":"*","Action":"allow"}]}]`
	const cut, admitted = "blocks web => db", "differs bad => open"
	for config, want := range map[string][]string{
		`"ACLsEnabled":true,"ACLResolverSettings":{"ACLDefaultPolicy":"deny"}`:  {cut},
		`"ACLsEnabled":false,"ACLResolverSettings":{"ACLDefaultPolicy":"deny"}`: {admitted},
		`"ACLsEnabled":false,"DefaultIntentionPolicy":"deny"`:                   {cut},
		``: {cut, admitted},
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{"/v1/config/service-intentions": entries, "/v1/agent/self": `{"DebugConfig":{` + config + `}}`}))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range report.Findings {
			if pair, ok := strings.CutPrefix(f.Subject, "intentions: "); ok {
				got = append(got, fmt.Sprint(f.Outcome, " ", pair))
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: %q, want %q", config, got, want)
		}
	}
}
