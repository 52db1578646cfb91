package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ConfigEntryGet returns one config entry.
var ConfigEntryGet = Read[wire.ConfigEntryQuery, wire.ConfigEntryResponse]{"ConfigEntry.Get", AnyDC, configEntryGet}

func configEntryGet(env *Env, args *wire.ConfigEntryQuery, reply *wire.ConfigEntryResponse) error {
	sample, err := wire.NewConfigEntry(args.Kind, args.Name)
	if err != nil {
		return err
	}
	if err := authorizeEntryRead(env, sample); err != nil {
		return err
	}
	if reply.Index, reply.Entry = env.View.ConfigEntry(env.Watch, args.Kind, args.Name); reply.Entry == nil {
		env.changedWith(state.DeletedEntry, args.Kind+"/"+args.Name)
		return ErrNotFound
	}
	return nil
}

// ConfigEntryList returns the config entries of a kind.
var ConfigEntryList = Read[wire.ConfigEntryQuery, wire.IndexedConfigEntries]{"ConfigEntry.List", AnyDC, configEntryList}

func configEntryList(env *Env, args *wire.ConfigEntryQuery, reply *wire.IndexedConfigEntries) error {
	if _, err := wire.NewConfigEntry(args.Kind, ""); err != nil {
		return fmt.Errorf("%w: %s", wire.ErrUnknownKind, args.Kind)
	}
	if args.Filter != "" && args.Kind != api.ServiceDefaults { // as in Consul
		return fmt.Errorf("filtering not supported for config entry kind=%v", args.Kind)
	}
	filter, err := compile[*api.ServiceConfigEntry](env, args.Filter)
	if err != nil {
		return err
	}
	reply.Kind = args.Kind
	if args.Kind == wire.IntentionKind && args.Destination+args.IntentionID != "" {
		reply.Index = watchIntentions(env)
		// ResultsFilteredByACLs would reveal whether a hidden entry matches.
		reply.Entries = visible(env, new(wire.QueryMeta), entriesOfIntention(env, args.IntentionID, args.Destination), canReadEntry)
		return nil
	}
	reply.Index, reply.Entries = env.View.ConfigEntries(env.Watch, args.Kind)
	env.changedWith(state.ConfigEntries, args.Kind)
	reply.Entries = selected(env, &reply.QueryMeta, reply.Entries, canReadEntry, func(e wire.ConfigEntry) bool {
		defaults, _ := wire.PlainEntry(e).(*api.ServiceConfigEntry)
		return filter == nil || defaults != nil && filter.Match(defaults)
	})
	if len(reply.Entries) == 0 {
		return ErrNotFound
	}
	return nil
}

// ConfigEntryListAll returns the config entries of several kinds, for a datacenter that copies them.
var ConfigEntryListAll = Read[wire.ConfigEntryListAllRequest, wire.IndexedGenericConfigEntries]{"ConfigEntry.ListAll", AnyDC, configEntryListAll}

func configEntryListAll(env *Env, args *wire.ConfigEntryListAllRequest, reply *wire.IndexedGenericConfigEntries) error {
	kinds := args.Kinds
	if len(kinds) == 0 {
		kinds = configentry.Kinds(func(k *configentry.Kind) bool { return k.KnownTo("1.8") }) // its servers name no kinds
	}
	index, all := env.View.AllConfigEntries(env.Watch)
	var asked []wire.ConfigEntry
	for _, e := range all {
		if slices.Contains(kinds, e.GetKind()) {
			asked = append(asked, e)
		}
	}
	reply.Index, reply.Entries = index, visible(env, &reply.QueryMeta, asked, canReadEntry)
	return nil
}

// ConfigEntryApply writes a config entry. The reply is false if the index of a check-and-set
// has prevented that.
var ConfigEntryApply = Write[wire.ConfigEntryRequest, bool]{"ConfigEntry.Apply", PrimaryUnlessInternal, wire.ConfigEntryRequestType, prepareEntry, resultEntry}

func prepareEntry(env *Env, args *wire.ConfigEntryRequest, reply *bool) (bool, error) {
	*reply = false
	if args.Op != wire.ConfigEntryUpsertCAS {
		args.Op = wire.ConfigEntryUpsert
	}
	if err := mayWriteEntry(env, args.Entry); err != nil {
		return false, err
	}
	configentry.Normalize(args.Entry)
	if err := mayClaimInEntry(env, args.Entry); err != nil {
		return false, err
	}
	if err := mayOverrideInEntry(env, args.Entry); err != nil {
		return false, err
	}
	if err := configentry.Check(args.Entry); err != nil {
		return false, err
	}
	if err := checkNewIntentions(env, args.Entry); err != nil {
		return false, err
	}
	if r, ok := wire.PlainEntry(args.Entry).(*api.ServiceResolverConfigEntry); ok {
		if err := checkSubsetFilters(r); err != nil {
			return false, err
		}
	}
	err := cmp.Or(admitEntry(env, args.Entry), env.View.AdmitConfigEntry(args, env.withConsul()))
	return err == nil, err
}

// checkSubsetFilters returns an error if no instance could be found for a subset, because its expression is wrong.
func checkSubsetFilters(e *api.ServiceResolverConfigEntry) error {
	for _, name := range slices.Sorted(maps.Keys(e.Subsets)) {
		if filter := e.Subsets[name].Filter; filter != "" {
			if _, err := parseFilter(filter); err != nil {
				return fmt.Errorf("Filter for subset %q is not a valid expression: %w", name, err)
			}
		}
	}
	return nil
}

// ConfigEntryDelete deletes a config entry.
var ConfigEntryDelete = Write[wire.ConfigEntryRequest, wire.ConfigEntryDeleteResponse]{
	"ConfigEntry.Delete", PrimaryUnlessInternal, wire.ConfigEntryRequestType, prepareEntryDelete,
	func(env *Env, result any, reply *wire.ConfigEntryDeleteResponse) error {
		return resultEntry(env, result, &reply.Deleted)
	},
}

func prepareEntryDelete(env *Env, args *wire.ConfigEntryRequest, _ *wire.ConfigEntryDeleteResponse) (bool, error) {
	if args.Op != wire.ConfigEntryDeleteCAS {
		args.Op = wire.ConfigEntryDelete
	}
	if err := mayWriteEntry(env, args.Entry); err != nil {
		return false, err
	}
	err := env.View.AdmitConfigEntry(args, env.withConsul())
	return err == nil, err
}

// mayWriteEntry returns an error unless the name of the entry is valid for its kind and the
// caller may write it.
func mayWriteEntry(env *Env, e wire.ConfigEntry) error {
	if e == nil {
		return errors.New("Must provide a config entry")
	}
	kind, err := configentry.Lookup(e.GetKind())
	if err != nil {
		return err
	}
	switch name := e.GetName(); {
	case kind.Support == configentry.Unsupported:
		return fmt.Errorf("%w: %s", wire.ErrUnknownKind, kind.Name)
	case kind.Support == configentry.LeaderOnly:
		return configentry.ErrLeaderOnly
	case name == "":
		return errors.New("Name is required")
	case kind.OnlyName != "" && name != kind.OnlyName:
		return fmt.Errorf("invalid name (%q), only %q is supported", name, kind.OnlyName)
	}
	return cmp.Or(authorizeEntryWrite(env, e), wire.CheckTenancy(e, reflect.TypeFor[api.SourceIntention]())) // for sources, see checkNewIntentions
}

// resultEntry is the Result of a change of a config entry. Clients match the error of the state as it is.
func resultEntry(env *Env, result any, reply *bool) error {
	if err, ok := result.(error); ok {
		return err
	}
	return resultBool(env, result, reply)
}
