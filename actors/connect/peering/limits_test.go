package peering

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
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
	consul := &wire.PeerMessage{Request: &wire.PeerRequest{}}
	for _, tt := range []struct {
		first *wire.PeerMessage
		dials bool
		want  int
	}{
		{consul, true, 8 << 20}, {consul, false, 50 << 20},
		{&wire.PeerMessage{Heartbeat: &wire.PeerHeartbeat{MaxMessage: 1 << 30}}, true, 50 << 20},
	} {
		if got := remoteOf(tt.first, tt.dials).maxMessage; got != tt.want {
			t.Errorf("%+v, dials: %t: %d, want %d", tt.first, tt.dials, got, tt.want)
		}
	}
}

func TestImportsRespectStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.east.quotas.Store(&messages.Quotas{StateMaxBytes: 1 << 20})
		w.west.register("db", "a", wire.HealthPassing)
		w.west.register("db", "b", wire.HealthPassing)
		w.east.must(w.east.establish(w.west.token()))
		w.east.imports("db@a:passing", "db@b:passing", web)

		w.west.registerLarge(2)
		w.east.says(api.PeeringStateActive, `no space for the new instances of the peer's "big"`)
		w.west.says(api.PeeringStateActive, "has reached its storage quota")
		w.west.export("db", "web")
		w.east.says(api.PeeringStateActive, "are connected")

		w.east.quotas.Store(&messages.Quotas{StateMaxBytes: 1})
		w.west.register("web", "a", wire.HealthCritical)
		w.east.says(api.PeeringStateActive, "are connected")
		w.west.register("db", "c", wire.HealthPassing)
		w.west.register("db", "d", wire.HealthPassing)
		w.east.imports("db@a:passing", "db@b:passing", "web@a:critical")
		w.west.write(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "b"})
		w.west.write(wire.RegisterRequestType, &wire.RegisterRequest{Node: "a", Address: "192.0.2.1", Service: &wire.NodeService{ID: "db", Service: "db", Tags: []string{"grown"}},
			Check: &wire.HealthCheck{Node: "a", CheckID: "db", ServiceID: "db", Status: wire.HealthCritical},
		})
		time.Sleep(time.Minute)
		w.east.imports("db@a:critical", "web@a:critical")
		w.east.says(api.PeeringStateActive, "Raise limits.quotas.state_max_bytes")

		w.east.quotas.Store(nil)
		time.Sleep(time.Minute)
		w.east.imports("db@a:critical", "db@c:passing", "db@d:passing", "web@a:critical")
		w.east.says(api.PeeringStateActive, "are connected")
	})
}
