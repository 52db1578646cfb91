package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The methods that Consul's client agents use to find a transparent proxy's upstreams. Without a response, they do not configure
// the proxy at all.
var (
	// IntentionUpstreams lists the services that intentions allow a service to call.
	IntentionUpstreams = Read[wire.ServiceSpecificRequest, wire.IndexedServiceList]{"Internal.IntentionUpstreams", AnyDC, intentionUpstreams}
	// IntentionUpstreamsDestination is the same for destinations, which are hosts outside the catalog.
	IntentionUpstreamsDestination = Read[wire.ServiceSpecificRequest, wire.IndexedServiceList]{"Internal.IntentionUpstreamsDestination", AnyDC, intentionDestinations}
	// PeeredUpstreams lists the imported services that have a virtual IP.
	PeeredUpstreams = Read[wire.DCSpecificRequest, wire.IndexedPeeredServiceList]{"Internal.PeeredUpstreams", AnyDC, peeredUpstreams}
)

func intentionUpstreams(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceList) error {
	index, names := env.View.MeshServices(env.Watch)
	return fillUpstreams(env, args, reply, index, names)
}

func intentionDestinations(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceList) error {
	index, names := env.View.MeshDestinations(env.Watch)
	return fillUpstreams(env, args, reply, index, names)
}

// fillUpstreams fills in a reply with the names that the service may call, at least for some requests.
func fillUpstreams(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceList, index uint64, names []string) error {
	if args.ServiceName == "" {
		return errNoServiceName
	}
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	reply.Index = max(index, env.View.WatchConfigEntries(env.Watch, wire.IntentionKind))
	source := wire.IntentionSource{Name: args.ServiceName}
	decisions := mesh.NewDecisions(intentionsFrom(env.View.IntentionEntriesWith(source.Name, wire.WildcardName), source.Name), env.DenyIntentions)
	reply.Services = []wire.ServiceName{}
	for _, name := range names {
		if name != args.ServiceName && decisions.Decide(source, name).AllowsSome() {
			reply.Services = append(reply.Services, wire.ServiceName{Name: name})
		}
	}
	reply.Services = visible(env, &reply.QueryMeta, reply.Services, func(a acl.Rights, s wire.ServiceName) bool { return a.Allows(acl.ServiceRead(s.Name)) })
	return nil
}

func peeredUpstreams(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedPeeredServiceList) error {
	if err := env.may(acl.ServiceWriteAny); err != nil {
		return err
	}
	reply.Index, reply.Services = env.View.ImportedMeshServices(env.Watch)
	return nil
}
