package wire

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// Intention says whether one service may connect to another. It is stored as one
// source in the config entry of the destination, whose kind is service-intentions.
// The fields are those of Consul's servers; the type of its Go client has no JWT.
type Intention struct {
	ID              string `json:",omitempty"`
	Description     string `json:",omitempty"`
	SourceNS        string
	SourceName      string
	DestinationNS   string
	DestinationName string

	SourcePartition      string `json:",omitempty"`
	DestinationPartition string `json:",omitempty"`
	SourcePeer           string `json:",omitempty"` // the cluster peer whose service it is; empty: our own
	SourceSamenessGroup  string `json:",omitempty"`
	SourceType           api.IntentionSourceType

	Action      api.IntentionAction          `json:",omitempty"`
	Permissions []*api.IntentionPermission   `json:",omitempty"`
	JWT         *api.IntentionJWTRequirement `json:",omitempty" bexpr:"-"` // of all sources of the destination
	DefaultAddr string                       `json:",omitempty"`           // not used, like DefaultPort
	DefaultPort int                          `json:",omitempty"`

	Meta                 map[string]string `json:",omitempty"`
	Precedence           int
	CreatedAt, UpdatedAt time.Time
	Hash                 []byte `json:",omitempty"`
	CreateIndex          uint64
	ModifyIndex          uint64
}

// Source returns the source of the intention.
func (i *Intention) Source() IntentionSource {
	return IntentionSource{Peer: i.SourcePeer, Name: i.SourceName}
}

// String implements fmt.Stringer.
func (i *Intention) String() string {
	effect := string(i.Action)
	if len(i.Permissions) > 0 {
		effect = "permissions"
	}
	return fmt.Sprintf("%s => %s (%s)", i.Source(), i.DestinationName, effect)
}

// ServiceIntentions is the config entry that holds the intentions of a destination.
type ServiceIntentions = api.ServiceIntentionsConfigEntry

// IntentionKind is the kind of the config entries that hold intentions.
const IntentionKind = api.ServiceIntentions

// The errors for invalid intentions. Clients match the texts.
var (
	// ErrIntentionNotFound is returned when no intention has the given ID.
	ErrIntentionNotFound = errors.New("Intention not found")
	// ErrIntentionPeer is returned for the source of a cluster peer where only our own services can be given.
	ErrIntentionPeer = NewError("SourcePeer field is not supported on this endpoint. Use config entries instead")
)

// Intentions returns the intentions in config entries, sorted by precedence, the
// greatest first.
//
// Earlier releases stored intentions of other namespaces and partitions, and applied them to the default one. These allow nothing: an
// unconditional allow is omitted, and any other becomes a deny, because omitting it could admit requests that it used to reject.
func Intentions(entries []ConfigEntry) []*Intention {
	return IntentionsWhere(entries, func(IntentionSource) bool { return true })
}

// IntentionsWhere is Intentions for the wanted sources only.
func IntentionsWhere(entries []ConfigEntry, wanted func(IntentionSource) bool) []*Intention {
	list := []*Intention{}
	for _, entry := range entries {
		e, ok := PlainEntry(entry).(*ServiceIntentions)
		if !ok {
			continue
		}
		for _, s := range e.Sources {
			if !wanted(IntentionSource{Peer: s.Peer, Name: s.Name}) {
				continue
			}
			i := intention(e, s)
			if !identity.IncludesDefault(e.Namespace, e.Partition, s.Namespace, s.Partition) {
				if i.Action == api.IntentionActionAllow && i.JWT == nil {
					continue
				}
				i.Action, i.Permissions = api.IntentionActionDeny, nil
			}
			list = append(list, i)
		}
	}
	slices.SortStableFunc(list, func(a, b *Intention) int {
		if order := cmp.Or(b.Precedence-a.Precedence, strings.Compare(a.SourcePeer, b.SourcePeer), strings.Compare(a.SourceName, b.SourceName)); order != 0 {
			return order
		}
		return strings.Compare(a.DestinationName, b.DestinationName)
	})
	return list
}

func intention(e *ServiceIntentions, s *api.SourceIntention) *Intention {
	i := &Intention{
		ID: s.LegacyID, Description: s.Description, Action: s.Action, Permissions: s.Permissions, JWT: e.JWT,
		SourceNS: identity.Default, SourceName: s.Name, SourceType: s.Type, SourcePeer: s.Peer, SourceSamenessGroup: s.SamenessGroup,
		DestinationNS: identity.Default, DestinationName: e.Name,
		Precedence: s.Precedence, Meta: e.Meta, CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex,
	}
	if s.LegacyID != "" {
		i.Meta = s.LegacyMeta
	}
	if s.LegacyCreateTime != nil {
		i.CreatedAt = *s.LegacyCreateTime
	}
	if s.LegacyUpdateTime != nil {
		i.UpdatedAt = *s.LegacyUpdateTime
	}
	return i
}
