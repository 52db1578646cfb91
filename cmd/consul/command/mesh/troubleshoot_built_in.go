package mesh

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/envoy/admin"
	"github.com/actor-consul/consul/messages/wire"
)

// chosen returns the built-in proxies that -service is about. If there is none, it has printed the error.
func (c *envoyCommand) chosen(all []*admin.BuiltIn) []*admin.BuiltIn {
	all = slices.DeleteFunc(all, func(p *admin.BuiltIn) bool {
		return c.service != "" && p.Service != c.service && p.Name != c.service && p.Name != c.service+"-sidecar-proxy"
	})
	if len(all) == 0 {
		c.Failed("No proxy for %s is running there. Register the service with `connect { sidecar_service {} }` on this machine's agent.", cmp.Or(c.service, "any service"))
	}
	return all
}

// listBuiltIn prints the upstreams of built-in proxies.
func (c *troubleshootUpstreamsCommand) listBuiltIn(all []*admin.BuiltIn) int {
	if all = c.chosen(all); len(all) == 0 {
		return 1
	}
	if c.ShowJSON(builtInUpstreams(all)) {
		return 0
	}
	for _, p := range all {
		c.UI.Output("==> Upstreams of " + cli.Printable(p.Name))
		rows := [][]string{{cli.Gap + "ID", "Protocol", "Healthy", "Addresses (transparent proxy only)"}}
		for _, u := range p.Upstreams {
			healthy := slices.ContainsFunc(u.Targets, func(t proxy.TargetReport) bool { return t.Healthy > 0 })
			rows = append(rows, []string{cli.Gap + cli.Printable(u.ID), cli.Printable(u.Protocol), map[bool]string{true: "yes", false: "no"}[healthy], cli.Printable(strings.Join(u.Addresses, ", "))})
		}
		switch {
		case p.Err != nil:
			c.UI.Output(cli.Gap + cli.Printable(p.Err.Error()))
		case len(p.Upstreams) == 0:
			c.UI.Output(cli.Gap + "none")
		default:
			c.UI.Output(cli.Align(rows))
		}
	}
	return 0
}

// proxyUpstreams holds a built-in proxy's upstreams, or the reason why they are unknown.
type proxyUpstreams struct {
	Name      string
	Upstreams []proxy.UpstreamReport `json:",omitzero"`
	Error     string                 `json:",omitzero"`
}

func builtInUpstreams(all []*admin.BuiltIn) (list []proxyUpstreams) {
	for _, p := range all {
		if p.Err != nil {
			list = append(list, proxyUpstreams{Name: p.Name, Error: p.Err.Error()})
		} else {
			list = append(list, proxyUpstreams{Name: p.Name, Upstreams: append([]proxy.UpstreamReport{}, p.Upstreams...)})
		}
	}
	return list
}

// checkBuiltIn follows the way to the upstream from each built-in proxy that has it. If none has, all say so.
func (c *troubleshootProxyCommand) checkBuiltIn(ctx context.Context, e *admin.Envoy, all []*admin.BuiltIn, agent *api.Client, ip netip.Addr) int {
	if all = c.chosen(all); len(all) == 0 {
		return 1
	}
	if having := slices.DeleteFunc(slices.Clone(all), func(p *admin.BuiltIn) bool { return p.Err == nil && p.Upstream(c.id, ip) == nil }); len(having) > 0 {
		all = having
	}
	var results []proxyFindings
	status := 0
	for _, p := range all {
		if u := p.Upstream(c.id, ip); u != nil {
			e.Try(ctx, p, u.ID)
		}
		found := p.Check(p.Upstream(c.id, ip), cmp.Or(c.id, c.ip), meshQuestions{agent, c.Query().WithContext(ctx)}, time.Now())
		if results = append(results, proxyFindings{p.Name, found}); !c.WantsJSON() {
			c.UI.Output(findingsText("Validation of "+cli.Printable(p.Name), found,
				"Check that the service listens on its registered port, and speaks that protocol", "Start both proxies with -log-level=debug"))
		}
		status = max(status, findingsStatus(found))
	}
	c.ShowJSON(results)
	return status
}

// meshQuestions implements admin.Agent.
type meshQuestions struct {
	agent *api.Client
	query *api.QueryOptions
}

// Decide returns the decision about a connection. It names the intention only for a refusal, and if the token may read that.
func (q meshQuestions) Decide(source, destination string) (mesh.Decision, error) {
	allowed, _, err := q.agent.Connect().IntentionCheck(&api.IntentionCheck{Source: source, Destination: destination, SourceType: api.IntentionSourceConsul}, q.query)
	if err != nil || allowed {
		return mesh.Decision{Allowed: allowed}, err
	}
	matching, err := intentionsTo(q.agent, destination, q.query)
	return mesh.Decide(matching, wire.IntentionSource{Name: source}, destination, true), err
}

// Registered reports whether a service has an instance, in the mesh or not.
func (q meshQuestions) Registered(service string) (bool, error) {
	instances, _, err := q.agent.Catalog().Service(service, "", q.query)
	return len(instances) > 0, err
}
