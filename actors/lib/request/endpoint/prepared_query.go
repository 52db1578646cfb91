package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrQueryNotFound is returned for a prepared query that does not exist. Clients match the
// text.
var ErrQueryNotFound = wire.ErrQueryNotFound

// PreparedQueryGet returns a prepared query by its ID.
var PreparedQueryGet = Read[wire.PreparedQuerySpecificRequest, wire.IndexedPreparedQueries]{"PreparedQuery.Get", AnyDC, preparedQueryGet}

func preparedQueryGet(env *Env, args *wire.PreparedQuerySpecificRequest, reply *wire.IndexedPreparedQueries) error {
	idx, q := env.View.PreparedQueryGet(env.Watch, args.QueryID)
	if q == nil {
		return ErrQueryNotFound
	}
	if name, named := q.ACLPrefix(); named && !canReadQuery(env.rights(), q) { // without a name, the ID is enough
		return env.may(acl.QueryRead(name))
	}
	reply.Index, reply.Queries = idx, redacted(env, wire.PreparedQueries{q})
	return nil
}

// PreparedQueryList lists the prepared queries.
var PreparedQueryList = Read[wire.DCSpecificRequest, wire.IndexedPreparedQueries]{"PreparedQuery.List", AnyDC, preparedQueryList}

func preparedQueryList(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedPreparedQueries) error {
	reply.Index, reply.Queries = env.View.PreparedQueries(env.Watch)
	if !env.allows(acl.ACLWrite) {
		// Queries without a name are left out without a notice, as in Consul.
		reply.Queries = slices.DeleteFunc(slices.Clone(reply.Queries), func(q *wire.PreparedQuery) bool {
			_, named := q.ACLPrefix()
			return !named
		})
	}
	reply.Queries = redacted(env, visible(env, &reply.QueryMeta, reply.Queries, canReadQuery))
	return nil
}

// PreparedQueryExplain returns the query that would be executed for an ID or a name.
var PreparedQueryExplain = Read[wire.PreparedQueryExecuteRequest, wire.PreparedQueryExplainResponse]{"PreparedQuery.Explain", AnyDC, preparedQueryExplain}

func preparedQueryExplain(env *Env, args *wire.PreparedQueryExecuteRequest, reply *wire.PreparedQueryExplainResponse) error {
	q, err := resolveQuery(env, args)
	if err != nil {
		return err
	}
	if name, _ := q.ACLPrefix(); !canReadQuery(env.rights(), q) {
		return env.may(acl.QueryRead(name))
	}
	reply.Query = *redacted(env, wire.PreparedQueries{q})[0]
	return nil
}

// resolveQuery returns the query with an ID or a name. If the name matches a template, it
// returns the template filled in.
func resolveQuery(env *Env, args *wire.PreparedQueryExecuteRequest) (*wire.PreparedQuery, error) {
	q, err := env.View.PreparedQueryResolve(args.QueryIDOrName, args.Agent.Segment)
	if err == nil && q == nil {
		err = ErrQueryNotFound
	}
	return q, err
}

// canReadQuery reports whether the caller may read a query. A query without a name needs
// acl:write.
func canReadQuery(a acl.Rights, q *wire.PreparedQuery) bool {
	name, named := q.ACLPrefix()
	return a.Allows(acl.ACLWrite) || named && a.Allows(acl.QueryRead(name))
}

// redacted returns the queries, with their tokens hidden unless the caller may see them.
func redacted(env *Env, queries wire.PreparedQueries) wire.PreparedQueries {
	if env.allows(acl.ACLWrite) {
		return queries
	}
	shown := make(wire.PreparedQueries, len(queries))
	for i, q := range queries {
		shown[i] = q
		if q.Token != "" {
			hidden := *q
			hidden.Token = wire.RedactedToken
			shown[i] = &hidden
		}
	}
	return shown
}

// PreparedQueryApply creates, updates or deletes a prepared query. The reply is its ID.
var PreparedQueryApply = Write[wire.PreparedQueryRequest, string]{
	"PreparedQuery.Apply", AnyDC, wire.PreparedQueryRequestType, preparePreparedQuery, resultPreparedQuery,
}

// resultPreparedQuery does not change the reply: Prepare has filled it in.
func resultPreparedQuery(_ *Env, result any, _ *string) error {
	if err, ok := result.(error); ok {
		return fmt.Errorf("raft apply failed: %w", err)
	}
	return nil
}

func preparePreparedQuery(env *Env, args *wire.PreparedQueryRequest, reply *string) (bool, error) {
	q := args.Query
	if q == nil {
		return false, errors.New("Must provide a query")
	}
	if args.Op == wire.PreparedQueryCreate {
		if q.ID != "" {
			return false, errors.New("ID must be empty when creating a new prepared query")
		}
		id, err := unusedQueryID(env)
		if err != nil {
			return false, err
		}
		q.ID = id
	}
	*reply = q.ID
	if err := mayWriteQuery(env, q); err != nil {
		return false, err
	}
	if args.Op != wire.PreparedQueryCreate {
		_, existing := env.View.PreparedQueryGet(nil, q.ID)
		if existing == nil {
			return false, fmt.Errorf("Cannot modify non-existent prepared query: '%s'", q.ID)
		}
		if err := mayWriteQuery(env, existing); err != nil {
			return false, err
		}
	}
	switch args.Op {
	case wire.PreparedQueryCreate, wire.PreparedQueryUpdate:
		if err := checkQuery(q); err != nil {
			return false, fmt.Errorf("Invalid prepared query: %w", err)
		}
	case wire.PreparedQueryDelete:
	default:
		return false, fmt.Errorf("Unknown prepared query operation: %s", args.Op)
	}
	return true, nil
}

func mayWriteQuery(env *Env, q *wire.PreparedQuery) error {
	name, named := q.ACLPrefix()
	if !named {
		return nil
	}
	return env.may(acl.QueryWrite(name))
}

func unusedQueryID(env *Env) (string, error) {
	for {
		id, err := env.newID()
		if err != nil {
			return "", fmt.Errorf("UUID generation for prepared query failed: %w", err)
		}
		if _, taken := env.View.PreparedQueryGet(nil, id); taken == nil {
			return id, nil
		}
	}
}

// checkQuery checks a query, except for its name, session and template, which the state
// checks.
func checkQuery(q *wire.PreparedQuery) error {
	s := &q.Service
	switch {
	case q.Name == "" && q.Template.Type == "" && q.Session == "":
		return errors.New("Must be bound to a session")
	case q.Token == wire.RedactedToken:
		return fmt.Errorf("Bad Token '%s', it looks like a query definition with a redacted token was submitted", q.Token)
	case s.Service == "":
		return errors.New("Must provide a Service name to query")
	case s.Failover.NearestN < 0:
		return fmt.Errorf("Bad NearestN '%d', must be >= 0", s.Failover.NearestN)
	case (s.Failover.NearestN != 0 || len(s.Failover.Datacenters) != 0) && len(s.Failover.Targets) != 0:
		return errors.New("Targets cannot be populated with NearestN or Datacenters")
	case s.Limit < 0:
		return fmt.Errorf("Bad Limit '%d', must be >= 0", s.Limit)
	case s.Failover.SkipLocalDatacenter && s.Failover.NearestN == 0 && len(s.Failover.AsTargets()) == 0:
		return errors.New("SkipLocalDatacenter needs NearestN, Datacenters or Targets: without them, the query returns no results")
	}
	if q.IsTemplate() {
		if err := state.CheckFailoverTexts(&s.Failover); err != nil {
			return err
		}
	}
	if err := wire.ValidateNodeMeta(s.NodeMeta, true); err != nil {
		return err
	}
	if err := checkQuerySize(q); err != nil {
		return err
	}
	if s.SamenessGroup != "" {
		return errors.New("sameness-groups are an enterprise-only feature")
	}
	return checkQueryDNS(&q.DNS)
}

// MaxQueryItems is how many items each list of a prepared query may have. An execution compares each
// of them with every instance.
const MaxQueryItems = 256

func checkQuerySize(q *wire.PreparedQuery) error {
	s := &q.Service
	targetTags := 0
	for _, t := range s.Failover.Targets {
		targetTags += len(t.Tags)
	}
	for _, list := range []struct {
		name  string
		items int
	}{
		{"Service.Failover.Targets.Tags", targetTags},
		{"Service.Tags", len(s.Tags)}, {"Service.IgnoreCheckIDs", len(s.IgnoreCheckIDs)}, {"Service.ServiceMeta", len(s.ServiceMeta)},
		{"Service.Failover.Datacenters", len(s.Failover.Datacenters)}, {"Service.Failover.Targets", len(s.Failover.Targets)},
	} {
		if list.items > MaxQueryItems {
			return fmt.Errorf("%s has %d items, the limit is %d", list.name, list.items, MaxQueryItems)
		}
	}
	if err := wire.ValidatePatterns(q.Template.Regexp); err != nil {
		return fmt.Errorf("Bad Regexp: %w", err)
	}
	return nil
}

func checkQueryDNS(dns *wire.QueryDNSOptions) error {
	if dns.TTL == "" {
		return nil
	}
	ttl, err := time.ParseDuration(dns.TTL)
	switch {
	case err != nil:
		return fmt.Errorf("Bad DNS TTL '%s': %w", dns.TTL, err)
	case ttl < 0:
		return fmt.Errorf("DNS TTL '%d', must be >=0", ttl)
	default:
		return nil
	}
}
