package mesh

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCAProviderState shows a datacenter with valid certificates for each response of its leader.
func TestCAProviderState(t *testing.T) {
	ca, err := connectca.First("a", "", nil, false, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		code       int
		body, want string
		ok         bool
	}{
		{200, `{"Error": ""}`, "  ok", true},
		{200, `{"Error": "Vault cannot be reached"}`, "failing: Vault cannot be reached", false},
		{403, "Permission denied", "requires operator:read", true},
		{404, "", "its leader cannot check the provider", true},
		{500, "rpc: can't find method ConnectCA.Status", "its leader cannot check the provider", true},
		{500, "No cluster leader", "No cluster leader", false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.code)
			_, _ = io.WriteString(w, tt.body)
		}))
		agent, err := api.NewClient(&api.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		dc := datacenterRoots{name: "dc1", IndexedCARoots: wire.IndexedCARoots{Roots: ca.Roots}, check: checkCA(agent, nil)}
		server.Close()
		summaries := summarizeCAs([]datacenterRoots{dc}, time.Now())
		if table, ok := authorityTable(summaries), summaries[0].OK; !strings.Contains(table, tt.want) || ok != tt.ok {
			t.Errorf("%d %s: ok = %t, want %q in\n%s", tt.code, tt.body, ok, tt.want, table)
		}
	}
}
