package mesh

import (
	"fmt"
	"reflect"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Override is a pair of services for which "* => db" overrides "web => *". Consul and earlier versions of this program configured Envoy
// to apply both intentions, so Envoy's behavior for the pair changes with an upgrade.
type Override struct {
	By, Ignored *wire.Intention
	Restricts   bool // Envoy now denies traffic that it allowed; otherwise it allows traffic that it denied
}

// Pair returns the source and the destination, such as "web => db".
func (o Override) Pair() string {
	return fmt.Sprintf("%s => %s", o.Ignored.Source(), o.By.DestinationName)
}

// Overrides returns the affected pairs under a default policy. all is sorted, see wire.Intentions.
func Overrides(all []*wire.Intention, defaultDeny bool) (found []Override) {
	var fromAll, toAll []*wire.Intention
	for _, in := range all {
		switch anySource, anyDestination := in.SourceName == wire.WildcardName, in.DestinationName == wire.WildcardName; {
		case anySource && !anyDestination:
			fromAll = append(fromAll, in)
		case anyDestination && !anySource:
			toAll = append(toAll, in)
		}
	}
	decisions := NewDecisions(all, defaultDeny)
	for _, ignored := range toAll {
		for _, by := range fromAll {
			if decisions.Decide(ignored.Source(), by.DestinationName).By == by && changes(by, ignored, defaultDeny) {
				found = append(found, Override{By: by, Ignored: ignored, Restricts: defaultDeny})
			}
		}
	}
	return found
}

// changes reports whether ignoring an intention affects any request. Envoy had one list of exceptions from the default, to which both
// intentions contributed.
func changes(by, ignored *wire.Intention, defaultDeny bool) bool {
	winner, loser := decisionBy(by), decisionBy(ignored)
	sameJWT := reflect.DeepEqual(by.JWT, ignored.JWT) && ignored.Action == api.IntentionActionAllow
	if defaultDeny {
		return loser.AllowsSome() && !winner.Allowed && (!sameJWT || by.Action != api.IntentionActionAllow)
	}
	return !loser.Allowed && winner.AllowsSome() && !sameJWT
}
