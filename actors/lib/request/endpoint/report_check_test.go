package endpoint

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestReportCheck(t *testing.T) {
	s := state.NewStore()
	order := wire.MaintenanceCheck("web", "owner")
	order.Node, order.Type = "n", wire.MaintenanceOrderType
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Node: "n", Address: "192.0.2.1", Service: &wire.NodeService{ID: "web", Service: "web", Port: 80},
			Checks: wire.HealthChecks{order, {Node: "n", CheckID: "c", ServiceID: "web", Status: wire.HealthWarning, Notes: "owner"}},
		})
	})
	report := func(agent, id, service, status string) (*wire.HealthCheck, error) {
		args := &wire.RegisterRequest{
			Node: "n", Address: "192.0.2.2", Service: &wire.NodeService{ID: "web", Service: "web", Port: 81},
			Check: &wire.HealthCheck{CheckID: id, ServiceID: service, Status: status, Notes: ownerStatusNote + wire.HealthPassing},
		}
		rights := acl.Compile([]acl.NamedPolicy{{Policy: acl.ParseStored(acl.NodeIdentityRules(agent))}}, acl.Options{})
		needed, err := ReportCheck.Prepare(&Env{View: s.View(), Rights: rights}, args, nil)
		if needed {
			write(t, s, func(tx *state.Tx) error { return tx.EnsureRegistration(args) })
		}
		_, stored := s.View().NodeCheck(nil, "n", id)
		return stored, err
	}
	for _, step := range [][3]string{
		{"c", "passing", "warning"}, {"c", "critical", "critical"}, {"c", "passing", "warning"}, {"c", "passing", "warning"},
		{"new", "critical", "critical"}, {"new", "passing", "passing"}, {order.CheckID, "passing", "critical"},
	} {
		got, err := report("n", step[0], "web", step[1])
		if err != nil || got.Status != step[2] || got.Type == wire.MaintenanceOrderType {
			t.Fatalf("%v: got %+v, %v", step, got, err)
		}
	}
	got, err := report("other", "c", "web", wire.HealthCritical)
	errorIs(t, err, "Permission denied")
	equal(t, "notes", got.Notes, "owner")
	_, err = report("n", "c", "", wire.HealthCritical)
	errorIs(t, err, IDTaken("check", "c").Error())
	if got, err := report("n", "d", "missing", wire.HealthCritical); got != nil || err != nil {
		t.Errorf("a missing service: got %+v, %v", got, err)
	}
	_, node := s.View().NodeServices(nil, "n")
	equal(t, "address", node.Node.Address, "192.0.2.1")
	equal(t, "port", node.Services["web"].Port, 80)
}
