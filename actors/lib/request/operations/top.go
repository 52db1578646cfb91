package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	topMethod = "Operator.Top"

	// The stored data is read in a second call, so that a slow scan cannot hide a server's requests.
	topRequestsTimeout = 2 * time.Second
	topStorageTimeout  = 10 * time.Second
	// topRemoteTimeout is divided among the servers of another datacenter, so that a hung one is skipped.
	topRemoteTimeout = 45 * time.Second

	// topRowsPerAgent exceeds toprpc.MaxRows, because a client's load may be spread over the servers.
	topRowsPerAgent = 100
)

var (
	errTopUnsupported = errors.New("it runs HashiCorp Consul; upgrade it")
	errTopFailed      = errors.New("it is marked as failed in the LAN pool")
)

// operatorTop serves other agents. Top is the entry point for clients.
var operatorTop = &dispatch.Operation[toprpc.Request, toprpc.Top]{
	Method: topMethod, Traits: endpoint.AnyServer, Needs: dispatch.Needs[toprpc.Request](acl.OperatorRead),
	Run: func(ctx context.Context, a dispatch.Access, args *toprpc.Request, reply *toprpc.Top) error {
		if args.Part == toprpc.WholeDatacenter {
			return gatherTop(ctx, a, reply)
		}
		return localTop(ctx, a, args.Part, reply)
	},
}

// Top returns a datacenter's heaviest clients and largest data. In its own datacenter, a client agent calls each server directly, so
// the result does not depend on any one of them.
func Top(ctx context.Context, a dispatch.Access, datacenter string, reply *toprpc.Top) error {
	args := new(toprpc.Request)
	if args.Datacenter = a.OtherDatacenter(datacenter); args.Datacenter == "" {
		if err := a.May(operatorTop.Needs(args)); err != nil {
			return err
		}
		return gatherTop(ctx, a, reply)
	}
	ctx, cancel := context.WithTimeout(ctx, topRemoteTimeout)
	defer cancel()
	return dispatch.Do(ctx, a, operatorTop, args, reply)
}

// localTop returns one part of this agent's figures.
func localTop(ctx context.Context, a dispatch.Access, part toprpc.Part, reply *toprpc.Top) error {
	view, rights := a.Agent().View(), a.Rights()
	if part == toprpc.ServerStorage {
		return a.Share().Run(ctx, func() { reply.Storage = quota.Report(view, a.Agent().Quotas(), rights) })
	}
	top := a.Agent().Meter.Top()
	reply.WindowSeconds = int64(top.Window/time.Second) + 1
	reply.Tokens, reply.Addresses, reply.Routes = loadRows(top.Tokens), loadRows(top.Addresses), loadRows(top.Routes)
	reply.Agents = []toprpc.ReportingAgent{{Leader: !a.Agent().Client && a.Agent().Raft.Load().Leads()}}
	if rights.Allows(acl.ACLRead) {
		for i, row := range reply.Tokens {
			if token := view.ACLTokenByAccessor(nil, row.Name); token != nil {
				reply.Tokens[i].Description = fmt.Sprintf("%.200s", cmp.Or(token.Label(), identities(token)))
			}
		}
	}
	return nil
}

// identities names a token's service and node identities.
func identities(t *wire.ACLToken) string {
	var names []string
	for _, id := range t.ServiceIdentities {
		names = append(names, "service "+id.ServiceName)
	}
	for _, id := range t.NodeIdentities {
		names = append(names, "node "+id.NodeName)
	}
	return strings.Join(names, ", ")
}

func loadRows(all []fair.Usage) (rows []toprpc.RequestLoad) {
	for _, u := range all[:min(len(all), topRowsPerAgent)] {
		rows = append(rows, toprpc.RequestLoad{Name: u.Name, Requests: u.Requests, Rejected: u.Rejected, Bytes: u.Bytes, Cost: u.Cost})
	}
	return rows
}

// topSource is an agent that contributes figures, and its response.
type topSource struct {
	messages.Server
	local bool
	top   toprpc.Top
	err   error
}

// topSources returns this agent and the datacenter's servers, sorted by name.
func topSources(a dispatch.Access) []*topSource {
	self := &topSource{local: true}
	if a.Agent().LAN != nil {
		self.Name = cmp.Or(a.Agent().LAN.Load(), new(messages.PoolView)).Local
	}
	byName := map[string]*topSource{}
	working, failed := a.Servers()
	for _, s := range failed {
		byName[s.Name] = &topSource{Server: s, err: errTopFailed}
	}
	for _, s := range working {
		byName[s.Name] = &topSource{Server: s}
	}
	byName[self.Name] = self
	return slices.SortedFunc(maps.Values(byName), func(a, b *topSource) int { return cmp.Compare(a.Name, b.Name) })
}

func fetchTop(ctx context.Context, a dispatch.Access, s *topSource, part toprpc.Part, timeout time.Duration) (toprpc.Top, error) {
	var top toprpc.Top
	switch {
	case s.local:
		err := localTop(ctx, a, part, &top)
		return top, err
	case s.err != nil:
		return top, s.err
	case s.Consul:
		return top, errTopUnsupported
	}
	args := &toprpc.Request{Part: part}
	args.Datacenter = a.Agent().Datacenter
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := a.Call(ctx, s.Addr.String(), topMethod, args, &top)
	switch {
	case err == nil:
		return top, nil
	case ctx.Err() != nil:
		err = fmt.Errorf("no response within %v", timeout)
	case wire.IsUnknownMethod(err):
		err = errTopUnsupported
	}
	return toprpc.Top{}, err
}

// gatherTop merges the figures of this agent and all servers. It fails unless a server responds, because a client agent may not
// enforce ACLs itself.
func gatherTop(ctx context.Context, a dispatch.Access, reply *toprpc.Top) error {
	sources := topSources(a)
	var calls sync.WaitGroup
	for _, s := range sources {
		calls.Go(func() { s.top, s.err = fetchTop(ctx, a, s, toprpc.ServerRequests, topRequestsTimeout) })
	}
	calls.Wait()
	var store *topSource
	var missing []string
	for _, s := range sources {
		agent := toprpc.ReportingAgent{Name: s.Name, Client: s.local && a.Agent().Client, Leader: len(s.top.Agents) > 0 && s.top.Agents[0].Leader}
		if s.err != nil {
			agent.Error = s.err.Error()
			missing = append(missing, fmt.Sprintf("%s (%s): %v", s.Name, s.Addr, s.err))
		} else if agent.Leader || store == nil && !agent.Client {
			store = s
		}
		reply.Agents, reply.WindowSeconds = append(reply.Agents, agent), max(reply.WindowSeconds, s.top.WindowSeconds)
		reply.Tokens = append(reply.Tokens, s.top.Tokens...)
		reply.Addresses = append(reply.Addresses, s.top.Addresses...)
		reply.Routes = append(reply.Routes, s.top.Routes...)
	}
	if store == nil {
		if len(missing) == 0 {
			return a.NoServers()
		}
		return fmt.Errorf("no server reported its usage: %s", strings.Join(missing, "; "))
	}
	reply.Tokens, reply.Addresses, reply.Routes = heaviest(reply.Tokens), heaviest(reply.Addresses), heaviest(reply.Routes)
	stored, err := fetchTop(ctx, a, store, toprpc.ServerStorage, topStorageTimeout)
	if err != nil {
		reply.StorageError = fmt.Sprintf("%s: %v", store.Name, err)
	} else if reply.Storage = stored.Storage; reply.Storage != nil {
		reply.Storage.Server = store.Name
	}
	return nil
}

// heaviest adds up the rows with the same name, and returns the most expensive.
func heaviest(rows []toprpc.RequestLoad) []toprpc.RequestLoad {
	sums := map[string]toprpc.RequestLoad{}
	for _, r := range rows {
		s := sums[r.Name]
		sums[r.Name] = toprpc.RequestLoad{
			Name: r.Name, Description: cmp.Or(s.Description, r.Description),
			Requests: s.Requests + r.Requests, Rejected: s.Rejected + r.Rejected, Bytes: s.Bytes + r.Bytes, Cost: s.Cost + r.Cost,
		}
	}
	rows = slices.SortedFunc(maps.Values(sums), func(a, b toprpc.RequestLoad) int {
		return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(a.Name, b.Name))
	})
	return rows[:min(len(rows), toprpc.MaxRows)]
}
