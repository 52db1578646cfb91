package wire

import "time"

// RaftIndex holds the raft log indexes at which a record was created and last
// changed.
type RaftIndex struct {
	CreateIndex uint64 `bexpr:"-"`
	ModifyIndex uint64 `bexpr:"-"`
}

// Request is implemented by every request to a server. Reads embed QueryOptions and
// writes embed WriteRequest, which implement most of it.
type Request interface {
	// RequestDatacenter returns the datacenter that answers the request; empty means
	// this one.
	RequestDatacenter() string
	// IsRead reports whether the request only reads the state.
	IsRead() bool
	// AllowStaleRead reports whether a follower may answer the request.
	AllowStaleRead() bool
	// TokenSecret returns the ACL token of the caller. It must never be logged.
	TokenSecret() string
	// SetTokenSecret replaces the token, for example by the agent's own.
	SetTokenSecret(token string)
}

// Read is a request that embeds QueryOptions.
type Read interface {
	Request
	Options() *QueryOptions
}

// Reply is a reply that embeds QueryMeta.
type Reply interface {
	Meta() *QueryMeta
}

// QueryOptions is embedded by every read.
type QueryOptions struct {
	Token string `secret:"text"`

	// MinQueryIndex makes the query blocking: the server answers when the index of
	// the result is greater, or when MaxQueryTime has passed.
	MinQueryIndex uint64
	// MaxQueryTime is how long a blocking query may wait; 0 means the server's default.
	MaxQueryTime time.Duration

	// AllowStale lets any server answer from its own state.
	AllowStale bool
	// RequireConsistent makes the leader confirm that it still leads.
	RequireConsistent bool

	// UseCache, MaxStaleDuration, MaxAge, MustRevalidate and StaleIfError control the
	// cache of the agent that receives the request. Servers ignore them.
	UseCache         bool
	MaxStaleDuration time.Duration
	MaxAge           time.Duration
	MustRevalidate   bool
	StaleIfError     time.Duration

	// Filter is a go-bexpr expression that the results must match.
	Filter string

	// AllowNotModifiedResponse lets the server omit a result that the client already
	// has (QueryMeta.NotModified).
	AllowNotModifiedResponse bool

	// AcceptsJSON lets the server send a list as the HTTP API's JSON (QueryMeta.Trailer). JSONHealthFilter selects the service instances
	// in that JSON. AcceptsValue lets it send a large KV value as the trailer. Consul and earlier releases ignore all three.
	AcceptsJSON      bool             `json:"-" codec:",omitempty"`
	JSONHealthFilter HealthFilterType `json:"-" codec:",omitempty"`
	AcceptsValue     bool             `json:"-" codec:",omitempty"`
}

// Options returns o. Every read embeds QueryOptions and so has this method.
func (o *QueryOptions) Options() *QueryOptions { return o }

// IsRead implements Request.
func (*QueryOptions) IsRead() bool { return true }

// AllowStaleRead implements Request.
func (o *QueryOptions) AllowStaleRead() bool { return o.AllowStale }

// TokenSecret implements Request.
func (o *QueryOptions) TokenSecret() string { return o.Token }

// SetTokenSecret implements Request.
func (o *QueryOptions) SetTokenSecret(token string) { o.Token = token }

// ConsistencyLevel returns the name of the requested consistency, as in the header
// X-Consul-Effective-Consistency and in QueryMeta.ConsistencyLevel.
func (o *QueryOptions) ConsistencyLevel() string {
	switch {
	case o.RequireConsistent:
		return "consistent"
	case o.AllowStale:
		return "stale"
	default:
		return "leader"
	}
}

// WriteRequest is embedded by every write.
type WriteRequest struct {
	Token string `secret:"text"`
}

// IsRead implements Request.
func (*WriteRequest) IsRead() bool { return false }

// AllowStaleRead implements Request.
func (*WriteRequest) AllowStaleRead() bool { return false }

// TokenSecret implements Request.
func (w *WriteRequest) TokenSecret() string { return w.Token }

// SetTokenSecret implements Request.
func (w *WriteRequest) SetTokenSecret(token string) { w.Token = token }

// QueryBackend tells how a server produced a reply.
type QueryBackend int

// QueryBackendBlocking is a query of the state, the only backend here.
const QueryBackendBlocking QueryBackend = 0

// QueryMeta is embedded by every reply to a read.
type QueryMeta struct {
	// Index is the raft index of the last change to the data in the reply. The next
	// blocking query sends it as MinQueryIndex.
	Index uint64
	// LastContact is the time since the answering server heard from the leader; 0 on
	// the leader.
	LastContact time.Duration
	// KnownLeader reports whether the answering server knows a leader.
	KnownLeader bool
	// ConsistencyLevel is the consistency with which the query was answered.
	ConsistencyLevel string
	// Copied reports that a client agent answered from its copy of the catalog. LastContact is
	// the age of that copy. The field is not sent.
	Copied bool `codec:"-" json:"-"`
	// NotModified reports that the server omitted the result because the client
	// already has it.
	NotModified bool
	// Backend tells how the reply was produced.
	Backend QueryBackend
	// ResultsFilteredByACLs reports that the token did not permit some of the
	// results, which were removed.
	ResultsFilteredByACLs bool
	// Trailer is sent after the reply, and replaces its list (QueryOptions.AcceptsJSON) or its KV value (QueryOptions.AcceptsValue).
	Trailer []byte `codec:"-" json:"-"`
}

// Meta returns m. Every reply embeds QueryMeta and so has this method.
func (m *QueryMeta) Meta() *QueryMeta { return m }

// QuerySource is the node from which a query measures distances, to sort its results.
type QuerySource struct {
	Datacenter    string
	Segment       string
	Node          string
	NodePartition string `json:",omitempty"`
	Ip            string
}

// DCSpecificRequest asks for data of a whole datacenter.
type DCSpecificRequest struct {
	Datacenter      string
	NodeMetaFilters map[string]string
	Source          QuerySource
	PeerName        string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *DCSpecificRequest) RequestDatacenter() string { return r.Datacenter }

// QuerySource returns the node from which distances are measured.
func (r *DCSpecificRequest) QuerySource() *QuerySource { return &r.Source }

// Peer returns the peer whose imported data is requested; empty means our own
// catalog.
func (r *DCSpecificRequest) Peer() string { return r.PeerName }
