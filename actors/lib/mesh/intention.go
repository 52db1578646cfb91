// Package mesh decides which connections and requests intentions allow. Servers, client agents, both proxies and the CLI share it.
//
// The rules are pure functions of messages/wire values. The package knows nothing of tables, actors or ACLs.
package mesh

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Matching returns the intentions that match connections from a source or to a destination, in their order. An empty
// source or destination matches any service.
func Matching(all []*wire.Intention, source wire.IntentionSource, destination string) []*wire.Intention {
	return slices.DeleteFunc(slices.Clone(all), func(i *wire.Intention) bool {
		return source != (wire.IntentionSource{}) && !covers(i.Source(), source) ||
			destination != "" && i.DestinationName != destination && i.DestinationName != wire.WildcardName
	})
}

// covers reports whether an intention's source matches another source.
func covers(source, other wire.IntentionSource) bool {
	return source.Peer == other.Peer && (source.Name == other.Name || source.Name == wire.WildcardName)
}

// Decision is the L4 decision about whether one service may connect to another.
type Decision struct {
	Allowed bool            // all requests of the connection are allowed
	By      *wire.Intention // the intention that decides; nil: default_intention_policy does
}

// Decide returns the decision about connections from a source to a destination. The first intention that matches decides.
// Without one, the connection is allowed unless deny is set. all is sorted, see wire.Intentions.
func Decide(all []*wire.Intention, source wire.IntentionSource, destination string, deny bool) Decision {
	found := Matching(all, source, destination)
	if len(found) == 0 {
		return Decision{Allowed: !deny}
	}
	return decisionBy(found[0])
}

// decisionBy returns the decision of an intention. Permissions and JWT requirements apply to single requests, so an intention with
// either does not allow the connection as a whole.
func decisionBy(i *wire.Intention) Decision {
	return Decision{Allowed: i.Action == api.IntentionActionAllow && i.JWT == nil, By: i}
}

// Decisions is an index that answers like Decide for many pairs of services, without scanning all intentions for each.
type Decisions struct {
	all      []*wire.Intention
	position map[pair]int
	deny     bool
	compiled map[*wire.Intention][]Step // Access fills it, and so must not be called concurrently
}

type pair struct {
	source      wire.IntentionSource
	destination string
}

// NewDecisions prepares the decisions of intentions, which are sorted: see wire.Intentions.
func NewDecisions(all []*wire.Intention, deny bool) *Decisions {
	d := &Decisions{all, make(map[pair]int, len(all)), deny, map[*wire.Intention][]Step{}}
	for at, i := range slices.Backward(all) {
		d.position[pair{i.Source(), i.DestinationName}] = at
	}
	return d
}

// Decide returns the decision about connections from a source to a destination.
func (d *Decisions) Decide(source wire.IntentionSource, destination string) Decision {
	if matching := d.positions(source, destination); len(matching) > 0 {
		return decisionBy(d.all[matching[0]])
	}
	return Decision{Allowed: !d.deny}
}

// positions returns where the intentions that match a pair of services are in d.all, in ascending order.
func (d *Decisions) positions(source wire.IntentionSource, destination string) (matching []int) {
	every := wire.IntentionSource{Peer: source.Peer, Name: wire.WildcardName}
	for _, p := range []pair{{source, destination}, {every, destination}, {source, wire.WildcardName}, {every, wire.WildcardName}} {
		if at, ok := d.position[p]; ok {
			matching = append(matching, at)
		}
	}
	slices.Sort(matching)
	return slices.Compact(matching)
}

// PerRequest reports whether the decision is made at L7: the intention has permissions, or allows only requests with a JWT.
func (d Decision) PerRequest() bool {
	return d.By != nil && (len(d.By.Permissions) > 0 || d.By.Action == api.IntentionActionAllow && d.By.JWT != nil)
}

// AllowsSome reports whether at least some requests may be allowed.
func (d Decision) AllowsSome() bool { return d.Allowed || d.PerRequest() }

// Reason explains the decision, in Consul's wording.
func (d Decision) Reason() string {
	i := d.By
	if i == nil {
		return "Default behavior configured by ACLs"
	}
	layer, detail := "L4", "Action: "+strings.ToUpper(string(i.Action))
	if len(i.Permissions) > 0 {
		layer, detail = "L7", fmt.Sprintf("Permissions: %d", len(i.Permissions))
	} else if d.PerRequest() {
		layer, detail = "L7", detail+" with a JWT"
	}
	id, source := "", i.SourceNS
	if i.ID != "" {
		id = "ID: " + i.ID + ", "
	}
	if i.SourcePeer != "" {
		source = "peer(" + i.SourcePeer + ")/" + source
	}
	return fmt.Sprintf("Matched %s intention: %s/%s => %s/%s (%sPrecedence: %d, %s)",
		layer, source, i.SourceName, i.DestinationNS, i.DestinationName, id, i.Precedence, detail)
}
