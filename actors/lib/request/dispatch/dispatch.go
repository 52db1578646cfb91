// Package dispatch executes the methods of actors/lib/request/endpoint. It finds the server that can
// answer a request, waits for blocking queries, and commits writes to the log.
//
//	http, rpc, serverrpc, local, leader ──As(caller)──▶ Access ──Read, Write, Do──▶ dispatch
//	dispatch ──ConfirmLeader, ApplyEntry──▶ raft
//	         ──EvalAny──▶ the published state
//
// It is not an actor: it runs on the callers' goroutines. They share one Invoker, which holds the query cache, per-key locks,
// rate limiters and the features' state, and which outlives actor restarts. See docs/design/shared-state.md.
//
// # The way of a request
//
//	Read, Write, Do, Invoke ──▶ dispatch
//	dispatch ──▶ read, write, or an operation                  on this server
//	         ──▶ callUntilReplaced ──▶ send                    at the leader
//	         ──▶ forwardToServer ──▶ tryServers ──▶ …          from a client agent
//	         ──▶ readConfirmed ──▶ forwardToServer ──▶ …       from a client agent that has the rows
//	         ──▶ forwardToDatacenter ──▶ tryServers ──▶ …      to another datacenter
//
// While there is no leader, hold repeats the second step. read answers at once (evaluate), or takes the steps of a
// LocalRead, with which other requesters share the answer.
//
// # The caller
//
// Every request is executed through an Access, which has the caller (package acl). The server
// that executes a request checks the caller's rights. A forwarded request carries the
// caller's token.
//
// # Consistency of reads
//
// A stale read is answered from the state of this server, which may be behind. Every other
// read is linearizable, with `consistent` or without it. A quorum confirms that this server
// still leads, once for all reads that wait at that moment. Its state then has every write that
// was acknowledged before the read, by itself or by an earlier leader. Consul promises this for
// `consistent` only
// (https://developer.hashicorp.com/consul/api-docs/features/consistency).
//
// # Without a leader
//
// Writes and linearizable reads are held for a while: an election is mostly over before a
// client would retry. Then they fail with messages.ErrNoLeader. A cluster that waits
// for a snapshot restore treats requests in the same way; see await_restore.go.
package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Config is what an Invoker needs.
type Config struct {
	Logger *zap.Logger // for panics; optional

	Datacenter string                                   // required
	View       func() *state.View                       // required: the newest state
	Status     *messages.Published[messages.RaftStatus] // required
	Raft       ask.Address[messages.Raft]               // required

	// Rights returns what a caller may do. Default: acl.Unrestricted.
	Rights func(acl.Caller) acl.Rights
	// Accessor returns a token's accessor ID within the timeout, or "" if it is not known. Optional.
	Accessor func(secret string, timeout time.Duration) string
	// NewTokens receives the tokens that servers send with their responses. Optional, for client agents.
	NewTokens NewTokens
	// AgentSecret returns the secret that requests of this agent itself carry to other agents.
	// Optional.
	AgentSecret func() string

	// ACL has the settings of access control. The methods about ACLs need them.
	ACL endpoint.ACLSettings
	// DataDir is the folder in which an operator allows another bootstrap of access control, with
	// the file acl-bootstrap-reset. Empty: nobody can.
	DataDir string

	// Autopilot is the state of the servers that this server publishes while it leads.
	// Optional: without it that state cannot be asked for.
	Autopilot *messages.Published[wire.AutopilotState]
	// AutopilotActor polls the servers on request. The zero Address: clients get the published state.
	AutopilotActor ask.Address[messages.Autopilot]

	// GossipLAN and GossipWAN are the gossip pools. The zero Address: operations do not reach
	// the pool.
	GossipLAN, GossipWAN ask.Address[messages.Gossip]

	// Coordinates collects the coordinates of nodes. The zero Address: updates fail.
	Coordinates ask.Address[messages.Coordinate]
	// Backups is notified of each snapshot that a client has read to its end or stored. Optional.
	Backups ask.Address[messages.Status]
	// Sessions keeps the deadlines of sessions while this server leads. The zero Address:
	// renewals fail.
	Sessions ask.Address[messages.Session]
	// Authority changes the certificate authority of the mesh, and speaks to Vault, while this server leads. The zero Address:
	// such requests fail.
	Authority ask.Address[messages.Authority]

	// Features holds the settings of the operations that other packages declare: one pointer of each type. See Feature.
	Features []any
	// Secure is true on the servers of a secure cluster, and Peering on the servers that allow peering.
	Secure, Peering bool
	// FirstTokens are the management tokens that this server stores when it leads a new cluster. Their requests are held until then.
	FirstTokens []secret.Text

	// Routes and Call reach other servers: Routes lists them, Call sends a method to the
	// one at an address. Both nil: there is only this server.
	Routes *messages.Published[messages.Routes]
	Call   func(ctx context.Context, address, method string, args wire.Request, reply any) error
	// Snapshot sends a snapshot request to a server, with the archive to restore, and
	// returns the archive that was saved; the requester closes it. nil: only the leader
	// itself saves and restores snapshots.
	Snapshot func(ctx context.Context, address string, args *wire.SnapshotRequest, in io.Reader, reply *wire.SnapshotResponse) (io.ReadCloser, error)
	// Locate returns the address that Call and Snapshot get for a server of a datacenter. nil: its own.
	Locate func(datacenter, address string) string
	// WAN is the pool of the servers of all datacenters. nil: this agent is not in it.
	WAN *messages.Published[messages.PoolView]
	// LAN is the LAN pool, whose tags have the versions of this datacenter's servers. nil: all run this version.
	LAN *messages.Published[messages.PoolView]
	// Failed is the router. It is told about each server that could not be reached or is slow, and probes servers on request. Optional.
	Failed ask.Address[messages.Router]
	// Conditions are this agent's own. A request that fails because of one names it, and is not held. Optional.
	Conditions *messages.Published[[]statusrpc.Condition]

	// Follow has a query evaluated after each change, for the clients that wait on it; see
	// querycache.Config. nil: no answer is shared.
	Follow func(*querycache.Query)

	// MaxAnswerBytes is the memory for cached answers on which no client waits; 0: the default of answers.
	MaxAnswerBytes int64

	// ExpectsRestore reports whether a cluster without any state must wait for a snapshot restore. nil: never.
	ExpectsRestore func() bool

	// Client is true for a client agent, which forwards every request. View is then a replica
	// of the catalog, from which it answers when no server can be reached.
	Client bool
	// ReplicaAge returns how old that replica may be. Optional.
	ReplicaAge func() time.Duration

	messages.QueryConfig
	// ServiceMaxMeta is how many pairs of metadata a service may have; 0: as many as in Consul.
	ServiceMaxMeta int

	// AutoEncrypt returns what a client agent gets together with its certificate, or nil if this
	// server has none signed for client agents. Optional.
	AutoEncrypt func() *wire.SignedResponse

	// DenyIntentions denies connections between services that no intention matches.
	DenyIntentions bool

	Limits messages.RequestLimits // until Limit is called
	// Refusals reports the callers that a limit rejects or delays. Optional.
	Refusals *limits.Refusals
}

// The defaults of Config. The times of blocking queries are Consul's:
// https://developer.hashicorp.com/consul/api-docs/features/blocking.
const (
	defaultQueryTime = 300 * time.Second
	maxQueryTime     = 600 * time.Second
	defaultHold      = 7 * time.Second
)

// Invoker executes endpoints, for the callers of As. Any number of goroutines may use it.
type Invoker struct {
	cfg      Config
	agent    Agent
	answers  *querycache.Table
	waiting  atomic.Int64 // blocking queries
	calls    pendingCalls
	locking  locking
	proposed proposals
	ledger   quota.Ledger
	rightsOf func(secret string) acl.Rights // what a token may do

	rates     atomic.Pointer[rates]
	meter     *fair.Meter
	scheduler *fair.Scheduler
	features  map[reflect.Type]any // see Feature

	confirmations *confirmations
	lastReplies   *lastgood.Cache[replyKey, []byte]

	aloneSince atomic.Pointer[time.Time] // since when requests find no server to ask; nil: they find one
	unblocked  atomic.Pointer[time.Time] // see noteResponse
}

// New returns an Invoker.
func New(cfg Config) *Invoker {
	orDefault := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	orDefault(&cfg.DefaultQueryTime, defaultQueryTime)
	orDefault(&cfg.MaxQueryTime, maxQueryTime)
	orDefault(&cfg.Hold, defaultHold)
	if cfg.Rights == nil {
		cfg.Rights = acl.Unrestricted
	}
	inv := &Invoker{cfg: cfg, meter: fair.NewMeter(), confirmations: newConfirmations(), lastReplies: newLastReplies(cfg.Logger)}
	inv.scheduler = fair.NewScheduler(threads.Max(), inv.meter, cfg.Refusals)
	inv.agent = Agent{
		Datacenter: cfg.Datacenter, Client: cfg.Client, ACL: cfg.ACL, View: cfg.View, Raft: cfg.Status, LAN: cfg.LAN,
		Quotas: inv.Quotas, Meter: inv.meter, Refusals: cfg.Refusals,
	}
	inv.calls.sources = inv.sources
	inv.Limit(cfg.Limits)
	inv.features = map[reflect.Type]any{}
	for _, f := range cfg.Features {
		inv.features[reflect.TypeOf(f)] = f
	}
	inv.rightsOf = func(secret string) acl.Rights { return cfg.Rights(acl.Token(secret)) }
	inv.answers = querycache.New(querycache.Config{Logger: cfg.Logger, View: cfg.View, Env: inv.envOfReader, Follow: cfg.Follow, MaxBytes: cfg.MaxAnswerBytes})
	return inv
}

// Answers returns the table of cached answers.
func (inv *Invoker) Answers() *querycache.Table { return inv.answers }

// envOf returns what a method is evaluated in now, for a caller with these rights. Filters end with ctx. No other
// place makes an Env.
func (inv *Invoker) envOf(ctx context.Context, rights acl.Rights) *endpoint.Env {
	return &endpoint.Env{
		View: inv.cfg.View(), Rights: rights, Now: time.Now(), Ended: FilterTime(ctx),
		RightsOf:      inv.rightsOf,
		SessionTTLMin: inv.cfg.SessionTTLMin, ServiceMaxMeta: inv.cfg.ServiceMaxMeta, Datacenter: inv.cfg.Datacenter, ACL: inv.cfg.ACL, Shuffle: rand.Shuffle,
		DenyIntentions: inv.cfg.DenyIntentions, NoPeering: !inv.cfg.Peering, OlderServer: inv.olderServer, LAN: inv.cfg.LAN,
		Raft: inv.cfg.Status.Load(),
	}
}

func (inv *Invoker) envOfReader(ctx context.Context, r querycache.Reader) *endpoint.Env {
	if r.Caller.Known() {
		return inv.envOf(ctx, inv.resolve(ctx, r.Caller))
	}
	return inv.envOf(ctx, r.Class.Rights())
}

// Access executes endpoints on behalf of one caller.
type Access struct {
	*Invoker
	caller acl.Caller
	share  *fair.Request   // see Sharing
	until  context.Context // see Until
}

// As returns the access of a caller.
func (inv *Invoker) As(caller acl.Caller) Access {
	return Access{Invoker: inv, caller: caller, until: context.Background()}
}

// Until returns an access that stops waiting for a new cluster's first token when ctx is cancelled.
func (a Access) Until(ctx context.Context) Access {
	a.until = ctx
	return a
}

// Env returns the latest state with the caller's permissions.
func (a Access) Env(ctx context.Context) *endpoint.Env { return a.envOf(ctx, a.resolve(ctx, a.caller)) }

// May returns an error unless the caller has the right.
func (a Access) May(right acl.Right) error { return endpoint.May(a.Rights(), right) }

// Rights returns what the caller may do at this moment.
func (a Access) Rights() acl.Rights { return a.resolve(a.until, a.caller) }

// Read answers args into reply, whose QueryMeta it fills in. With a MinQueryIndex it
// waits until the answer has changed, the time is up, or ctx ends; the reply is then the
// last answer.
func Read[A, R any](ctx context.Context, a Access, ep endpoint.Read[A, R], args *A, reply *R) error {
	r := &invocation{Access: a.Until(ctx), method: &ep, args: any(args).(wire.Request), reply: reply}
	return r.dispatch(ctx)
}

// Write commits args to the log and fills in the reply. After an error that wraps
// messages.ErrLeadershipLost, messages.ErrCrashed or ctx's own, it is unknown whether the
// write was committed.
func Write[A, R any](ctx context.Context, a Access, ep endpoint.Write[A, R], args *A, reply *R) error {
	r := &invocation{Access: a.Until(ctx), method: &ep, args: any(args).(wire.Request), reply: reply}
	return r.dispatch(ctx)
}

// Do executes an operation, at the server that can.
func Do[A, R any](ctx context.Context, a Access, op *Operation[A, R], args *A, reply *R) error {
	r := &invocation{Access: a.Until(ctx), method: op, args: any(args).(wire.Request), reply: reply}
	return r.dispatch(ctx)
}

// Invoke executes a method without its types. args and reply come from its NewArgs and
// NewReply.
func (a Access) Invoke(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error {
	r := &invocation{Access: a.Until(ctx), method: m, args: args, reply: reply}
	return r.dispatch(ctx)
}

// errOutnumbered refuses the request of another agent, which then asks another server.
var errOutnumbered = fmt.Errorf("%w of this pool: it belongs to the smaller of two peer sets", messages.ErrNotLeader)

// errOpen refuses the request of another agent, which then asks another server.
var errOpen = fmt.Errorf("%w, and has ACLs disabled while other servers in this pool deny by default", messages.ErrNotLeader)

// errStarting rejects the request of another agent, which then calls another server. Consul's agents do so only after ErrNoLeader.
var errStarting = fmt.Errorf("%w: %w and is still loading its state", messages.ErrNoLeader, messages.ErrNotLeader)

// InvokeForAgent is Invoke for a request that another agent has forwarded.
//
// The servers of a pool may by mistake form two peer sets. The other agents then belong to the
// larger one: what they wrote to a server of the smaller one would be nowhere else. For them,
// such a server executes only the methods with the trait AnyServer or AnyPeerSet.
func (a Access) InvokeForAgent(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error {
	r := &invocation{Access: a.Until(ctx), method: m, args: args, reply: reply, forAgent: true}
	return r.dispatchForAgent(ctx)
}

// AnswerForAgent is InvokeForAgent for a requester that can share encodings, and wait without a goroutine.
func (a Access) AnswerForAgent(ctx context.Context, m endpoint.Method, args wire.Request, reply any) (Outcome, error) {
	r := &invocation{Access: a.Until(ctx), method: m, args: args, reply: reply, forAgent: true, parks: true}
	r.cacheable = m.Name() == endpoint.ReplicaSnapshot.Name() // after a restore, all agents ask for the same pages
	if changes, ok := args.(*wire.ReplicaChangesRequest); ok {
		endpoint.RouteReplicaChanges(a.cfg.View(), changes)
	}
	err := r.dispatchForAgent(ctx)
	if batch, ok := reply.(*wire.ServiceDigests); ok {
		a.share.CountAs(len(batch.Results))
	}
	return r.outcome, err
}

func (r *invocation) dispatchForAgent(ctx context.Context) error {
	if r.cfg.Status.Load() == nil && !r.is(endpoint.AnyPeerSet) {
		return errStarting
	}
	if r.cfg.Autopilot != nil && !r.is(endpoint.AnyServer|endpoint.AnyPeerSet) {
		if s := r.cfg.Autopilot.Load(); s != nil && s.Outnumbered {
			return errOutnumbered
		}
	}
	if r.args.AllowStaleRead() && r.Rights() == acl.OnlyOpen && !r.is(endpoint.AnyServer) && !r.cfg.Status.Load().Leads() {
		return errOpen
	}
	return r.leftIfDrained(ctx, r.dispatch(ctx))
}

// invocation is the call of one method, on its way to the server that executes it.
type invocation struct {
	Access
	method endpoint.Method
	args   wire.Request
	reply  any // a pointer to a zero reply, to be filled in
	wait   queryWait

	prepared   any         // the log entry's body, as validated before the write took its keys
	preparedIn *state.View // the view for which prepared is valid

	redirected bool // the client has not asked for the primary datacenter, which owns what the request is about
	forAgent   bool // another agent has forwarded it, and can ask other servers itself
	leaderOnly bool // the operation has failed with ErrNotLeader, so its retry goes to the leader even if it may be stale

	// shares says that the requester accepts a reply that other requesters use, too. If there is one, shared is set
	// instead of reply.
	shares bool
	shared *LocalRead
	// confirmed is set by readConfirmed. reply then holds only the QueryMeta.
	confirmed *querycache.Answer
	// parks says that the requester accepts an outcome that is Parked.
	parks   bool
	outcome Outcome
	// cacheable has the answer cached even if the request does not block.
	cacheable bool
	// hasFallback is set by forwardCached, and keeps the request from being held. meta is for replies that have none.
	hasFallback bool
	meta        wire.QueryMeta
}

// is reports whether the request's method has any of the flags.
func (r *invocation) is(flags endpoint.Traits) bool { return endpoint.TraitsOf(r.method).Has(flags) }

// dispatch executes the request here, or forwards it to the server that can.
func (r *invocation) dispatch(ctx context.Context) error {
	if err := r.identify(); err != nil {
		return err
	}
	if err := r.redirectToPrimary(); err != nil {
		return err
	}
	if err := r.limited(ctx); err != nil {
		return err
	}
	r.beginWait()
	dc := r.OtherDatacenter(r.args.RequestDatacenter())
	if dc != "" || r.cfg.Client {
		if err := cmp.Or(r.AdmitForwarded(r.args), r.admit(true)); err != nil {
			return err
		}
		if r.survivesOutage() && !r.replicaMayAnswer() {
			return r.forwardCached(ctx, dc)
		}
		return r.forward(ctx, dc)
	}
	if r.survivesOutage() {
		r.allowStaleWithoutLeader()
	}
	if op, ok := r.method.(operation); ok && r.is(endpoint.AnyServer) {
		return op.runAny(ctx, r.Access, r.args, r.reply)
	}
	return r.serve(ctx)
}

// forward sends the request to the datacenter dc, or from a client agent to a server if dc is "".
func (r *invocation) forward(ctx context.Context, dc string) error {
	if dc != "" {
		return r.forwardToDatacenter(ctx, dc)
	}
	if done, err := r.readConfirmed(ctx); done {
		return err
	}
	return r.forwardToServer(ctx)
}

// serve executes the request on this server, or forwards it to the leader.
func (r *invocation) serve(ctx context.Context) error {
	var rejected error
	err := r.hold(ctx, &r.wait, func() error {
		err := r.explainBlocked(r.serveOnce(ctx))
		if !r.forAgent && errors.Is(err, messages.ErrNotLeader) && r.leftWithoutLeader() {
			err = r.forwardAfterLeave(ctx)
		}
		if r.forAgent && Transient(err) && r.outsidePeerSet() {
			rejected, err = r.rejectAsNoPeer(), nil
		}
		if r.forAgent && Transient(err) && r.stopsWithoutLeader() {
			rejected, err = ErrLeft, nil
		}
		if r.forAgent && errors.Is(err, ErrNoMemory) { // only the first agent retries, or the tries would multiply
			rejected, err = err, nil
		}
		return err
	})
	if err != nil && r.forAgent && errors.As(err, new(*cutOff)) {
		return r.noLeader() // this text sends the agent to another server
	}
	return cmp.Or(rejected, err)
}

func (r *invocation) serveOnce(ctx context.Context) error {
	if r.args.AllowStaleRead() && inElection(r.cfg.Status.Load()) && r.HasState() && r.TokenUnknown() {
		r.awaitElection(ctx) // the token may be among the last leader's final entries
	}
	leader := r.otherLeader()
	if err := r.admit(leader != ""); err != nil {
		return err
	}
	if leader != "" {
		if err := cmp.Or(r.errorAtLeader(leader), r.awaitServerToken(), r.AdmitForwarded(r.args)); err != nil {
			return err
		}
		return r.callUntilReplaced(r.beginCall(ctx, r.args, ""), r.cfg.Datacenter, leader, func() time.Duration { return r.deposed(leader) })
	}
	if r.forAgent && r.leftWithoutLeader() {
		return ErrLeft
	}
	if servers := r.staleReadServers(); len(servers) > 0 {
		return r.tryServers(ctx, servers)
	}
	if r.needsRestore() {
		if r.args.AllowStaleRead() {
			return r.noLeader() // not held, so that a client agent falls back on its replica or cache
		}
		return messages.ErrNotLeader
	}
	if duration, ok := timed[strings.TrimSuffix(r.method.Name(), endpoint.CASSuffix)]; ok {
		defer duration.Since(time.Now())
	}
	switch m := r.method.(type) {
	case endpoint.ReadMethod:
		return r.read(ctx, m, optionsOf(r.args))
	case endpoint.WriteMethod:
		return r.explainOverload(r.share.Write(ctx, func() error { return r.write(ctx, m) }))
	case operation:
		replaying := r.cfg.Status.Load().IsReplaying()
		err := m.runAny(ctx, r.Access, r.args, r.reply)
		r.leaderOnly = errors.Is(err, messages.ErrNotLeader)
		if replaying && !r.args.AllowStaleRead() && errors.Is(err, wire.ErrACLNotFound) {
			return messages.ErrNotLeader // the token may be in the part of the log that is not applied yet
		}
		return r.explainOverload(err)
	default:
		return fmt.Errorf("%s is neither a read, a write nor an operation", m.Name())
	}
}

// errorAtLeader returns an error if the leader at an address is a Consul server that lacks the request's method.
func (r *invocation) errorAtLeader(leader string) error {
	err := endpoint.ErrorAtConsul(r.method)
	if err != nil && slices.ContainsFunc(r.servers(r.cfg.Datacenter), func(s messages.Server) bool { return s.Consul && s.Addr.String() == leader }) {
		return err
	}
	return nil
}

// OtherDatacenter returns the name of the datacenter that a request is for, or "" if that is the
// one of this agent. Agents write the names of their datacenters in lower case; clients may not.
func (inv *Invoker) OtherDatacenter(name string) string {
	if name = strings.ToLower(name); name == inv.cfg.Datacenter {
		return ""
	}
	return name
}

// identify puts the caller's token into the request, for the server that executes it, and
// refuses a request without a caller.
func (r *invocation) identify() error {
	if !r.caller.Known() {
		return wire.ErrPermissionDenied
	}
	if secret, ok := r.caller.Secret(); ok {
		r.args.SetTokenSecret(secret)
	} else if r.cfg.AgentSecret != nil {
		r.args.SetTokenSecret(r.cfg.AgentSecret())
	}
	return nil
}

// awaitServerToken holds a starting server's own request until its log has supplied the servers' token. The leader would take the
// request for an anonymous one.
func (r *invocation) awaitServerToken() error {
	if _, isToken := r.caller.Secret(); isToken || !r.cfg.ACL.Enabled || r.args.TokenSecret() != "" {
		return nil
	}
	starting := r.cfg.View().LastIndex() == 0 || r.cfg.Status.Load().IsReplaying()
	err := r.identify()
	if err == nil && starting && r.args.TokenSecret() == "" {
		return messages.ErrNotLeader
	}
	return err
}

// blocks reports whether the request is a blocking query.
func (r *invocation) blocks() bool {
	read, ok := r.args.(wire.Read)
	return ok && read.Options().MinQueryIndex > 0
}

func optionsOf(args wire.Request) *wire.QueryOptions {
	if r, ok := args.(wire.Read); ok {
		return r.Options()
	}
	return &wire.QueryOptions{}
}
