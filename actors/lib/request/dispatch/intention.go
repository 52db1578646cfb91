package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// IntentionApply changes an intention. The leader executes it. The rights are those to the config entry.
var IntentionApply = &Operation[wire.IntentionRequest, string]{Method: "Intention.Apply", Traits: endpoint.PrimaryUnlessInternal, Run: intentionApply}

// RunIntentionCAS is IntentionApply's function if the stored intention has the request's ModifyIndex, which is the index of its config
// entry. With 0, the intention must not exist.
func RunIntentionCAS(ctx context.Context, a Access, args *wire.IntentionRequest, reply *string) error {
	return applyIntention(ctx, a, args, reply, true)
}

// ApplyIntention creates, updates or deletes an intention that has an ID, and returns the ID. The leader must make the change:
// Consul's servers drop the IDs from a config entry that an agent writes, and reject its intentions' metadata.
func (a Access) ApplyIntention(ctx context.Context, args *wire.IntentionRequest) (id string, err error) {
	err = Do(ctx, a, IntentionApply, args, &id)
	return id, err
}

// ApplyIntentionByName sets or deletes the intention for a source and a destination. Check-and-set needs the primary datacenter's
// index, so an agent that cannot be sure which datacenter that is lets the servers forward the whole change.
// byName is IntentionApply under a method name that Consul lacks.
func (a Access) ApplyIntentionByName(ctx context.Context, byName *Operation[wire.IntentionRequest, string], args *wire.IntentionRequest) error {
	// Consul's leaders confuse a local source with a cluster peer's source of the same name, so their clients write the entry themselves.
	withConsul := slices.ContainsFunc(a.servers(a.cfg.Datacenter), func(s messages.Server) bool { return s.Consul })
	if a.cfg.ACL.IsPrimary(a.cfg.Datacenter) && (a.OtherDatacenter(args.Datacenter) != "" || a.cfg.Client && !withConsul) {
		if a.OtherDatacenter(args.Datacenter) == "" && a.PrimaryDatacenter() == a.cfg.Datacenter { // Consul would log the unknown method
			if err := Do(ctx, a, byName, args, new(string)); !wire.IsUnknownMethod(err) {
				return err
			}
		}
		// Consul rejects a source in a cluster peer.
		err := a.checkPeerSources(ctx, args)
		if err == nil {
			_, err = a.ApplyIntention(ctx, args)
		}
		if !errors.Is(err, wire.ErrIntentionPeer) {
			return err
		}
	}
	return intentionApply(ctx, a, args, new(string))
}

// checkPeerSources returns ErrIntentionPeer if the destination has a peer's source with the name of the local source, and the
// leader cannot tell them apart. It probes the leader by deleting a source of an invalid peer, which changes nothing.
func (a Access) checkPeerSources(ctx context.Context, args *wire.IntentionRequest) error {
	i, onlyHere := args.Intention, false
	found, err := a.hasPeerSource(ctx, i, args.Datacenter, false)
	if !found && err == nil && a.OtherDatacenter(args.Datacenter) != "" { // it may be a secondary of this one, and behind
		onlyHere, err = a.hasPeerSource(ctx, i, a.cfg.Datacenter, true)
	}
	if !found && !onlyHere {
		return err
	}
	probe := &wire.Intention{SourcePeer: "-", SourceName: i.SourceName, DestinationName: i.DestinationName}
	_, err = a.ApplyIntention(ctx, &wire.IntentionRequest{Datacenter: args.Datacenter, Op: wire.IntentionDelete, Intention: probe})
	if onlyHere && errors.Is(err, wire.ErrIntentionPeer) {
		return fmt.Errorf("the leader could confuse %q with a peer's source of that name; write the service-intentions entry instead", i.SourceName)
	}
	return err
}

func (a Access) hasPeerSource(ctx context.Context, i *wire.Intention, datacenter string, stale bool) (bool, error) {
	query, stored := &wire.ConfigEntryQuery{Kind: wire.IntentionKind, Name: i.DestinationName, Datacenter: datacenter}, new(wire.ConfigEntryResponse)
	query.AllowStale = stale
	err := Read(ctx, a, endpoint.ConfigEntryGet, query, stored)
	if wire.IsDenied(err) { // the write is also denied, and names the permission that it needs
		return false, nil
	}
	e, ok := stored.Entry.(*wire.ServiceIntentions)
	return ok && slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool { return s.Peer != "" && identity.Equal(s.Name, i.SourceName) }), err
}

var errSamenessGroup = errors.New("SourceSamenessGroup: Sameness groups are a Consul Enterprise feature; create an intention for each cluster peer instead")

func intentionApply(ctx context.Context, a Access, args *wire.IntentionRequest, reply *string) error {
	return applyIntention(ctx, a, args, reply, false)
}

func applyIntention(ctx context.Context, a Access, args *wire.IntentionRequest, reply *string, cas bool) error {
	i := new(wire.Intention)
	if args.Intention != nil {
		*i = *args.Intention
	}
	switch byName := args.Op == wire.IntentionUpsert || args.Op == wire.IntentionDelete && i.ID == ""; {
	case i.SourcePeer != "" && !byName:
		return wire.ErrIntentionPeer
	case i.SourceSamenessGroup != "":
		return errSamenessGroup
	}
	if err := cmp.Or(identity.CheckTenancy(i.SourceNS, i.SourcePartition), identity.CheckTenancy(i.DestinationNS, i.DestinationPartition)); err != nil {
		return err
	}
	var change IntentionChange
	query := wire.ConfigEntryQuery{Datacenter: args.Datacenter, Destination: i.DestinationName, IntentionID: i.ID}
	switch args.Op {
	case wire.IntentionCreate:
		if i.ID != "" {
			return errors.New("ID must be empty when creating a new intention")
		}
		id, err := uuid.GenerateUUID()
		if err != nil {
			return err
		}
		i.ID = id
		change = SetIntention(i)
	case wire.IntentionUpsert:
		i.ID, query.IntentionID = "", ""
		change = SetIntention(i)
	case wire.IntentionUpdate:
		change = UpdateIntention(i)
	case wire.IntentionDelete:
		change = DeleteIntention(i)
	default:
		return fmt.Errorf("Invalid Intention operation: %v", args.Op)
	}
	if cas {
		change = a.ifUnchanged(i, change)
	}
	if err := a.ChangeIntentions(ctx, query, change); err != nil {
		return err
	}
	*reply = i.ID
	return nil
}

// IntentionChange returns the config entry of a destination as it is to be, given a list that
// includes its current entry. nil: nothing changes.
type IntentionChange func([]wire.ConfigEntry) (*wire.ServiceIntentions, error)

// ifUnchanged makes a change conditional on the ModifyIndex of i. The entry's own check-and-set covers the time until the write.
func (a Access) ifUnchanged(i *wire.Intention, change IntentionChange) IntentionChange {
	return func(entries []wire.ConfigEntry) (*wire.ServiceIntentions, error) {
		var index uint64
		for _, stored := range wire.Intentions(entries) {
			byName := i.ID == "" && stored.DestinationName == i.DestinationName && stored.Source().String() == i.Source().String()
			if byName || i.ID != "" && stored.ID == i.ID {
				index = stored.ModifyIndex
			}
		}
		var denied error
		if i.DestinationName != "" {
			denied = a.May(acl.IntentionWrite(i.DestinationName))
		}
		e, err := change(entries)
		if conflict := endpoint.CheckIndex(index, i.ModifyIndex); err == nil || index == 0 && i.ID != "" { // as for ACL objects, validation is first
			err = cmp.Or(conflict, err)
		}
		return e, cmp.Or(denied, err)
	}
}

// SetIntention adds an intention, or replaces the one for the same source.
func SetIntention(i *wire.Intention) IntentionChange {
	return func(entries []wire.ConfigEntry) (*wire.ServiceIntentions, error) {
		was := configentry.IntentionsOf(entries, i.DestinationName)
		for _, e := range entries {
			if was == nil && identity.Equal(e.GetName(), i.DestinationName) {
				return nil, fmt.Errorf("%w: %q already has intentions, and destinations cannot differ only in case; use that spelling instead of %q",
					wire.ErrInvalidRequest, e.GetName(), i.DestinationName)
			}
		}
		if was != nil && i.SourcePeer != "" {
			was = withoutLiteral(was, i.Source())
		}
		return configentry.SetIntention(was, i, time.Now())
	}
}

// UpdateIntention replaces the intention with the same ID.
func UpdateIntention(i *wire.Intention) IntentionChange {
	return func(entries []wire.ConfigEntry) (*wire.ServiceIntentions, error) {
		was, err := configentry.FindIntention(entries, i.ID)
		if err != nil {
			return nil, fmt.Errorf("Cannot modify non-existent intention: '%s'", i.ID)
		}
		if err := configentry.CheckDestination(was, i); err != nil {
			return nil, err
		}
		return configentry.SetIntention(was, i, time.Now())
	}
}

// DeleteIntention removes the intention with an ID or, without one, that for a source and a destination, if there is one.
func DeleteIntention(i *wire.Intention) IntentionChange {
	return func(entries []wire.ConfigEntry) (*wire.ServiceIntentions, error) {
		if i.ID == "" {
			return withoutSource(configentry.IntentionsOf(entries, i.DestinationName), i.Source()), nil
		}
		was, err := configentry.FindIntention(entries, i.ID)
		if err != nil {
			return nil, fmt.Errorf("Cannot delete non-existent intention: '%s'", i.ID)
		}
		return configentry.RemoveIntention(was, i.ID, wire.IntentionSource{}), nil
	}
}

// withoutSource returns a copy of an entry without a source, or nil if there is none to remove.
func withoutSource(was *wire.ServiceIntentions, source wire.IntentionSource) *wire.ServiceIntentions {
	if was == nil {
		return nil
	}
	if e := configentry.RemoveIntention(withoutLiteral(was, source), "", source); len(e.Sources) < len(was.Sources) {
		return e
	}
	return nil
}

// withoutLiteral returns a copy of an entry without the local source named peer:PEER/SERVICE, which Consul and earlier releases can
// store. It has no effect, and lists show it exactly like the peer's service.
func withoutLiteral(was *wire.ServiceIntentions, source wire.IntentionSource) *wire.ServiceIntentions {
	return configentry.RemoveIntention(was, "", identity.Local(source.String()))
}

// maxIntentionTries limits how often a write is tried if other clients change the same entry.
const maxIntentionTries = 16

// errIntentionsBusy is returned after maxIntentionTries.
var errIntentionsBusy = errors.New("other clients keep changing the intentions of this destination; try again")

// errIntentionsOfCopy is errIntentionsBusy at a client agent. It may have read copies, whose indexes are
// others than in the primary datacenter.
var errIntentionsOfCopy = fmt.Errorf("%w. If the servers of this datacenter use a different primary_datacenter, set the same value on this agent", errIntentionsBusy)

// ChangeIntentions reads the config entries that hold the intentions of a query, and writes the entry that change
// returns. If change returns nil, it writes nothing. It tries again if another client has changed
// the entry meanwhile.
func (a Access) ChangeIntentions(ctx context.Context, query wire.ConfigEntryQuery, change IntentionChange) error {
	primary, datacenter := a.PrimaryDatacenter(), query.Datacenter
	if primary != a.cfg.Datacenter { // check-and-set needs the primary's index, which differs from a replica's
		datacenter = primary
	}
	for range maxIntentionTries {
		args := &wire.ConfigEntryQuery{Kind: wire.IntentionKind, Datacenter: datacenter, Destination: query.Destination, IntentionID: query.IntentionID}
		var all wire.IndexedConfigEntries
		if err := Read(ctx, a, endpoint.ConfigEntryList, args, &all); err != nil {
			return err
		}
		e, err := change(all.Entries)
		if e == nil || err != nil {
			return err
		}
		if done, err := a.writeIntentions(ctx, datacenter, e, all.Entries); done || err != nil {
			return err
		}
	}
	if primary == a.cfg.Datacenter && a.OtherDatacenter(datacenter) != "" {
		return fmt.Errorf("%w. If %s is a secondary datacenter, send the request to the primary", errIntentionsBusy, datacenter)
	}
	if a.cfg.Client && primary == a.cfg.Datacenter {
		return errIntentionsOfCopy
	}
	return errIntentionsBusy
}

// writeIntentions replaces an entry, or deletes it if it has no sources any more. It returns false
// if the entry has changed since it was read. all has the entries as they were read.
func (a Access) writeIntentions(ctx context.Context, datacenter string, e *wire.ServiceIntentions, all []wire.ConfigEntry) (done bool, err error) {
	args := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsertCAS, Datacenter: datacenter, Entry: e}
	if at := slices.IndexFunc(all, func(was wire.ConfigEntry) bool { return was.GetName() == e.Name }); at >= 0 {
		args.Entry = wire.WithNewerFields(e, all[at])
	}
	if len(e.Sources) > 0 {
		err = Write(ctx, a, endpoint.ConfigEntryApply, args, &done)
		return done, err
	}
	args.Op, args.Entry = wire.ConfigEntryDeleteCAS, &wire.ServiceIntentions{Kind: e.Kind, Name: e.Name, ModifyIndex: e.ModifyIndex}
	var gone wire.ConfigEntryDeleteResponse
	err = Write(ctx, a, endpoint.ConfigEntryDelete, args, &gone)
	return gone.Deleted, err
}
