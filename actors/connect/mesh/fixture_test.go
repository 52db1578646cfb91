package mesh

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// fixture runs the actor on a server, or on a client agent whose server can be disconnected. The server enforces ACLs.
type fixture struct {
	*testing.T
	store *state.Store
	index uint64
	reach atomic.Pointer[connection]
	wan   atomic.Pointer[connection] // to dc2, which has the same instances as dc1; nil: there is no dc2

	leaderLost  atomic.Pointer[time.Time] // when dc2 lost its leader; nil: it has one
	leaderPolls atomic.Int32
	overloaded  atomic.Pointer[string] // the method that the server rejects
	queryReply  atomic.Pointer[wire.PreparedQueryExecuteResponse]

	noRemoteGateways atomic.Bool // dc2 responds with an empty list of mesh gateways

	local   messages.Published[messages.LocalView]
	tokens  messages.Published[messages.AgentTokens]
	change  chan struct{} // closed with the next view
	sys     *actor.ActorSystem
	mesh    ask.Address[messages.Mesh]
	actor   *meshActor             // must not be read before synctest.Wait
	reports atomic.Int32           // of proxy errors
	breaks  atomic.Pointer[string] // the message type that makes an actor panic
}

func newFixture(t *testing.T, client bool, changes ...func(*Config)) *fixture {
	f := &fixture{T: t, store: state.NewStore(), sys: actortest.System(t), change: make(chan struct{})}
	f.local.Publish(&messages.LocalView{Changed: f.change})
	f.update(func(tx *state.Tx) error {
		_, err := tx.CAApply(&wire.CARequest{
			Op: wire.CASetRootsAndConfig, Roots: []*wire.CARoot{{ID: "root", Active: true}}, Config: &wire.CAConfiguration{ClusterID: "11111111-2222-3333-4444-555555555555"},
		})
		return err
	})
	f.update(func(tx *state.Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "agent", Name: "agent", Rules: `acl = "read" mesh = "read" operator = "read" service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`}}})
	})
	f.token("web")
	f.update(func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "accessor-of-agent", SecretID: "agent", Policies: []wire.ACLLink{{ID: "agent"}}}}})
	})
	f.update(func(tx *state.Tx) error { // a leader writes the anonymous token first
		t := &wire.ACLToken{AccessorID: wire.ACLTokenAnonymousID, SecretID: wire.ACLTokenAnonymousSecret}
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}})
	})
	f.update(func(tx *state.Tx) error {
		t := &wire.ACLToken{AccessorID: "accessor-of-admin", SecretID: "admin", Policies: []wire.ACLLink{{ID: "agent"}}}
		return tx.ACLBootstrap(&wire.ACLTokenBootstrap{Token: *t})
	})
	f.connect()

	status := &messages.Published[messages.RaftStatus]{}
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "a", LeaderAddr: "a:8300", LocalReadIndex: func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true }})
	rights := aclresolver.New(aclresolver.Config{Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]), View: f.store.View, Server: true}).Rights
	server := dispatch.New(dispatch.Config{Datacenter: "dc1", View: f.store.View, Status: status, Rights: rights, AgentSecret: func() string { return "agent" }, Follow: func(dep *querycache.Query) { go dep.Follow(t.Context()) }})
	routes := &messages.Published[messages.Routes]{}
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Name: "a", Datacenter: "dc1"}}}})
	empty := state.NewStore()
	inv := dispatch.New(dispatch.Config{
		Datacenter: "dc1", Client: true, View: empty.View, Status: &messages.Published[messages.RaftStatus]{}, Routes: routes, Rights: rights, QueryConfig: messages.QueryConfig{Hold: time.Millisecond}, AgentSecret: func() string { return "agent" },
		Call: func(ctx context.Context, _, method string, args wire.Request, reply any) error {
			reach := f.reach.Load()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(reach.ctx, cancel)()
			m, _ := endpoint.Lookup(method)
			err := errors.New("not called")
			if reach.ctx.Err() == nil {
				err = f.serve(ctx, server, m, args, reply)
			}
			if reach.ctx.Err() != nil { // the connection is lost
				return &dispatch.Unsent{Err: reach.ctx.Err()}
			}
			return err
		},
	})
	if !client {
		inv = server
	}
	certs := actortest.NewProbeFunc(t, f.sys, "certs", func(ctx actor.Context) bool {
		msg := ctx.Message().(*messages.GetLeaf)
		if msg.Seen == 0 {
			cert := &wire.IssuedCert{Service: msg.Service}
			cert.ModifyIndex = 1
			msg.Answer(messages.Leaf{Cert: cert})
		} else {
			context.AfterFunc(msg.Wait, func() { msg.Refuse(messages.ErrUnavailable) })
		}
		return true
	})
	node := &wire.Node{Node: "here", Datacenter: "dc1"}
	cfg := Config{
		Logger: zap.NewNop(), Server: !client, Node: node, Datacenter: "dc1", CentralConfig: true, Local: &f.local, Tokens: &f.tokens, Watches: watch.New(inv), Invoker: inv, Certs: certs.Address[messages.Certs](f.sys), Guard: f.breakable,
		Report: func(ctx context.Context, r *wire.ProxyErrorsRequest) error {
			f.reports.Add(1)
			_, err := ask.Do(ctx, f.mesh, &messages.RecordProxyErrors{Agent: r.Agent, Errors: r.Troubles})
			return err
		},
	}
	for _, change := range changes {
		change(&cfg)
	}
	produce := New(cfg)
	f.mesh, _ = actortest.Parent[messages.Mesh](t, f.sys, f.breakable(func() actor.Actor {
		f.actor = produce().(*meshActor)
		return f.actor
	}), Name)
	return f
}

// serve executes a client agent's request at the server.
func (f *fixture) serve(ctx context.Context, server *dispatch.Invoker, m endpoint.Method, args wire.Request, reply any) error {
	access, wan := server.As(acl.Token(args.(interface{ TokenSecret() string }).TokenSecret())), f.wan.Load()
	lost := f.leaderLost.Load()
	if method := f.overloaded.Load(); method != nil && *method == m.Name() {
		return messages.ErrOverloaded
	}
	switch reply := reply.(type) {
	case *string: // Status.Leader
		if f.leaderPolls.Add(1); lost == nil {
			*reply = "a"
		}
		return nil
	case *wire.PreparedQueryExecuteResponse:
		*reply = *f.queryReply.Load()
		return nil
	}
	if dump, ok := args.(*wire.ServiceDumpRequest); ok && f.noRemoteGateways.Load() && dump.Datacenter == "dc2" {
		local := *dump
		local.Datacenter = "dc1"
		err := access.Invoke(ctx, m, &local, reply)
		reply.(*wire.IndexedNodesWithGateways).Nodes = nil
		return err
	}
	remote, ok := args.(*wire.ServiceSpecificRequest)
	if !ok || wan == nil || remote.Datacenter != "dc2" {
		return access.Invoke(ctx, m, args, reply)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(wan.ctx, cancel)()
	local := *remote
	local.Datacenter = "dc1"
	if err := access.Invoke(ctx, m, &local, reply); wan.ctx.Err() == nil {
		if meta := reply.(wire.Reply).Meta(); lost != nil {
			meta.KnownLeader, meta.LastContact = false, time.Since(*lost)
		}
		return err
	}
	return wire.ErrDCNotAvailable
}

func (f *fixture) connectWAN() {
	ctx, cancel := context.WithCancel(f.Context())
	f.wan.Store(&connection{ctx, cancel})
}

// connection is the connection to the server.
type connection struct {
	ctx  context.Context
	lose context.CancelFunc
}

func (f *fixture) connect() {
	ctx, cancel := context.WithCancel(f.Context())
	f.reach.Store(&connection{ctx, cancel})
}

// disconnect makes the server unreachable, also for blocked requests.
func (f *fixture) disconnect() { f.reach.Load().lose() }

// breakable wraps an actor that fails on a message of the type in f.breaks.
func (f *fixture) breakable(produce actor.Producer) actor.Producer {
	return func() actor.Actor {
		inner := produce()
		b := &breakable{f, inner}
		if s, ok := inner.(actor.SupervisorStrategy); ok {
			return &struct {
				*breakable
				actor.SupervisorStrategy
			}{b, s}
		}
		return b
	}
}

type breakable struct {
	f     *fixture
	inner actor.Actor
}

func (b *breakable) Receive(ctx actor.Context) {
	if on := b.f.breaks.Load(); on != nil && strings.HasSuffix(fmt.Sprintf("%T", ctx.Message()), *on) {
		b.f.breaks.Store(nil)
		panic("broken by the test")
	}
	b.inner.Receive(ctx)
}

func (f *fixture) break_(on string) { f.breaks.Store(&on) }

func (f *fixture) update(write func(*state.Tx) error) {
	f.Helper()
	f.index++
	if err := f.store.Update(f.index, time.Now(), write); err != nil {
		f.Fatal(err)
	}
}

// token writes a token with the permissions that a service's proxy needs. Its secret is the service name.
func (f *fixture) token(service string) {
	t := &wire.ACLToken{AccessorID: "accessor-of-" + service, SecretID: service}
	t.ServiceIdentities = []*wire.ACLServiceIdentity{{ServiceName: service}}
	f.update(func(tx *state.Tx) error { return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}}) })
}

func (f *fixture) deleteToken(service string) {
	f.update(func(tx *state.Tx) error {
		return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{"accessor-of-" + service}})
	})
}

// register adds an instance to the catalog.
func (f *fixture) register(node string, service *wire.NodeService) {
	f.Helper()
	f.update(func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Datacenter: "dc1", Node: node, Address: "10.0.0.1", Service: service})
	})
}

// sidecar returns the proxy of web, with upstreams SERVICE or SERVICE@DATACENTER.
func sidecar(upstreams ...string) *wire.NodeService {
	s := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "web-proxy", Service: "web-sidecar-proxy", Port: 21000}
	s.Proxy.DestinationServiceName = "web"
	for i, u := range upstreams {
		name, dc, _ := strings.Cut(u, "@")
		s.Proxy.Upstreams = append(s.Proxy.Upstreams, wire.Upstream{DestinationName: name, Datacenter: dc, LocalBindPort: 9000 + i})
	}
	return s
}

// publish replaces what is registered at the agent. All have the same token.
func (f *fixture) publish(token string, services ...*wire.NodeService) {
	last := f.change
	f.change = make(chan struct{})
	view := &messages.LocalView{Changed: f.change}
	for _, s := range services {
		view.Services.Set(s.ID, s)
		view.Tokens.Set(s.ID, token)
	}
	f.local.Publish(view)
	close(last)
}

// subscriber is one proxy stream.
type subscriber struct {
	f       *fixture
	updates chan proxy.Update
	end     context.CancelFunc
}

// watch watches web's proxy, in the catalog if a node is given.
func (f *fixture) watch(node, token string) *subscriber {
	ctx, cancel := context.WithCancel(f.Context())
	w := &subscriber{f, make(chan proxy.Update, 1000), cancel}
	stream := &messages.Published[messages.ProxyStream]{}
	stream.Publish(&messages.ProxyStream{EnvoyVersion: "1.40.0"})
	f.mesh.Tell(&proxy.WatchProxy{Until: ctx, ID: "web-proxy", Node: node, Token: secret.Text(token), Stream: stream, Deliver: func(u proxy.Update) { w.updates <- u }})
	return w
}

// want waits, and then compares the latest update as text.
func (w *subscriber) want(when string, after time.Duration, want string) {
	w.f.Helper()
	time.Sleep(after)
	synctest.Wait()
	got := "nothing"
	for len(w.updates) > 0 {
		got = textOfUpdate(<-w.updates)
	}
	if got != want {
		w.f.Errorf("%s: got %s\nwant %s", when, got, want)
	}
}

// snapshotAfter waits, and then returns the latest snapshot.
func (w *subscriber) snapshotAfter(delay time.Duration) (snap *proxy.Snapshot) {
	w.f.Helper()
	time.Sleep(delay)
	synctest.Wait()
	for len(w.updates) > 0 {
		snap = (<-w.updates).Snapshot
	}
	if snap == nil {
		w.f.Fatal("no new snapshot")
	}
	return snap
}

// textOfUpdate formats an update: its upstreams with their instance counts, the unknown dependencies, or the error.
func textOfUpdate(u proxy.Update) string {
	if u.Err != nil {
		return "error: " + u.Err.Error()
	}
	text := "no description"
	if snap := u.Snapshot; snap != nil {
		text = "port " + fmt.Sprint(snap.Service.Port)
		for _, up := range snap.Upstreams {
			text += " " + up.ID
			for _, t := range maps.All(up.Targets) {
				if t.Instances != nil {
					text += fmt.Sprintf("=%d", len(t.Instances.Nodes))
				}
				if t.LastResort {
					text += " (last resort)"
				}
			}
		}
	}
	if u.Partial {
		text += ", partial"
	}
	if len(u.Unknown) > 0 {
		text += ", unknown: " + strings.Join(u.Unknown, "; ")
	}
	return text
}
