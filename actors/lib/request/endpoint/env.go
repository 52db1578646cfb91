package endpoint

import (
	"math"
	"slices"
	"time"

	"github.com/hashicorp/go-memdb"
	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// DefaultSessionTTLMin is the shortest TTL of a session unless the configuration
// says otherwise.
const DefaultSessionTTLMin = 10 * time.Second

// Env is the environment in which a method is evaluated. One Env serves one evaluation.
type Env struct {
	// View is the state to read. Required.
	View *state.View
	// Ended returns why the filters of the request must end, or nil while they may go on. nil: they always may.
	Ended  func() error
	effort *effort // of the filters; nil: there are none
	// Rights are those of the caller. nil means none.
	Rights acl.Rights
	// RightsOf returns what the token with a secret may do, for prepared queries that have one.
	// nil: they run with the caller's rights.
	RightsOf func(secret string) acl.Rights
	// open is set when the method has said that it is open to everybody, by asking for acl.Anyone.
	open bool
	// Watch collects the channels that close when the answer may have changed. nil: nothing
	// waits for a change.
	Watch memdb.WatchSet
	// LastChange is the index of the last write that has changed the answer. The method sets
	// it if the index of the reply also moves with other writes; 0: it does not.
	LastChange uint64
	// changed ends a blocking query whatever its index is. It is for requests that describe what the client has.
	changed bool
	// MissingKeys says that the answer is about keys that do not exist.
	MissingKeys bool
	// Now is the time; writes need it.
	Now time.Time
	// SessionTTLMin is the shortest TTL of a session; 0 means DefaultSessionTTLMin.
	SessionTTLMin time.Duration
	// ServiceMaxMeta is how many pairs of metadata a service may have; 0: as many as in Consul.
	ServiceMaxMeta int
	// NewID returns an ID for a new session or prepared query; nil means random UUIDs.
	NewID func() (string, error)
	// DenyIntentions denies connections between services that no intention matches.
	DenyIntentions bool
	// Datacenter is that of this agent; prepared queries need it.
	Datacenter string
	// OlderServer returns the name of a server that lacks what Consul added in a release, or "". nil: there is none.
	OlderServer func(since ConsulRelease) string
	// LAN is the LAN pool. nil: no server runs Consul.
	LAN *messages.Published[messages.PoolView]
	// Raft is this server's Raft status. It may be nil.
	Raft *messages.RaftStatus
	// forwarding is set by AdmitForwarded, which runs before the write is authorized.
	forwarding bool
	// NoPeering refuses new peerings with other clusters.
	NoPeering bool
	// peer is the cluster peer whose services the method reads; empty: those of this cluster.
	peer string
	// ACL has the settings of access control.
	ACL ACLSettings
	// Shuffle puts the n instances that a prepared query has found into a random order; nil
	// leaves their order as it is.
	Shuffle func(n int, swap func(i, j int))
}

// changedWith sets LastChange for an answer about a name.
func (env *Env) changedWith(topic state.Topic, name string) {
	env.LastChange = max(env.View.LastChange(topic, name), 1)
}

// noKeys says that there are no such keys, and that a write at this index has deleted the last one.
func (env *Env) noKeys(lastDeletion uint64) {
	env.LastChange, env.MissingKeys = max(lastDeletion, 1), true
}

// ChangedAt returns the index for [Blocking.Done], given the index of the reply. Unless changed
// is set, it is never greater: the client would get the same reply again and again.
func (env *Env) ChangedAt(index uint64) uint64 {
	if env.changed {
		return math.MaxUint64
	}
	if env.LastChange == 0 {
		return index
	}
	return min(env.LastChange, index)
}

// rights returns the caller's rights, never nil.
func (env *Env) rights() acl.Rights {
	if env.Rights == nil {
		return acl.Nothing
	}
	return env.Rights
}

// allows reports whether the caller has the right.
func (env *Env) allows(r acl.Right) bool { return env.rights().Allows(r) }

// may returns an error unless the caller has all these rights.
func (env *Env) may(rights ...acl.Right) error {
	for _, r := range rights {
		if r == acl.Anyone {
			env.open = true
		}
		if err := May(env.rights(), r); err != nil {
			return err
		}
	}
	return nil
}

// filtering returns the work on the filters of the request.
func (env *Env) filtering() *effort {
	if env.effort == nil {
		env.effort = &effort{ended: env.Ended}
	}
	return env.effort
}

// resolved returns the error of a method whose evaluation has returned err. There are two other errors:
//   - The caller's token cannot be checked, and the method is not open to everybody. The caller then learns why, and
//     nothing about the state.
//   - The filters have taken too long. The reply then lacks items at random.
func (env *Env) resolved(err error) error {
	if u, ok := env.Rights.(*acl.Unresolved); ok && !env.open {
		return u.Err
	}
	if env.effort != nil && env.effort.err != nil {
		return env.effort.err
	}
	return err
}

// watchRights adds what changes the caller's rights to the watch set.
func (env *Env) watchRights() {
	if g, ok := env.Rights.(*acl.Grant); ok {
		for _, ch := range g.Changed {
			env.Watch.Add(ch)
		}
	}
}

// visible returns the items that the caller may see, and reports in meta whether it has left
// out any. It does not change the slice, which may belong to the state.
func visible[T any](env *Env, meta *wire.QueryMeta, items []T, allows func(acl.Rights, T) bool) []T {
	if env.seesAll() {
		return items
	}
	hidden := slices.IndexFunc(items, func(item T) bool { return !allows(env.rights(), item) })
	if hidden < 0 && len(items) > 0 {
		return items
	}
	seen := append([]T(nil), items[:max(hidden, 0)]...)
	for _, item := range items[hidden+1:] {
		if allows(env.rights(), item) {
			seen = append(seen, item)
		}
	}
	env.noteFiltered(meta, len(items)-len(seen))
	return seen
}

// seesAll reports whether a list need not be filtered.
func (env *Env) seesAll() bool { return acl.Unlimited(env.rights()) }

// noteFiltered records in meta that items were left out. Consul does not tell the anonymous token.
func (env *Env) noteFiltered(meta *wire.QueryMeta, items int) {
	if g, ok := env.Rights.(*acl.Grant); items > 0 && (!ok || !g.Anonymous) {
		meta.ResultsFilteredByACLs = true
	}
}

func (env *Env) sessionTTLMin() time.Duration {
	if env.SessionTTLMin > 0 {
		return env.SessionTTLMin
	}
	return DefaultSessionTTLMin
}

func (env *Env) newID() (string, error) {
	if env.NewID != nil {
		return env.NewID()
	}
	return uuid.GenerateUUID()
}
