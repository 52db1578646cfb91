package mesh

import (
	"encoding/json/jsontext"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestTroubleshootJSON(t *testing.T) {
	envoy := map[string]string{"GET /config_dump": `{"configs":[]}`, "GET /clusters": `{}`, "GET /certs": `{}`, "GET /stats": `{}`}
	builtIn := map[string]string{
		"GET /":           `["web","api","broken"]`,
		"GET /web/report": `{"Service":"web","Upstreams":[{"ID":"db","Protocol":"tcp","Targets":[{"Service":"db","Registered":2,"Healthy":1}]}]}`,
		"GET /api/report": `{"Service":"api"}`,
	}
	for _, test := range []struct {
		line   string
		proxy  map[string]string
		want   string
		status int
	}{
		{"upstreams", envoy, `{"IDs":[],"IPs":[]}`, 0},
		{"upstreams", builtIn, `[{"Name":"web","Upstreams":[{"ID":"db","Protocol":"tcp","Targets":[{"Service":"db","Peer":"","SNI":"","Registered":2,"Healthy":1}]}]},` +
			`{"Name":"api","Upstreams":[]},{"Name":"broken","Error":"`, 0},
		{"proxy -upstream-envoy-id=db", envoy, `[{"Findings":[{"OK":false,"Text":"`, 2},
		{"proxy -upstream-envoy-id=db -service=api", builtIn, `[{"Name":"api","Findings":[{"OK":false,"Text":"`, 2},
	} {
		proxy := httptest.NewServer(&clitest.Agent{Answers: test.proxy})
		status, stdout, stderr, _ := clitest.Run(t, Commands, "troubleshoot "+test.line+" -format=json -envoy-admin-endpoint="+proxy.Listener.Addr().String(), nil)
		proxy.Close()
		got := jsontext.Value(stdout)
		if err := got.Compact(); err != nil || status != test.status || !strings.HasPrefix(string(got), test.want) {
			t.Errorf("%s: exit status %d, stdout %s (%v), stderr %q; want %d and %s", test.line, status, got, err, stderr, test.status, test.want)
		}
	}
}
