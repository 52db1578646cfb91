package http

import (
	"context"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// TestReadsThatAServerEncodes checks which forwarded reads ask the leader for JSON.
func TestReadsThatAServerEncodes(t *testing.T) {
	s, asked := newTestAgent(t), false
	s.follow(time.Millisecond)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status,
		Call: func(_ context.Context, _, _ string, args wire.Request, _ any) error {
			asked = args.(wire.Read).Options().AcceptsJSON
			return wire.ErrPermissionDenied
		},
	})
	a := s.api(t)
	for path, want := range map[string]bool{
		"catalog/node/n": true, "catalog/node-services/n": true, "catalog/service/web": true, "config/mesh/mesh": true, "internal/ui/mesh": true,
		"catalog/node-services/n?merge-central-config": false,
		"catalog/service/web?merge-central-config":     false,
		"health/service/web?merge-central-config":      false,
	} {
		asked = !want
		if call(a, "GET", "/v1/"+path, ""); asked != want {
			t.Errorf("%s: asked for JSON: %t", path, asked)
		}
	}
}
