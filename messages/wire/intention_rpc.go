package wire

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// The messages of this file are those of Consul's client agents, whose HTTP listeners ask a
// server about intentions. The agents of this project read and write the config entries.

// IntentionListRequest asks for all intentions.
type IntentionListRequest struct {
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *IntentionListRequest) RequestDatacenter() string { return r.Datacenter }

// IntentionQueryRequest asks for one intention, for those that match, or for the decision between
// two services. Which fields are set depends on the method.
type IntentionQueryRequest struct {
	Datacenter  string
	IntentionID string
	Match       *IntentionMatch
	Check       *IntentionPair
	Exact       *IntentionPair
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *IntentionQueryRequest) RequestDatacenter() string { return r.Datacenter }

// IntentionMatch asks for the intentions whose source or destination is one of these services.
type IntentionMatch struct {
	Type    string // "source" or "destination"
	Entries []IntentionMatchEntry
}

// IntentionMatchEntry is a service whose intentions are asked for.
type IntentionMatchEntry struct{ Partition, Namespace, Name string }

// IntentionPair is a source and a destination. Consul's client agents know the peer of a source only when they
// ask for an intention, not for a decision.
type IntentionPair struct {
	SourceNS, SourceName, SourcePartition, SourcePeer    string
	DestinationNS, DestinationName, DestinationPartition string
	SourceType                                           api.IntentionSourceType
}

// Source returns the source.
func (p *IntentionPair) Source() IntentionSource {
	return IntentionSource{Peer: p.SourcePeer, Name: p.SourceName}
}

// Validate returns an error if the request is about services that do not exist here.
func (p *IntentionPair) Validate() error {
	if err := CheckSourceType(string(p.SourceType)); err != nil {
		return err
	}
	return cmp.Or(identity.CheckTenancy(p.SourceNS, p.SourcePartition), identity.CheckTenancy(p.DestinationNS, p.DestinationPartition))
}

// CheckSourceType returns an error unless the source of an intention is a service of Consul.
func CheckSourceType(given string) error {
	if given != "" && given != string(api.IntentionSourceConsul) {
		return fmt.Errorf("unsupported SourceType: %q", given)
	}
	return nil
}

// Errors for requests about intentions.
var (
	ErrNoIntentionCheck = errors.New("Check must be specified on args")
	ErrNoIntentionMatch = errors.New("Match must be specified on args")
)

// IndexedIntentions answers Intention.List and Intention.Get.
type IndexedIntentions struct {
	Intentions []*Intention
	DataOrigin string // "config": the intentions are stored as config entries
	QueryMeta
}

// IndexedIntentionMatches answers Intention.Match, with one list for each entry of the request.
type IndexedIntentionMatches struct {
	Matches [][]*Intention
	QueryMeta
}

// IntentionDecision answers Intention.Check.
type IntentionDecision struct {
	Allowed bool
	// DefaultPolicy is the server's default intention policy, "allow" or "deny". Consul and earlier versions leave it empty.
	DefaultPolicy api.IntentionAction `json:",omitempty"`
	ByDefault     bool                `json:"-"` // no intention matches
	// TrustDomains is set if the source's peer shares its trust domain. It lists these peers, which the destination cannot distinguish.
	TrustDomains map[string]string `json:",omitempty"`
}
