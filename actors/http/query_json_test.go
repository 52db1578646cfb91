package http

import (
	"context"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// forwardingAPI returns the API of a follower, which passes each forwarded read to seen, and then fails.
func forwardingAPI(t *testing.T, seen func(wire.Read)) *api {
	s := newTestAgent(t)
	s.follow(time.Millisecond)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status,
		Call: func(_ context.Context, _, _ string, args wire.Request, _ any) error {
			seen(args.(wire.Read))
			return wire.ErrPermissionDenied
		},
	})
	return s.api(t)
}

func TestReadsThatAServerEncodes(t *testing.T) {
	asked := false
	a := forwardingAPI(t, func(read wire.Read) { asked = read.Options().AcceptsJSON })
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

// TestOnlyNodeServicesMerge matters because a client agent's replica does not serve a read that merges.
func TestOnlyNodeServicesMerge(t *testing.T) {
	merges := false
	a := forwardingAPI(t, func(read wire.Read) { merges = read.(*wire.NodeSpecificRequest).MergeCentralConfig })
	for path, want := range map[string]bool{"catalog/node-services": true, "catalog/node": false, "health/node": false, "internal/ui/node": false} {
		merges = !want
		if call(a, "GET", "/v1/"+path+"/n?merge-central-config", ""); merges != want {
			t.Errorf("%s: merges: %t", path, merges)
		}
	}
}
