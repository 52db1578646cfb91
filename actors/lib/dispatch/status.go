package dispatch

import (
	"context"
	"slices"
	"strings"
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
	method: statusMethod, anywhere: true, needs: needs[statusrpc.Query](acl.OperatorRead),
	run: func(ctx context.Context, a Access, args *statusrpc.Query, reply *statusrpc.Status) (err error) {
		if args.Direct {
			*reply, err = a.localStatus(ctx, a.Rights())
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
	if r := a.serversStatus(ctx); r != nil {
		return r.status, r.err
	}
	if !a.cfg.Client {
		rights := a.Rights()
		if err := a.mayReadLocalStatus(rights); err != nil {
			return statusrpc.Status{}, err
		}
		return a.localStatus(ctx, rights)
	}
	resolved := make(chan acl.Rights, 1)
	go func() { resolved <- a.Rights() }()
	select {
	case rights := <-resolved:
		if a.mayReadLocalStatus(rights) == nil {
			return a.localStatus(ctx, rights)
		}
	case <-time.After(statusGrace):
	}
	return a.publicStatus(ctx)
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
func (a Access) serversStatus(ctx context.Context) (best *statusResult) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline := time.AfterFunc(statusTimeout, cancel)
	defer deadline.Stop()
	secret, _ := a.caller.Secret()
	addresses := a.statusServers()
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
			return r
		case r.err == nil:
			if best = r; r.status.Leader == "" {
				deadline.Reset(statusGrace)
			}
		case best == nil && isDenial(r.err):
			best = r
		}
	}
	return best
}

func isDenial(err error) bool {
	return strings.Contains(err.Error(), wire.ErrPermissionDenied.Error()) || strings.Contains(err.Error(), wire.ErrACLNotFound.Error())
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

func (inv *Invoker) statusSnapshot(ctx context.Context) (*statusrpc.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteStatusTimeout)
	defer cancel()
	return ask.Do(ctx, inv.cfg.StatusActor, &statusrpc.TakeSnapshot{})
}

// localStatus needs no node:read for servers, because operator:read already shows their names and health.
func (inv *Invoker) localStatus(ctx context.Context, rights acl.Rights) (statusrpc.Status, error) {
	snapshot, err := inv.statusSnapshot(ctx)
	if err != nil {
		return statusrpc.Status{}, err
	}
	return condition.Group(snapshot, func(c statusrpc.NodeCondition) bool {
		server := slices.ContainsFunc(snapshot.Status.Servers, func(s statusrpc.Server) bool { return s.Name == c.Node })
		return (c.Node == "" || server || rights.Allows(acl.NodeRead(c.Node))) && (c.Service == "" || rights.Allows(acl.ServiceRead(c.Service)))
	}), nil
}

// publicStatus is for a client agent that cannot check the caller's token. It shows only why no server can be called, as the error of
// any other request does.
func (inv *Invoker) publicStatus(ctx context.Context) (statusrpc.Status, error) {
	snapshot, err := inv.statusSnapshot(ctx)
	if err != nil {
		return statusrpc.Status{}, err
	}
	self := snapshot.Status.Source
	public := &statusrpc.Snapshot{Status: statusrpc.Status{Datacenter: inv.cfg.Datacenter, Source: self}, Conditions: snapshot.Conditions}
	return condition.Group(public, func(c statusrpc.NodeCondition) bool {
		return c.Node == "" || c.Node == self && condition.PreventsReports(c.Cause)
	}), nil
}
