package configentry

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// The errors for invalid edits of an intention. Clients match the messages.
var (
	errIntentionMoves    = errors.New("Cannot modify Destination partition/namespace/name for an intention once it exists.")
	errNoSourceName      = errors.New("SourceName must be set")
	errNoDestinationName = errors.New("DestinationName must be set")
	errIntentionMeta     = errors.New("Meta must not be specified")
	errIntentionMetaSame = errors.New("Meta must not be specified, or should be unchanged during an update.")
	errIntentionJWT      = errors.New("JWT applies to all sources of a destination; set it in the destination's service-intentions config entry")
)

// SetIntention returns a copy of the config entry of a destination with an intention
// added. It replaces the intention with the same ID or, if it has no ID, with the
// same source. was is the current entry, or nil if there is none; it is not changed. The server that writes the entry
// refuses a second intention with the same source.
func SetIntention(was *wire.ServiceIntentions, i *wire.Intention, now time.Time) (*wire.ServiceIntentions, error) {
	switch {
	case i.SourceName == "":
		return nil, errNoSourceName
	case i.DestinationName == "":
		return nil, errNoDestinationName
	case i.JWT != nil && (was == nil || !reflect.DeepEqual(i.JWT, was.JWT)):
		return nil, errIntentionJWT
	case i.ID == "" && len(i.Meta) > 0 && was == nil: // it is that of the entry
		return nil, errIntentionMeta
	case i.ID == "" && len(i.Meta) > 0 && !maps.Equal(i.Meta, was.Meta):
		return nil, errIntentionMetaSame
	}
	e := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: i.DestinationName}
	if was != nil {
		e = cloneEntry(was)
	}
	s := &api.SourceIntention{
		Name: i.SourceName, Peer: i.SourcePeer, Action: i.Action, Permissions: i.Permissions, Type: i.SourceType, Description: i.Description,
	}
	at := slices.IndexFunc(e.Sources, func(s *api.SourceIntention) bool {
		if i.ID != "" {
			return s.LegacyID == i.ID
		}
		return sourceOf(s) == i.Source()
	})
	if i.ID != "" {
		s.LegacyID, s.LegacyMeta, s.LegacyCreateTime, s.LegacyUpdateTime = i.ID, i.Meta, &now, &now
		if at >= 0 {
			s.LegacyCreateTime = e.Sources[at].LegacyCreateTime
		}
	}
	if at < 0 {
		e.Sources = append(e.Sources, s)
	} else {
		e.Sources[at] = s
	}
	return e, nil
}

// RemoveIntention returns a copy of the entry without the intention that has the
// given ID or, if id is empty, the given source.
func RemoveIntention(was *wire.ServiceIntentions, id string, source wire.IntentionSource) *wire.ServiceIntentions {
	e := cloneEntry(was)
	e.Sources = slices.DeleteFunc(e.Sources, func(s *api.SourceIntention) bool {
		if id != "" {
			return s.LegacyID == id
		}
		return sourceOf(s) == source
	})
	return e
}

// cloneEntry returns a copy of an entry and of its sources. The caller changes both
// before the entry is written, and other goroutines read the original.
func cloneEntry(was *wire.ServiceIntentions) *wire.ServiceIntentions {
	e := *was
	e.Sources = make([]*api.SourceIntention, len(was.Sources))
	for i, s := range was.Sources {
		own := *s
		e.Sources[i] = &own
	}
	return &e
}

// IntentionsOf returns the entry of a destination, or nil.
func IntentionsOf(entries []wire.ConfigEntry, destination string) *wire.ServiceIntentions {
	for _, e := range entries {
		if e.GetName() == destination {
			found, _ := wire.PlainEntry(e).(*wire.ServiceIntentions)
			return found
		}
	}
	return nil
}

// FindIntention returns the entry that contains the intention with the given ID.
func FindIntention(entries []wire.ConfigEntry, id string) (*wire.ServiceIntentions, error) {
	for _, entry := range entries {
		e, ok := wire.PlainEntry(entry).(*wire.ServiceIntentions)
		if ok && slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool { return s.LegacyID == id }) {
			return e, nil
		}
	}
	return nil, wire.ErrIntentionNotFound
}

// CheckDestination returns an error if i would move an existing intention to another
// destination.
func CheckDestination(was *wire.ServiceIntentions, i *wire.Intention) error {
	if i.DestinationName != was.Name {
		return errIntentionMoves
	}
	return nil
}

// IntentionEntries returns the config entries of intentions that have IDs, one for each
// destination, sorted by name.
func IntentionEntries(list []*wire.Intention) []*wire.ServiceIntentions {
	entries := map[string]*wire.ServiceIntentions{}
	for _, i := range list {
		e := entries[i.DestinationName]
		if e == nil {
			e = &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: i.DestinationName}
			entries[i.DestinationName] = e
		}
		e.Sources = append(e.Sources, &api.SourceIntention{
			Name: i.SourceName, Action: i.Action, Type: i.SourceType, Description: i.Description, Precedence: wire.IntentionPrecedence(i.SourceName, i.DestinationName),
			LegacyID: i.ID, LegacyMeta: i.Meta, LegacyCreateTime: &i.CreatedAt, LegacyUpdateTime: &i.UpdatedAt,
		})
	}
	sorted := slices.Collect(maps.Values(entries))
	slices.SortFunc(sorted, func(a, b *wire.ServiceIntentions) int { return cmp.Compare(a.Name, b.Name) })
	return sorted
}

func sourceOf(s *api.SourceIntention) wire.IntentionSource {
	return wire.IntentionSource{Peer: s.Peer, Name: s.Name}
}
