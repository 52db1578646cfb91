package supervisor

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/audit"
	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/agent/coordinate"
	"github.com/actor-consul/consul/actors/agent/credentials"
	"github.com/actor-consul/consul/actors/agent/event"
	"github.com/actor-consul/consul/actors/agent/files"
	"github.com/actor-consul/consul/actors/agent/handler"
	"github.com/actor-consul/consul/actors/agent/host"
	"github.com/actor-consul/consul/actors/agent/inherit"
	"github.com/actor-consul/consul/actors/agent/job"
	"github.com/actor-consul/consul/actors/agent/local"
	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/agent/router"
	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/agent/tokens"
	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/catalog/replica"
	"github.com/actor-consul/consul/actors/connect/authority"
	"github.com/actor-consul/consul/actors/connect/federation"
	"github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/connect/mesh"
	"github.com/actor-consul/consul/actors/connect/peering"
	"github.com/actor-consul/consul/actors/connect/telemetry"
	"github.com/actor-consul/consul/actors/dns"
	"github.com/actor-consul/consul/actors/health"
	"github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/actors/rpc"
	"github.com/actor-consul/consul/actors/server/autopilot"
	"github.com/actor-consul/consul/actors/server/issuer"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/actors/server/replication"
	"github.com/actor-consul/consul/actors/server/session"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// The names and purposes of the two actors of the package gossip.
const (
	lanName = "gossip-lan"
	wanName = "gossip-wan"

	lanPurpose = "the gossip pool of this datacenter's agents"
	wanPurpose = "the gossip pool of all datacenters' servers"
)

// Start starts an agent. It spawns the actors of the tree one after the other, each when
// the one before it is ready. If one of them cannot start, Start stops the others again
// and returns an error that tells the user why. If ctx ends, the start is cancelled.
func Start(ctx context.Context, cfg Config) (*Agent, error) {
	if cfg.Server && cfg.DataDir != "" { // before other agents hear of this one
		if err := raft.CheckDataDir(cfg.DataDir); err != nil {
			return nil, err
		}
		if !cfg.Raft.Bootstrap && cfg.Log.RejoinAgeMax > 0 { // a server that bootstraps has no cluster to harm
			if err := raft.CheckLastSeen(cfg.DataDir, cfg.Log.RejoinAgeMax, time.Now()); err != nil {
				if cfg.Secure != nil {
					err = fmt.Errorf("%w, and start with a join token for servers", err)
				}
				return nil, err
			}
		}
	}
	b := newBuilder(cfg, NewSystem(logs.Slog(cfg.Logger.Named("actor"))))
	return b.start(ctx, b.tree())
}

// builder creates the actors of an agent. It has everything that they share.
type builder struct {
	cfg            Config
	sys            *actor.ActorSystem
	resolver       *aclresolver.Resolver
	defaults       *defaults.Current
	invoker        *dispatch.Invoker
	follower       *watch.Manager
	pool           *client.Pool    // connections to other servers
	fsm            *catalog.FSM    // on client agents, it holds a replica
	replicaContact replica.Contact // how old the replica is
	keychain       *certs.Keychain
	dialer         *client.Dialer
	life           context.Context // ends after the last actor has stopped
	end            context.CancelFunc
	ownConns       chan net.Conn // from this agent to its HTTP listener
	memory         *memory.Budget
	counted        atomic.Pointer[counted]
	gossipCalls    sync.WaitGroup
	restarted      bool // the catalog may have check results from before this start

	tracer *msgtrace.Tracer
	served struct{ serverRPC, dns, http, grpc, rpc listener.Counter }

	healthActivity, meshActivity activity // shared by these actors and their children

	lan, wan messages.Published[messages.PoolView]
	routes   messages.Published[messages.Routes]
	omitted  messages.Published[omitted.Set]
	raft     messages.Published[messages.RaftStatus]
	local    messages.Published[messages.LocalView]
	tokens   messages.Published[messages.AgentTokens]
	events   messages.Published[messages.EventView]
	stopping messages.Published[messages.LeaveStarted] // empty until the agent begins to leave or stop

	credentials messages.Published[enroll.Credentials] // empty unless the agent is secure
	overrides   messages.Published[messages.Overrides] // empty before the first reload
	rejected    messages.Published[rejectedEntries]
	responder   messages.Published[messages.DNSResponder]

	autopilot  messages.Published[wire.AutopilotState]
	replicated messages.Published[wire.ACLReplicationStatus] // from the primary datacenter
	authority  messages.Published[messages.CAHealth]

	primaryGateways messages.Published[[]string]
	peerStreams     messages.Published[map[string]wire.PeerStream]

	conditions messages.Published[[]statusrpc.Condition] // of this agent, the worst first; the root publishes them

	jobs condition.Jobs
}

func newBuilder(cfg Config, sys *actor.ActorSystem) *builder {
	b := &builder{cfg: cfg, sys: sys, ownConns: make(chan net.Conn), fsm: catalog.NewFSM(), keychain: certs.NewKeychain(cfg.Node.Datacenter, cfg.DNS.Domain)}
	b.tracer = msgtrace.New(Name)
	b.fsm.VirtualIPs = cfg.Connect.Enabled
	b.life, b.end = context.WithCancel(context.Background())
	b.restarted = local.HasRun(cfg.DataDir)
	if cfg.Server {
		b.fsm.KeepHistory(cfg.KeyHistory, cfg.KeyHistoryPrefixes...)
	}
	if cfg.Server && cfg.DataDir != "" {
		b.fsm.KeepChanges(filepath.Join(cfg.DataDir, "raft", "changes"))
		b.fsm.KeepGaps(filepath.Join(cfg.DataDir, "raft", "entry-not-applied"))
	}
	b.memory = memory.New(cfg.RequestMemory, cfg.Memory)
	b.jobs.Explained = b.explainsFailure
	b.memory.Refusals = limits.New(cfg.Logger.Named("consul").Named("rpc")).ReportTo(b.reporter(Name))
	if cfg.Secure != nil {
		b.credentials.Publish(cfg.Secure.Credentials)
	}
	b.keychain.MeshRoots = b.meshRoots
	b.dialer = &client.Dialer{TLS: b.outgoingTLS, Unverified: b.unverifiedTLS, Source: cfg.ServerRPC.source(), Revoked: b.revoked()}
	b.defaults = defaults.New(b.configuredDefaults().Inherit(cfg.Inherited, defaults.Servers{}))
	b.resolver = b.newResolver()
	pool := client.Config{
		Logger: cfg.Logger, Memory: b.memory, Dir: cfg.DataDir, Dial: b.dialer.Dial, Gateways: b.gatewayDial(), Token: b.resolver.AgentSecret,
		Datacenter: cfg.Node.Datacenter, LAN: &b.lan, Routes: &b.routes,
		GossipLAN: b.address(toLAN, shared), GossipWAN: b.address(toWAN, shared), Router: b.address(toRouter, shared),
	}
	if a := cfg.Settings.TLS.AutoEncrypt; a.Request || a.Introduce {
		pool.DialUnverified = b.dialer.DialUnverified
	}
	b.pool = client.NewPool(pool)
	b.invoker = b.newInvoker()
	b.follower = watch.New(b.invoker)
	return b
}

func (b *builder) newInvoker() *dispatch.Invoker {
	cfg := &b.cfg
	return dispatch.New(dispatch.Config{
		Logger:         b.logger(Name).Named("consul"),
		Datacenter:     cfg.Node.Datacenter,
		View:           b.fsm.View,
		Rights:         b.rights(),
		Accessor:       b.accessor(),
		NewTokens:      b.newTokens(),
		AgentSecret:    b.resolver.AgentSecret,
		ACL:            b.aclSettings(),
		DataDir:        cfg.DataDir,
		Status:         &b.raft,
		Raft:           b.address(toRaft, shared),
		Autopilot:      &b.autopilot,
		AutopilotActor: b.address(toAutopilot, shared),
		GossipLAN:      b.address(toLAN, shared),
		GossipWAN:      b.address(toWAN, shared),
		Sessions:       b.address(toSession, shared),
		Authority:      b.address(toAuthority, shared),
		Backups:        b.address(toStatus, shared),
		Coordinates:    b.address(toCoordinate, shared),
		Features:       b.features(),
		Secure:         b.has(issuer.Name),
		FirstTokens:    b.firstTokens(),
		Peering:        b.has(peering.Name),
		Routes:         &b.routes,
		WAN:            b.wanView(),
		LAN:            &b.lan,
		Call:           b.pool.Call,
		Snapshot:       b.pool.Snapshot,
		Locate:         b.pool.Locate,
		Failed:         b.address(toRouter, shared),
		Conditions:     &b.conditions,
		ExpectsRestore: b.expectsRestore,
		Client:         !cfg.Server,
		ReplicaAge:     b.replicaContact.Age,
		Follow:         func(q *querycache.Query) { go q.Follow(b.life) },
		MaxAnswerBytes: b.memory.Limit() / 4,
		QueryConfig:    cfg.Queries,
		ServiceMaxMeta: cfg.Services.ServiceMaxMeta,
		DenyIntentions: cfg.HTTP.DenyIntentions,
		AutoEncrypt:    b.keychain.AutoEncrypt,
		Limits:         cfg.Settings.Requests,
		Refusals:       b.memory.Refusals,
	})
}

// features returns the settings for the operations in actors/lib/request/operations.
func (b *builder) features() []any {
	return []any{
		b.introductions(),
		operations.NewCredentials(b.address(toIssuer, shared), b.address(toRaft, shared)),
		&operations.Conditions{Actor: b.address(toStatus, shared)},
		new(operations.Logins),
		&operations.Mesh{Actor: b.address(toMesh, shared)},
		&operations.Orders{Events: b.address(toEvent, shared)},
		&operations.Peering{Actor: b.address(toPeering, shared), Streams: &b.peerStreams},
		&operations.Telemetry{Actor: b.address(toTelemetry, shared)},
	}
}

// close releases the shared resources after the last actor has stopped.
func (b *builder) close() {
	b.end()
	b.pool.Close()
	b.sys.Shutdown()
}

// start starts the actors of the tree.
func (b *builder) start(ctx context.Context, tree []child) (*Agent, error) {
	a, err := startTree(ctx, b.sys, tree, treeOptions{
		log:       b.logger(Name).Named("agent"),
		reload:    b.reload(),
		trace:     b.cfg.Trace,
		tracer:    b.tracer,
		server:    b.serverRole(),
		onStopped: b.close,

		conditions: &b.conditions,
	})
	if a != nil {
		a.lan, a.replacement, a.registered, a.gossipCalls = &b.lan, b.awaitReplacement, b.registered, &b.gossipCalls
	}
	return a, err
}

// logger returns the logger of an actor.
func (b *builder) logger(name string) *zap.Logger { return b.cfg.Logger.With(logfield.Actor(name)) }

// has reports whether the tree of this agent has the actor.
func (b *builder) has(name string) bool {
	switch name {
	case serverrpc.Name, raft.Name, leader.Name, session.Name, autopilot.Name, replication.Name:
		return b.cfg.Server
	case authority.Name, federation.Name:
		return b.cfg.Server && b.cfg.Connect.Enabled
	case credentials.Name:
		return b.cfg.Secure != nil
	case issuer.Name:
		return b.cfg.Secure != nil && b.cfg.Server
	case inherit.Name:
		return b.cfg.Inherited.NeedsServers()
	case wanName:
		return b.cfg.Server && b.cfg.WAN.Bind.IsValid()
	case grpc.Name:
		return len(b.cfg.GRPC.Plain.Listeners)+len(b.cfg.GRPC.Secure.Listeners) > 0
	case mesh.Name:
		return b.cfg.Connect.Enabled && b.has(grpc.Name)
	case telemetry.Name:
		return b.cfg.Connect.Enabled && (b.cfg.Server || b.has(grpc.Name))
	case peering.Name:
		return b.cfg.Server && b.cfg.Peering
	case audit.Name:
		return b.cfg.Audit != nil
	case job.Name:
		return b.cfg.RemoteExec
	case files.Name:
		return b.cfg.WatchFiles != nil
	case host.Name:
		return b.cfg.HostMetrics || b.cfg.DataDir != ""
	default:
		return true
	}
}

// tree returns the actors of this agent, in start order; they stop in the opposite order.
// Only here do actors learn the addresses of other actors. Two actors may have each
// other's address. But while an actor starts, only the actors above it are running.
// Messages to those below it are lost, such as a change of the members, so each actor
// reads the current state when it starts.
func (b *builder) tree() []child {
	all := []child{
		{name: logs.Name, purpose: logs.Purpose, policy: oneForOne, build: b.logs},
		{name: catalog.Name, purpose: catalog.Purpose, policy: noRestart, build: b.catalog, served: b.appliedEntries, omit: !b.cfg.Server},
		{name: certs.Name, purpose: certs.Purpose, policy: oneForOne, build: b.certs},
		{name: tokens.Name, purpose: tokens.Purpose, policy: oneForOne, build: b.agentTokens},
		{name: serverrpc.Name, purpose: serverrpc.Purpose, policy: oneForOne, build: b.serverRPC, served: b.served.serverRPC.Load},
		{name: router.Name, purpose: router.Purpose, policy: oneForOne, build: b.router},
		{name: wanName, purpose: wanPurpose, policy: oneForOne, build: b.gossipWAN},
		{name: lanName, purpose: lanPurpose, policy: oneForOne, build: b.gossipLAN, onHang: handOverOnHang},
		{name: event.Name, purpose: event.Purpose, policy: oneForOne, build: b.event},
		{name: raft.Name, purpose: raft.Purpose, policy: noRestart, build: b.raftNode, stopWithin: raftStopBudget},
		{name: leader.Name, purpose: leader.Purpose, policy: oneForOne, build: b.leader, onHang: handOverOnHang},
		{name: session.Name, purpose: session.Purpose, policy: oneForOne, build: b.sessions, onHang: handOverOnHang},
		{name: autopilot.Name, purpose: autopilot.Purpose, policy: oneForOne, build: b.autopilotActor, onHang: handOverOnHang},
		{name: replication.Name, purpose: replication.Purpose, policy: oneForOne, build: b.replication, onHang: handOverOnHang},
		{name: authority.Name, purpose: authority.Purpose, policy: oneForOne, build: b.meshAuthority, onHang: handOverOnHang},
		{name: federation.Name, purpose: federation.Purpose, policy: oneForOne, build: b.federation, onHang: handOverOnHang},
		{name: peering.Name, purpose: peering.Purpose, policy: oneForOne, build: b.peering, onHang: handOverOnHang},
		{name: local.Name, purpose: local.Purpose, policy: oneForOne, build: b.localState},
		{name: inherit.Name, purpose: inherit.Purpose, policy: oneForOne, build: b.inherit},
		{name: health.Name, purpose: health.Purpose, policy: oneForOne, build: b.health, activity: &b.healthActivity},
		{name: coordinate.Name, purpose: coordinate.Purpose, policy: oneForOne, build: b.coordinates},
		{name: catalog.Name, purpose: catalog.ReplicaPurpose, policy: oneForOne, build: b.replica, served: b.appliedEntries, omit: b.cfg.Server},
		{name: mesh.Name, purpose: mesh.Purpose, policy: oneForOne, build: b.mesh, activity: &b.meshActivity},
		{name: telemetry.Name, purpose: telemetry.Purpose, policy: oneForOne, build: b.telemetry},
		{name: status.Name, purpose: status.Purpose, policy: oneForOne, build: b.status},
		{name: audit.Name, purpose: audit.Purpose, policy: oneForOne, build: b.audit, onHang: reportHang},
		{name: issuer.Name, purpose: issuer.Purpose, policy: oneForOne, build: b.issuer, onHang: handOverOnHang},
		{name: credentials.Name, purpose: credentials.Purpose, policy: oneForOne, build: b.credentialsActor},
		{name: dns.Name, purpose: dns.Purpose, policy: oneForOne, build: b.dns, served: b.served.dns.Load},
		{name: http.Name, purpose: http.Purpose, policy: oneForOne, build: b.http, served: b.served.http.Load},
		{name: grpc.Name, purpose: grpc.Purpose, policy: oneForOne, build: b.grpc, served: b.served.grpc.Load},
		{name: rpc.Name, purpose: rpc.Purpose, policy: oneForOne, build: b.rpc, served: b.served.rpc.Load},
		{name: handler.Name, purpose: handler.Purpose, policy: oneForOne, build: b.handler},
		{name: job.Name, purpose: job.Purpose, policy: oneForOne, build: b.job},
		{name: files.Name, purpose: files.Purpose, policy: oneForOne, build: b.files},
		{name: host.Name, purpose: host.Purpose, policy: oneForOne, build: b.host},
		{name: leave.Name, purpose: leave.Purpose, policy: oneForOne, build: b.leave},
	}
	var present []child
	receivers := b.everyActor(Name)
	for _, c := range all {
		if b.has(c.name) && !c.omit {
			c.reconfigure = slices.ContainsFunc(receivers, func(r ask.Receiver) bool { return r.Handles(&messages.Reconfigure{}) && r.Name() == c.name })
			c.produce = c.build()
			present = append(present, c)
		}
	}
	return present
}

func (b *builder) logs() actor.Producer {
	return logs.New(logs.Config{Logger: b.logger(logs.Name), Control: b.cfg.LogControl, Conditions: b.reporter(logs.Name)})
}

func (b *builder) audit() actor.Producer {
	return audit.New(audit.Config{Logger: b.logger(audit.Name), Out: b.cfg.Audit})
}

func (b *builder) host() actor.Producer {
	return host.New(host.Config{
		Logger: b.logger(host.Name), DataDir: b.cfg.DataDir, Metrics: b.cfg.HostMetrics, Conditions: b.reporter(host.Name),
		Advertised: b.cfg.LAN.Advertise.Addr(),
	})
}

func (b *builder) files() actor.Producer {
	return files.New(files.Config{Logger: b.logger(files.Name), Supervisor: b.address(toSupervisor, files.Name), List: b.cfg.WatchFiles, TLS: b.cfg.Settings.TLS})
}

func (b *builder) catalog() actor.Producer {
	return catalog.New(catalog.Config{Logger: b.logger(catalog.Name), FSM: b.fsm, Conditions: b.reporter(catalog.Name)})
}

func (b *builder) appliedEntries() int64 { return int64(b.fsm.View().LastIndex()) }

// access returns the access of an actor of this agent to the endpoints of the servers.
func (b *builder) access(name string) dispatch.Access { return b.invoker.As(acl.Agent(name)) }

func (b *builder) router() actor.Producer {
	return router.New(router.Config{
		Secure:       b.cfg.Secure != nil,
		Logger:       b.logger(router.Name),
		Datacenter:   b.cfg.Node.Datacenter,
		LAN:          &b.lan,
		WAN:          b.wanView(),
		Routes:       &b.routes,
		Client:       !b.cfg.Server,
		Check:        b.checkServer,
		KnowsLeader:  b.knowsLeader,
		Diagnose:     b.pool.Diagnose,
		Certificates: b.keychain.Checks,
		Conditions:   b.reporter(router.Name),
		InUse:        func(s messages.Server) bool { return b.pool.InUse(b.pool.Locate(s.Datacenter, s.Addr.String())) },
		WANPool:      b.address(toWAN, router.Name),
		LANPool:      b.address(toLAN, router.Name),
		Omitted:      &b.omitted,
		Raft:         &b.raft,
		Catalog:      dns.SettledView(b.dnsView, &b.raft),
		Age:          b.stateAge(),
		DNS:          b.cfg.Settings.DNS,
	})
}

func (b *builder) leader() actor.Producer {
	if b.cfg.HealthMetrics {
		metric.ServiceInstances.Provide(b.serviceMetrics())
	}
	logOverrides := sync.OnceFunc(func() { leader.LogOverrides(b.logger(leader.Name), b.fsm.View(), b.cfg.HTTP.DenyIntentions) })
	cfg := leader.Config{
		Conditions: b.reporter(leader.Name),
		Logger:     b.logger(leader.Name),
		NodeName:   b.cfg.Node.Name,
		Datacenter: b.cfg.Node.Datacenter,
		Raft:       b.address(toRaft, leader.Name),
		Status:     &b.raft,
		LAN:        &b.lan,
		WAN:        b.wanView(),
		Catalog:    func() leader.Catalog { return leader.CatalogOf(b.fsm.View()) },
		Register:   b.register(leader.Name),
		Deregister: b.deregister(leader.Name),
		SetCheck:   b.setNodeCheck,
		Initialize: func(ctx context.Context, term *leading.Term) error {
			logOverrides()
			leader.LogForeignTenants(b.logger(leader.Name), b.fsm.View())
			return leader.Initialize(ctx, b.access(leader.Name), b.fsm.View(), b.datacenterDefaults(term))
		},
		AliveMembers:  b.aliveMembers,
		AwaitsRestore: b.invoker.AwaitsRestore,
		WaitEnded:     b.fsm.WaitEnded,
		ExpiredTokens: b.expiredTokens(),
		View:          b.fsm.View,
		VirtualIPs:    b.cfg.Connect.Enabled,
		Report: func() {
			b.reportMetrics()
			b.reporter(leader.Name).Set("quotas", b.invoker.QuotaConditions()...)
		},

		Maintain: func(ctx context.Context, args *wire.MaintenanceRequest) error {
			return dispatch.Do(ctx, b.access(leader.Name), operations.Maintenance, args, new(struct{}))
		},

		ReconnectTimeout: b.cfg.LAN.ReconnectTimeout,
	}
	if b.primary() { // other datacenters replicate config entries
		cfg.Gateways, cfg.InvalidChains = (*state.View).APIGatewayUpdates, (*state.View).InvalidChains
	}
	return leader.New(cfg)
}

func (b *builder) sessions() actor.Producer {
	return session.New(session.Config{
		Conditions: b.reporter(session.Name),
		Logger:     b.logger(session.Name),
		Datacenter: b.cfg.Node.Datacenter,
		Raft:       b.address(toRaft, session.Name),
		Status:     &b.raft,
		View:       b.fsm.View,
	})
}

// register and deregister return the functions with which an actor changes the catalog.
func (b *builder) register(name string) func(context.Context, *wire.RegisterRequest) error {
	return func(ctx context.Context, r *wire.RegisterRequest) error {
		return dispatch.Write(ctx, b.access(name), endpoint.Register, r, new(struct{}))
	}
}

func (b *builder) deregister(name string) func(context.Context, *wire.DeregisterRequest) error {
	return func(ctx context.Context, r *wire.DeregisterRequest) error {
		return dispatch.Write(ctx, b.access(name), endpoint.Deregister, r, new(struct{}))
	}
}

// setNodeCheck implements leader.Config.SetCheck. Unlike a registration, a transaction never creates or renames the node.
func (b *builder) setNodeCheck(ctx context.Context, check *wire.HealthCheck) error {
	req := &wire.TxnRequest{Datacenter: b.cfg.Node.Datacenter, Ops: wire.TxnOps{{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: *check}}}}
	var reply wire.TxnResponse
	err := dispatch.Write(ctx, b.access(leader.Name), endpoint.TxnApply, req, &reply)
	if len(reply.Errors) > 0 && b.fsm.View().StoredNode(check.Node) != nil {
		return reply.Errors[0]
	}
	return err
}

// datacenterDefaults returns the settings of a new datacenter.
func (b *builder) datacenterDefaults(term *leading.Term) leader.Defaults {
	d := leader.Defaults{Datacenter: b.cfg.Node.Datacenter, Autopilot: b.cfg.Autopilot}
	if c := b.cfg.Connect; c.Enabled {
		d.CA = &leader.CA{ClusterID: c.ClusterID, Provider: c.Provider, Config: c.Config, Secondary: !b.primary()}
	}
	if a := b.cfg.ACL; a.Enabled {
		d.ACL = &leader.ACL{
			Term: term, Primary: b.primary(), InitialManagement: a.InitialManagement,
			Policies: a.FirstPolicies, Tokens: a.FirstTokens, Logger: b.logger(leader.Name).Named("consul"),
		}
	}
	d.ConfigEntries = b.bootstrapEntries()
	d.Rejected = b.recordRejections(func(err error) {
		b.logger(leader.Name).Named("agent").Error("cannot create a bootstrap config entry; fix the cause and reload", zap.Error(err),
			logfield.Cause(string(condition.BootstrapEntryRejected)))
	})
	return d
}

func (b *builder) leave() actor.Producer {
	log := b.logger(leave.Name).With(logfield.Node(b.cfg.Node.Name))
	return leave.New(leave.Config{Logger: log, Plan: b.leaveSteps(), DiskLatency: b.diskLatency, Raft: b.address(toRaft, leave.Name), Started: &b.stopping})
}
