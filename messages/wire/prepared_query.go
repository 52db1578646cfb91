package wire

import (
	"maps"
	"slices"
)

// QueryTemplateNamePrefixMatch is the only type of templates: such a template answers
// for every name that begins with its own.
const QueryTemplateNamePrefixMatch = "name_prefix_match"

// RedactedToken replaces a token that the caller may not see.
const RedactedToken = "<hidden>"

// PreparedQuery is a stored query for instances of a service. Clients execute it by
// its ID or name.
type PreparedQuery struct {
	ID      string // a UUID, chosen by the leader
	Name    string // unique, ignoring case; empty: no name
	Session string // the query is deleted with this session; empty: it stays
	Token   string `secret:"text"` // used to execute the query, instead of the caller's; must not be logged

	Template QueryTemplateOptions
	Service  ServiceQuery
	DNS      QueryDNSOptions

	RaftIndex
}

// PreparedQueries is a list of prepared queries.
type PreparedQueries []*PreparedQuery

// QueryTemplateOptions make a query a template, unless Type is empty.
type QueryTemplateOptions struct {
	Type            string
	Regexp          string // its groups are available as ${match(N)}; empty: no groups
	RemoveEmptyTags bool   // remove tags that are empty after the template is filled in
}

// ServiceQuery selects instances of a service.
type ServiceQuery struct {
	Service        string
	SamenessGroup  string // a feature of Consul Enterprise
	Failover       QueryFailoverOptions
	OnlyPassing    bool // exclude instances with a warning
	IgnoreCheckIDs []string
	// Near is the node from which instances are sorted by distance: "_agent" is the
	// agent that received the request, "_ip" the node with the client's address.
	Near        string
	Tags        []string // instances must have all of these, and none that begins with "!"
	NodeMeta    map[string]string
	ServiceMeta map[string]string
	Connect     bool // return proxies, and instances that are native to the mesh
	Peer        string
	Limit       int `json:",omitempty"` // maximum number of instances; 0: no limit. Consul ignores it
}

// MaxInstances returns how many instances an execution returns at most, if the client has a limit, too. 0 is no limit.
func (s *ServiceQuery) MaxInstances(client int) int {
	if client <= 0 || s.Limit > 0 && s.Limit < client {
		return s.Limit
	}
	return client
}

// QueryFailoverOptions say where to look if this datacenter has no instance.
type QueryFailoverOptions struct {
	NearestN    int      // first in this number of nearest datacenters
	Datacenters []string // then in these
	Targets     []QueryFailoverTarget

	// SkipLocalDatacenter is set if this datacenter is asked only where the lists above name it. Consul ignores it.
	SkipLocalDatacenter bool `json:",omitempty"`
}

// QueryFailoverTarget is a datacenter or a peer.
type QueryFailoverTarget struct {
	Peer       string
	Datacenter string // this one if it is empty and there is another service or other tags
	// Service and Tags are looked for instead of those of the query. Consul ignores both.
	Service string   `json:",omitempty"`
	Tags    []string `json:",omitempty"`
}

// IsOther reports whether the target looks for another service, or for other tags, than the query.
func (t *QueryFailoverTarget) IsOther() bool { return t.Service != "" || len(t.Tags) > 0 }

// AsTargets returns Datacenters as targets, or Targets if Datacenters is empty.
func (f *QueryFailoverOptions) AsTargets() []QueryFailoverTarget {
	if len(f.Datacenters) == 0 {
		return f.Targets
	}
	targets := make([]QueryFailoverTarget, len(f.Datacenters))
	for i, dc := range f.Datacenters {
		targets[i].Datacenter = dc
	}
	return targets
}

// QueryDNSOptions are the settings for DNS answers.
type QueryDNSOptions struct {
	TTL string // as text; empty: the TTL of the service
}

// IsTemplate reports whether the query is a template.
func (q *PreparedQuery) IsTemplate() bool { return q.Template.Type != "" }

// ACLPrefix returns the name to which ACL rules apply, and false if the query has
// none. Any caller that knows the ID may then read the query.
func (q *PreparedQuery) ACLPrefix() (string, bool) {
	if q.Name != "" || q.IsTemplate() {
		return q.Name, true
	}
	return "", false
}

// PreparedQueryOp is an operation on prepared queries.
type PreparedQueryOp string

// The operations on prepared queries.
const (
	PreparedQueryCreate PreparedQueryOp = "create"
	PreparedQueryUpdate PreparedQueryOp = "update"
	PreparedQueryDelete PreparedQueryOp = "delete"
)

// PreparedQueryRequest creates, changes or deletes a prepared query. It is a log
// entry of type PreparedQueryRequestType.
type PreparedQueryRequest struct {
	Datacenter string
	Op         PreparedQueryOp
	Query      *PreparedQuery
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *PreparedQueryRequest) RequestDatacenter() string { return r.Datacenter }

// PreparedQuerySpecificRequest asks for one query by its ID.
type PreparedQuerySpecificRequest struct {
	Datacenter string
	QueryID    string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *PreparedQuerySpecificRequest) RequestDatacenter() string { return r.Datacenter }

// PreparedQueryExecuteRequest executes a query, or explains it.
type PreparedQueryExecuteRequest struct {
	Datacenter    string
	QueryIDOrName string
	Limit         int         // maximum number of instances; 0: no limit
	Connect       bool        // as if Connect was set in the query
	Source        QuerySource // where distances are measured from; has precedence over the query's Near
	Agent         QuerySource // the agent that received the request
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *PreparedQueryExecuteRequest) RequestDatacenter() string { return r.Datacenter }

// PreparedQueryExecuteRemoteRequest executes a query of another datacenter, without
// any further failover.
type PreparedQueryExecuteRemoteRequest struct {
	Datacenter string
	Query      PreparedQuery
	Limit      int
	Connect    bool
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *PreparedQueryExecuteRemoteRequest) RequestDatacenter() string { return r.Datacenter }

// IndexedPreparedQueries answers PreparedQuery.Get and List.
type IndexedPreparedQueries struct {
	Queries PreparedQueries
	QueryMeta
}

// PreparedQueryExecuteResponse is the result of a query.
type PreparedQueryExecuteResponse struct {
	Service    string
	Nodes      CheckServiceNodes
	DNS        QueryDNSOptions
	Datacenter string // where the instances are
	PeerName   string // or the peer that has them
	Failovers  int    // number of other datacenters or peers that were asked
	// Unanswered has the targets of the failover that gave no answer, in their order. Consul does not have it.
	Unanswered []UnansweredTarget `json:",omitempty"`
	// The query's health rules, which DNS needs during an outage. Consul does not send them. The ignored checks' IDs need a permission.
	OnlyPassing        bool `codec:",omitempty" json:"-"`
	IgnoresSerfHealth  bool `codec:",omitempty" json:"-"`
	IgnoresOtherChecks bool `codec:",omitempty" json:"-"`
	QueryMeta
}

// UnansweredTarget is a datacenter or a peer that a query could not use, with the reason.
type UnansweredTarget struct {
	Datacenter string `json:",omitempty"`
	Peer       string `json:",omitempty"`
	Error      string
}

// PreparedQueryExplainResponse is a query as it would be executed: if it is a
// template, it is filled in.
type PreparedQueryExplainResponse struct {
	Query PreparedQuery
	QueryMeta
}

// Clone returns a deep copy of the query.
func (s *ServiceQuery) Clone() ServiceQuery {
	c := *s
	c.Failover.Datacenters = slices.Clone(s.Failover.Datacenters)
	c.Failover.Targets = slices.Clone(s.Failover.Targets)
	for i := range c.Failover.Targets {
		c.Failover.Targets[i].Tags = slices.Clone(c.Failover.Targets[i].Tags)
	}
	c.IgnoreCheckIDs = slices.Clone(s.IgnoreCheckIDs)
	c.Tags = slices.Clone(s.Tags)
	c.NodeMeta = maps.Clone(s.NodeMeta)
	c.ServiceMeta = maps.Clone(s.ServiceMeta)
	return c
}
