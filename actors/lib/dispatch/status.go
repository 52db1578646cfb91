package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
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

// operatorStatus serves other agents. Access.Status is the entry point for clients.
var operatorStatus = &Operation[statusrpc.Query, statusrpc.Status]{
	method: statusMethod, anywhere: true,
	run: func(ctx context.Context, a Access, args *statusrpc.Query, reply *statusrpc.Status) (err error) {
		if args.Direct {
			*reply, err = a.ownServerStatus(ctx)
		} else {
			*reply, err = a.bestStatus(ctx)
		}
		return err
	},
}

// Status returns a datacenter's problems. It never waits for an election.
func (a Access) Status(ctx context.Context, datacenter string) (status statusrpc.Status, err error) {
	args := &statusrpc.Query{Datacenter: a.otherDatacenter(datacenter)}
	if args.Datacenter == "" {
		return a.bestStatus(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, remoteStatusTimeout)
	defer cancel()
	err = Do(ctx, a, operatorStatus, args, &status)
	return status, err
}

// bestStatus returns the leader's status, or else another server's, or else this agent's.
func (a Access) bestStatus(ctx context.Context) (statusrpc.Status, error) {
	best, silent := a.serversStatus(ctx)
	switch {
	case best != nil:
		return best.status, best.err
	case a.cfg.Client:
		return a.ownClientStatus(ctx, silent)
	default:
		return a.ownServerStatus(ctx)
	}
}

// ownServerStatus also responds after a restart without a quorum, when this server has not applied its log and lacks tokens.
func (a Access) ownServerStatus(ctx context.Context) (statusrpc.Status, error) {
	rights, s := a.Rights(), a.cfg.Status.Load()
	if err := a.mayReadLocalStatus(rights); err != nil {
		if s == nil || s.LeaderAddr != "" && !a.AwaitsRestore() || !a.TokenUnknown() || a.hasState() && !s.IsReplaying() {
			return statusrpc.Status{}, err
		}
		rights = nil
	}
	return a.localStatus(ctx, rights, &statusrpc.TakeSnapshot{})
}

// ownClientStatus does not wait for a token that only a server can resolve.
func (a Access) ownClientStatus(ctx context.Context, silent bool) (statusrpc.Status, error) {
	var rights acl.Rights
	resolved := make(chan acl.Rights, 1)
	go func() { resolved <- a.Rights() }()
	select {
	case rights = <-resolved:
		if err := a.mayReadLocalStatus(rights); err != nil && !silent {
			return statusrpc.Status{}, err
		} else if err != nil {
			rights = nil
		}
	case <-time.After(statusGrace):
	}
	return a.localStatus(ctx, rights, &statusrpc.TakeSnapshot{ServersSilent: silent})
}

// mayReadLocalStatus also admits the recovery token while there is no leader, because other tokens may then be unknown.
func (a Access) mayReadLocalStatus(rights acl.Rights) error {
	if s := a.cfg.Status.Load(); (s == nil || s.LeaderAddr == "") && rights.Allows(acl.AgentWrite(a.cfg.ACL.NodeName)) {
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
func (a Access) serversStatus(ctx context.Context) (best *statusResult, silent bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline := time.AfterFunc(statusTimeout, cancel)
	defer deadline.Stop()
	secret, _ := a.caller.Secret()
	addresses := a.statusServers()
	silent = len(addresses) == len(a.servers(a.cfg.Datacenter))
	results := make(chan *statusResult, len(addresses))
	for _, address := range addresses {
		go func() {
			args, r := &statusrpc.Query{Datacenter: a.cfg.Datacenter, Direct: true}, new(statusResult)
			args.SetTokenSecret(secret)
			r.err = a.call(ctx, args.Datacenter, address, statusMethod, args, &r.status)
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
func (inv *Invoker) statusServers() (addresses []string) {
	servers := inv.servers(inv.cfg.Datacenter)
	if inv.cfg.Client {
		for _, s := range servers {
			addresses = append(addresses, s.Addr.String())
		}
	} else if s := inv.cfg.Status.Load(); s != nil && !s.Leads() && s.LeaderAddr != "" {
		addresses = []string{s.LeaderAddr}
	}
	return slices.DeleteFunc(addresses, func(address string) bool {
		return slices.ContainsFunc(servers, func(s messages.Server) bool { return s.Consul && s.Addr.String() == address })
	})
}

// localStatus returns what this agent knows. rights is nil if the caller's token cannot be checked.
func (inv *Invoker) localStatus(ctx context.Context, rights acl.Rights, request *statusrpc.TakeSnapshot) (statusrpc.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteStatusTimeout)
	defer cancel()
	snapshot, err := ask.Do(ctx, inv.cfg.StatusActor, request)
	if err != nil {
		return statusrpc.Status{}, err
	}
	if rights == nil {
		return publicStatus(*snapshot), nil
	}
	return condition.Group(snapshot, func(c statusrpc.NodeCondition) bool {
		// operator:read already shows the servers' names and health.
		server := slices.ContainsFunc(snapshot.Status.Servers, func(s statusrpc.Server) bool { return s.Name == c.Node })
		return (c.Node == "" || server || rights.Allows(acl.NodeRead(c.Node))) && (c.Service == "" || rights.Allows(acl.ServiceRead(c.Service)))
	}), nil
}

// publicStatus shows only why this agent's requests fail, as their errors do.
func publicStatus(s statusrpc.Snapshot) statusrpc.Status {
	s.Status = statusrpc.Status{Datacenter: s.Status.Datacenter, Source: s.Status.Source, TokenUnchecked: true}
	return condition.Group(&s, func(c statusrpc.NodeCondition) bool {
		return c.Node == "" || c.Cause == condition.ServerFailed || c.Node == s.Status.Source && condition.PreventsReports(c.Cause)
	})
}
