package endpoint

import (
	"errors"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ReportCheck lets an agent keep a check's status current after the servers have rejected the registration's token. It requires
// node:write, which already allows deleting the check or failing the whole node. It never changes a node or a service, and never sets
// a better status than the check's owner last wrote. It uses only Node, ID and Check of its arguments.
var ReportCheck = Write[wire.RegisterRequest, struct{}]{
	"Catalog.ReportCheck", AnyDC, wire.RegisterRequestType, prepareReportCheck, resultErr[struct{}],
}

// ownerStatusNote precedes the owner's status at the end of a check's notes, while ReportCheck overrides that status. Every release
// and Consul store the notes, and the owner's next write replaces them.
const ownerStatusNote = "\nReported with the agent token. Last status written with the registration's token: "

// OwnerReport returns the notes and the status that a check's owner last wrote.
func OwnerReport(c *wire.HealthCheck) (notes, status string) {
	for _, status := range []string{wire.HealthPassing, wire.HealthWarning} {
		if notes, ok := strings.CutSuffix(c.Notes, ownerStatusNote+status); ok {
			return notes, status
		}
	}
	return c.Notes, c.Status
}

func prepareReportCheck(env *Env, args *wire.RegisterRequest, _ *struct{}) (bool, error) {
	if err := mayWriteNode(env, args.Node); err != nil {
		return false, err
	}
	report := args.Check
	if report == nil || report.CheckID == "" || !wire.ValidStatus(report.Status) {
		return false, errors.New("the report needs a check with an ID and a valid status")
	}
	if err := wire.CheckDerivedName("check ID", report.CheckID); err != nil {
		return false, err
	}
	_, node := env.View.Node(nil, args.Node)
	_, service := env.View.NodeService(nil, args.Node, report.ServiceID)
	if node == nil || node.ID != "" && !identity.Equal(node.ID, args.ID) || report.ServiceID != "" && service == nil {
		return false, nil // the catalog does not offer this instance
	}
	_, stored := env.View.NodeCheck(nil, args.Node, report.CheckID)
	if stored != nil && stored.ServiceID != report.ServiceID {
		return false, IDTaken("check", report.CheckID)
	}
	next := reportedCheck(stored, report)
	if next == nil {
		return false, nil
	}
	next.Node = node.Node
	*args = wire.RegisterRequest{
		Datacenter: args.Datacenter, ID: node.ID, Node: node.Node, Address: node.Address, SkipNodeUpdate: true,
		Check: next, WriteRequest: args.WriteRequest,
	}
	return true, nil
}

// reportedCheck returns the check after a report, or nil if nothing changes. stored may be nil.
func reportedCheck(stored, report *wire.HealthCheck) *wire.HealthCheck {
	if report.CheckID == wire.MaintenanceID(report.ServiceID) {
		return reportedMaintenance(stored, report)
	}
	if stored == nil {
		stored = &wire.HealthCheck{CheckID: report.CheckID, Name: report.Name, ServiceID: report.ServiceID, Status: wire.HealthPassing}
	}
	next := *stored
	next.Notes, next.Status = OwnerReport(stored)
	if healthtag.Worse(report.Status, next.Status) {
		next.Notes, next.Status = next.Notes+ownerStatusNote+next.Status, report.Status
	}
	if next.Output = report.Output; next.Status == stored.Status {
		return nil
	}
	return &next
}

// reportedMaintenance starts maintenance mode, or acknowledges the order that started it. Deregistering the check ends it.
func reportedMaintenance(stored, report *wire.HealthCheck) *wire.HealthCheck {
	switch {
	case stored == nil && report.MarksMaintenance():
		stored = report
	case stored == nil || stored.Type != wire.MaintenanceOrderType || !stored.MarksMaintenance():
		return nil
	}
	next := wire.MaintenanceCheck(stored.ServiceID, stored.Notes)
	next.Output = stored.Output
	return next
}
