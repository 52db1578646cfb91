package endpoint

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The methods with which Consul's client agents read intentions.
var (
	// IntentionList returns all intentions.
	IntentionList = Read[wire.IntentionListRequest, wire.IndexedIntentions]{"Intention.List", AnyDC, intentionList}
	// IntentionGet returns the intention with an ID, or with a source and a destination.
	IntentionGet = Read[wire.IntentionQueryRequest, wire.IndexedIntentions]{"Intention.Get", AnyDC, intentionGet}
	// IntentionMatch returns the intentions that apply to a source or a destination.
	IntentionMatch = Read[wire.IntentionQueryRequest, wire.IndexedIntentionMatches]{"Intention.Match", AnyDC | Cached, intentionMatch}
	// IntentionCheck reports whether a service may connect to another.
	IntentionCheck = Read[wire.IntentionQueryRequest, wire.IntentionDecision]{"Intention.Check", AnyDC, intentionCheck}
)

// dataOrigin says that intentions are config entries, as since Consul 1.9.
const dataOrigin = "config"

// watchIntentions watches all intentions, and returns the reply's index.
func watchIntentions(env *Env) uint64 {
	env.changedWith(state.ConfigEntries, wire.IntentionKind)
	return env.View.WatchConfigEntries(env.Watch, wire.IntentionKind)
}

// entriesOfIntention returns the entries that hold an ID or, if that is empty, a destination's entry.
func entriesOfIntention(env *Env, id, destination string) []wire.ConfigEntry {
	if id != "" {
		return env.View.IntentionEntriesWith(id)
	}
	return env.View.IntentionEntriesTo(destination)
}

// intentionsFrom returns the intentions in entries that match connections from a local service.
func intentionsFrom(entries []wire.ConfigEntry, source string) []*wire.Intention {
	return wire.IntentionsWhere(entries, func(s wire.IntentionSource) bool {
		return s.Peer == "" && (s.Name == source || s.Name == wire.WildcardName)
	})
}

func intentionList(env *Env, args *wire.IntentionListRequest, reply *wire.IndexedIntentions) error {
	filter, err := compile[*wire.Intention](env, args.Filter)
	if err != nil {
		return err
	}
	_, entries := env.View.ConfigEntries(nil, wire.IntentionKind)
	reply.Index, reply.DataOrigin = watchIntentions(env), dataOrigin
	reply.Intentions = selected(env, &reply.QueryMeta, wire.Intentions(entries), canReadIntention, filter.condition())
	return nil
}

// canReadIntention reports whether a caller may read an intention: one for its own service at either end.
func canReadIntention(a acl.Rights, i *wire.Intention) bool {
	return a.Allows(acl.IntentionRead(i.DestinationName)) || i.SourcePeer == "" && a.Allows(acl.IntentionRead(i.SourceName))
}

func intentionGet(env *Env, args *wire.IntentionQueryRequest, reply *wire.IndexedIntentions) error {
	if args.Exact != nil {
		if err := args.Exact.Validate(); err != nil {
			return err
		}
	}
	reply.Index, reply.DataOrigin = watchIntentions(env), dataOrigin
	for _, i := range wire.Intentions(entriesOfIntention(env, args.IntentionID, cmp.Or(args.Exact, &wire.IntentionPair{}).DestinationName)) {
		exact := args.Exact != nil && i.Source() == args.Exact.Source() && i.DestinationName == args.Exact.DestinationName
		if args.IntentionID != "" && i.ID == args.IntentionID || args.IntentionID == "" && exact {
			if !canReadIntention(env.rights(), i) {
				return env.may(acl.IntentionRead(i.DestinationName))
			}
			reply.Intentions = []*wire.Intention{i}
			return nil
		}
	}
	return wire.ErrIntentionNotFound
}

func intentionMatch(env *Env, args *wire.IntentionQueryRequest, reply *wire.IndexedIntentionMatches) error {
	if args.Match == nil {
		return wire.ErrNoIntentionMatch
	}
	for _, e := range args.Match.Entries {
		if err := identity.CheckTenancy(e.Namespace, e.Partition); err != nil {
			return err
		}
		if err := env.may(acl.IntentionRead(e.Name)); err != nil {
			return err
		}
	}
	reply.Matches = [][]*wire.Intention{}
	if args.Match.Type != "source" {
		for _, e := range args.Match.Entries {
			reply.Matches = append(reply.Matches, intentionsTo(env, e.Name, &reply.QueryMeta))
		}
		return nil
	}
	reply.Index = watchIntentions(env)
	for _, e := range args.Match.Entries {
		reply.Matches = append(reply.Matches, intentionsFrom(env.View.IntentionEntriesWith(e.Name, wire.WildcardName), e.Name))
	}
	return nil
}

// intentionsTo returns the intentions that match connections to a service. Every proxy follows those to its own service, so they do not
// depend on the others.
func intentionsTo(env *Env, destination string, meta *wire.QueryMeta) []*wire.Intention {
	var entries []wire.ConfigEntry
	for _, name := range slices.Compact([]string{destination, wire.WildcardName}) {
		index, entry := env.View.ConfigEntry(env.Watch, wire.IntentionKind, name)
		changed := env.View.LastChange(state.DeletedEntry, wire.IntentionKind+"/"+name)
		if entry != nil {
			changed, entries = entry.GetModifyIndex(), append(entries, entry)
		}
		meta.Index, env.LastChange = max(meta.Index, index), max(env.LastChange, changed, 1)
	}
	return mesh.Matching(wire.Intentions(entries), wire.IntentionSource{}, destination)
}

func intentionCheck(env *Env, args *wire.IntentionQueryRequest, reply *wire.IntentionDecision) error {
	if args.Check == nil {
		return wire.ErrNoIntentionCheck
	}
	if err := args.Check.Validate(); err != nil {
		return err
	}
	if err := env.may(acl.ServiceRead(args.Check.DestinationName)); err != nil {
		return err
	}
	reply.DefaultPolicy = api.IntentionActionAllow
	if env.DenyIntentions {
		reply.DefaultPolicy = api.IntentionActionDeny
	}
	matching := intentionsTo(env, args.Check.DestinationName, new(wire.QueryMeta))
	domains := sharedTrustDomain(env, args.Check.SourcePeer, args.Check.DestinationName)
	d := mesh.NewPolicy(matching, mesh.Settings{DefaultDeny: env.DenyIntentions, TrustDomains: domains, Summary: true}).Decide(args.Check.Source())
	reply.Allowed, reply.ByDefault = d.Allowed, d.By == nil
	if env.allows(acl.IntentionRead(args.Check.DestinationName)) {
		reply.TrustDomains = domains
	}
	return nil
}

// sharedTrustDomain maps the peers that a service's proxies cannot distinguish from a peer to their trust domain. It returns nil if
// there is no other.
func sharedTrustDomain(env *Env, peer, service string) map[string]string {
	own := env.View.TrustBundle(peer)
	if own == nil {
		return nil
	}
	domains := map[string]string{}
	_, bundles := trustedBundles(env, service)
	for _, b := range bundles {
		if b.TrustDomain == own.TrustDomain {
			domains[b.PeerName] = b.TrustDomain
		}
	}
	if len(domains) < 2 || domains[peer] == "" {
		return nil
	}
	return domains
}
