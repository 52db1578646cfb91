package endpoint

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// CheckIntentionNames rejects names in the peer:PEER/SERVICE notation, which only query parameters and the CLI interpret. Stored
// as a name, it would denote a local service, so a deny intention would have no effect.
func CheckIntentionNames(source, destination string) error {
	switch {
	case wire.HasPeerPrefix(source):
		return fmt.Errorf("source name %q would match a local service, not a cluster peer's: set Peer and Name separately in the "+
			"service-intentions config entry, or use PUT /v1/connect/intentions/exact?source=peer:PEER/SERVICE", source)
	case wire.HasPeerPrefix(destination):
		return fmt.Errorf("destination name %q is not a local service: create the intention in the cluster that runs the service", destination)
	}
	return nil
}

// checkNewIntentions checks the names and tenancy of the sources that an entry adds, or whose action it changes, and their new
// permissions. A stored source must not block changes to the destination's other intentions.
func checkNewIntentions(env *Env, entry wire.ConfigEntry) error {
	e, ok := wire.PlainEntry(entry).(*wire.ServiceIntentions)
	if !ok {
		return nil
	}
	var stored []*api.SourceIntention
	if _, was := env.View.ConfigEntry(nil, wire.IntentionKind, e.Name); was != nil {
		if was, ok := wire.PlainEntry(was).(*wire.ServiceIntentions); ok {
			stored = was.Sources
		}
	}
	for i, s := range e.Sources {
		same := func(old *api.SourceIntention) bool {
			return old.Name == s.Name && old.Peer == s.Peer && old.Action == s.Action && old.Namespace == s.Namespace && old.Partition == s.Partition
		}
		if err := cmp.Or(CheckIntentionNames(s.Name, e.Name), wire.CheckTenancy(s)); err != nil && !slices.ContainsFunc(stored, same) {
			return fmt.Errorf("Sources[%d]: %w", i, err)
		}
		if err := checkNewPermissions(s, stored); err != nil {
			return fmt.Errorf("Sources[%d].%w", i, err)
		}
	}
	return nil
}

// checkNewPermissions rejects a permission that the proxies cannot enforce as it is written, unless the source already has it.
func checkNewPermissions(s *api.SourceIntention, stored []*api.SourceIntention) error {
	for i, p := range s.Permissions {
		has := func(old *api.SourceIntention) bool {
			return old.Name == s.Name && old.Peer == s.Peer && slices.ContainsFunc(old.Permissions, func(o *api.IntentionPermission) bool {
				return o != nil && o.HTTP != nil && o.Action == p.Action && (o.JWT == nil) == (p.JWT == nil) &&
					o.HTTP.PathRegex == p.HTTP.PathRegex && slices.Equal(o.HTTP.Header, p.HTTP.Header)
			})
		}
		if err := match.CheckPermissionCharacters(p); err != nil && !slices.ContainsFunc(stored, has) {
			return fmt.Errorf("Permissions[%d]: %w", i, err)
		}
	}
	return nil
}
