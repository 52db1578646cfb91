package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// BuiltIn is a built-in proxy at an admin address. One process may run several.
type BuiltIn struct {
	Name string
	proxy.Report
	Err error // why there is no report
}

// BuiltIn returns the built-in proxies at the address. ok is false if something else is there, such as an Envoy.
func (e *Envoy) BuiltIn(ctx context.Context) (all []*BuiltIn, ok bool) {
	var names []string
	if e.get(ctx, "/", nil, &names) != nil {
		return nil, false
	}
	for _, name := range names {
		p := &BuiltIn{Name: name}
		e.Try(ctx, p, "")
		all = append(all, p)
	}
	return all, true
}

// Try makes a built-in proxy probe an upstream's instances, and reads its report again.
func (e *Envoy) Try(ctx context.Context, p *BuiltIn, upstream string) {
	p.Report = proxy.Report{}
	p.Err = e.get(ctx, "/"+p.Name+"/report", url.Values{"try": {upstream}}, &p.Report)
}

// Upstream returns the upstream with an ID, or else the one with an IP address. It is nil if there is none.
func (p *BuiltIn) Upstream(id string, ip netip.Addr) *proxy.UpstreamReport {
	for i, u := range p.Upstreams {
		if u.ID == id || id == "" && slices.Contains(u.Addresses, ip.String()) {
			return &p.Upstreams[i]
		}
	}
	return nil
}

// Agent supplies what a proxy does not know: it has only its own service's intentions and registration.
type Agent interface {
	Decide(source, destination string) (mesh.Decision, error)
	Registered(service string) (bool, error)
}

// Check diagnoses the path from a built-in proxy to an upstream that has been probed. u is nil if the proxy has no upstream named wanted.
func (p *BuiltIn) Check(u *proxy.UpstreamReport, wanted string, agent Agent, now time.Time) []Finding {
	var f findings
	switch {
	case p.Err != nil:
		f.bad([]string{"Check that `curl localhost:8500/v1/agent/services` lists the proxy, and that the agent has a gRPC port"}, "The proxy is not working: %s", p.Err)
		return f
	case p.Expires.IsZero():
	case now.After(p.Expires):
		f.bad(adviceExpired, "The certificate of %q expired at %s", p.Service, p.Expires.UTC().Format(time.RFC3339))
	default:
		f.good("The certificate of %q is valid", p.Service)
	}
	for _, problem := range p.Problems {
		f.bad(nil, "%s", problem)
	}
	if u == nil {
		f.bad([]string{
			"Add it to the upstreams in the registration of " + p.Service + "; `consul troubleshoot upstreams` lists the current ones",
			"A transparent proxy knows only the services that intentions allow it to reach",
		}, "%q has no upstream %q", p.Service, wanted)
		return f
	}
	f.good("%q has the upstream %q, with the protocol %s", p.Service, u.ID, u.Protocol)
	for _, t := range u.Targets {
		if t.Peer == "" && !strings.HasPrefix(u.ID, "prepared_query:") {
			checkIntention(&f, p.Service, t, u.Protocol, agent)
		}
		checkInstances(&f, t, agent)
		for _, probe := range t.Tried {
			checkProbe(&f, t.Service, probe, u.Protocol)
		}
	}
	return f
}

var adviceExpired = []string{"A proxy gets new certificates from its agent: check that the agent runs and reaches a leader, and that the clocks are in sync"}

func checkIntention(f *findings, source string, t proxy.TargetReport, protocol string, agent Agent) {
	if len(t.Tried) > 0 { // the destination's proxy decides
		protocol = cmp.Or(t.Tried[0].Protocol, protocol)
	}
	switch d, err := agent.Decide(source, t.Service); {
	case err != nil:
		f.bad([]string{"Pass an agent's address with -http-addr, and a token that has service:read with -token"}, "The intentions of %q cannot be read: %s", t.Service, err)
	case d.Allowed:
		f.good("Intentions let %q connect to %q", source, t.Service)
	case d.By == nil:
		f.bad([]string{fmt.Sprintf("Run `consul intention create %s %s`", source, t.Service)}, "No intention lets %q connect to %q, and the default is to deny", source, t.Service)
	case !d.AllowsSome():
		f.bad([]string{fmt.Sprintf("Run `consul intention create -replace %s %s`", source, t.Service)}, "The intention %s denies the connection", d.By)
	case !proxy.IsHTTP(protocol):
		f.bad([]string{adviceProtocol(t.Service)}, "The intention %s is an L7 intention, which denies all connections with the protocol %s", d.By, protocol)
	default:
		f.good("The L7 intention %s applies to each request: see `consul intention check -path=PATH %s %s`", d.By, source, t.Service)
	}
}

func adviceProtocol(service string) string {
	return "Set Protocol in the service-defaults of " + service + ", and remove `protocol` from the config of the upstream and of the proxies of " + service
}

func checkInstances(f *findings, t proxy.TargetReport, agent Agent) {
	name := fmt.Sprintf("%q", t.Service)
	if subset := identity.Local(t.Service).Subset(t.SNI); subset != "" && t.Peer == "" {
		name = fmt.Sprintf("the subset %q of %s", subset, name)
		agent = nil // the catalog says nothing about subsets
	} else if t.Peer != "" {
		name, agent = fmt.Sprintf("%s of the peer %q", name, t.Peer), nil
	}
	switch {
	case t.Healthy > 0:
		f.good("Healthy instances of %s found", name)
	case t.Registered > 0:
		f.bad([]string{
			"`curl localhost:8500/v1/health/connect/" + t.Service + "` shows the failing checks. A proxy's checks fail until it is running",
		}, "No instance of %s is healthy (%d registered)", name, t.Registered)
	case agent == nil:
		f.bad([]string{"Check the subset's filter, or that the peer exports the service"}, "There is no instance of %s", name)
	default:
		if registered, _ := agent.Registered(t.Service); registered {
			f.bad([]string{"Add `connect { sidecar_service {} }` to its registration, or link it to a terminating gateway"}, "The service %s is registered, but has no proxy", name)
		} else {
			f.bad([]string{"Check the name with `consul catalog services`, and that the proxy's token has service:read on it"}, "The service %s is not registered", name)
		}
	}
}

func checkProbe(f *findings, service string, t proxy.Probe, protocol string) {
	switch {
	case t.Expired:
		f.bad(adviceExpired, "The certificate of %q at %s has expired", service, t.Address)
	case t.Error != "":
		f.bad([]string{"Check that its proxy is running, and that no firewall blocks the connection"}, "The connection to %q at %s fails: %s", service, t.Address, t.Error)
	case t.Protocol != "" && (proxy.IsHTTP(t.Protocol) != proxy.IsHTTP(protocol) || proxy.UsesHTTP2(t.Protocol) != proxy.UsesHTTP2(protocol)):
		f.bad([]string{adviceProtocol(service)}, "The proxy of %q at %s has the protocol %s, and the upstream has %s", service, t.Address, t.Protocol, protocol)
	default:
		f.good("%q responds at %s with its certificate", service, t.Address)
	}
}
