package snapshot

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

type agentWithoutACLs struct{}

func (agentWithoutACLs) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	http.Error(w, wire.ErrACLDisabled.Error(), http.StatusUnauthorized)
	return w.Result(), nil
}

func TestACLWarningDoesNotWaitForWaitingServers(t *testing.T) {
	for transport, want := range map[http.RoundTripper]bool{silentAgent{}: false, agentWithoutACLs{}: true} {
		synctest.Test(t, func(t *testing.T) {
			agent, err := api.NewClient(&api.Config{HttpClient: &http.Client{Transport: transport}})
			if err != nil {
				t.Fatal(err)
			}
			if got := aclsDisabled(t.Context(), agent, true); got != want {
				t.Errorf("%T: aclsDisabled = %t", transport, got)
			}
		})
	}
}
