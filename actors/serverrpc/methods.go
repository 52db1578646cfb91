package serverrpc

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// method is a method that clients can call. The arguments of run come from newArgs and newReply.
type method struct {
	name        string
	declared    endpoint.Method
	newArgs     func() wire.Request
	newReply    func() any
	run         func(ctx context.Context, share *fair.Request, args wire.Request, reply any) (dispatch.Outcome, error)
	serversOnly bool // refused to clients that may not act as a server
	local       bool // one of localMethods: agents judge a server's health by them, so they are never delayed

	// await may delay a request before run is called. Optional.
	await func(ctx context.Context, client *clientInfo, args wire.Request)
}

// methods returns all methods by name: the endpoints, the operations, the reports of this server,
// and those that servers need from each other.
func methods(cfg Config) map[string]*method {
	local := &localMethods{cfg}
	all := map[string]*method{}
	for _, m := range slices.Concat(endpoint.Methods, operations.All) {
		all[m.Name()] = &method{name: m.Name(), declared: m, newArgs: m.NewArgs, newReply: m.NewReply, run: func(ctx context.Context, share *fair.Request, args wire.Request, reply any) (dispatch.Outcome, error) {
			return callerOf(cfg, args).Sharing(share).AnswerForAgent(ctx, m, args, reply)
		}}
	}
	all[endpoint.ReplicaChanges.Name()].await = paceReplicas(cfg, newTurns(threads.Max()))
	for _, m := range []*method{
		newLocalMethod(local, "Status.Ping", acl.Anyone, local.ping),
		// Servers send no tokens to each other. Their certificates identify them.
		serversOnly(newLocalMethod(local, "Status.RaftStats", acl.Anyone, local.raftStats)),
		serversOnly(newLocalMethod(local, "Peer.Remove", acl.Anyone, local.removePeer)),
		serversOnly(newLocalMethod(local, "Peer.AliveMembers", acl.Anyone, local.aliveMembers)),
	} {
		all[m.name] = m
	}
	return all
}

// Methods returns the names of all methods on port 8300, each with a function that returns empty
// arguments.
func Methods() map[string]func() wire.Request {
	all := map[string]func() wire.Request{}
	for name, m := range methods(Config{}) {
		all[name] = m.newArgs
	}
	return all
}

// checkTenancy rejects a request that names a foreign namespace or partition. It skips two types that earlier releases have
// stored with such names. An agent must still sync the health of a proxy with such an upstream, which gets no listener. The endpoints
// check config entries, because they can compare them with the stored ones.
func checkTenancy(body []byte, args wire.Request) error {
	return cmp.Or(wire.CheckDroppedTenancy(body, args), wire.CheckTenancy(args, reflect.TypeFor[wire.Upstream](), reflect.TypeFor[wire.ConfigEntryRequest]()))
}

// callerOf returns the access of the caller whose token a request carries.
func callerOf(cfg Config, args wire.Request) dispatch.Access {
	return cfg.Invoker.As(acl.Token(args.TokenSecret()))
}

// localMethods has the methods that are about this server itself.
type localMethods struct{ cfg Config }

// argsPointer is a pointer to the arguments of a method.
type argsPointer[A any] interface {
	*A
	wire.Request
}

// newLocalMethod makes a method of a function of localMethods. The caller needs the right. A
// request for another datacenter is forwarded there.
func newLocalMethod[A, R any, P argsPointer[A]](local *localMethods, name string, right acl.Right, run func(context.Context, *A, *R) error) *method {
	m := &method{name: name, local: true, newArgs: func() wire.Request { return P(new(A)) }, newReply: func() any { return new(R) }}
	m.declared = forwardedMethod{m}
	m.run = func(ctx context.Context, _ *fair.Request, args wire.Request, reply any) (dispatch.Outcome, error) {
		if dc := args.RequestDatacenter(); dc != "" && !strings.EqualFold(dc, local.cfg.Datacenter) {
			return dispatch.Outcome{}, callerOf(local.cfg, args).Invoke(ctx, m.declared, args, reply)
		}
		if err := local.authorize(args, right); err != nil {
			return dispatch.Outcome{}, err
		}
		return dispatch.Outcome{}, run(ctx, (*A)(args.(P)), reply.(*R))
	}
	return m
}

// authorize checks a local method's permission. A relayed ping is open to every caller, and must not resolve the anonymous token:
// in a secondary datacenter, that would wait for the same hung server as the lookup that caused the ping.
func (l *localMethods) authorize(args wire.Request, right acl.Right) error {
	if probe, ok := args.(*wire.ProbeRequest); ok && probe.RelayTo != "" && right == acl.Anyone {
		return nil
	}
	return callerOf(l.cfg, args).May(right)
}

func serversOnly(m *method) *method {
	m.serversOnly = true
	return m
}

// forwardedMethod describes a local method for an Invoker, which only forwards it to another
// datacenter.
type forwardedMethod struct{ *method }

var _ endpoint.Method = forwardedMethod{}

// Name implements endpoint.Method.
func (m forwardedMethod) Name() string { return m.name }

// Declared implements endpoint.Method.
func (m forwardedMethod) Declared() endpoint.Traits { return endpoint.Urgent }

// NewArgs implements endpoint.Method.
func (m forwardedMethod) NewArgs() wire.Request { return m.newArgs() }

// NewReply implements endpoint.Method.
func (m forwardedMethod) NewReply() any { return m.newReply() }

// ping shows that the server is alive, and reports whether agents should prefer another one.
func (l *localMethods) ping(ctx context.Context, args *wire.ProbeRequest, reply *wire.PingResponse) error {
	progress := l.cfg.Status.Load().CurrentProgress()
	*reply = wire.PingResponse{Problem: progress.Problem, DiskLatency: progress.DiskLatency.Truncate(100 * time.Millisecond), Padding: args.ResponsePadding()}
	if id := l.cfg.Status.Load().ClusterID(); id != "" {
		reply.Datacenter, reply.Cluster = l.cfg.Datacenter, id
	}
	if args.RelayTo != "" {
		reply.Relayed = l.cfg.Invoker.DatacenterResponds(ctx, args.RelayTo)
	}
	return nil
}

// raftStats returns the position of this server in the raft log, for the leader's autopilot and the followers' monitors.
func (l *localMethods) raftStats(_ context.Context, args *wire.ProbeRequest, reply *wire.RaftStats) error {
	s := l.cfg.Status.Load()
	if s == nil || s.Stats == nil {
		return messages.ErrUnavailable
	}
	stats, progress := s.Stats(), s.CurrentProgress()
	term, index := messages.LastEntry(stats)
	*reply = wire.RaftStats{
		LastContact: stats["last_contact"],
		LastTerm:    term,
		LastIndex:   index,
		Problem:     progress.Problem,
		DiskLatency: progress.DiskLatency,
		Restoring:   progress.Restoring,
		Opposes:     progress.Opposes,
		Hung:        progress.Hung,
		Leaving:     progress.Leaving,
		Stopping:    progress.Stopping,
		KeepsVote:   progress.KeepsVote,
		CatchingUp:  progress.CatchingUp,
		PeersFile:   progress.PeersFile,
		ChoosingID:  progress.ChoosingID,
		Padding:     args.ResponsePadding(),
		Self:        l.self(s),
	}
	if !args.WithPeers && args.Padding == "" && l.besideConsul(s) {
		reply.LastContact = noContact
	}
	if args.WithPeers && s.Peers != nil {
		reply.Peers = &wire.RaftConfigurationResponse{}
		for _, p := range s.Peers() {
			reply.Peers.Servers = append(reply.Peers.Servers, &wire.RaftServer{ID: p.ID, Address: p.Address, Voter: p.Voter})
		}
	}
	if unwritable := s.WhyUnwritable(); unwritable != nil {
		reply.Unwritable = unwritable.Error()
	}
	return nil
}

// noContact makes Consul's autopilot regard a server as unhealthy. It would read "never" as zero, and keep earlier stats after an error.
const noContact = "24h0m0s"

// besideConsul reports whether the LAN pool has a Consul server of another cluster. Its leader promotes every server whose term and
// index resemble its own, even one that rejects its entries, and would then lose its quorum.
func (l *localMethods) besideConsul(s *messages.RaftStatus) (found bool) {
	if l.cfg.LAN == nil || l.cfg.LAN.Load() == nil || s.Peers == nil {
		return false
	}
	peers := s.Peers()
	for _, m := range l.cfg.LAN.Load().Members {
		server, _ := m.Server()
		switch {
		case !server.Consul:
		case server.ID == s.LeaderID:
			return false
		case m.Status == messages.MemberAlive && !slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == server.ID }):
			found = true
		}
	}
	return found && len(peers) > 0
}

// self describes this server as it advertises itself, or returns nil before it has opened the LAN pool.
func (l *localMethods) self(s *messages.RaftStatus) *wire.ServerSelf {
	if l.cfg.LAN == nil || l.cfg.LAN.Load() == nil {
		return nil
	}
	pool := l.cfg.LAN.Load()
	member, _ := pool.Member(pool.Local)
	own, ok := member.Server()
	if !ok {
		return nil
	}
	return &wire.ServerSelf{ID: own.ID, Name: own.Name, Address: own.Addr.String(), Cluster: s.ClusterID(), ReadReplica: own.NonVoter}
}

// removePeer removes a leaving server from the peer set. Only the leader can do that. The server has polled the voters, unless it was forced.
func (l *localMethods) removePeer(ctx context.Context, args *wire.RemovePeerRequest, reply *wire.RemovePeerReply) error {
	if args.ID == "" {
		return errors.New("Peer.Remove requires a server ID")
	}
	_, err := ask.Do(ctx, l.cfg.Raft, &messages.RemovePeer{ID: args.ID, Force: true})
	if args.ReadsReply && errors.Is(err, peerset.ErrNoQuorum) {
		reply.NoQuorum = true
		return nil
	}
	return err
}

// aliveMembers gives another server a second opinion on members that it cannot reach.
func (l *localMethods) aliveMembers(_ context.Context, args *wire.AliveMembersRequest, reply *wire.AliveMembers) error {
	if l.cfg.LAN == nil {
		return messages.ErrUnavailable
	}
	reached := l.cfg.LAN.Load().Reach(args.Names)
	*reply = *l.cfg.LAN.Load().AliveAmong(args.Names)
	reply.Reached, reply.Pinged = reached, true
	return nil
}
