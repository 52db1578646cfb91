package migration

import (
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

func TestPeeringsAtAMigratedClientAgent(t *testing.T) {
	for body, want := range map[string]string{
		endpoint.ErrPeeringAtConsul.Error(): "rehearse with the address of a server",
		"some other failure":                "status 500",
	} {
		s := restoredServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusInternalServerError) }))
		if _, err := s.get(t.Context(), request{path: "/v1/peerings"}, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", body, err, want)
		}
	}
}
