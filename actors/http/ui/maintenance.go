package ui

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// upkeep is the maintenance status of a node or instance.
type upkeep struct {
	Node, Service, ID string            // the last two are empty for a node
	Link              string            // the URL of the maintenance form
	Check             *wire.HealthCheck // nil: it is in use
	wire.MaintenanceTerms
}

// Maintenance returns the maintenance of an instance with these checks, or that of the node if service and id are empty.
func (r *pageRequest) Maintenance(node, service, id string, checks wire.HealthChecks) upkeep {
	u := upkeep{Node: node, Service: service, ID: id, Link: r.Link("nodes", node, "maintenance")}
	if id != "" {
		u.Link = r.Link("services", service, "instances", node, id, "maintenance")
	}
	if i := slices.IndexFunc(checks, func(c *wire.HealthCheck) bool { return c.MarksMaintenance() && c.ServiceID == id }); i >= 0 {
		u.Check, u.MaintenanceTerms = checks[i], wire.ParseMaintenanceTerms(checks[i].Output)
	}
	return u
}

// MayMaintain reports whether the user may enable and disable maintenance mode.
func (f *frame) MayMaintain(u upkeep) bool {
	if u.ID == "" {
		return f.May("node", "write", u.Node)
	}
	return u.ID != wire.ConsulServiceID && f.May("service", "write", u.Service)
}

// Name returns the name of the node or the instance.
func (u upkeep) Name() string { return cmp.Or(u.ID, u.Node) }

// Back returns the URL of the node's or instance's page.
func (u upkeep) Back() string { return strings.TrimSuffix(u.Link, "/maintenance") }

// Reason returns the reason for the maintenance, or "" if the check has only the default message.
func (u upkeep) Reason() string {
	if u.Check == nil || u.Check.Notes == wire.MaintenanceCheck(u.ID, "").Notes {
		return ""
	}
	return u.Check.Notes
}

// Ends says when the maintenance ends, such as "in 2 hours".
func (u upkeep) Ends() string { return within(&u.End) }

// Version identifies the maintenance that a form shows. The check's index would also change when the agent applies an order.
func (u upkeep) Version() string {
	if u.Check == nil {
		return "none"
	}
	return versionOfTexts(u.Check.Notes, u.Check.Output)
}

// Waits reports whether the node's agent has yet to pick up the maintenance request.
func (u upkeep) Waits() bool { return u.Check.Type == wire.MaintenanceOrderType }

// maintenanceView is the form that enables or updates maintenance mode.
type maintenanceView struct {
	upkeep
	Last []string // the services that would have no usable instance left
}

// Subject returns the maintenance status that the form edits.
func (v maintenanceView) Subject() upkeep { return v.upkeep }

// maintenanceEnds are the durations to choose from.
var maintenanceEnds = []struct{ Value, Name string }{
	{"", "when disabled manually"}, {"15m", "in 15 minutes"}, {"1h", "in 1 hour"}, {"2h", "in 2 hours"}, {"4h", "in 4 hours"},
	{"12h", "in 12 hours"}, {"24h", "in 1 day"}, {"72h", "in 3 days"}, {"168h", "in 7 days"},
}

// keepEnd is the value of the choice that leaves the end unchanged.
const keepEnd = "keep"

// Choices returns the options for the end time. The first option keeps the current setting.
func (v maintenanceView) Choices() []struct{ Value, Name string } {
	if v.End.IsZero() {
		return maintenanceEnds
	}
	return slices.Insert(slices.Clone(maintenanceEnds), 0, struct{ Value, Name string }{keepEnd, v.Ends() + ", as before"})
}

// maintained returns the node name and instance ID from the URL.
func (r *pageRequest) maintained() (node, id string) {
	return cmp.Or(r.Part("node"), r.Part("name")), r.Part("id")
}

func maintenancePage(r *pageRequest) (any, error) {
	n, id, err := r.node()
	if err != nil {
		return nil, err
	}
	service := ""
	if id != "" {
		service = n.Services[0].Service
	}
	return maintenanceView{r.Maintenance(n.Node, service, id, r.withOwnMaintenance(n.Node, id, n.Checks)), r.lastUsable(n, id)}, nil
}

// ownChecks returns the serving agent's checks that may mark maintenance mode.
func (r *pageRequest) ownChecks() (wire.HealthChecks, error) {
	var byID map[string]*wire.HealthCheck
	err := r.read(&byID, "/v1/agent/checks", "", "filter", `"_maintenance" in CheckID`)
	return slices.SortedFunc(maps.Values(byID), func(a, b *wire.HealthCheck) int { return cmp.Compare(a.CheckID, b.CheckID) }), err
}

// withOwnMaintenance replaces the catalog's maintenance checks of an instance, or of a whole node if id is empty, with this agent's. It does
// so for the agent's own node while there is no leader, because the catalog then cannot record a change.
func (r *pageRequest) withOwnMaintenance(node, id string, checks wire.HealthChecks) wire.HealthChecks {
	if !r.leaderless || !r.isHere(node) {
		return checks
	}
	own, err := r.ownChecks()
	if err != nil {
		return checks
	}
	own = slices.DeleteFunc(own, func(c *wire.HealthCheck) bool {
		return !c.MarksMaintenance() || id != "" && cmp.Or(c.ServiceID, id) != id
	})
	return append(slices.DeleteFunc(checks, servicehealth.IsMaintenance), own...)
}

// maxAffected limits how many of a node's services a form checks for remaining instances.
const maxAffected = 32

// lastUsable returns the services that would have no usable instance left without a node, or without its instance id.
func (r *pageRequest) lastUsable(n *wire.NodeInfo, id string) (last []string) {
	affected := map[string]bool{}
	for _, s := range n.Services {
		if s.Kind != wire.ServiceKindConnectProxy && !affected[s.Service] && len(affected) < maxAffected {
			if affected[s.Service] = true; r.isLastUsable(s.Service, n.Node, id) {
				last = append(last, s.Service)
			}
		}
	}
	return last
}

// isLastUsable reports whether a service has usable instances and all are on this node. If id is set, only that instance may be usable.
func (r *pageRequest) isLastUsable(service, node, id string) bool {
	var usable []*wire.CheckServiceNode
	err := r.read(&usable, "/v1/health/service/", service, "not-critical", "")
	return err == nil && len(usable) > 0 &&
		!slices.ContainsFunc(usable, func(n *wire.CheckServiceNode) bool { return n.Node.Node != node || id != "" && n.Service.ID != id })
}

// changeMaintenance begins, changes or ends a maintenance. If the servers cannot, the agent that serves the page can still end one on its
// own node, or begin one without an end time.
func changeMaintenance(r *pageRequest) (string, error) {
	node, id := r.maintained()
	var checks wire.HealthChecks
	var err error
	if !r.awaitLeader() && r.isHere(node) {
		checks, err = r.ownChecks()
	} else {
		err = r.read(&checks, "/v1/health/node/", node)
	}
	u := r.Maintenance(node, r.Part("name"), id, checks)
	if err == nil {
		err = r.checkMaintenance(u)
	}
	if err != nil {
		return "", err
	}
	enable, duration, until := r.http.PostFormValue("enable") == "true", r.http.PostFormValue("duration"), ""
	if duration == keepEnd && enable {
		until = u.End.Format(time.RFC3339)
	}
	if duration == keepEnd || !enable {
		duration = ""
	}
	params := []string{"enable", strconv.FormatBool(enable), "reason", u.editedReason(r.http.PostFormValue("reason"))}
	err = r.write(http.MethodPut, nil, nil, "/v1/catalog/maintenance/", node, append(params, "service", id, "duration", duration, "until", until)...)
	if err != nil && (wire.IsUnknownMethod(err) || r.leader == leaderLost) && (!enable || u.Check == nil && duration == "") && r.isHere(node) {
		path := "/v1/agent/maintenance"
		if id != "" {
			path = "/v1/agent/service/maintenance/"
		}
		err = r.writeHere(path, id, params...)
	}
	switch {
	case wire.IsUnknownMethod(err):
		return "", &Problem{
			Status: http.StatusNotImplemented, Title: "The servers do not support this", Text: "The leader runs HashiCorp Consul. Nothing was changed.",
			Remedy: "Begin or end the maintenance, without an end time, in the web interface of the agent on " + node + ", or use the CLI there:", Code: "consul maint -help",
		}
	case err != nil:
		return "", refused(err, "The maintenance was not changed")
	}
	r.doneHere(u.event(enable))
	return u.Back(), nil
}

// checkMaintenance returns a conflict if the maintenance is no longer the one that the form showed.
func (r *pageRequest) checkMaintenance(u upkeep) error {
	now := "It has ended."
	if u.Check != nil {
		now = "Reason: " + cmp.Or(u.Reason(), "none") + "."
	}
	if !u.End.IsZero() {
		now += " It ends on " + day(u.End) + "."
	}
	return r.checkVersion(u.Version(), "The maintenance of "+u.Name()+" has changed. "+now, "")
}

// editedReason returns the stored reason if the user has not edited it, because an input field drops line breaks.
func (u upkeep) editedReason(typed string) string {
	if typed == asOneLine.Replace(u.Reason()) {
		return u.Reason()
	}
	return strings.TrimSpace(typed)
}

// event returns the notice about a change. It makes no claim about the present state, which the page shows and keeps up to date.
func (u upkeep) event(enable bool) string {
	verb := "Began"
	if !enable {
		verb = "Ended"
	} else if u.Check != nil {
		verb = "Changed"
	}
	return verb + " the maintenance of " + u.Name() + "."
}
