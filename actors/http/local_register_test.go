package http

import (
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages/wire"
)

func TestRegistrationThatServersReject(t *testing.T) {
	const claim = "Permission denied: the token lacks permission 'mesh:write': the kind affects other services and needs this permission, because "
	for name, tt := range map[string]struct {
		id, reason   string
		status       int
		exists, kept bool
	}{
		"a claim":           {"web", claim, http.StatusForbidden, false, false},
		"a sidecar's claim": {"web-sidecar-proxy", claim, http.StatusForbidden, false, false},
		"an update":         {"web", claim, http.StatusForbidden, true, true},
		"a quota":           {"web", quota.ErrExceeded.Error(), http.StatusRequestEntityTooLarge, false, false},
		"a taken ID":        {"web", endpoint.IDTaken("service", "web").Error(), http.StatusConflict, false, true},
		"an unknown token":  {"web", wire.ErrACLNotFound.Error(), http.StatusOK, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestAgent(t)
			if s.local.refused = map[string]string{tt.id: tt.reason}; tt.exists {
				s.local.services["web"] = &wire.NodeService{ID: "web", Service: "web"}
				s.local.publish()
			}
			a := s.api(t)
			got := call(a, "PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}`)
			if got.Code != tt.status || got.Code != http.StatusOK && !strings.Contains(got.Body.String(), strings.TrimSpace(tt.reason)) {
				t.Errorf("got %d %s, want %d", got.Code, got.Body, tt.status)
			}
			if kept := call(a, "GET", "/v1/agent/service/web", "").Code == http.StatusOK; kept != tt.kept {
				t.Errorf("the agent keeps the service: %v, want %v", kept, tt.kept)
			}
		})
	}
}
