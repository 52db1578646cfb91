package state

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/wire"
)

// The tables.
const (
	tableIndex            = "index"
	tableNodes            = "nodes"
	tableServices         = "services"
	tableChecks           = "checks"
	tableKVs              = "kvs"
	tableTombstones       = "tombstones"
	tableSessions         = "sessions"
	tableSessionChecks    = "session_checks"
	tableCoordinates      = "coordinates"
	tablePreparedQueries  = "prepared-queries"
	tableAutopilotConfig  = "autopilot-config"
	tableConnectCAConfig  = "connect-ca-config"
	tableConnectCARoots   = "connect-ca-roots"
	tableConnectCABuiltin = "connect-ca-builtin"
	tableConfigEntries    = "config-entries"
	tableFederationStates = "federation-states"
	tableIntentions       = "connect-intentions"
	tableVirtualIPs       = "service-virtual-ips"
	tableFreeVirtualIPs   = "free-virtual-ips"
	tableImported         = "imported"
	tablePeerings         = "peerings"
	tableResources        = "resources"
	tableKeptRecords      = "kept-records"
	tableInstances        = "instances"      // nodes, services and checks joined; not part of snapshots
	tableUsage            = "usage"          // counts of services and instances; not part of snapshots
	tableLockDelays       = "lock_delays"    // by this server's clock
	tableLastChanges      = "last_changes"   // of this server; not part of snapshots
	tableStatusChanges    = "status_changes" // the same
)

// The names of the tables' indexes. With the suffix prefixOf, they find all rows whose key
// starts with the arguments.
const (
	byID          = "id"
	byUUID        = "uuid"
	byNode        = "node"
	byService     = "service"
	byConnect     = "connect"
	byKind        = "kind"
	byStatus      = "status"
	byTarget      = "target"
	byNodeService = "node_service"
	bySession     = "session"
	byNodeCheck   = "node_check"
	byName        = "name"
	byTemplate    = "template"
	byAddress     = "address"
	bySuffix      = "suffix"
	byMeta        = "meta"
	byEnd         = "end"

	prefixOf = tables.Prefix
)

// nodeService is a row of the services table: a service on a node.
type nodeService struct {
	Node    string
	Service *wire.NodeService
}

// sessionCheck is a row of the session_checks table. The session ends when the check
// becomes critical or is deleted.
type sessionCheck struct {
	Node    string
	CheckID string
	Session string
}

// Tombstone records the deletion of a key, so that the index of a key prefix does not go
// back. Index is the index of the deletion.
type Tombstone struct {
	Key   string
	Index uint64

	treeIndex uint64 // of the last deletion of all keys that begin with Key; snapshots omit it
}

// versioned lets readers find the rows that have changed since a Raft index.
func versioned[T any](ix *tables.Index, version func(*T) uint64) *tables.Index {
	ix.Version = func(row any) uint64 { return version(row.(*T)) }
	return ix
}

// keyOf says which fields of a row make its key in an index.
type keyOf func(*tables.Index)

// exact is for fields in which upper and lower case differ.
func exact[R any](of func(*R) []string) keyOf {
	return func(ix *tables.Index) { ix.Fields = func(row any) []string { return of(row.(*R)) } }
}

// fold is for fields in which they do not.
func fold[R any](of func(*R) []string) keyOf {
	return func(ix *tables.Index) { exact(of)(ix); ix.Fold = true }
}

// foldEach is fold for rows that have several keys of one field each.
func foldEach[R any](of func(*R) []string) keyOf {
	return func(ix *tables.Index) { fold(of)(ix); ix.Many = true }
}

// exactEach is exact for rows that have several keys of one field each.
func exactEach[R any](of func(*R) []string) keyOf {
	return func(ix *tables.Index) { exact(of)(ix); ix.Many = true }
}

// open is for a single field, of which a text may have more than the key.
func open(of keyOf) keyOf {
	return func(ix *tables.Index) { of(ix); ix.Open = true }
}

// unique returns an index in which every key has one row.
func unique(name string, of keyOf) *tables.Index {
	ix := &tables.Index{Name: name, Unique: true}
	of(ix)
	return ix
}

// awaited is unique for the IDs of rows that many readers miss.
func awaited(name string, of keyOf) *tables.Index {
	ix := unique(name, of)
	ix.Awaited = true
	return ix
}

// replicated is unique for the IDs of a table that client agents copy.
func replicated[R any](name string, of keyOf, hash func(*R) uint64) *tables.Index {
	ix := unique(name, of)
	ix.Hash = func(row any) uint64 { return hash(row.(*R)) }
	return ix
}

// nonUnique returns an index in which several rows can have the same key. They are sorted
// by ID.
func nonUnique(name string, of keyOf) *tables.Index {
	ix := &tables.Index{Name: name}
	of(ix)
	return ix
}

// leading returns an index by the first fields of the ID.
func leading(name string) *tables.Index { return &tables.Index{Name: name, Leading: true} }

// optional returns no key for an empty value, so that the row is not in the index.
func optional(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}

// tableSchema is a table with its indexes.
type tableSchema struct {
	name    string
	indexes []*tables.Index
}

func table(name string, indexes ...*tables.Index) tableSchema { return tableSchema{name, indexes} }

func schema() tables.Schema {
	all := tables.Schema{}
	for _, t := range slices.Concat(ownTables(), keptTables(), aclTables()) {
		all[t.name] = t.indexes
	}
	return all
}

func ownTables() []tableSchema {
	return []tableSchema{
		table(tableIndex,
			unique(byID, fold(func(r *indexRow) []string { return []string{r.Key} }))),
		nodesTable(), servicesTable(), checksTable(),
		table(tableKVs,
			versioned(unique(byID, open(exact(func(r *wire.DirEntry) []string { return []string{r.Key} }))),
				func(r *wire.DirEntry) uint64 { return r.ModifyIndex }),
			nonUnique(bySession, fold(func(r *wire.DirEntry) []string { return optional(r.Session) }))),
		table(tableTombstones,
			versioned(unique(byID, open(exact(func(r *Tombstone) []string { return []string{r.Key} }))),
				func(r *Tombstone) uint64 { return r.Index })),
		table(tableSessions,
			unique(byID, fold(func(r *wire.Session) []string { return []string{r.ID} })),
			nonUnique(byNode, fold(func(r *wire.Session) []string { return []string{r.Node} }))),
		table(tableSessionChecks,
			unique(byID, fold(func(r *sessionCheck) []string { return []string{r.Node, r.CheckID, r.Session} })),
			leading(byNodeCheck),
			nonUnique(bySession, fold(func(r *sessionCheck) []string { return []string{r.Session} }))),
		table(tableCoordinates,
			unique(byID, fold(func(r *wire.Coordinate) []string { return []string{r.Node, r.Segment} })),
			leading(byNode)),
		preparedQueriesTable(),
		table(tableAutopilotConfig, // one row
			unique(byID, exact(func(*wire.AutopilotConfig) []string { return []string{""} }))),
		table(tableConnectCAConfig, // one row
			unique(byID, exact(func(*wire.CAConfiguration) []string { return []string{""} }))),
		table(tableConnectCARoots,
			unique(byID, exact(func(r *wire.CARoot) []string { return []string{r.ID} }))),
		table(tableConnectCABuiltin,
			unique(byID, exact(func(r *wire.CAConsulProviderState) []string { return []string{r.ID} }))),
		table(tableConfigEntries,
			awaited(byID, fold(func(r *configEntry) []string { return []string{r.GetKind(), r.GetName()} })),
			leading(byKind),
			nonUnique(byMinimum, exact((*configEntry).minimumKey)),
			nonUnique(byMention, foldEach((*configEntry).mentions)),
			nonUnique(byTarget, exactEach(func(r *configEntry) []string { return targetKeys(r.ConfigEntry) }))),
		instancesTable(),
		table(tableUsage,
			unique(byID, exact(func(r *usageCount) []string { return []string{r.Group, r.Name} }))),
		table(tableLockDelays,
			unique(byID, exact(func(r *lockDelay) []string { return []string{r.Key} })),
			nonUnique(byEnd, exact(func(r *lockDelay) []string { return []string{timeKey(r.Until)} }))),
		table(tableStatusChanges,
			unique(byID, exact(func(r *statusChange) []string { return []string{r.key()} }))),
		table(tableLastChanges,
			unique(byID, fold(func(r *lastChange) []string { return []string{string(r.Topic), r.Name} }))),
	}
}

// keptTables returns the tables about other datacenters and clusters, and of what matters to servers of Consul only.
func keptTables() []tableSchema {
	return []tableSchema{
		table(tableFederationStates,
			unique(byID, fold(func(r *wire.FederationState) []string { return []string{r.Datacenter} }))),
		table(tableIntentions,
			unique(byID, fold(func(r *wire.Intention) []string { return []string{r.ID} }))),
		table(tableVirtualIPs,
			awaited(byID, fold(func(r *wire.ServiceVirtualIP) []string { return []string{r.Service.Peer, r.Service.ServiceName.Name} }))),
		table(tableFreeVirtualIPs,
			unique(byID, exact(func(r *wire.FreeVirtualIP) []string { return []string{freeKey(r.IsCounter)} }))),
		table(tablePeerings,
			unique(byID, fold((*peerRow).key))),
		table(tableResources,
			unique(byID, exact(func(r *resource) []string { return r.ID }))),
		table(tableImported,
			unique(byID, fold((*importedRow).key)),
			nonUnique(byUUID, fold((*importedRow).uuidKey)),
			nonUnique(byService, fold((*importedRow).serviceKey)),
			nonUnique(byConnect, fold((*importedRow).connectKey))),
		table(tableKeptRecords,
			unique(byID, exact((*KeptRecord).key))),
	}
}

func instancesTable() tableSchema {
	return table(tableInstances,
		unique(byID, fold(func(r *wire.CheckServiceNode) []string { return []string{r.Service.Service, r.Node.Node, r.Service.ID} })))
}

func nodesTable() tableSchema {
	return table(tableNodes,
		replicated(byID, fold(func(r *wire.Node) []string { return []string{r.Node} }), hashNode),
		nonUnique(byAddress, exact(func(r *wire.Node) []string { return addressKey(r.Address) })),
		nonUnique(bySuffix, foldEach(func(r *wire.Node) []string { return suffixes(r.Node) })),
		nonUnique(byMeta, exactEach(func(r *wire.Node) []string { return metaKeys(r.Meta) })),
		unique(byUUID, fold(func(r *wire.Node) []string { return optional(r.ID) })))
}

func servicesTable() tableSchema {
	return table(tableServices,
		replicated(byID, fold(func(r *nodeService) []string { return []string{r.Node, r.Service.ID} }), hashService),
		leading(byNode),
		nonUnique(byAddress, exact(func(r *nodeService) []string { return addressKey(r.Service.Address) })),
		nonUnique(byService, fold(func(r *nodeService) []string { return []string{r.Service.Service} })),
		nonUnique(byConnect, fold(func(r *nodeService) []string { return connectName(r.Service) })),
		nonUnique(byMention, foldEach((*nodeService).mentions)),
		nonUnique(byKind, fold(func(r *nodeService) []string { return optional(string(r.Service.Kind)) })))
}

// connectName returns the name under which an instance is reachable through the mesh: a
// proxy has that of its destination service.
func connectName(s *wire.NodeService) []string {
	switch {
	case s.Kind == wire.ServiceKindConnectProxy:
		return []string{s.Proxy.DestinationServiceName}
	case s.Connect.Native:
		return []string{s.Service}
	default:
		return nil
	}
}

func checksTable() tableSchema {
	return table(tableChecks,
		replicated(byID, fold(func(r *wire.HealthCheck) []string { return []string{r.Node, r.CheckID} }), hashCheck),
		leading(byNode),
		nonUnique(byStatus, fold(func(r *wire.HealthCheck) []string { return []string{r.Status} })),
		nonUnique(byService, fold(func(r *wire.HealthCheck) []string { return optional(r.ServiceName) })),
		nonUnique(byNodeService, fold(func(r *wire.HealthCheck) []string { return []string{r.Node, r.ServiceID} })))
}
