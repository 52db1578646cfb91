package ui

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// meshRefresh is how often a page reads again what has no index: proxies, leaf certificates and the streams of peerings.
const meshRefresh = 10 * time.Second

// proxyRow is an Envoy that gets its configuration from this agent.
type proxyRow struct {
	ID, Node string
	messages.ProxyStream
}

// Status returns how the proxy is.
func (p proxyRow) Status() string {
	switch {
	case p.Refusing:
		return wire.HealthCritical
	case p.Problem != "" || len(p.Unknown) > 0 || p.Described.IsZero():
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// readProxies returns the Envoys of this agent, the worst first. There are none in other datacenters.
func (r *pageRequest) readProxies() (all []proxyRow, err error) {
	if !r.isOwn() {
		return nil, nil
	}
	if err = r.glance(&all, "/v1/agent/proxies"); len(all) > 0 && r.every == 0 {
		r.refresh(meshRefresh)
	}
	slices.SortStableFunc(all, func(a, b proxyRow) int { return cmp.Compare(badness(a.Status()), badness(b.Status())) })
	return all, err
}

// proxies is readProxies for pages that are about something else: a user who may not read the agent sees none.
func (r *pageRequest) proxies() []proxyRow {
	all, _ := r.readProxies()
	return all
}

// proxiesView is the list of the Envoys of this agent.
type proxiesView struct {
	List []proxyRow
	More more
	Own  bool // the page is about the datacenter of the agent
}

func proxiesPage(r *pageRequest) (any, error) {
	all, err := r.readProxies()
	if err != nil {
		return nil, err
	}
	words, view := r.search(), proxiesView{Own: r.isOwn()}
	view.List, view.More = cut(r, slices.DeleteFunc(all, func(p proxyRow) bool { return !words.matches(p.ID, p.Node, p.Service, p.EnvoyVersion) }))
	r.refresh(meshRefresh)
	return view, nil
}

// proxyFindings returns the proxies that do not have the configuration that they should have.
func proxyFindings(proxies []proxyRow) (all []finding) {
	page := []string{"mesh", "proxies"}
	proxies = slices.DeleteFunc(proxies, func(p proxyRow) bool { return !p.Refusing && p.Problem == "" })
	for i, p := range proxies {
		if i == maxFindings {
			return append(all, finding{Status: wire.HealthWarning, Title: "Proxies with a wrong configuration: " + count(len(proxies)-i, "other"), Page: page})
		}
		f := finding{Status: wire.HealthWarning, Title: "The settings of " + p.ID + " cannot be used", Page: page, Text: firstLine(p.Problem)}
		if refusal := p.LastRefusal; p.Refusing && refusal != nil {
			f.Status, f.Title = wire.HealthCritical, "Envoy "+p.ID+" refuses its configuration"
			f.Text = firstLine(strings.Join(refusal.Resources, ", ")) + ": " + firstLine(refusal.Reason)
		}
		f.Remedy = "It goes on with what it had. Correct its registration or the config entries."
		all = append(all, f)
	}
	return all
}
