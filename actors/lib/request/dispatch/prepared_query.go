package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The operations that execute prepared queries. They do not block.
var (
	// PreparedQueryExecute executes a prepared query. If this datacenter has no instance, it
	// fails over to the datacenters that the query allows.
	PreparedQueryExecute = &Operation[wire.PreparedQueryExecuteRequest, wire.PreparedQueryExecuteResponse]{
		Method: "PreparedQuery.Execute", Run: executeQuery, Traits: endpoint.Cached,
	}
	// PreparedQueryExecuteRemote executes a query that another datacenter has sent.
	PreparedQueryExecuteRemote = &Operation[wire.PreparedQueryExecuteRemoteRequest, wire.PreparedQueryExecuteResponse]{
		Method: "PreparedQuery.ExecuteRemote",
		Run: func(ctx context.Context, a Access, args *wire.PreparedQueryExecuteRemoteRequest, reply *wire.PreparedQueryExecuteResponse) error {
			args.MinQueryIndex = 0
			return a.Evaluate(ctx, &endpoint.PreparedQueryExecuteRemote, args, reply)
		},
	}
	// PreparedQueryExplain returns the query that would be executed.
	PreparedQueryExplain = &Operation[wire.PreparedQueryExecuteRequest, wire.PreparedQueryExplainResponse]{
		Method: "PreparedQuery.Explain",
		Run: func(ctx context.Context, a Access, args *wire.PreparedQueryExecuteRequest, reply *wire.PreparedQueryExplainResponse) error {
			args.MinQueryIndex = 0
			return a.Evaluate(ctx, &endpoint.PreparedQueryExplain, args, reply)
		},
	}
)

func executeQuery(ctx context.Context, a Access, args *wire.PreparedQueryExecuteRequest, reply *wire.PreparedQueryExecuteResponse) error {
	args.MinQueryIndex = 0
	var here endpoint.Execution
	if err := a.Evaluate(ctx, &endpoint.PreparedQueryExecute, args, &here); err != nil {
		return err
	}
	*reply = here.PreparedQueryExecuteResponse
	if here.Query.Service.Failover.SkipLocalDatacenter {
		reply.Nodes = nil
	}
	if len(reply.Nodes) == 0 {
		a.failOver(ctx, here.Query, args, reply)
	}
	return nil
}

// failoverPatience is how long each target has to answer. A target that is down must not delay
// the others, and a connection takes three times as long to notice that it is.
const failoverPatience = 5 * time.Second

var errNoFailoverAnswer = fmt.Errorf("no response within %s", failoverPatience)

// failOver asks one target after the other until one has an instance. The reply is that of
// the last target that answered, with the number of targets that were asked, and the reason of each that did not answer.
func (a Access) failOver(ctx context.Context, q *wire.PreparedQuery, args *wire.PreparedQueryExecuteRequest, reply *wire.PreparedQueryExecuteResponse) {
	asked, known := 0, a.Datacenters()
	var unanswered []wire.UnansweredTarget
	for _, target := range failoverTargets(&q.Service.Failover, known) {
		if target.Peer == "" && !slices.Contains(known, target.Datacenter) { // it does not count, as in Consul
			unanswered = append(unanswered, wire.UnansweredTarget{Datacenter: target.Datacenter, Error: ErrNoPath.Error()})
			continue
		}
		asked++
		remote := &wire.PreparedQueryExecuteRemoteRequest{
			Datacenter: target.Datacenter, Query: *q, Limit: q.Service.MaxInstances(args.Limit), Connect: args.Connect, QueryOptions: args.QueryOptions,
		}
		if target.IsOther() {
			remote.Query.Service.Service, remote.Query.Service.Tags = cmp.Or(target.Service, q.Service.Service), target.Tags
		}
		if remote.Query.Service.Peer = target.Peer; target.Peer != "" {
			remote.Datacenter = a.cfg.Datacenter
		}
		var there wire.PreparedQueryExecuteResponse
		ctx, cancel := context.WithTimeoutCause(ctx, failoverPatience, errNoFailoverAnswer)
		err := Do(ctx, a, PreparedQueryExecuteRemote, remote, &there)
		cancel()
		if err != nil {
			unanswered = append(unanswered, wire.UnansweredTarget{Datacenter: target.Datacenter, Peer: target.Peer, Error: err.Error()})
			continue // the next target may answer
		}
		if *reply = there; len(reply.Nodes) > 0 {
			break
		}
	}
	reply.Failovers, reply.Unanswered = asked, unanswered
}

// failoverTargets returns the targets in order: the nearest datacenters, then the
// datacenters and peers that the query names. A datacenter that is both comes once. That of this agent,
// which was asked already, is left out, unless it was skipped or the target is another service.
// known lists the datacenter of this agent first, then the nearest.
func failoverTargets(f *wire.QueryFailoverOptions, known []string) (targets []wire.QueryFailoverTarget) {
	others := known[1:]
	nearest := others[:min(max(f.NearestN, 0), len(others))]
	for _, dc := range nearest {
		targets = append(targets, wire.QueryFailoverTarget{Datacenter: dc})
	}
	for _, target := range f.AsTargets() {
		target.Datacenter = strings.ToLower(target.Datacenter)
		if target.Datacenter == "" && target.IsOther() {
			target.Datacenter = known[0]
		}
		isNew := !slices.Contains(nearest, target.Datacenter)
		if target.Datacenter == known[0] {
			isNew = f.SkipLocalDatacenter || target.IsOther()
		}
		if target.Peer != "" || isNew && target.Datacenter != "" {
			targets = append(targets, target)
		}
	}
	return targets
}
