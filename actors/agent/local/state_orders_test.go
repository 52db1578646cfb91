package local

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestOrders begins, changes and ends a maintenance through the catalog.
func TestOrders(t *testing.T) {
	service := web("w")
	service.Token = "of web"
	s := newStateWith(t, service)
	for _, tt := range []struct{ name, service, status, output, want string }{
		{"begin", "w", wire.HealthCritical, "Until: 1", "check '_service_maintenance:w' by of web"},
		{"change", "w", wire.HealthCritical, "Until: 2", "check '_service_maintenance:w' by of web"},
		{"end", "w", wire.HealthPassing, "", "-check '_service_maintenance:w'"},
		{"unknown service", "x", wire.HealthCritical, "", "-check '_service_maintenance:x'"},
		{"node", "", wire.HealthCritical, "Until: 3", "check '_node_maintenance'"},
	} {
		order := wire.MaintenanceCheck(tt.service, "disk")
		order.Type, order.Status, order.Output = wire.MaintenanceOrderType, tt.status, tt.output
		has := inSyncWith(s)
		has.checks = wire.HealthChecks{order}
		s.apply(s.takeOrders(has))
		if again := s.takeOrders(has); len(again) > 0 {
			t.Errorf("%s: the order is taken twice", tt.name)
		}
		if own := s.checks[order.CheckID]; (own != nil) != (tt.output != "") || own != nil && (own.def.Output != tt.output || own.def.Type != wire.MaintenanceType) {
			t.Errorf("%s: the agent has %+v", tt.name, own)
		}
		plan := s.planSync(has, noon)
		if got := strings.Join(describe(plan), ", "); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: the agent writes %q, want %q", tt.name, got, tt.want)
		}
		for _, w := range plan.others {
			s.markSynced(w)
		}
	}
}
