package endpoint

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// nearAgent can be named instead of a node by which a prepared query is sorted. It stands for
// the agent that received the request. nearIP is another such name.
const nearAgent = "_agent"

// Execution is the result of a prepared query in this datacenter. It includes the query,
// which a failover sends to other datacenters.
type Execution struct {
	Query *wire.PreparedQuery
	wire.PreparedQueryExecuteResponse
}

// PreparedQueryExecute executes a prepared query in this datacenter. It is not in Methods,
// because the failover to other datacenters needs more than the state:
// actors/lib/request/dispatch adds it.
var PreparedQueryExecute = Read[wire.PreparedQueryExecuteRequest, Execution]{"PreparedQuery.Execute", AnyDC, preparedQueryExecute}

func preparedQueryExecute(env *Env, args *wire.PreparedQueryExecuteRequest, reply *Execution) error {
	q, err := resolveQuery(env, args)
	if err != nil {
		return err
	}
	reply.Query = q
	findInstances(env, q, args.Connect, &reply.PreparedQueryExecuteResponse)
	sortInstances(env, q, args, reply.Nodes)
	reply.Nodes = limited(reply.Nodes, q.Service.MaxInstances(args.Limit))
	return nil
}

// PreparedQueryExecuteRemote executes a query that another datacenter has sent. It does not
// sort the instances by distance: the client is far from all of them.
var PreparedQueryExecuteRemote = Read[wire.PreparedQueryExecuteRemoteRequest, wire.PreparedQueryExecuteResponse]{
	"PreparedQuery.ExecuteRemote", AnyDC, preparedQueryExecuteRemote,
}

func preparedQueryExecuteRemote(env *Env, args *wire.PreparedQueryExecuteRemoteRequest, reply *wire.PreparedQueryExecuteResponse) error {
	findInstances(env, &args.Query, args.Connect, reply)
	reply.Nodes = limited(reply.Nodes, args.Query.Service.MaxInstances(args.Limit))
	return nil
}

func limited(nodes wire.CheckServiceNodes, limit int) wire.CheckServiceNodes {
	if limit > 0 && len(nodes) > limit {
		return nodes[:limit]
	}
	return nodes
}

// findInstances fills in the instances that a query selects, in random order.
func findInstances(env *Env, q *wire.PreparedQuery, connect bool, reply *wire.PreparedQueryExecuteResponse) {
	if q.Token != "" && env.RightsOf != nil {
		env.Rights = env.RightsOf(q.Token)
	}
	s := &q.Service
	reply.Service, reply.DNS, reply.Datacenter = s.Service, q.DNS, env.Datacenter
	reply.OnlyPassing, reply.IgnoresSerfHealth = s.OnlyPassing, slices.Contains(s.IgnoreCheckIDs, wire.SerfCheckID)
	reply.IgnoresOtherChecks = slices.ContainsFunc(s.IgnoreCheckIDs, func(id string) bool { return id != wire.SerfCheckID })
	if s.Peer != "" {
		reply.PeerName, reply.Datacenter = s.Peer, ""
		defer env.usePeer(s.Peer, &reply.QueryMeta)()
	}
	var found wire.CheckServiceNodes
	if s.Connect || connect {
		_, found = env.catalog().CheckConnectServiceNodes(env.Watch, s.Service)
	} else {
		_, found = env.catalog().CheckServiceTagNodes(env.Watch, s.Service, nil)
	}
	tags := newTagFilter(s.Tags)
	reply.Nodes = selected(env, &reply.QueryMeta, found, canReadInstance, func(n wire.CheckServiceNode) bool {
		return healthyFor(s, n.Checks) &&
			wire.SatisfiesMeta(n.Node.Meta, s.NodeMeta) &&
			wire.SatisfiesMeta(n.Service.Meta, s.ServiceMeta) &&
			tags.match(n.Service.Tags)
	})
	if env.Shuffle != nil {
		env.Shuffle(len(reply.Nodes), func(i, j int) { reply.Nodes[i], reply.Nodes[j] = reply.Nodes[j], reply.Nodes[i] })
	}
}

// healthyFor reports whether an instance with these checks is healthy enough for a query.
func healthyFor(s *wire.ServiceQuery, checks wire.HealthChecks) bool {
	for _, c := range checks {
		if slices.Contains(s.IgnoreCheckIDs, c.CheckID) {
			continue
		}
		if c.IsCritical() || s.OnlyPassing && c.Status != wire.HealthPassing {
			return false
		}
	}
	return true
}

// tagFilter selects instances that have all required tags and none of the excluded ones.
type tagFilter struct{ required, excluded []string }

// newTagFilter returns the filter for the tags of a query. A tag is excluded by a "!" before
// it.
func newTagFilter(tags []string) (f tagFilter) {
	for _, tag := range tags {
		if excluded, ok := strings.CutPrefix(tag, "!"); ok {
			f.excluded = append(f.excluded, excluded)
		} else {
			f.required = append(f.required, tag)
		}
	}
	return f
}

func (f tagFilter) match(tags []string) bool {
	has := func(want string) bool {
		return slices.ContainsFunc(tags, func(tag string) bool { return strings.EqualFold(tag, want) })
	}
	return !slices.ContainsFunc(f.excluded, has) && !slices.ContainsFunc(f.required, func(tag string) bool { return !has(tag) })
}

// nearDepth is how many instances sortInstances searches for the one to put first.
const nearDepth = 10

// sortInstances sorts by the distance from the source that the request names or, without one,
// from the node that the query names. The instance on that very node comes first.
func sortInstances(env *Env, q *wire.PreparedQuery, args *wire.PreparedQueryExecuteRequest, nodes wire.CheckServiceNodes) {
	from := args.Source
	if from.Datacenter == "" {
		from.Datacenter = args.Agent.Datacenter
	}
	if from.Node == "" {
		from.Node = q.Service.Near
	}
	switch from.Node {
	case nearAgent:
		from.Node = args.Agent.Node
	case nearIP:
		from.Node = sourceNode(env, &from)
	}
	sortNear(env, env.Datacenter, &from, nodes, func(n wire.CheckServiceNode) string { return n.Node.Node })
	if from.Node == "" || from.Datacenter != env.Datacenter {
		return
	}
	at := slices.IndexFunc(nodes, func(n wire.CheckServiceNode) bool { return identity.Equal(n.Node.Node, from.Node) })
	if at > 0 && at < nearDepth {
		nodes[0], nodes[at] = nodes[at], nodes[0]
	}
}
