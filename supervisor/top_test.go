package supervisor

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

// TestTopIsFiltered reads the figures through a client agent, with a token that may read one team's data.
func TestTopIsFiltered(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(c.client)
	c.must(t, c.server, "PUT /v1/acl/policy", `{"Name":"p","Rules":"operator = \"read\"\nkey_prefix \"ours/\" { policy = \"read\" }"}`)
	token := c.must(t, c.server, "PUT /v1/acl/token", `{"Description":"hidden-description","Policies":[{"Name":"p"}]}`)
	c.must(t, c.server, "PUT /v1/kv/ours/a", "1")
	c.must(t, c.server, "PUT /v1/kv/hidden-prefix/a", "1")
	c.must(t, c.server, "PUT /v1/agent/service/register", `{"Name":"hidden-service"}`)

	var limited string
	c.client.await("the reader's own requests", func() bool {
		limited = readOperator(t, c.client, "top", jsonField(token, "SecretID"))
		return strings.Contains(limited, jsonField(token, "AccessorID"))
	})
	if strings.Contains(limited, "hidden-") || !strings.Contains(limited, `"ours/"`) || !strings.Contains(limited, `"FilteredByACLs":true`) {
		t.Errorf("the limited token reads %s", limited)
	}
	all := readOperator(t, c.client, "top", matrixManager)
	if strings.Count(all, "hidden-") != 3 || strings.Contains(all, matrixManager) || strings.Contains(all, jsonField(token, "SecretID")) {
		t.Errorf("the management token reads %s", all)
	}
}

func readOperator(t *testing.T, s *site, route, token string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.at("http")+"/v1/operator/"+route, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Consul-Token", token)
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var body json.RawMessage
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		t.Fatalf("%s: %v", response.Status, err)
	}
	return string(body)
}
