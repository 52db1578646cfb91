package state

import (
	"slices"
)

// The index that a query returns follows Consul's rules. For some queries, and for most
// things that do not exist, it moves with unrelated writes. The last_changes table has the
// index of the write that last changed the answer to such a query. A blocking query waits
// for that index, so unrelated writes do not end it.
//
// Each server has its own table, which is not part of snapshots. Its size is limited. An
// index that the table no longer has, or not yet, is replaced by one that is too high: the
// client then gets an answer that has not changed.

// A Topic is a kind of answer with an index in the last_changes table.
type Topic string

// The topics, each with what its names stand for.
const (
	ServiceNames   Topic = "service_names"   // the list of services with their tags; no names
	Instances      Topic = "instances"       // of a service, without their checks
	LostInstances  Topic = "lost_instances"  // the end of an instance of a mesh destination
	ChecksInStatus Topic = "checks"          // of a status
	DeletedNode    Topic = "deleted_node"    // the deletion of a node
	DeletedSession Topic = "deleted_session" // the end of a session, by ID
	NodeSessions   Topic = "node_sessions"   // of a node
	Locks          Topic = "locks"           // the keys that sessions have locked; no names
	NodeCoordinate Topic = "coordinates"     // of a node
	ConfigEntries  Topic = "config_entries"  // of a kind
	DeletedEntry   Topic = "deleted_entry"   // the deletion of a config entry, by kind and name
	ProxyInstances Topic = "proxy_instances" // the registrations of proxies and gateways; no names

	proxies     Topic = "proxies"      // the number of proxies and gateways; no names
	deletedKeys Topic = "deleted_keys" // deletions without a tombstone; no names
	clearedKeys Topic = "cleared_keys" // the deletion of all keys; no names
	restored    Topic = "restored"     // the snapshot from which this server has started; no names
)

// maxLastChanges is how many names of a topic the table has. When there is one more, the
// table forgets all of them.
const maxLastChanges = 4096

// lastChange is a row of the last_changes table.
type lastChange struct {
	Topic Topic
	Name  string // "": the row is about all names without a row
	Index uint64
	Names int // in the row of all names: the number of other rows of the topic
	Count int // in the row of proxies: how many there are
}

// changed records that this write has changed the answer about a name.
func (tx *Tx) changed(topic Topic, name string) {
	if tx.restoring {
		return
	}
	if name != "" && first[lastChange](tx.tx, tableLastChanges, byID, string(topic), name) == nil {
		all := lastChange{Topic: topic}
		if row := first[lastChange](tx.tx, tableLastChanges, byID, string(topic), ""); row != nil {
			all = *row
		}
		if all.Names == maxLastChanges {
			for _, row := range scanAll[lastChange](tx.tx, tableLastChanges, byID+prefixOf, string(topic), "") {
				remove(tx.tx, tableLastChanges, row)
				all.Index = max(all.Index, row.Index)
			}
			all.Names = 0
		}
		all.Names++
		insert(tx.tx, tableLastChanges, &all)
	}
	tx.changedAt(tx.idx, topic, name)
}

func (tx *Tx) changedAt(idx uint64, topic Topic, name string) {
	switch row := first[lastChange](tx.tx, tableLastChanges, byID, string(topic), name); {
	case row == nil:
		insert(tx.tx, tableLastChanges, &lastChange{Topic: topic, Name: name, Index: idx})
	case row.Index < idx:
		insert(tx.tx, tableLastChanges, &lastChange{Topic: topic, Name: name, Index: idx, Names: row.Names})
	}
}

// LastChange returns the index of the last write that may have changed the answer about a name. Where this server does not
// remember the name, that is a later write. The index may then be greater than that of the reply, which counts instead
// (Env.ChangedAt in actors/lib/request/endpoint).
func (q *Queries) LastChange(topic Topic, name string) (idx uint64) {
	if row := first[lastChange](q.tx, tableLastChanges, byID, string(topic), name); row != nil && name != "" {
		return row.Index
	}
	for _, topic := range []Topic{topic, restored} {
		if row := first[lastChange](q.tx, tableLastChanges, byID, string(topic), ""); row != nil {
			idx = max(idx, row.Index)
		}
	}
	return idx
}

// changedNames records it if the list of services with their tags has changed, after an
// instance has replaced another. Either may be nil.
func (tx *Tx) changedNames(before, after *nodeService) {
	if tx.restoring {
		return
	}
	unchanged := false
	if before != nil && after != nil && before.Service.Service == after.Service.Service {
		was, is := before.Service.Tags, after.Service.Tags
		moved := append(without(was, is), without(is, was)...)
		unchanged = len(moved) == 0 || tx.othersHave(after.Service.Service, moved, after)
	} else {
		unchanged = (before == nil || tx.othersHave(before.Service.Service, before.Service.Tags, after)) &&
			(after == nil || tx.othersHave(after.Service.Service, after.Service.Tags, after))
	}
	if !unchanged {
		tx.changed(ServiceNames, "")
	}
}

// maxCompared is how many instances of a service are compared. If they all lack a tag, the
// list of services counts as changed.
const maxCompared = 64

// othersHave reports whether a service has other instances than except, and all tags are
// among theirs.
func (tx *Tx) othersHave(service string, tags []string, except *nodeService) bool {
	compared := 0
	for other := range scan[nodeService](tx.tx, tableServices, byService, service) {
		if other == except || other.Service.Service != service {
			continue
		}
		if tags = without(tags, other.Service.Tags); len(tags) == 0 {
			return true
		}
		if compared++; compared == maxCompared {
			return false
		}
	}
	return false
}

// fewNames is up to how many names, such as tags, are compared with each other. Comparing those of
// two services that have a hundred thousand each would stop all servers for a minute.
const fewNames = 16

// without returns the names that are not among the others.
func without(names, others []string) (rest []string) {
	among := func(name string) bool { return slices.Contains(others, name) }
	if len(others) > fewNames {
		set := make(map[string]struct{}, len(others))
		for _, name := range others {
			set[name] = struct{}{}
		}
		among = func(name string) bool { _, ok := set[name]; return ok }
	}
	for _, name := range names {
		if !among(name) {
			rest = append(rest, name)
		}
	}
	return rest
}
