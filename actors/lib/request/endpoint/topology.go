package endpoint

import (
	"errors"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ServiceTopology returns a service's upstreams and downstreams.
var ServiceTopology = Read[wire.ServiceSpecificRequest, wire.IndexedServiceTopology]{"Internal.ServiceTopology", AnyDC, serviceTopology}

func serviceTopology(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceTopology) error {
	if args.ServiceName == "" {
		return errNoServiceName
	}
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	reply.Index = env.View.WatchMesh(env.Watch)
	service := args.ServiceName
	t := &wire.ServiceTopology{MetricsProtocol: env.View.Protocol(service, args.ServiceKind)}
	followsIntentions := false
	if args.ServiceKind == wire.ServiceKindTypical {
		t.TransparentProxy, followsIntentions = env.proxiesOf(service)
	}
	upstreams := env.View.UpstreamsOf(service)
	entries := env.View.IntentionEntriesTo(append(upstreams, wire.WildcardName)...)
	if followsIntentions {
		entries = env.View.IntentionEntriesWith(service, wire.WildcardName)
	}
	from, to := intentionsFrom(entries, service), wire.Intentions(env.View.IntentionEntriesTo(service, wire.WildcardName))
	up := linkedServices{env, mesh.NewDecisions(from, env.DenyIntentions), func(other string) (string, string) { return service, other }, map[string]string{}}
	down := linkedServices{env, mesh.NewDecisions(to, env.DenyIntentions), func(other string) (string, string) { return other, service }, map[string]string{}}

	up.add(upstreams, wire.TopologyRegistration)
	if followsIntentions {
		up.addAllowed(service, from, func() []string { _, all := env.View.MeshServices(nil); return all })
	}
	down.add(env.View.DownstreamsOf(service, args.Datacenter), wire.TopologyRegistration)
	down.addAllowed(service, to, env.View.TransparentServices)
	for name, source := range down.sources {
		if _, follows := env.proxiesOf(name); !follows && source != wire.TopologyRegistration {
			delete(down.sources, name) // it connects to its configured upstreams only
		}
	}
	t.UpstreamSources, t.DownstreamSources = up.sources, down.sources
	t.Upstreams, t.Downstreams = up.instances(), down.instances()
	for name := range up.sources {
		if !env.View.ServiceExists(name) && env.hasRoutes(name) {
			up.sources[name] = wire.TopologyRouting
		}
	}
	reply.ServiceTopology = env.visibleTopology(t, &reply.QueryMeta)
	t.UpstreamDecisions, t.DownstreamDecisions = up.decisions(), down.decisions()
	reply.FilteredByACLs = reply.ResultsFilteredByACLs
	return nil
}

// visibleTopology filters out the services that the caller may not read.
func (env *Env) visibleTopology(t *wire.ServiceTopology, meta *wire.QueryMeta) *wire.ServiceTopology {
	t.Upstreams = visible(env, meta, t.Upstreams, canReadInstance)
	hidden := meta.ResultsFilteredByACLs
	t.Downstreams = visible(env, meta, t.Downstreams, canReadInstance)
	for _, sources := range []map[string]string{t.UpstreamSources, t.DownstreamSources} {
		for name := range sources {
			if !env.allows(acl.ServiceRead(name)) {
				delete(sources, name)
				hidden = true
			}
		}
	}
	meta.ResultsFilteredByACLs = meta.ResultsFilteredByACLs || hidden
	return t
}

// proxiesOf reports whether all proxies of a service are transparent, and whether the service connects to whatever intentions allow:
// one of its proxies is transparent, or it needs none.
func (env *Env) proxiesOf(service string) (allTransparent, followsIntentions bool) {
	_, instances := env.View.ConnectServiceNodes(nil, service)
	allTransparent = len(instances) > 0
	for _, n := range instances {
		transparent := n.ServiceProxy.Mode == "transparent"
		allTransparent = allTransparent && transparent
		followsIntentions = followsIntentions || transparent || n.ServiceConnect.Native
	}
	return allTransparent, followsIntentions
}

// hasRoutes reports whether a service has a router, splitter or resolver.
func (env *Env) hasRoutes(service string) bool {
	return slices.ContainsFunc(configentry.RoutingKinds, func(kind string) bool {
		_, entry := env.View.ConfigEntry(nil, kind, service)
		return entry != nil
	})
}

// linkedServices holds either the upstreams or the downstreams of a service.
type linkedServices struct {
	env        *Env
	intentions *mesh.Decisions
	ends       func(other string) (source, destination string)
	sources    map[string]string // how each is known
}

func (l *linkedServices) add(names []string, source string) {
	for _, name := range names {
		l.sources[name] = source
	}
}

// addAllowed adds the services that intentions allow on this side. others lists the candidates that no intention names.
func (l *linkedServices) addAllowed(service string, intentions []*wire.Intention, others func() []string) {
	var candidates []string
	if _, allowed := l.decide(wire.WildcardName); allowed {
		candidates = others()
	}
	for _, i := range intentions {
		candidates = append(candidates, i.SourceName, i.DestinationName)
	}
	for _, name := range l.env.View.MeshServicesAmong(candidates) {
		decision, allowed := l.decide(name)
		if !allowed || name == service || l.sources[name] != "" {
			continue
		}
		switch {
		case decision.HasExact:
			l.sources[name] = wire.TopologySpecific
		case decision.DefaultAllow:
			l.sources[name] = wire.TopologyDefaultAllow
		default:
			l.sources[name] = wire.TopologyWildcard
		}
	}
}

// decide returns the intention decision for a service, and whether some requests may be allowed.
func (l *linkedServices) decide(other string) (wire.IntentionSummary, bool) {
	source, destination := l.ends(other)
	d := l.intentions.Decide(wire.IntentionSource{Name: source}, destination)
	s := wire.IntentionSummary{Allowed: d.Allowed, DefaultAllow: !l.env.DenyIntentions}
	if i := d.By; i != nil {
		s.HasPermissions, s.ExternalSource = d.PerRequest(), i.Meta["external-source"]
		s.HasExact = i.SourceName != wire.WildcardName && i.DestinationName != wire.WildcardName
	}
	return s, d.AllowsSome()
}

func (l *linkedServices) decisions() map[string]wire.IntentionSummary {
	all := map[string]wire.IntentionSummary{}
	for name := range l.sources {
		all[name], _ = l.decide(name)
	}
	return all
}

// instances returns the instances of the services and of their proxies.
func (l *linkedServices) instances() (all wire.CheckServiceNodes) {
	seen := map[string]bool{}
	for name := range l.sources {
		_, own := l.env.View.CheckServiceNodes(nil, name)
		_, proxies := l.env.View.CheckConnectServiceNodes(nil, name)
		for _, n := range slices.Concat(own, proxies) {
			if id := n.Node.Node + "/" + n.Service.ID; !seen[id] {
				seen[id] = true
				all = append(all, n)
			}
		}
	}
	return all
}

// GatewayIntentions returns the intentions that apply to a gateway's services.
var GatewayIntentions = Read[wire.IntentionQueryRequest, wire.IndexedIntentions]{"Internal.GatewayIntentions", AnyDC, gatewayIntentions}

func gatewayIntentions(env *Env, args *wire.IntentionQueryRequest, reply *wire.IndexedIntentions) error {
	if args.Match == nil || len(args.Match.Entries) != 1 {
		return errors.New("Expected 1 gateway name")
	}
	gateway := args.Match.Entries[0].Name
	if err := env.may(acl.ServiceRead(gateway)); err != nil {
		return err
	}
	index, services := env.View.GatewayServices(env.Watch, gateway)
	reply.Index = max(index, env.View.WatchConfigEntries(env.Watch, wire.IntentionKind), 1)
	names := map[string]bool{}
	for _, s := range services {
		names[s.Service.Name], names[wire.WildcardName] = true, true
	}
	entries := slices.DeleteFunc(env.View.IntentionEntriesTo(slices.Collect(maps.Keys(names))...), func(e wire.ConfigEntry) bool { return !names[e.GetName()] })
	reply.Intentions = visible(env, &reply.QueryMeta, wire.Intentions(entries), canReadIntention)
	return nil
}
