package dispatch

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// unnoticed is how long a client agent may take to notice that its replica gets no changes any more. Keep-alives
// find out that its server stands still or cannot be reached, and each answer of the server says whether it still
// hears from the leader.
const unnoticed = 20 * time.Second

// replicaIsCurrent reports whether the replica, which may answer, gets changes from a server. It then answers
// at once, and no server is asked. Blocking queries go to the servers, which compare their indexes.
func (r *invocation) replicaIsCurrent() bool {
	opts := optionsOf(r.args)
	limit := opts.MaxAge
	if opts.AllowStale {
		limit = opts.MaxStaleDuration
	}
	if opts.MinQueryIndex > 0 || opts.MustRevalidate && !opts.AllowStale || r.replicaAge() > 0 || limit > 0 && limit < unnoticed {
		return false
	}
	if s, ok := r.args.(interface{ QuerySource() *wire.QuerySource }); ok && s.QuerySource().Node != "" {
		return false // a replica has no coordinates to sort by
	}
	_, failed := r.Rights().(*acl.Unresolved) // a server explains the error
	return !failed
}

// replicaMayAnswer reports whether the replica of this client agent may answer when no server
// does. The client must have allowed a stale or a cached answer.
func (r *invocation) replicaMayAnswer() bool {
	opts := optionsOf(r.args)
	if !r.is(endpoint.InReplica) || opts.RequireConsistent || r.cfg.View().LastIndex() == 0 {
		return false
	}
	if r.OtherDatacenter(r.args.RequestDatacenter()) != "" {
		return false
	}
	if p, ok := r.args.(interface{ Peer() string }); ok && p.Peer() != "" {
		return false // the replica has only the catalog of this cluster
	}
	if needsConfigEntries(r.args) {
		return false
	}
	if opts.AllowStale {
		return opts.MaxStaleDuration == 0 || r.replicaAge() <= opts.MaxStaleDuration
	}
	return opts.UseCache && r.replicaAge() < outageMaxAge(opts)
}

// needsConfigEntries reports whether a catalog read depends on config entries, which the replica does not have.
func needsConfigEntries(args wire.Request) bool {
	switch args := args.(type) {
	case *wire.ServiceSpecificRequest:
		return args.Connect || args.Ingress || args.MergeCentralConfig
	case *wire.NodeSpecificRequest:
		return args.MergeCentralConfig
	}
	return false
}

func (inv *Invoker) replicaAge() time.Duration {
	if inv.cfg.ReplicaAge == nil {
		return 0
	}
	return inv.cfg.ReplicaAge()
}
