package issuer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	hraft "github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/credentials"
	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const certTTL = time.Minute

type fault int

const (
	noFault      fault = iota
	leaderChange       // after the entry is committed
	lateCommit         // the proposal fails, but its entry is committed before the next one
	lostResponse       // to an agent
)

// world runs the real issuer, state store and credentials actors. Raft, the network and the disks are simulated.
type world struct {
	*testing.T
	gossip *actortest.Probe
	sys    *actor.ActorSystem
	fsm    *catalog.FSM
	cfg    Config
	issuer ask.Address[messages.Issuer]
	first  *machine
	other  *world // a second cluster on the same network

	leaderless, down, panics, slowDisk atomic.Bool
	tokenConditions                    atomic.Pointer[statusrpc.SetConditions]

	mu       sync.Mutex // protects the fields below, and the machines' unsynchronized fields
	index    uint64
	late     []byte
	machines []*machine
	fault    func() fault
	changed  func() // called after each log entry, and when an agent uses or saves credentials
}

type machine struct {
	name, address string
	server        bool
	agent         enroll.Agent
	current       messages.Published[enroll.Credentials]
	stop          func() // nil while it is off
	peer, hung    atomic.Bool
	conditions    atomic.Pointer[statusrpc.SetConditions]

	used, saved *enroll.Credentials
	received    []credentialrpc.Bundle
	diskErr     error
	diskHung    chan struct{}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T) *world { return newWorldWith(t, nil) }

// newWorldWith creates the cluster from a token's initial secrets, or else from random ones.
func newWorldWith(t *testing.T, founding *enroll.Token) *world {
	w := &world{T: t, sys: actortest.System(t), fsm: catalog.NewFSM(), fault: func() fault { return noFault }, changed: func() {}}
	w.write(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: acl.GlobalManagement.ID, Name: "global-management"}}})
	w.first = w.newMachine("first", true)
	c := w.first.saved
	c.Datacenter = "dc1"
	if err := c.Found(nil, nil, time.Now()); err != nil {
		t.Fatal(err)
	}
	w.cfg = Config{
		Logger: zap.NewNop(), Raft: actortest.NewProbeFunc(t, w.sys, "raft", w.raft).Address[messages.Raft](w.sys), Own: &w.first.current,
		Status: new(messages.Published[messages.RaftStatus]), LAN: new(messages.Published[messages.PoolView]),
		View: func() *state.View {
			if w.panics.Load() {
				panic("injected")
			}
			return w.fsm.View()
		},
	}
	if founding != nil {
		w.ok(c.FoundWith(founding, time.Now()))
		w.cfg.ManagementToken = secret.Text(founding.Initial.ManagementToken)
	}
	w.cfg.Conditions.Supervisor = actortest.NewProbeFunc(t, w.sys, "supervisor", w.recordConditions).Address[messages.Supervisor](w.sys)
	w.gossip = actortest.NewProbe(t, w.sys, "gossip")
	w.cfg.Gossip = w.gossip.Address[messages.Gossip](w.sys)
	w.cfg.LAN.Publish(&messages.PoolView{})
	w.cfg.Status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, Term: 1, Peers: w.peers})
	w.register(w.first, must(w.first.agent.SelfSign(c, time.Now())))
	w.issuer = actortest.Spawn[messages.Issuer](t, w.sys, New(w.cfg), Name)
	t.Cleanup(func() {
		for _, m := range w.machines {
			w.repair(m)
			m.turnOff()
		}
	})
	w.turnOn(w.first)
	w.wait(time.Second)
	return w
}

func (w *world) recordConditions(ctx actor.Context) bool {
	if msg, ok := ctx.Message().(*statusrpc.SetConditions); ok && msg.Topic == "join-tokens" {
		w.tokenConditions.Store(msg)
	}
	return true
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t)) })
}

func (w *world) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) commit(entry []byte) {
	w.index++
	if err, ok := w.fsm.Apply(&hraft.Log{Index: w.index, Data: entry}).(error); ok {
		w.Errorf("the state store rejects an entry: %v", err)
	}
	w.changed()
}

func (w *world) write(t wire.MessageType, body any) {
	w.locked(func() { w.commit(must(wire.Encode(t, body))) })
}

func (w *world) raft(ctx actor.Context) bool {
	if w.slowDisk.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.late != nil {
		w.commit(w.late)
		w.late = nil
	}
	switch msg := ctx.Message().(type) {
	case *messages.AwaitEntries:
		msg.Answer(messages.Unit{})
	case *messages.ApplyEntry:
		switch w.fault() {
		case lateCommit:
			w.late = msg.Entry
			msg.Refuse(messages.ErrUnavailable)
		case leaderChange:
			w.commit(msg.Entry)
			next := *w.cfg.Status.Load()
			next.Term++
			w.cfg.Status.Publish(&next)
			w.issuer.Tell(&messages.LeadershipChanged{})
			msg.Refuse(messages.ErrLeadershipLost)
		default:
			w.commit(msg.Entry)
			msg.Answer(messages.Applied{})
		}
	}
	return true
}

func (w *world) peers() (all []messages.RaftServer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		if m.peer.Load() {
			all = append(all, messages.RaftServer{ID: m.agent.NodeID, Address: m.address, Voter: true})
		}
	}
	return all
}

func (w *world) cluster() *enroll.Cluster { return must(enroll.Clusters.Get(w.fsm.View(), "")) }

var machineCount atomic.Uint32

func (w *world) newMachine(name string, server bool) *machine {
	n := machineCount.Add(1)
	m := &machine{name: name, server: server, address: fmt.Sprintf("127.1.%d.%d:8300", byte(n>>8), byte(n)), saved: enroll.New(name, server)}
	m.agent = enroll.Agent{
		NodeID: fmt.Sprintf("%08d-0000-0000-0000-000000000000", n), CertTTL: certTTL,
		Dial: func(address string, conf *tls.Config) enroll.Call { return w.dial(m, address, conf) },
	}
	w.locked(func() { w.machines = append(w.machines, m) })
	return m
}

// register adds a machine that has joined to the catalog, and a server also to gossip and the peer set.
func (w *world) register(m *machine, c *enroll.Credentials) {
	w.write(wire.RegisterRequestType, &wire.RegisterRequest{
		Node: m.name, ID: m.agent.NodeID, Address: "127.0.0.1",
		Check: &wire.HealthCheck{Node: m.name, CheckID: wire.SerfCheckID, Status: wire.HealthPassing},
	})
	w.locked(func() { m.saved, m.used = c, c })
	m.current.Publish(c)
	if m.peer.Store(m.server); m.server {
		member := messages.Member{Name: m.name, Addr: netip.MustParseAddrPort(m.address).Addr(), Tags: map[string]string{"role": "consul", "port": "8300"}}
		w.cfg.LAN.Publish(&messages.PoolView{Members: append(slices.Clone(w.cfg.LAN.Load().Members), member)})
	}
}

func chainOf(c *enroll.Credentials) (chain []*x509.Certificate) {
	for block, rest := pem.Decode([]byte(c.Cert)); block != nil; block, rest = pem.Decode(rest) {
		chain = append(chain, must(x509.ParseCertificate(block.Bytes)))
	}
	return chain
}

// verify checks an agent's certificate against CAs. It ignores expiry.
func verify(c *enroll.Credentials, roots *x509.CertPool) error {
	chain := chainOf(c)
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: chain[0].NotAfter}
	for _, ca := range chain[1:] {
		opts.Intermediates.AddCert(ca)
	}
	_, err := chain[0].Verify(opts)
	return err
}

func rootsOf(c *enroll.Credentials) *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(strings.Join(c.Roots, "")))
	return roots
}

// dial simulates a direct connection.
func (w *world) dial(from *machine, address string, conf *tls.Config) enroll.Call {
	return func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		var to *machine
		w.locked(func() {
			if i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.address == address }); i >= 0 {
				to = w.machines[i]
			}
		})
		switch {
		case to == nil:
			return w.other.dial(from, address, conf)(ctx, r, reply)
		case w.down.Load():
			return syscall.ECONNREFUSED
		case to.hung.Load():
			<-ctx.Done()
			return ctx.Err()
		case conf.RootCAs != nil && verify(to.current.Load(), conf.RootCAs) != nil:
			return &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
		}
		if err := conf.VerifyConnection(tls.ConnectionState{PeerCertificates: chainOf(to.current.Load())}); err != nil {
			return err
		}
		return w.call(ctx, from, r, reply)
	}
}

func (w *world) call(ctx context.Context, from *machine, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) (err error) {
	if w.leaderless.Load() || w.down.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	*reply, err = ask.Do(ctx, w.issuer, &credentialrpc.Sync{Request: *r, Privileged: from == w.first, OwnsNode: from == w.first})
	w.locked(func() {
		if from.received = append(from.received, reply.Bundle); w.fault() == lostResponse {
			err = syscall.ECONNRESET
		}
	})
	return err
}

// turnOn starts a machine's credentials actor with the credentials on its disk.
func (w *world) turnOn(m *machine) {
	if m.stop != nil {
		return
	}
	w.locked(func() { m.current.Publish(m.saved) })
	m.hung.Store(false) // before the first poll, which would otherwise wait for its timeout
	powered, cut := context.WithCancel(context.Background())
	siblings := ask.At[any](w.sys, w.sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started:
			ctx.Spawn(mailbox.Props(credentials.New(w.agentConfig(powered, m, ask.At[any](w.sys, ctx.Self())))))
		case *credentialrpc.ApplyCertificate:
			msg.Answer(messages.Unit{})
		case *credentialrpc.ApplyTokens:
			msg.Answer(messages.Unit{})
		case *messages.SyncGossipKeys:
			w.locked(func() { m.used = m.current.Load(); w.changed() })
			msg.Answer(messages.Unit{})
		case *statusrpc.SetConditions:
			m.conditions.Store(msg)
		}
	})))
	m.stop = func() { cut(); w.sys.Root.Stop(siblings.PID()) }
}

func (w *world) agentConfig(powered context.Context, m *machine, siblings ask.Own) credentials.Config {
	return credentials.Config{
		Logger: zap.NewNop(), Agent: m.agent, Current: &m.current, Conditions: condition.Reporter{Supervisor: siblings.Unchecked[messages.Supervisor]()},
		Certs: siblings.Unchecked[messages.Certs](), Tokens: siblings.Unchecked[messages.Tokens](), Gossip: siblings.Unchecked[messages.Gossip](), Leave: siblings.Unchecked[messages.Leave](),
		Servers: func() []string { return []string{w.first.address} }, Interval: func() time.Duration { return 5 * time.Second },
		Call: func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
			if w.first.hung.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			return w.call(ctx, m, r, reply)
		},
		Save: func(c *enroll.Credentials) (err error) {
			var hung chan struct{}
			if w.locked(func() { hung = m.diskHung }); hung != nil {
				<-hung
			}
			w.locked(func() {
				if err = m.diskErr; err == nil && powered.Err() == nil {
					m.saved = c
					w.changed()
				}
			})
			return err
		},
	}
}

func (m *machine) turnOff() {
	if m.stop != nil {
		m.stop()
		m.stop = nil
		m.hung.Store(true)
		synctest.Wait()
	}
}

func (m *machine) causes() string { return actortest.Causes(m.conditions.Load().Conditions) }

func (w *world) repair(m *machine) {
	w.locked(func() {
		if m.diskHung != nil {
			close(m.diskHung)
		}
		m.diskHung, m.diskErr = nil, nil
	})
}

// retry repeats a request until it succeeds or is rejected.
func (w *world) retry(try func() error) error {
	for i := 0; ; i++ {
		err := try()
		if err == nil || credentialrpc.IsRejected(err) {
			return err
		}
		if w.wait(100 * time.Millisecond); i == 100 {
			w.Fatal(err)
		}
	}
}

func (w *world) token(server bool) *enroll.Token {
	return w.createToken(credentialrpc.CreateTokenRequest{Server: server, MaxUses: 1})
}

func (w *world) createToken(r credentialrpc.CreateTokenRequest) *enroll.Token {
	var created credentialrpc.JoinToken
	w.ok(w.retry(func() (err error) {
		created, err = ask.Do(w.Context(), w.issuer, &credentialrpc.CreateToken{Request: r})
		return err
	}))
	return must(enroll.ParseToken(created.Token))
}

func (w *world) tryJoin(m *machine, token *enroll.Token) error {
	c, err := m.agent.Join(w.Context(), m.saved, token, time.Second)
	if err == nil {
		w.register(m, c)
		w.turnOn(m)
	}
	return err
}

func (w *world) join(name string, server bool) *machine {
	m := w.newMachine(name, server)
	w.ok(w.tryJoin(m, w.token(server)))
	w.wait(time.Second)
	return m
}

func (w *world) rotate(keys credentialrpc.Keys, skip ...string) error {
	return w.retry(func() error {
		_, err := ask.Do(w.Context(), w.issuer, &credentialrpc.Rotate{Keys: keys, Skip: skip})
		return err
	})
}

func (w *world) remove(m *machine) {
	m.peer.Store(false)
	w.ok(w.retry(func() error {
		_, err := ask.Do(w.Context(), w.issuer, &credentialrpc.Remove{Node: m.name})
		return err
	}))
}

// settles reports whether all rotations finish within two minutes.
func (w *world) settles() bool {
	for range 120 {
		w.wait(time.Second)
		if r := w.cluster().Rotation; r.Step == "" && r.Queued == (credentialrpc.Keys{}) {
			return true
		}
	}
	return false
}

func (w *world) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}
