package replication

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/messages/wire"
)

func lostEntries(before, after entryplan.Set) *losses {
	l := new(losses)
	for key, e := range before.ChangesTo(after) {
		if before[key] != nil {
			l.add(key.String(), e == nil)
		}
	}
	return l
}

// inconsistency returns an error if the primary's entries have an invalid discovery chain. Consul and earlier releases accept a write that
// breaks a chain two or more hops away. No order of writes may reproduce that here, and older servers would reject an unchecked write.
func inconsistency(entries []wire.ConfigEntry) error {
	names, err := state.InvalidChainsAmong(entries)
	if err != nil {
		return fmt.Errorf("the primary datacenter has invalid routing for %s; correct its config entries: %w", names, err)
	}
	return nil
}

// replicatedKinds returns the kinds that can be replicated, and those that must wait because a Consul server of this datacenter has one
// of the versions and does not know them. Such a log entry would crash that server.
func replicatedKinds(consulVersions []string) (usable, withheld []string) {
	for _, name := range configentry.ReplicatedKinds {
		kind, _ := configentry.Lookup(name) // the name is from the table
		if slices.ContainsFunc(consulVersions, func(version string) bool { return !kind.KnownTo(version) }) {
			withheld = append(withheld, name)
		} else {
			usable = append(usable, name)
		}
	}
	return usable, withheld
}
