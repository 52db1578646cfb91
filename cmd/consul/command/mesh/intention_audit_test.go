package mesh

import (
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func auditResponses() map[string]string {
	return map[string]string{
		"GET " + trafficPath:                    someTraffic,
		"GET /v1/connect/intentions":            `[{"SourceName": "web", "DestinationName": "cache", "Action": "allow", "Precedence": 9}]`,
		"GET /v1/internal/ui/mesh":              `{"DefaultAllow": true, "Services": [{"Name": "api", "Instances": 3}]}`,
		"GET /v1/catalog/datacenters":           `["dc2", "dc1"]`,
		"GET /v1/agent/self":                    `{"Config": {"PrimaryDatacenter": "dc1"}}`,
		"GET /v1/config/service-intentions/*":   "!404 ",
		"GET /v1/config/service-intentions/api": `{"Kind": "service-intentions", "Name": "api", "Sources": [{"Name": "x", "Action": "deny"}], "ModifyIndex": 7}`,
		"GET /v1/config/service-intentions/db":  "!403 Permission denied",
		"GET /v1/config/service-router":         "[]",
		"GET /v1/config/service-splitter":       "[]",
		"GET /v1/config/service-resolver":       "[]",
		"PUT /v1/config":                        "true",
	}
}

func TestAuditOnlyReads(t *testing.T) {
	status, out, _, requests := clitest.Run(t, Commands, "intention audit", auditResponses())
	for _, want := range []string{
		"Data: 10 minutes, since 2026-03-04T05:00:00Z, from 3 of 5 proxies\n",
		"  web => api  last seen 2026-03-04T05:09:00Z\n  api => db   last seen 2026-03-04T05:08:00Z  reported only by the caller\n",
		`peer:east/a\x1bb => web`, "web => cache  not used in 10 minutes", "did not report: n1/api, n2/tax.", "would break 2 seen connections",
	} {
		if status != 0 || !strings.Contains(out, want) {
			t.Errorf("status %d, and %q is missing from\n%s", status, want, out)
		}
	}
	if slices.ContainsFunc(requests, func(r string) bool { return !strings.HasPrefix(r, "GET ") }) {
		t.Errorf("requests: %q", requests)
	}
}

func TestAuditWritesToThePrimaryAndReportsPartialFailure(t *testing.T) {
	status, out, errs, requests := clitest.Run(t, Commands, "intention audit -datacenter=dc2 -write -auto-approve", auditResponses())
	if status != 1 || !strings.Contains(out, "Created: web => api (allow)\nFailed: api => db: ") || !strings.Contains(errs, "1 of 2 intentions were not created") {
		t.Errorf("status %d, stderr %q, stdout\n%s", status, errs, out)
	}
	all := strings.Join(requests, "\n")
	for _, want := range []string{"/v1/connect/traffic?dc=dc2&window=1h0m0s", "service-intentions/api?consistent=&dc=dc1", "PUT /v1/config?cas=7&dc=dc1", `{"Name":"x","Action":"deny"`, `{"Name":"web","Action":"allow"`} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is missing from the requests\n%s", want, all)
		}
	}
}
