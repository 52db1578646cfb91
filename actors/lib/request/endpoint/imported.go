package endpoint

import (
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// catalog lists the queries that work on both this cluster's services and a peer's.
type catalog interface {
	CheckServiceTagNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.CheckServiceNodes)
	CheckConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.CheckServiceNodes)
	ServiceNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.ServiceNodes)
	ConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.ServiceNodes)
	ServiceChecks(ws memdb.WatchSet, name string, filters map[string]string) (uint64, wire.HealthChecks)
	ServiceDump(ws memdb.WatchSet, kind *wire.ServiceKind) (uint64, wire.CheckServiceNodes)
	NodeServices(ws memdb.WatchSet, name string) (uint64, *wire.NodeServices)
	NodeInfo(ws memdb.WatchSet, name string) (uint64, wire.NodeDump)
	NodeDump(ws memdb.WatchSet) (uint64, wire.NodeDump)
}

// catalog returns the catalog that the request is about.
func (env *Env) catalog() catalog {
	if env.peer != "" {
		return env.View.Imported(env.peer)
	}
	return env.View
}

// seesImports reports whether the caller may read the services and nodes of peers. Rules about names do not apply to them, because
// the peer chooses the names. Proxies may read all, and so may a caller that may read all services and nodes of this cluster.
func seesImports(a acl.Rights) bool {
	return a.Allows(acl.ServiceWriteAny) || a.Allows(acl.ServiceReadAll) && a.Allows(acl.NodeReadAll)
}

// visibleImports is the equivalent of selected for peers' services or nodes.
func visibleImports[T any](env *Env, meta *wire.QueryMeta, items []T, filter *Filter[T]) []T {
	sees := len(items) > 0 && seesImports(env.rights())
	return selected(env, meta, items, func(acl.Rights, T) bool { return sees }, filter.condition())
}

// usePeer points the request at a peer's catalog until end is called. meta belongs to the reply.
func (env *Env) usePeer(peer string, meta *wire.QueryMeta) (end func()) {
	own, sees := env.Rights, seesImports(env.rights())
	if env.peer, env.Rights = peer, acl.Nothing; sees {
		env.Rights = acl.Everything
	}
	return func() {
		env.peer, env.Rights, env.LastChange = "", own, 0
		if meta.ResultsFilteredByACLs { // whether the caller is told depends on its real permissions
			meta.ResultsFilteredByACLs = false
			env.noteFiltered(meta, 1)
		}
	}
}

func peerOf(args any) string { return args.(interface{ Peer() string }).Peer() }

// withPeers wraps the Eval of a read whose requests may name a cluster peer. It reads from env.catalog.
func withPeers[A, R any](eval func(*Env, *A, *R) error) func(*Env, *A, *R) error {
	return func(env *Env, args *A, reply *R) error {
		if peer := peerOf(args); peer != "" {
			defer env.usePeer(peer, any(reply).(wire.Reply).Meta())()
		}
		return eval(env, args, reply)
	}
}

// withoutPeers wraps the Eval of a read that works on the catalog of this cluster only. The reply to a request that names a peer is
// empty. No route sends such a request.
func withoutPeers[A, R any](eval func(*Env, *A, *R) error) func(*Env, *A, *R) error {
	return func(env *Env, args *A, reply *R) error {
		if peerOf(args) != "" {
			return nil
		}
		return eval(env, args, reply)
	}
}
