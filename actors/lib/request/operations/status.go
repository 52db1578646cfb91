package operations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	statusMethod = "Operator.Status"

	// statusTimeout is how long an agent waits for the leader's status before it responds with less.
	statusTimeout = 2 * time.Second
	// statusGrace replaces it when a response is unlikely.
	statusGrace = 300 * time.Millisecond
	// remoteStatusTimeout is divided among the servers of another datacenter.
	remoteStatusTimeout = 15 * time.Second
)

// Conditions configures the operations on the status. With the zero value, they fail.
type Conditions struct {
	Actor ask.Address[messages.Status] // the status actor

	reports atomic.Int64 // waiting for the actor
}

// operatorStatus serves other agents. Status is the entry point for clients.
var operatorStatus = &dispatch.Operation[statusrpc.Query, statusrpc.Status]{
	Method: statusMethod, Traits: endpoint.AnyServer,
	Run: func(ctx context.Context, a dispatch.Access, args *statusrpc.Query, reply *statusrpc.Status) (err error) {
		if args.Direct {
			*reply, err = ownServerStatus(ctx, a, &statusrpc.TakeSnapshot{})
		} else {
			*reply, err = bestStatus(ctx, a)
		}
		return err
	},
}

// Status returns a datacenter's problems. It never waits for an election.
func Status(ctx context.Context, a dispatch.Access, datacenter string) (status statusrpc.Status, err error) {
	args := &statusrpc.Query{Datacenter: a.OtherDatacenter(datacenter)}
	if args.Datacenter == "" {
		return bestStatus(ctx, a)
	}
	ctx, cancel := context.WithTimeout(ctx, remoteStatusTimeout)
	defer cancel()
	err = dispatch.Do(ctx, a, operatorStatus, args, &status)
	return status, err
}

// bestStatus returns the leader's status, or else another server's, or else this agent's.
func bestStatus(ctx context.Context, a dispatch.Access) (statusrpc.Status, error) {
	s := a.Agent().Raft.Load()
	leaderless := !a.Agent().Client && s != nil && s.LeaderAddr == ""
	best, silent := serversStatus(ctx, a, statusServers(a, s))
	switch {
	case best != nil && best.err == nil && best.status.Leader == "" && a.Agent().Client:
		own, _ := ownClientStatus(ctx, a, false) // the server's status is useful without it
		return withOwnOmissions(best.status, own), nil
	case best != nil && !leaderless:
		return best.status, best.err
	case a.Agent().Client:
		return ownClientStatus(ctx, a, silent)
	}
	// A server without a leader cannot report its conditions, so it shows them itself. It may have missed its own removal.
	isSelf := func(s statusrpc.Server) bool { return s.Name == a.Agent().ACL.NodeName }
	excluded := best != nil && best.err == nil && best.status.Leader == best.status.Source && !slices.ContainsFunc(best.status.Servers, isSelf)
	return ownServerStatus(ctx, a, &statusrpc.TakeSnapshot{Excluded: excluded})
}

// withOwnOmissions adds what a client agent's DNS omits to a server's status. Without a leader, the agent cannot report that.
func withOwnOmissions(status, own statusrpc.Status) statusrpc.Status {
	isOmission := func(p statusrpc.Problem) bool { return p.Cause == condition.DNSOmitsInstances }
	mine, theirs := slices.IndexFunc(own.Problems, isOmission), slices.IndexFunc(status.Problems, isOmission)
	switch {
	case mine < 0:
	case theirs < 0:
		status.Problems = append(status.Problems, own.Problems[mine])
	default:
		status.Problems[theirs] = own.Problems[mine] // it includes the servers' entries, from their gossip tags
	}
	return status
}

// ownServerStatus also responds after a restart without a quorum, when this server has not applied its log and lacks tokens.
func ownServerStatus(ctx context.Context, a dispatch.Access, request *statusrpc.TakeSnapshot) (statusrpc.Status, error) {
	rights, s := a.Rights(), a.Agent().Raft.Load()
	if err := mayReadLocalStatus(a, rights); err != nil {
		if s == nil || s.LeaderAddr != "" && !a.AwaitsRestore() || !a.TokenUnknown() || a.HasState() && !s.IsReplaying() {
			return statusrpc.Status{}, err
		}
		rights = nil
	}
	if s.Leads() {
		refreshServerHealth(ctx, a)
	}
	return localStatus(ctx, a, rights, request)
}

// refreshServerHealth makes autopilot poll the servers, so that the status does not count one that has just exited. It does not wait
// for a silent server, because the status is needed most during a failure.
func refreshServerHealth(ctx context.Context, a dispatch.Access) {
	ctx, cancel := context.WithTimeout(ctx, statusGrace)
	defer cancel()
	_, _ = a.CheckServers(ctx, &wire.DCSpecificRequest{}) // the status actor reads the published result
}

// ownClientStatus does not wait for a token that only a server can resolve.
func ownClientStatus(ctx context.Context, a dispatch.Access, silent bool) (statusrpc.Status, error) {
	var rights acl.Rights
	resolved := make(chan acl.Rights, 1)
	go func() { resolved <- a.Rights() }()
	select {
	case rights = <-resolved:
		if err := mayReadLocalStatus(a, rights); err != nil && !silent && !errors.Is(err, endpoint.ErrTokenUnchecked) {
			return statusrpc.Status{}, err
		} else if err != nil {
			rights = nil
		}
	case <-time.After(statusGrace):
	}
	return localStatus(ctx, a, rights, &statusrpc.TakeSnapshot{ServersSilent: silent})
}

// mayReadLocalStatus also admits the recovery token while there is no leader, because other tokens may then be unknown.
func mayReadLocalStatus(a dispatch.Access, rights acl.Rights) error {
	if s := a.Agent().Raft.Load(); (s == nil || s.LeaderAddr == "") && rights.Allows(acl.AgentWrite(a.Agent().ACL.NodeName)) {
		return nil
	}
	return endpoint.May(rights, acl.OperatorRead)
}

type statusResult struct {
	status statusrpc.Status
	err    error
}

// serversStatus calls every server that may be the leader. It returns the best status or a denial, or nil if there is neither.
// silent is false if a server merely lacks the method.
func serversStatus(ctx context.Context, a dispatch.Access, addresses []string) (best *statusResult, silent bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline := time.AfterFunc(statusTimeout, cancel)
	defer deadline.Stop()
	servers, _ := a.Servers()
	silent = len(addresses) == len(servers)
	results := make(chan *statusResult, len(addresses))
	for _, address := range addresses {
		go func() {
			args, r := &statusrpc.Query{Datacenter: a.Agent().Datacenter, Direct: true}, new(statusResult)
			r.err = a.Call(ctx, address, statusMethod, args, &r.status)
			results <- r
		}()
	}
	for range addresses {
		switch r := <-results; {
		case r.err == nil && r.status.Leader == r.status.Source:
			return r, false
		case r.err == nil:
			if best == nil || best.err != nil || len(r.status.Servers) > 0 { // a server with an empty log knows no peer set
				best = r
			}
			if r.status.Leader == "" {
				deadline.Reset(statusGrace)
			}
		case best == nil && wire.IsDenied(r.err):
			best = r
		case wire.IsUnknownMethod(r.err):
			silent = false
		}
	}
	return best, silent && best == nil
}

// statusServers returns the addresses at which this agent may find the leader. It skips Consul's servers, which log unknown methods.
func statusServers(a dispatch.Access, s *messages.RaftStatus) (addresses []string) {
	servers, _ := a.Servers()
	if a.Agent().Client || s != nil && s.LeaderAddr == "" {
		for _, s := range servers {
			addresses = append(addresses, s.Addr.String())
		}
	} else if s != nil && !s.Leads() {
		addresses = []string{s.LeaderAddr}
	}
	return slices.DeleteFunc(addresses, func(address string) bool {
		return slices.ContainsFunc(servers, func(s messages.Server) bool { return s.Consul && s.Addr.String() == address })
	})
}

// localStatus returns what this agent knows. rights is nil if the caller's token cannot be checked.
func localStatus(ctx context.Context, a dispatch.Access, rights acl.Rights, request *statusrpc.TakeSnapshot) (statusrpc.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteStatusTimeout)
	defer cancel()
	snapshot, err := ask.Do(ctx, dispatch.Feature[Conditions](a).Actor, request)
	if err != nil {
		return statusrpc.Status{}, err
	}
	if rights == nil {
		return publicStatus(*snapshot), nil
	}
	status := condition.Group(snapshot, func(c statusrpc.NodeCondition) bool {
		if needs := condition.Lookup(c.Cause).Needs; needs != (acl.Right{}) && !rights.Allows(needs) {
			return false
		}
		// operator:read already shows the servers' names and health.
		server := slices.ContainsFunc(snapshot.Status.Servers, func(s statusrpc.Server) bool { return s.Name == c.Node })
		return (c.Node == "" || server || rights.Allows(acl.NodeRead(c.Node))) && (c.Service == "" || rights.Allows(acl.ServiceRead(c.Service)))
	}, func(node string) bool { return rights.Allows(acl.AgentRead(node)) })
	mesh, peering := rights.Allows(acl.MeshRead), rights.Allows(acl.PeeringRead)
	if catalog, ok := acl.CatalogScope(rights); ok && (catalog != 0 || !mesh || !peering) {
		status.Scope = fmt.Sprintf("%x-%t-%t", catalog, mesh, peering)
	}
	return status, nil
}

// publicStatus shows only why this agent's requests fail, as their errors do.
func publicStatus(s statusrpc.Snapshot) statusrpc.Status {
	s.Status = statusrpc.Status{Datacenter: s.Status.Datacenter, Source: s.Status.Source, TokenUnchecked: true}
	return condition.Group(&s, func(c statusrpc.NodeCondition) bool {
		public := c.Node == "" && condition.Lookup(c.Cause).Needs == acl.Right{}
		return public || c.Cause == condition.ServerFailed || c.Node == s.Status.Source && condition.PreventsReports(c.Cause)
	}, func(string) bool { return false })
}
