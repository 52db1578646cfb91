package peering

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// registerLarge registers an instance of the service big, with a tag of the given size in MiB.
func (c *cluster) registerLarge(size int) {
	c.write(wire.RegisterRequestType, &wire.RegisterRequest{
		Node: "a", Address: "192.0.2.1", Service: &wire.NodeService{ID: "big", Service: "big", Tags: []string{strings.Repeat("x", size<<20)}},
	})
}

func TestLargeService(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		dialer   func(*wire.PeerMessage) bool
		size     int
		exporter string // a part of each side's explanation
		importer string
	}{
		"within the limit":       {nil, 9, "are connected", "are connected"},
		"above the limit":        {nil, 51, `"big" is too large to export`, `"big" is too large to import`},
		"above a log entry":      {nil, 17, `The peer has rejected "big"`, "the limit per instance is"},
		"for an earlier release": {asEarlierRelease, 9, "accepts at most 8388608", `"big" is too large to import`},
		"for Consul":             {asConsul, 9, "accepts at most 8388608", "are connected"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.fromDialer = tt.dialer
				w.west.registerLarge(tt.size)
				w.east.must(w.east.establish(w.west.token()))
				w.west.register("db", "b", wire.HealthPassing)
				w.east.imports("db@b:passing", web)
				w.west.says(api.PeeringStateActive, tt.exporter)
				w.east.says(api.PeeringStateActive, tt.importer)
				if _, big := w.east.View().Imported("west").CheckServiceTagNodes(nil, "big", nil); (len(big) == 1) != (tt.exporter == "are connected") {
					t.Errorf("imported %d instances of big", len(big))
				}

				w.west.export("web")
				w.west.says(api.PeeringStateActive, "are connected")
				w.east.says(api.PeeringStateActive, "are connected")
			})
		})
	}
}

func TestRemoteLimit(t *testing.T) {
	consul, earlier := &wire.PeerMessage{Request: &wire.PeerRequest{}}, &wire.PeerMessage{Heartbeat: &wire.PeerHeartbeat{}}
	for _, tt := range []struct {
		first *wire.PeerMessage
		dials bool
		want  int
	}{
		{consul, true, 8 << 20}, {consul, false, 50 << 20}, {earlier, true, 8 << 20}, {earlier, false, 4 << 20},
		{&wire.PeerMessage{Heartbeat: &wire.PeerHeartbeat{MaxMessage: 1 << 30}}, true, 50 << 20},
	} {
		if got := remoteOf(tt.first, tt.dials).maxMessage; got != tt.want {
			t.Errorf("%+v, dials: %t: %d, want %d", tt.first, tt.dials, got, tt.want)
		}
	}
}
