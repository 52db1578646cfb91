package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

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

// Choices returns the options for the end time. The first option keeps the current setting.
func (v maintenanceView) Choices() []struct{ Value, Name string } {
	if v.End.IsZero() {
		return maintenanceEnds
	}
	return slices.Insert(slices.Clone(maintenanceEnds), 0, struct{ Value, Name string }{time.Until(v.End).Round(time.Second).String(), v.Ends() + ", as before"})
}

// maintained returns the node name and instance ID from the URL.
func (r *pageRequest) maintained() (node, id string) {
	return cmp.Or(r.Part("node"), r.Part("name")), r.Part("id")
}

func maintenancePage(r *pageRequest) (any, error) {
	name, id := r.maintained()
	var node wire.NodeInfo
	if err := r.read(&node, "/v1/internal/ui/node/", name); err != nil {
		return nil, err
	}
	service, affected := "", map[string]bool{}
	var view maintenanceView
	for _, s := range node.Services {
		if s.ID == id {
			service = s.Service
		}
		if (id == "" || s.ID == id) && s.Kind != wire.ServiceKindConnectProxy && !affected[s.Service] && len(affected) < maxAffected {
			if affected[s.Service] = true; r.isLastUsable(s.Service, node.Node, id) {
				view.Last = append(view.Last, s.Service)
			}
		}
	}
	if id != "" && service == "" {
		return nil, &Problem{Status: http.StatusNotFound, Title: name + " has no instance " + id, Text: "It was removed, or you lack permission to read it."}
	}
	view.upkeep = r.Maintenance(name, service, id, node.Checks)
	return view, nil
}

// maxAffected limits how many of a node's services the form checks for remaining instances.
const maxAffected = 32

// isLastUsable reports whether a service has usable instances and all are on this node. If id is set, only that instance may be usable.
func (r *pageRequest) isLastUsable(service, node, id string) bool {
	var usable []*wire.CheckServiceNode
	err := r.read(&usable, "/v1/health/service/", service, "not-critical", "")
	return err == nil && len(usable) > 0 &&
		!slices.ContainsFunc(usable, func(n *wire.CheckServiceNode) bool { return n.Node.Node != node || id != "" && n.Service.ID != id })
}

// changeMaintenance enables or disables maintenance mode. If the servers cannot, the agent that serves the page can still do so for its own
// node.
func changeMaintenance(r *pageRequest) (string, error) {
	node, id := r.maintained()
	form := r.http.PostForm
	enable, text := "true", " is in maintenance."
	if form.Get("enable") != "true" {
		enable, text = "false", " is back in service."
	}
	params := []string{"enable", enable, "reason", strings.TrimSpace(form.Get("reason"))}
	err := r.write(http.MethodPut, nil, nil, "/v1/catalog/maintenance/", node, append(params, "service", id, "duration", form.Get("duration"))...)
	if err != nil && (wire.IsUnknownMethod(err) || r.leader == leaderLost) && form.Get("duration") == "" && r.isHere(node) {
		path := "/v1/agent/maintenance"
		if id != "" {
			path = "/v1/agent/service/maintenance/"
		}
		err = r.write(http.MethodPut, nil, nil, path, id, params...)
	}
	switch {
	case wire.IsUnknownMethod(err):
		return "", &Problem{
			Status: http.StatusNotImplemented, Title: "The servers do not support this", Text: "The leader runs HashiCorp Consul or an earlier release. Nothing was changed.",
			Remedy: "Enable maintenance without an end time in the web interface of the agent on " + node + ", or use the CLI there:", Code: "consul maint -help",
		}
	case err != nil:
		return "", refused(err, "The maintenance was not changed")
	}
	r.done(cmp.Or(id, node) + text)
	return r.Maintenance(node, r.Part("name"), id, nil).Back(), nil
}
