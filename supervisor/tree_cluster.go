package supervisor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/catalog/replica"
	"github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/gossip"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/actors/server/autopilot"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// raftStopBudget gives raft time to finish its writes and close its log.
const raftStopBudget = 10 * time.Second

func (b *builder) raftNode() actor.Producer {
	cfg := b.cfg
	return raft.New(raft.Config{
		Logger:       b.logger(raft.Name),
		Library:      logs.Hclog(b.logger(raft.Name).Named("raft")),
		FSM:          b.fsm,
		NodeID:       cfg.Node.ID,
		Advertise:    cfg.ServerRPC.Advertise,
		DataDir:      cfg.DataDir,
		RaftConfig:   cfg.Raft,
		AwaitRestore: cfg.AwaitRestore,
		SegmentSize:  cfg.Log.SegmentSize,
		Datacenter:   cfg.Node.Datacenter,
		Status:       &b.raft,
		Pool:         &b.lan,
		Gossip:       b.address(toLAN, raft.Name),
		Subscribers:  b.everyActor(raft.Name),
		Dial:         b.dialer.Raft,
		AskPeers:     b.pool.AskPeers,
		Probe:        b.pool.Probe,
		AliveMembers: b.aliveMembers,
		IsEmpty:      b.clusterIsEmpty,
		Stopping:     &b.stopping,
		RemoveSelf:   b.removeSelf,
		Conditions:   b.reporter(raft.Name),
	})
}

// checkServer returns why requests should avoid a server, or nil.
func (b *builder) checkServer(ctx context.Context, s messages.Server, padded bool) error {
	silence := client.LANSilence
	if s.Datacenter != b.cfg.Node.Datacenter {
		silence = client.WANSilence
	}
	err := b.pool.Check(ctx, b.pool.Locate(s.Datacenter, s.Addr.String()), silence, padded)
	if errors.As(err, new(client.RemoteError)) { // the connection works
		return fmt.Errorf("%w: %w", messages.ErrImpaired, err)
	}
	return err
}

func (b *builder) knowsLeader(ctx context.Context, s messages.Server) bool {
	return b.pool.KnowsLeader(ctx, s.Datacenter, b.pool.Locate(s.Datacenter, s.Addr.String()))
}

// removeSelf asks the leader to remove this server from the peer set.
func (b *builder) removeSelf(ctx context.Context) error {
	s := b.raft.Load()
	if s == nil || s.LeaderAddr == "" {
		return messages.ErrNoLeader
	}
	if !b.runsConsul(s.LeaderAddr) {
		return b.pool.RemovePeer(ctx, s.LeaderAddr, b.cfg.Node.ID)
	}
	args := &wire.RaftRemovePeerRequest{Datacenter: b.cfg.Node.Datacenter, ID: b.cfg.Node.ID}
	args.SetTokenSecret(b.resolver.AgentSecret())
	err := b.pool.Call(ctx, s.LeaderAddr, dispatch.RaftRemovePeerByID.Name(), args, &struct{}{})
	if errors.Is(err, wire.ErrPermissionDenied) {
		return messages.ErrRemovedLater
	}
	return err
}

// aliveMembers skips Consul's servers, which log an error for each unknown method.
func (b *builder) aliveMembers(ctx context.Context, address string, names []string) (*wire.AliveMembers, error) {
	if b.runsConsul(address) {
		return nil, errors.ErrUnsupported
	}
	return b.pool.AliveMembers(ctx, address, names)
}

// runsConsul reports whether the server at address is one of HashiCorp's Consul.
func (b *builder) runsConsul(address string) bool {
	r := b.routes.Load()
	return r != nil && slices.ContainsFunc(r.Servers[b.cfg.Node.Datacenter], func(s messages.Server) bool { return s.Consul && s.Addr.String() == address })
}

func (b *builder) autopilotActor() actor.Producer {
	return autopilot.New(autopilot.Config{
		Logger:      b.logger(autopilot.Name),
		NodeID:      b.cfg.Node.ID,
		Datacenter:  b.cfg.Node.Datacenter,
		Raft:        b.address(toRaft, autopilot.Name),
		Status:      &b.raft,
		LAN:         &b.lan,
		Expect:      b.cfg.Raft.BootstrapExpect,
		View:        b.fsm.View,
		Stats:       b.pool.RaftStats,
		PeersOf:     b.peersOf,
		Credentials: &b.credentials,
		State:       &b.autopilot,

		AwaitsRestore: b.invoker.AwaitsRestore,
		Conditions:    b.reporter(autopilot.Name),
	})
}

// peersOf asks another server for its own copy of the peer set.
func (b *builder) peersOf(ctx context.Context, s messages.Server) ([]messages.RaftServer, error) {
	set, err := b.pool.RaftConfiguration(ctx, s.Addr.String(), b.cfg.Node.Datacenter)
	if err != nil {
		return nil, err
	}
	var peers []messages.RaftServer
	for _, r := range set.Servers {
		peers = append(peers, messages.RaftServer{ID: r.ID, Address: r.Address, Voter: r.Voter})
	}
	return peers, nil
}

func (b *builder) serverRPC() actor.Producer {
	return serverrpc.New(serverrpc.Config{
		Served:            &b.served.serverRPC,
		Logger:            b.logger(serverrpc.Name),
		Addr:              b.cfg.ServerRPC.Bind,
		AlsoLoopback:      b.cfg.ServerRPC.AlsoLoopback,
		AlsoBind:          b.cfg.ServerAlsoBind,
		Raft:              b.address(toRaft, serverrpc.Name),
		Status:            &b.raft,
		LAN:               &b.lan,
		Invoker:           b.invoker,
		Follower:          b.follower,
		Memory:            b.memory,
		Datacenter:        b.cfg.Node.Datacenter,
		Security:          b.keychain,
		Revoked:           b.revoked(),
		Gossip:            b.address(toWAN, serverrpc.Name),
		MaxConnsPerClient: b.cfg.ServerRPC.MaxConnsPerClient,
		Overrides:         &b.overrides,
		MaxRequest:        b.maxRequest(),
		Conditions:        b.reporter(serverrpc.Name),
		MaxRequests:       b.waiting(2*serverrpc.DefaultMaxRequests) / 2, // one client agent leaves room for others
		MaxAllRequests:    b.waiting(serverrpc.DefaultMaxAllRequests),
		HandshakeTimeout:  b.cfg.ServerRPC.HandshakeTimeout,
		NoSubscriptions:   b.cfg.ServerRPC.NoSubscriptions,
	})
}

// maxRequest returns the maximum length of the arguments of a call on port 8300. The agents forward
// what their HTTP listeners accept, so the limit grows with theirs.
func (b *builder) maxRequest() int {
	const names = 1 << 20 // all that a request has but the values
	largest := max(b.cfg.HTTP.KVMaxValueSize, b.cfg.HTTP.TxnMaxReqLen)
	return max(serverrpc.DefaultMaxRequest, int(largest)+names)
}

func (b *builder) replica() actor.Producer {
	return replica.New(replica.Config{
		Conditions: b.reporter(catalog.Name),
		Logger:     b.logger(catalog.Name),
		Snapshot: func(ctx context.Context, args *wire.ReplicaSnapshotRequest) (*wire.ReplicaSnapshot, error) {
			page := new(wire.ReplicaSnapshot)
			return page, dispatch.Read(ctx, b.replicaAccess(args.Partial, args.Token), endpoint.ReplicaSnapshot, args, page)
		},
		Changes: func(ctx context.Context, args *wire.ReplicaChangesRequest) (*wire.ReplicaChanges, error) {
			changes := new(wire.ReplicaChanges)
			return changes, dispatch.Read(ctx, b.replicaAccess(args.Partial, args.Token), endpoint.ReplicaChanges, args, changes)
		},
		Holder:  b.replicaHolder,
		Copy:    catalog.NewReplica(b.fsm),
		Contact: &b.replicaContact,
		Hold:    b.cfg.Queries.Hold,
		Local:   b.address(toLocal, catalog.Name),
	})
}

func (b *builder) gossipLAN() actor.Producer { return b.gossip(messages.LAN) }
func (b *builder) gossipWAN() actor.Producer { return b.gossip(messages.WAN) }

func (b *builder) gossip(pool messages.Pool) actor.Producer {
	cfg := b.cfg
	settings, name, view, events, forget := cfg.LAN, cfg.Node.Name, &b.lan, b.address(toEvent, lanName), b.deregisterNode
	var gateways messages.GatewayDial
	actorName, registrations, removePeer := lanName, b.address(toLocal, lanName), b.removeForgottenPeer
	if pool == messages.WAN {
		actorName, gateways, registrations, removePeer = wanName, b.gatewayDial(), ask.Address[messages.Local]{}, nil
		settings, name, view, events, forget = cfg.WAN, cfg.Node.Name+"."+cfg.Node.Datacenter, &b.wan, ask.Address[messages.Event]{}, nil
	}
	tags := b.tags()
	if cfg.Server && pool == messages.LAN {
		if id := raft.StoredClusterID(cfg.DataDir); id != "" {
			tags[messages.ClusterTag] = id // before the first join; the raft actor keeps it up to date
		}
		if cfg.AwaitRestore {
			tags[gossip.AwaitRestoreTag] = "1"
		}
	}
	if pool == messages.LAN && b.restarted {
		tags[healthtag.Name] = healthtag.Starting // the local actor removes it
	}
	return gossip.New(gossip.Config{
		Logger:           b.logger(actorName),
		LogOutput:        logs.StdWriter(b.logger(actorName)),
		Calls:            &b.gossipCalls,
		Pool:             pool,
		NodeName:         name,
		NodeID:           cfg.Node.ID,
		Datacenter:       cfg.Node.Datacenter,
		Tags:             tags,
		PoolConfig:       settings,
		DataDir:          cfg.DataDir,
		EncryptConfig:    cfg.Encrypt,
		Credentials:      b.secureCredentials(),
		RejoinAfterLeave: cfg.RejoinAfterLeave,
		Stopping:         &b.stopping,
		ReturnFile:       b.returnFile(pool),
		RetryJoin:        cfg.Settings.RetryJoin[pool],
		JoinFirst:        pool == messages.LAN && cfg.Raft.Bootstrap && tags[messages.ClusterTag] == "",
		Subscribers:      b.everyActor(actorName),
		Events:           events,
		Local:            registrations,
		View:             view,
		Deregister:       forget,
		RemovePeer:       removePeer,
		Gateways:         gateways,
		Conditions:       b.reporter(actorName),
		Raft:             &b.raft,
		AwaitsRestore:    func() bool { return pool == messages.WAN && b.postponesWAN() },
	})
}

// postponesWAN reports whether this server must stay out of the WAN pool, where other datacenters would send it requests that it
// cannot serve before the restore. A secondary's server does join if only the primary can authorize that restore.
func (b *builder) postponesWAN() bool {
	needsPrimary := b.cfg.ACL.Enabled && !b.primary() && b.cfg.ACL.InitialManagement == ""
	if !b.cfg.AwaitRestore || needsPrimary {
		return false
	}
	if b.raft.Load() == nil {
		return true
	}
	view := b.fsm.ACLView() // it includes the stored log, so a server with data needs no quorum
	return view.AwaitsRestore() || view.LastIndex() == 0
}

// expectsRestore reports whether any server has await_restore, so that the outcome does not depend on which one is elected first.
func (b *builder) expectsRestore() bool {
	pool := b.lan.Load()
	return b.cfg.Server && (b.cfg.AwaitRestore || pool != nil && slices.ContainsFunc(pool.Members, func(m messages.Member) bool {
		_, server := m.Server()
		return server && m.Tags[gossip.AwaitRestoreTag] != ""
	}))
}

// deregisterNode deregisters a node that the LAN pool has removed. A client agent's own token usually covers no other node, so the
// requester's token is the fallback.
func (b *builder) deregisterNode(ctx context.Context, node string, token secret.Text) (health string, err error) {
	health, err = leader.Forget(ctx, b.access(lanName), b.cfg.Node.Datacenter, node)
	if token == "" || health != "" && err == nil {
		return health, err
	}
	return leader.Forget(ctx, b.invoker.As(acl.Token(token.Reveal())), b.cfg.Node.Datacenter, node)
}

// removeForgottenPeer completes a force-leave that the leader ignores. The agent's token may be the only one that can read the node, and
// the requester's the only one that can remove a peer.
func (b *builder) removeForgottenPeer(ctx context.Context, node, id string, token secret.Text) (removed bool, err error) {
	callers := []dispatch.Access{b.access(lanName), b.invoker.As(acl.Token(token.Reveal()))}
	if leader.Renamed(b.lan.Load(), node, id) { // the catalog then decides which name is the current one
		id = ""
	}
	for _, a := range callers {
		if id == "" && (err == nil || wire.IsDenied(err)) {
			id, err = leader.FailedNodeID(ctx, a, b.cfg.Node.Datacenter, node)
		}
	}
	for _, a := range callers {
		if id == "" {
			break
		}
		removed, err = leader.RemoveForgottenPeer(ctx, a, b.cfg.Node.Datacenter, node, id)
		if !wire.IsDenied(err) {
			break
		}
	}
	if wire.IsDenied(err) { // the node can still be deregistered, and the status reports a remaining peer
		return false, nil
	}
	return removed, err
}

func (b *builder) tags() map[string]string {
	id := gossip.Identity{
		Datacenter: b.cfg.Node.Datacenter,
		NodeID:     b.cfg.Node.ID,
		Build:      b.cfg.Version.Compat + ":" + b.cfg.Version.Revision,
		Version:    b.cfg.Version.Own,
	}
	if !b.cfg.Server {
		id.ReconnectTimeout = b.cfg.LAN.AdvertiseReconnectTimeout
		tags := gossip.ClientTags(id)
		if c := b.credentials.Load(); c != nil && c.Ephemeral() {
			tags[enroll.EphemeralTag] = "1"
		}
		return tags
	}
	id.RPCPort = b.cfg.ServerRPC.port()
	id.Bootstrap = b.cfg.Raft.Bootstrap || b.cfg.BootstrapIgnored
	id.Expect = b.cfg.Raft.BootstrapExpect
	id.ReadReplica = b.cfg.Raft.ReadReplica
	id.Primary = b.cfg.Node.PrimaryDatacenter
	id.UseTLS = b.cfg.Settings.TLS.RPC.CAFile != "" || b.cfg.Settings.TLS.RPC.CAPath != "" // as in Consul
	id.ACLs = b.cfg.ACL.Enabled
	id.ACLAllows = b.cfg.ACL.Enabled && b.cfg.ACL.DefaultAllow()
	id.Intentions = defaults.PolicyOf(b.cfg.HTTP.DenyIntentions)
	if b.cfg.WAN.Bind.IsValid() {
		id.WANPort = b.cfg.WAN.Advertise.Port()
	}
	tags := gossip.ServerTags(id)
	maps.Copy(tags, grpc.Tags(b.cfg.GRPC.Plain.Number(), b.cfg.GRPC.Secure.Number()))
	return tags
}
