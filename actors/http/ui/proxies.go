package ui

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// meshRefresh is the polling interval for data that has no index to watch: proxies, leaf certificates and peering streams.
const meshRefresh = 10 * time.Second

// proxyRow is an Envoy or a built-in proxy.
type proxyRow struct {
	ID, Node string
	Agent    string // the agent that configures the proxy; empty: this agent
	BuiltIn  bool
	Down     string // the output of its critical check
	Checks   string // for a proxy that is known only from the catalog: the status of its checks, or noChecks
	messages.ProxyStream
}

// Status returns the proxy's health status.
func (p proxyRow) Status() string {
	switch {
	case p.Checks != "":
		return p.Checks
	case p.Down != "", p.Refusing, strings.Contains(p.Problem, proxy.RefusalMark):
		return wire.HealthCritical
	case p.Problem != "" || len(p.Unknown) > 0 || p.Described.IsZero():
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// State returns the status in words.
func (p proxyRow) State() string {
	switch status := p.Status(); {
	case p.Checks == noChecks:
		return "no checks"
	case p.Checks != "":
		return "checks " + p.Checks
	case p.Down != "":
		return "down"
	case p.Refusing:
		return "rejected"
	case status == wire.HealthCritical:
		return "rejects traffic"
	case status == wire.HealthWarning:
		return "incomplete"
	default:
		return "up to date"
	}
}

// proxies returns this agent's proxies and any failing proxies on other agents, most severe first. own and others are the errors from
// reading each group.
func (r *pageRequest) proxies() (all []proxyRow, own, others error) {
	if r.isOwn() {
		own = r.glance(&all, "/v1/agent/proxies")
	}
	var troubles []wire.ProxyError
	others = r.ofLeader(func() error { return r.glance(&troubles, "/v1/internal/ui/proxy-troubles") })
	here := all
	for _, t := range troubles {
		if slices.ContainsFunc(here, func(p proxyRow) bool { return p.ID == t.ID && p.Connected.Equal(t.Connected) }) {
			continue // prefer this agent's own record
		}
		p := proxyRow{ID: t.ID, Agent: t.Agent, ProxyStream: messages.ProxyStream{Service: t.Service, Connected: t.Connected, Problem: t.Problem}}
		if p.Refusing = !t.Refused.IsZero(); p.Refusing {
			p.LastRefusal = &messages.ProxyNACK{Time: t.Refused, Resources: []string{t.Resources}, Reason: t.Reason}
		}
		all = append(all, p)
	}
	if r.every == 0 {
		r.refresh(meshRefresh)
	}
	slices.SortStableFunc(all, func(a, b proxyRow) int {
		return cmp.Compare(servicehealth.Badness(a.Status()), servicehealth.Badness(b.Status()))
	})
	return all, own, others
}

// proxiesView is the list of proxies.
type proxiesView struct {
	List        []proxyRow
	More        more
	Own, Others *Problem // why this agent's proxies, or other agents' proxy errors, are missing
	Down        *Problem // why proxies from the catalog are missing
}

// downProxies returns the proxies and gateways that have a critical check. A dead proxy has no stream, so no agent lists it.
func (r *pageRequest) downProxies(summaries []*servicehealth.Summary) (down []proxyRow, err error) {
	f, err := r.failing()
	if err != nil {
		return nil, err
	}
	isProxy, serviceOf := map[string]bool{}, map[[2]string]string{}
	for _, s := range summaries {
		if s.PeerName == "" && s.Kind != wire.ServiceKindTypical {
			isProxy[s.Name] = true
		}
	}
	for _, s := range summaries {
		for _, c := range slices.Concat(s.InstanceChecks()...) {
			id := [2]string{c.Node, strings.TrimPrefix(c.CheckID, servicehealth.ProxyCheckType+":")}
			if c.Type == servicehealth.ProxyCheckType || serviceOf[id] == "" {
				serviceOf[id] = s.Name
			}
		}
	}
	listed := map[[2]string]bool{}
	for _, c := range f.All {
		id := [2]string{c.Node, c.ServiceID}
		if isProxy[c.ServiceName] && servicehealth.IsProxyFault(c) && c.Status == wire.HealthCritical && !servicehealth.IsMaintenance(c) && !listed[id] {
			listed[id] = true
			p := proxyRow{ID: c.ServiceID, Agent: c.Node, Down: servicehealth.Gist(c)}
			p.Service = serviceOf[[2]string{c.Node, c.CheckID}]
			down = append(down, p)
		}
	}
	return down, nil
}

// withDown puts the proxies that are down first. One that is still connected keeps its row.
func withDown(connected, down []proxyRow, self string) []proxyRow {
	if len(down) == 0 {
		return connected
	}
	places := map[[2]string]int{}
	for i, p := range down {
		places[[2]string{p.Agent, p.ID}] = i
	}
	for _, p := range connected {
		if i, found := places[[2]string{cmp.Or(p.Node, p.Agent, self), p.ID}]; found {
			p.Down = down[i].Down
			down[i] = p
		} else {
			down = append(down, p)
		}
	}
	return down
}

func proxiesPage(r *pageRequest) (any, error) {
	all, own, others := r.proxies()
	if others != nil && (own != nil || !r.isOwn()) {
		return nil, others
	}
	var view proxiesView
	if own != nil {
		view.Own = explain(own)
	}
	if others != nil {
		view.Others = explain(others)
	}
	all, unread, err := r.withCatalog(all)
	if err != nil {
		view.Down = explain(err)
	}
	words := r.search()
	view.List, view.More = cut(r, slices.DeleteFunc(all, func(p proxyRow) bool { return !words.matches(p.ID, p.Node, p.Agent, p.Service, p.EnvoyVersion) }))
	view.More.All += unread
	return view, nil
}

// proxyFindings reports the proxies that are not running their intended configuration, for one service or, if service is empty, for all. It
// omits proxies that the user may not read.
func (r *pageRequest) proxyFindings(service string) (all []finding) {
	proxies, _, _ := r.proxies()
	page := []string{"mesh", "proxies"}
	proxies = slices.DeleteFunc(proxies, func(p proxyRow) bool { return !p.Refusing && p.Problem == "" || service != "" && p.Service != service })
	for i, p := range proxies {
		if i == maxFindings {
			return append(all, finding{Status: wire.HealthWarning, Title: "Proxies with configuration errors: " + count(len(proxies)-i, "other"), Page: page})
		}
		name := p.ID
		if node := cmp.Or(p.Node, p.Agent); node != "" {
			name += " on " + node
		}
		f := finding{Status: wire.HealthWarning, Title: "The settings of " + name + " cannot be fully applied", Page: page, Text: servicehealth.FirstLine(p.Problem)}
		f.Remedy = "Correct its registration or the config entries."
		if refusal := p.LastRefusal; p.Refusing && refusal != nil {
			f.Status, f.Title = wire.HealthCritical, "Envoy "+name+" rejected its configuration"
			f.Text = servicehealth.FirstLine(refusal.Reason)
			f.Remedy = "Envoy keeps its previous configuration. " + f.Remedy
			if resources := strings.Join(refusal.Resources, ", "); !strings.Contains(f.Text, resources) {
				f.Text = servicehealth.FirstLine(resources) + ": " + f.Text
			}
		}
		for line := range strings.Lines(p.Problem) {
			if strings.Contains(line, proxy.RefusalMark) {
				f.Status, f.Title, f.Text = wire.HealthCritical, "The proxy "+name+" rejects traffic", servicehealth.FirstLine(line)
				f.Remedy = "It cannot enforce the settings that protect this traffic. Correct its registration or the config entries."
				break
			}
		}
		all = append(all, f)
	}
	return all
}
