package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// maxFindings is how many findings of a kind the overview has. One more says how many others there are.
const maxFindings = 6

// finding is something that is wrong: what, why, and what to do.
type finding struct {
	ID      string // identifies a finding whose title changes while it lasts. Optional.
	Status  string // critical, warning or inMaintenance
	Down    bool   // something does not work at all
	Title   string
	Page    []string    // the parts of the address of the page about it
	List    bool        // the page is a list with all that has the status
	Service *serviceRow // what it is about. Optional.
	Text    string
	Since   time.Time // zero: unknown
	Remedy  string
	Code    string           // the command for the remedy
	Steps   []statusrpc.Step // instead of Remedy and Code
}

// Key identifies the finding on its page.
func (f finding) Key() string {
	if f.Service != nil {
		return f.Service.Name
	}
	return cmp.Or(f.ID, f.Title)
}

// place orders findings, the worst first.
func (f finding) place() int {
	if f.Down {
		return -1
	}
	return slices.Index(states, f.Status)
}

// health is what the overview judges.
type health struct {
	peers    *peers
	members  []*member
	failing  *servicehealth.Failing
	services []serviceRow // the worst first
	calls    callFaults

	status    statusrpc.Status
	statusErr error
}

// findings returns what is wrong, the worst first. Problems of the cluster come only from the status, so that `consul status` lists them
// too. The rest are the applications' failing health checks and calls.
func (h *health) findings() (all []finding) {
	all = slices.Concat(h.statusFindings(), h.ofServices(), h.calls.findings(), h.nodes())
	slices.SortStableFunc(all, func(a, b finding) int { return cmp.Compare(a.place(), b.place()) })
	return all
}

// ofServices judges the services with an instance that does not pass.
func (h *health) ofServices() []finding {
	var down, impaired, resting []finding
	for i, s := range h.services {
		f := finding{Status: s.Share.Status(), Page: []string{"services", s.Name, "instances"}, Service: &h.services[i]}
		switch {
		case len(s.Reasons) == 0 && h.statusHasTooFew(s.Name):
		case f.Status == wire.HealthCritical:
			f.Down, f.Title = true, s.Name+" is down"
			down = append(down, f)
		case s.Share.Critical > 0, s.Share.TooFew():
			f.Title = s.Name + " is degraded"
			impaired = append(impaired, f)
		case s.Share.Maintenance > 0 && (s.Share.Good() == 0 || s.Reasons[0].Check.ServiceID != ""): // a node has its own finding
			f.Status, f.Title = inMaintenance, s.Name+" is in maintenance"
			f.Remedy, f.Code = endOfMaintenance(s.Reasons[0].Check)
			resting = append(resting, f)
		case s.Share.Warning > 0:
			f.Title = s.Name + " is degraded"
			impaired = append(impaired, f)
		}
	}
	services := []string{"services"}
	return slices.Concat(
		firstOf(down, "down", finding{Status: wire.HealthCritical, Down: true, Page: services, List: true}),
		firstOf(impaired, "degraded", finding{Status: wire.HealthWarning, Page: services, List: true}),
		firstOf(resting, "in maintenance", finding{Status: inMaintenance, Page: services}),
	)
}

// nodes judges the checks of the nodes that the status does not cover.
func (h *health) nodes() []finding {
	var critical, impaired, resting []finding
	for _, name := range slices.Sorted(maps.Keys(h.failing.OfNode)) {
		checks := h.failing.OfNode[name]
		c := worstOf(checks)
		f := finding{Status: servicehealth.StateOf(checks), Page: []string{"nodes", name}}
		f.Title, f.Text = "Node "+name+" is "+servicehealth.Word(f.Status), cmp.Or(c.Name, c.CheckID)+": "+servicehealth.Gist(c)
		switch {
		case slices.ContainsFunc(checks, func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID }) && h.statusExplains(name):
		case f.Status == wire.HealthCritical:
			critical = append(critical, f)
		case f.Status == wire.HealthWarning:
			impaired = append(impaired, f)
		case f.Status == inMaintenance:
			f.Title, f.Text = "Node "+name+" is in maintenance", servicehealth.FirstLine(c.Notes)
			f.Remedy, f.Code = endOfMaintenance(c)
			resting = append(resting, f)
		}
	}
	nodes := []string{"nodes"}
	return slices.Concat(
		firstOf(critical, "down", finding{Status: wire.HealthCritical, Page: nodes, List: true}),
		firstOf(impaired, "degraded", finding{Status: wire.HealthWarning, Page: nodes, List: true}),
		firstOf(resting, "in maintenance", finding{Status: inMaintenance, Page: nodes, List: true}),
	)
}

// firstOf returns the first findings of a kind. If there are more, rest says how many are in which state, and leads to their list.
func firstOf(all []finding, state string, rest finding) []finding {
	if len(all) <= maxFindings+1 {
		return all
	}
	rest.Title = fmt.Sprintf("%d more %s are %s", len(all)-maxFindings, rest.Page[0], state)
	return append(all[:maxFindings], rest)
}

// endOfMaintenance says how to end the maintenance that a check stands for.
func endOfMaintenance(c *wire.HealthCheck) (remedy, code string) {
	code = "consul maint -disable"
	if c.ServiceID != "" {
		code += " -service=" + statusrpc.ShellWord(c.ServiceID)
	}
	return "When the work is done, end it on its page, or run on " + c.Node + ":", code
}
