package local

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// TestMarkedInCatalog deregisters a service that another agent has marked in the catalog, with its checks and for good. A
// registration after the mark wins.
func TestMarkedInCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("a", ttlCheck("ac", "")))
		must(t, s, web("b"))
		s.want(t, "at the start", "node", "a+ac", "b")
		mark := func(id string) {
			marked := *s.service(id)
			marked.Meta = map[string]string{wire.MetaDeregister: "true"}
			s.registerOutside(t, &wire.RegisterRequest{
				Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1", SkipNodeUpdate: true, Service: &marked,
				Check: &wire.HealthCheck{Node: nodeName, CheckID: "mark", ServiceID: id, Status: wire.HealthCritical},
			})
		}
		mark("a")
		time.Sleep(2 * syncInterval)
		s.want(t, "after the mark", "-a")
		if s.service("a") != nil || s.check("ac") != nil || s.check("mark") != nil {
			t.Error("the service or a check of it is still in the catalog")
		}
		if view := s.view.Load(); view.Services.Get("a") != nil || view.Services.Get("b") == nil {
			t.Errorf("the agent has the services %v", view.Services)
		}
		mark("b")
		again := web("b")
		again.Service.Port = 81
		must(t, s, again)
		time.Sleep(2 * syncInterval)
		if s.service("b") == nil || s.service("b").Port != 81 {
			t.Error("the new registration is lost")
		}
	})
}
