package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// steadyReport has instances on the nodes a and b, whose checks detect a failure within 3 s. The agent runs on a.
func steadyReport() (h healthReport) {
	for _, node := range []string{"a", "b"} {
		h.instances = append(h.instances, &wire.CheckServiceNode{
			Node: &wire.Node{Node: node}, Service: &wire.NodeService{ID: "web", Service: "web"}, Checks: wire.HealthChecks{
				{Node: node, CheckID: "c", ServiceID: "web", Status: wire.HealthPassing, Interval: "2s", Timeout: "1s"},
				{Node: node, CheckID: "disk", Status: wire.HealthPassing, Interval: "1h"},
			},
		})
	}
	h.local = map[string]*servicehealth.TimedCheck{
		"c":  {HealthCheck: *h.instances[0].Checks[0], DetectionTime: 3 * time.Second},
		"db": {HealthCheck: wire.HealthCheck{Node: "a", ServiceID: "db", Status: wire.HealthCritical}, DetectionTime: time.Hour},
	}
	return h
}

func TestStability(t *testing.T) {
	const never = 100
	type check = wire.HealthCheck
	fail := func(_ *healthReport, c *check) { c.Status = wire.HealthCritical }
	remove := func(h *healthReport, _ *check) { h.instances = h.instances[1:] }
	addSidecar := func(h *healthReport, _ *check) {
		proxy := &wire.NodeService{Kind: wire.ServiceKindConnectProxy}
		proxy.Proxy.DestinationServiceName, proxy.Proxy.DestinationServiceID = "web", "web"
		h.proxies = []*wire.CheckServiceNode{{Node: h.instances[0].Node, Service: proxy}}
	}
	for _, tt := range []struct {
		name                     string
		required, from, to, want int // change applies to the reads from..to, and read want ends the wait
		change                   func(*healthReport, *check)
	}{
		{"steady", 0, 0, 0, 10, func(*healthReport, *check) {}},
		{"new output", 2, 4, never, 10, func(_ *healthReport, c *check) { c.ModifyIndex, c.Output = 9, "new" }},
		{"spare instance fails", 1, 4, never, 10, fail},
		{"late failure", 2, 10, never, never, fail},
		{"recovery", 2, 4, 5, 16, fail},
		{"failed read", 2, 4, 4, 15, func(h *healthReport, _ *check) { *h = healthReport{} }},
		{"flap between reads", 2, 4, never, 14, func(_ *healthReport, c *check) { c.ModifyIndex = 9 }},
		{"flap with new output", 2, 4, never, 14, func(h *healthReport, c *check) {
			c.ModifyIndex, c.Output, h.changes = 9, "new", []wire.StatusChange{{Node: "a", CheckID: "c", Time: time.Unix(1, 0)}}
		}},
		{"another check flaps", 2, 4, never, 10, func(h *healthReport, _ *check) {
			h.changes = []wire.StatusChange{{Node: "a", CheckID: "db", Time: time.Unix(1, 0)}}
		}},
		{"long interval", 2, 0, never, 68, func(_ *healthReport, c *check) { c.Interval = "1m" }},
		{"TTL or threshold", 2, 0, never, 67, func(h *healthReport, _ *check) { h.local["c"].DetectionTime = time.Minute }},
		{"unsynced failure", 2, 4, never, never, func(h *healthReport, _ *check) { h.local["c"].Status = wire.HealthCritical }},
		{"removed instance", 0, 4, never, never, remove},
		{"removed spare instance", 1, 4, never, 10, remove},
		{"instance returns", 0, 4, 5, 16, remove},
		{"replaced instance", 0, 4, never, 14, func(h *healthReport, _ *check) { h.instances[1].Service.ID = "web2" }},
		{"removed sidecar", 2, 0, 3, never, addSidecar},
		{"steady sidecar", 2, 0, never, 10, addSidecar},
		{"no check", 2, 0, never, never, func(h *healthReport, _ *check) { h.instances[1].Checks = nil }},
	} {
		s, read := &stability{period: 5 * time.Second, required: tt.required}, 0
		for ; read < never; read++ {
			h := steadyReport()
			if tt.from <= read && read <= tt.to {
				tt.change(&h, h.instances[0].Checks[0])
			}
			reason := s.observe(h, time.Unix(int64(read), 0))
			if reason == "" {
				break
			}
		}
		if read != tt.want {
			t.Errorf("%s: the wait ends at read %d, want %d", tt.name, read, tt.want)
		}
	}
}

// TestDeploymentDuringTheWait starts with one instance, adds a second, and deregisters one of them.
func TestDeploymentDuringTheWait(t *testing.T) {
	for name, tt := range map[string]struct {
		oldStatus string
		remains   int
		stable    bool
	}{
		"the old one is replaced": {wire.HealthPassing, 1, true},
		"the old one has failed":  {wire.HealthCritical, 1, false},
		"the new one exits":       {wire.HealthPassing, 0, false},
	} {
		s, reason := &stability{period: time.Second}, ""
		for read := range 20 {
			h := steadyReport()
			switch read {
			case 0:
				h.instances = h.instances[:1]
			case 1:
				h.instances[0].Checks[0].Status = tt.oldStatus
			default:
				h.instances = h.instances[tt.remains : tt.remains+1]
			}
			reason = s.observe(h, time.Unix(int64(read), 0))
		}
		if (reason == "") != tt.stable {
			t.Errorf("%s: the reason is %q", name, reason)
		}
	}
}

func TestStalledReadDoesNotCountAsStable(t *testing.T) {
	s := &stability{period: time.Second}
	s.observe(steadyReport(), time.Unix(0, 0))
	reason := s.observe(steadyReport(), time.Unix(19, 0))
	if reason == "" {
		t.Error("the instances are stable after two reads")
	}
}

func TestRemovedInstanceIsNamed(t *testing.T) {
	s, h := &stability{period: time.Second}, steadyReport()
	s.observe(h, time.Unix(0, 0))
	h.instances = h.instances[:1]
	reason := s.observe(h, time.Unix(1, 0))
	if !strings.HasPrefix(reason, "web on b has disappeared") {
		t.Errorf("the reason is %q", reason)
	}
}
