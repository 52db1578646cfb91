package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestMaintenanceFromAnotherAgent asks a server for the maintenance of a client agent, which has no other token than those of its node
// and its service.
func TestMaintenanceFromAnotherAgent(t *testing.T) {
	t.Parallel()
	const root = "11111111-2222-3333-4444-555555555555"
	server := agenttest.StartServer(t, agenttest.Options{Name: "alder", Token: root, Args: agenttest.ACLs(root)})
	admin := server.Manager()
	token := func(wanted *api.ACLToken) (secret string) {
		server.Await("create a token", func() bool {
			made, _, err := admin.ACL().TokenCreate(wanted, nil)
			if err == nil {
				secret = made.SecretID
			}
			return err == nil
		})
		return secret
	}
	ofNode := token(&api.ACLToken{NodeIdentities: []*api.ACLNodeIdentity{{NodeName: "oak", Datacenter: "dc1"}}})
	ofWeb := token(&api.ACLToken{Description: "team web", ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: "web"}}})
	oak := agenttest.Start(t, agenttest.Options{Name: "oak", Token: root, Args: []string{"-retry-join", server.LANAddr, "-hcl",
		fmt.Sprintf(`acl { enabled = true default_policy = "deny" tokens { agent = %q } } service { name = "web" token = %q }`, ofNode, ofWeb)}})
	server.Await("have web and its agent", func() bool {
		all, _, _ := admin.Health().Service("web", "", true, nil)
		return len(all) == 1 && len(all[0].Checks) == 1
	})
	ask := func(token, rest string, want int) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+server.HTTPAddr+"/v1/catalog/maintenance/"+rest, nil)
		r.Header.Set("X-Consul-Token", token)
		got, err := server.HTTPClient().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer got.Body.Close()
		if text, _ := io.ReadAll(got.Body); got.StatusCode != want {
			t.Fatalf("%s: %d %s, want %d", rest, got.StatusCode, text, want)
		}
	}
	own := func() (text string) {
		t.Helper()
		checks, err := oak.Manager().Agent().Checks()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range checks {
			text += fmt.Sprintln(c.CheckID, c.Type, c.Notes, c.Output)
		}
		return text
	}

	ask(ofWeb, "oak?enable=true", http.StatusForbidden)
	ask(root, "elm?enable=true", http.StatusNotFound)
	ask(root, "oak?enable=true&duration=soon", http.StatusBadRequest)
	ask(ofWeb, "oak?service=web&enable=true&reason=disk&duration=1h", http.StatusOK)
	begun := own()
	if !strings.HasPrefix(begun, "_service_maintenance:web maintenance disk Since: ") || !strings.HasSuffix(begun, "By: team web\n") {
		t.Errorf("the agent has %q", begun)
	}
	ask(ofWeb, "oak?service=web&enable=false", http.StatusOK)

	if err := oak.Manager().Agent().EnableNodeMaintenance("by hand"); err != nil {
		t.Fatal(err)
	}
	ask(root, "oak?enable=false", http.StatusOK)
	if got := own(); got != "" {
		t.Errorf("after the end, the agent has %q", got)
	}

	ask(root, "oak?enable=true&duration=1h", http.StatusOK)
	begun = own()
	oak.Restart()
	oak.Await("keep the maintenance over a restart", func() bool {
		checks, _ := oak.Manager().Agent().Checks()
		return len(checks) == 1 && strings.HasSuffix(begun, checks[api.NodeMaint].Output+"\n") && strings.Contains(checks[api.NodeMaint].Output, "Until: ")
	})
	ask(root, "oak?enable=true&duration=2s", http.StatusOK)
	oak.Await("end the maintenance by itself", func() bool { return own() == "" })
}
