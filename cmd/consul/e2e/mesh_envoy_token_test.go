package e2e

import (
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestEnvoyHidesToken checks that Envoy authenticates its xDS stream and its traffic reports, and that its admin port works without
// showing the token.
func TestEnvoyHidesToken(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make envoy")
	}
	t.Parallel()
	const token = "5d3c0c1e-6f0b-4f7e-9a55-0d6f3b1c2a47"
	m := newMesh(t, agenttest.StartServer(t, agenttest.Options{GRPC: true, Token: token, Args: agenttest.ACLs(token, "agent")}))
	admin, upstream := m.port(), m.port()
	m.proxies().RegisterWithSidecar(t, "web", m.serve("web", 0), api.Upstream{DestinationName: "web", LocalBindPort: upstream})
	_, _, err := m.agent.Manager().ConfigEntries().Set(&api.ServiceIntentionsConfigEntry{
		Kind: api.ServiceIntentions, Name: "web", Sources: []*api.SourceIntention{{Name: "web", Action: api.IntentionActionAllow}},
	}, nil)
	m.must(err)
	m.envoy("-sidecar-for", "web", "-token", token, "-admin-bind", at(admin))
	get := func(url string) string {
		resp, err := m.client.Get("http://" + url)
		if err != nil {
			return ""
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK {
			return ""
		}
		return string(text)
	}
	m.agent.Await("configure Envoy, and get its traffic reports", func() bool {
		return get(at(upstream)) == "web" && strings.Contains(get(m.agent.HTTPAddr+"/v1/connect/traffic?token="+token), `"web"`)
	})
	for _, page := range []string{"/ready", "/stats", "/server_info", "/config_dump", "/config_dump?mask=bootstrap", "/config_dump?resource=static_secrets"} {
		if text := get(at(admin) + page); text == "" || strings.Contains(text, token) {
			t.Errorf("%s failed, or shows the token: %s", page, text)
		}
	}
	if out, err := exec.Command("consul", "troubleshoot", "proxy", "-envoy-admin-endpoint", at(admin), "-upstream-envoy-id", "web").CombinedOutput(); err != nil {
		t.Errorf("consul troubleshoot proxy: %v: %s", err, out)
	}
}
