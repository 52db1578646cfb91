package mesh

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// dependency is a query that a snapshot depends on. Implementations are comparable, and equal values have the same result. Their
// type names appear in proxy.Update.Unknown; see dependencyName.
type dependency interface {
	// watch calls deliver with the result, which is a pointer, and again on every change until ctx is canceled. An error means that
	// no result is currently available.
	watch(ctx context.Context, s *source, deliver func(result any, err error))
}

// source is what one proxy's watches read from.
type source struct {
	*Config
	caller acl.Caller // its permissions decide which services the proxy may see
}

// read watches a read endpoint. share converts a reply to the result, once for all proxies that share the reply. If it is nil,
// the reply is the result.
func read[A, R any](ctx context.Context, s *source, caller acl.Caller, method endpoint.Read[A, R], args *A, share func(*R) any, deliver func(any, error)) {
	watch.Read(ctx, s.Watches, caller, method, args, func(u watch.Update[R]) {
		switch {
		case u.Err != nil:
			deliver(nil, u.Err)
		case share == nil:
			deliver(u.Reply, nil)
		default:
			deliver(u.Encoding(Name, func() (any, int) { return share(u.Reply), 0 }), nil)
		}
	})
}

// agent is the caller for data that every proxy may read.
var agent = acl.Agent(Name)

// localProxyOf is the registration of a proxy on this agent.
type localProxyOf struct{ id string }

// localProxy is the result of localProxyOf.
type localProxy struct {
	node    *wire.Node
	service *wire.NodeService
	checks  []*wire.CheckType // the checks that it exposes
}

// There is nothing to watch: the parent sends the result in a registered message.
func (localProxyOf) watch(context.Context, *source, func(any, error)) {}

// registrationOf watches a proxy's registration in the catalog.
type registrationOf struct{ node, id string }

func (dep registrationOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, agent, endpoint.Proxy, &wire.ProxyRequest{Datacenter: s.Datacenter, Node: dep.node, ServiceID: dep.id}, nil, deliver)
}

// settingsOf watches the settings that config entries add to a registration.
type settingsOf struct{ *localProxy }

func (dep settingsOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	if !s.CentralConfig {
		deliver(&wire.ServiceConfigResponse{}, nil)
		return
	}
	args := wire.SettingsRequest(dep.service)
	args.Datacenter = s.Datacenter
	read(ctx, s, s.caller, endpoint.ResolveServiceConfig, args, nil, deliver)
}

// defaultIntentionPolicy watches whether the inherited default denies. It has no result until the agent knows the servers' policy.
type defaultIntentionPolicy struct{}

func (defaultIntentionPolicy) watch(ctx context.Context, s *source, deliver func(any, error)) {
	go func() {
		for ctx.Err() == nil {
			settings, replaced := s.Inherited.Watch()
			if !settings.IntentionsPending {
				deliver(&settings.DenyIntentions, nil)
			}
			select {
			case <-replaced:
			case <-ctx.Done():
			}
		}
	}()
}

// rootsOf watches the mesh's CA roots.
type rootsOf struct{}

func (rootsOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, agent, endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, nil, deliver)
}

// entryOf watches a config entry.
type entryOf struct{ kind, name string }

func (dep entryOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, agent, endpoint.ConfigEntryGet, &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: dep.kind, Name: dep.name}, nil, deliver)
}

// ownEntryOf watches a config entry with the proxy's token, because a client agent's may be unable to read it.
type ownEntryOf entryOf

func (dep ownEntryOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.ConfigEntryGet, &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: dep.kind, Name: dep.name}, nil, deliver)
}

// jwtProviders watches all jwt-provider entries.
type jwtProviders struct{}

func (jwtProviders) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.ConfigEntryList, &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: api.JWTProvider}, func(reply *wire.IndexedConfigEntries) any {
		t := &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{}}
		for _, e := range reply.Entries {
			if p, ok := wire.PlainEntry(e).(*api.JWTProviderConfigEntry); ok {
				t.Providers[p.Name] = p
			}
		}
		return t
	}, deliver)
}

// intentionsTo watches the intentions whose destination is a service.
type intentionsTo struct{ service string }

func (dep intentionsTo) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.IntentionQueryRequest{Datacenter: s.Datacenter, Match: &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: dep.service}}}}
	read(ctx, s, s.caller, endpoint.IntentionMatch, args, func(reply *wire.IndexedIntentionMatches) any {
		if len(reply.Matches) == 0 {
			return &proxy.Intentions{}
		}
		return s.intentions.intern(reply.Matches[0])
	}, deliver)
}

// allowedTo watches the services, or with external the destinations, that intentions allow a service to call.
type allowedTo struct {
	service  string
	external bool
}

func (dep allowedTo) watch(ctx context.Context, s *source, deliver func(any, error)) {
	method := endpoint.IntentionUpstreams
	if dep.external {
		method = endpoint.IntentionUpstreamsDestination
	}
	read(ctx, s, s.caller, method, &wire.ServiceSpecificRequest{Datacenter: s.Datacenter, ServiceName: dep.service}, nil, deliver)
}

// gatewaysTo watches the terminating gateways that a service is linked to.
type gatewaysTo struct{ service string }

func (dep gatewaysTo) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceSpecificRequest{Datacenter: s.Datacenter, ServiceName: dep.service, ServiceKind: wire.ServiceKindTerminatingGateway}
	read(ctx, s, s.caller, endpoint.ServiceGateways, args, func(reply *wire.IndexedCheckServiceNodes) any { return &proxy.Instances{Nodes: reply.Nodes} }, deliver)
}

// chainOf watches a service's discovery chain, compiled for a datacenter and with an upstream's overrides.
type chainOf struct {
	service, in, protocol, gateway string
	timeout                        time.Duration
}

func (dep chainOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.DiscoveryChainGet, &wire.DiscoveryChainRequest{
		Datacenter: s.Datacenter, Name: dep.service, EvaluateInDatacenter: dep.in, OverrideProtocol: dep.protocol, OverrideConnectTimeout: dep.timeout,
		OverrideMeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayMode(dep.gateway)},
	}, func(reply *wire.DiscoveryChainResponse) any { return proxy.NewChain(reply.Chain) }, deliver)
}

// instancesOf watches a service's mesh-enabled instances.
type instancesOf struct{ service, datacenter, filter string }

func (dep instancesOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceSpecificRequest{Datacenter: dep.datacenter, ServiceName: dep.service, Connect: true, QueryOptions: wire.QueryOptions{Filter: dep.filter}}
	read(ctx, s, s.caller, endpoint.HealthServiceNodes, args, func(reply *wire.IndexedCheckServiceNodes) any { return &proxy.Instances{Nodes: reply.Nodes} }, deliver)
}

// gatewaysOf watches a datacenter's mesh gateways.
type gatewaysOf struct{ datacenter string }

func (dep gatewaysOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceDumpRequest{Datacenter: dep.datacenter, ServiceKind: wire.ServiceKindMeshGateway, UseServiceKind: true}
	read(ctx, s, s.caller, endpoint.ServiceDump, args, func(reply *wire.IndexedNodesWithGateways) any { return &proxy.Instances{Nodes: reply.Nodes} }, deliver)
}

// gatewayHealthOf watches another datacenter's mesh gateways. The result is true if they are known to be down.
type gatewayHealthOf struct{ datacenter string }

func (dep gatewayHealthOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceDumpRequest{Datacenter: dep.datacenter, ServiceKind: wire.ServiceKindMeshGateway, UseServiceKind: true}
	go func() { // resolving the token may block
		rights := s.Invoker.As(s.caller).Rights()
		watch.Read(ctx, s.Watches, s.caller, endpoint.ServiceDump, args, func(u watch.Update[wire.IndexedNodesWithGateways]) {
			if u.Err != nil {
				deliver(nil, u.Err)
				return
			}
			down := gatewaysDown(u.Reply, rights)
			deliver(&down, nil)
		})
	}()
}

// hiddenGatewaysOf watches another datacenter's federation state. The result is true if it lists a healthy mesh gateway that
// gatewayHealthOf misses because the proxy's token is local, and therefore anonymous in that datacenter.
type hiddenGatewaysOf struct{ datacenter string }

func (dep hiddenGatewaysOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.DCSpecificRequest{Datacenter: s.Datacenter}
	go func() { // resolving the tokens may block
		token, resolved := s.Invoker.As(s.caller).Rights().(*acl.Grant)
		if !resolved || !token.Local {
			deliver(new(false), nil)
			return
		}
		anonymous := s.Invoker.As(acl.Token(wire.ACLTokenAnonymousSecret)).Rights()
		watch.Read(ctx, s.Watches, s.caller, endpoint.FederationGateways, args, func(u watch.Update[wire.DatacenterIndexedCheckServiceNodes]) {
			if u.Err != nil {
				deliver(nil, u.Err)
				return
			}
			deliver(new(hidesHealthyGateway(u.Reply.DatacenterNodes[dep.datacenter], anonymous)), nil)
		})
	}()
}

// leaderOf watches another datacenter's leader. The result is true if it has had none for longer than an election takes.
type leaderOf struct{ datacenter string }

func (dep leaderOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	s.Watches.Leaderless(ctx, dep.datacenter, func(leaderless bool) { deliver(&leaderless, nil) })
}

// firstRenewal is how long after a change of instances the connections through mesh gateways are replaced again.
const firstRenewal = 10 * time.Second

// maxRenewals ends the renewals 70 s after a change, so that nothing happens at rest.
const maxRenewals = 3

// renewalsOf counts the renewals of a proxy.Target.Generation. Each interval is twice as long as the last.
type renewalsOf struct{ generation string }

func (renewalsOf) watch(ctx context.Context, _ *source, deliver func(any, error)) {
	go func() {
		for renewals := range maxRenewals + 1 {
			deliver(new(renewals), nil)
			select {
			case <-time.After(firstRenewal << renewals):
			case <-ctx.Done():
				return
			}
		}
	}()
}

// queryOf polls a prepared query.
type queryOf struct{ name, datacenter string }

// queryInterval is how often a prepared query runs. It cannot be watched, because its result may come from another datacenter. An
// empty result is retried after emptyInterval, since instances that have just started are not yet healthy.
const queryInterval, emptyInterval = 30 * time.Second, 2 * time.Second

func (dep queryOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	go func() {
		var last *proxy.Instances
		for failures := 0; ctx.Err() == nil; {
			var reply wire.PreparedQueryExecuteResponse
			args := &wire.PreparedQueryExecuteRequest{Datacenter: dep.datacenter, QueryIDOrName: dep.name, Connect: true, Source: wire.QuerySource{Datacenter: s.Datacenter, Node: s.Node.Node}}
			err := dispatch.Do(ctx, s.Invoker.As(s.caller), dispatch.PreparedQueryExecute, args, &reply)
			if err != nil {
				failures, last = failures+1, nil
				deliver(nil, err)
				wallclock.Pause(ctx, backoff.Random(failures, minBackoff, maxBackoff))
				continue
			}
			failures = 0
			slices.SortFunc(reply.Nodes, compareInstances) // each run is shuffled, and a proxy ignores the order
			if missing := unansweredIn(&reply); missing != nil {
				last = nil
				deliver(nil, missing)
			} else if last == nil || !reflect.DeepEqual(last.Nodes, reply.Nodes) {
				last = &proxy.Instances{Nodes: reply.Nodes}
				deliver(last, nil)
			}
			delay := queryInterval
			if len(reply.Nodes) == 0 {
				delay = emptyInterval
			}
			wallclock.Pause(ctx, delay)
		}
	}()
}

func compareInstances(a, b wire.CheckServiceNode) int {
	return cmp.Or(strings.Compare(a.Node.Datacenter, b.Node.Datacenter), strings.Compare(a.Node.Node, b.Node.Node), strings.Compare(a.Service.ID, b.Service.ID))
}

// leafOf watches a service's leaf certificate.
type leafOf struct {
	service string
	names   string // additional DNS names, separated by spaces

	meshGateway bool // the certificate is for mesh gateways rather than a service
}

const (
	minBackoff, maxBackoff = 500 * time.Millisecond, 15 * time.Second
	// leafWait is how long a request blocks for a new certificate.
	leafWait = 10 * time.Minute
)

func (dep leafOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	go func() {
		var seen uint64
		for failures := 0; ctx.Err() == nil; {
			cert, err := dep.next(ctx, s, seen)
			switch {
			case ctx.Err() != nil:
			case err != nil:
				failures++
				deliver(nil, err)
				wallclock.Pause(ctx, backoff.Random(failures, minBackoff, maxBackoff))
			case cert.ModifyIndex != seen:
				failures, seen = 0, cert.ModifyIndex
				deliver(cert, nil)
			}
		}
	}()
}

// next returns the certificate, blocking until its index differs from seen.
func (dep leafOf) next(ctx context.Context, s *source, seen uint64) (*wire.IssuedCert, error) {
	access := s.Invoker.As(s.caller)
	needed := acl.ServiceWrite(dep.service)
	if dep.meshGateway {
		needed = acl.MeshWrite
	}
	if err := access.May(needed); err != nil {
		return nil, err
	}
	var roots wire.IndexedCARoots
	args := &wire.DCSpecificRequest{Datacenter: s.Datacenter, QueryOptions: wire.QueryOptions{AllowStale: true}}
	if err := dispatch.Read(ctx, s.Invoker.As(agent), endpoint.ConnectCARoots, args, &roots); err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, leafWait)
	defer cancel()
	token, _ := s.caller.Secret()
	leaf, err := ask.Do(ctx, s.Certs, &messages.GetLeaf{
		Service: dep.service, Names: strings.Fields(dep.names), Datacenter: s.Datacenter, Token: secret.Text(token), RootID: roots.ActiveRootID, RootIndex: roots.Index, Seen: seen, Wait: wait,
		MeshGateway: dep.meshGateway,
	})
	return leaf.Cert, err
}
