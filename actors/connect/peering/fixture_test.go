package peering

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	hraft "github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// world is two clusters in virtual time. east dials west.
type world struct {
	*testing.T
	sys        *actor.ActorSystem
	east, west *cluster
	servers    map[string]*server // by address
	// network counts partitions and repairs: the network is down while it is odd. A connection that has seen a partition stays
	// silent forever.
	network atomic.Int64
	// fromDialer may change each message of a dialer, and returns false to drop it. nil: all pass.
	fromDialer func(*wire.PeerMessage) bool
	log        *zap.Logger
	logs       *observer.ObservedLogs
}

// cluster is two servers, which share their state.
type cluster struct {
	*testing.T
	*catalog.FSM
	name, peer string
	servers    [2]*server
	term       uint64 // the server term%2 leads

	applying sync.Mutex
	index    uint64
	removals atomic.Int64 // of what was imported

	quotas atomic.Pointer[messages.Quotas]
	ledger quota.Ledger
}

type server struct {
	actor   ask.Address[messages.Peering]
	status  messages.Published[messages.RaftStatus]
	streams messages.Published[map[string]wire.PeerStream]
	access  dispatch.Access
}

// newWorld returns two clusters that are not peers yet. Each exports all its services, and has one instance of web.
func newWorld(t *testing.T) *world {
	w := &world{T: t, sys: actortest.System(t), servers: map[string]*server{}}
	core, logs := observer.New(zap.WarnLevel)
	w.log, w.logs = zap.New(core), logs
	w.east, w.west = w.newCluster("east", "west", 1), w.newCluster("west", "east", 2)
	return w
}

func (w *world) newCluster(name, peer string, number int) *cluster {
	c := &cluster{T: w.T, FSM: catalog.NewFSM(), name: name, peer: peer}
	raft := actortest.NewProbeFunc(w, w.sys, name+"-raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.AwaitEntries:
			msg.Answer(messages.Unit{})
		case *messages.ApplyEntry:
			msg.Answer(messages.Applied{Result: c.apply(msg.Entry)})
		}
		return true
	}).Address[messages.Raft](w.sys)
	config := &wire.CAConfiguration{ClusterID: fmt.Sprintf("11111111-2222-3333-4444-%012d", number)}
	root, _, err := connectca.New(config, time.Now())
	c.must(err)
	root.Active = true
	c.write(wire.ConnectCARequestType, &wire.CARequest{Op: wire.CASetRootsAndConfig, Roots: []*wire.CARoot{root}, Config: config})
	for i := range c.servers {
		s, host, actorName := &server{}, fmt.Sprintf("10.%d.0.%d", number, i), fmt.Sprint(name, i)
		following := dispatch.New(dispatch.Config{Datacenter: "dc1", View: c.View, Status: &s.status, Follow: func(q *querycache.Query) { go q.Follow(w.Context()) }})
		s.actor = actortest.Spawn[messages.Peering](w, w.sys, New(Config{
			Logger: w.log, Datacenter: "dc1", Raft: raft, Status: &s.status, View: c.View, Watches: watch.New(following), Streams: &s.streams, Dial: w.dial,
			Reserve: func(ctx context.Context, bytes int64) (func(), error) {
				return c.ledger.Admit(ctx, cmp.Or(c.quotas.Load(), &messages.Quotas{}), c.View, quota.Import(bytes))
			},
		}), actorName)
		s.access = dispatch.New(dispatch.Config{Datacenter: "dc1", View: c.View, Status: &s.status, Raft: raft, Peering: true, Features: []any{&operations.Peering{Actor: s.actor, Streams: &s.streams}}}).As(acl.Agent("test"))
		c.servers[i], w.servers[host+":8503"] = s, s
		c.write(wire.RegisterRequestType, &wire.RegisterRequest{Node: actorName, Address: host, Service: &wire.NodeService{
			ID: wire.ConsulServiceName, Service: wire.ConsulServiceName, Meta: map[string]string{"grpc_tls_port": "8503"},
		}})
	}
	c.export(wire.WildcardName)
	c.register("web", "a", wire.HealthPassing)
	c.elect()
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) apply(entry []byte) any {
	c.applying.Lock()
	defer c.applying.Unlock()
	var removal wire.DeregisterRequest
	if wire.MessageType(entry[0]) == wire.DeregisterRequestType && wire.Decode(entry[1:], len(entry), &removal) == nil && removal.PeerName != "" {
		c.removals.Add(1)
	}
	c.index++
	return c.Apply(&hraft.Log{Index: c.index, Data: entry})
}

func (c *cluster) write(t wire.MessageType, body any) {
	c.Helper()
	entry, err := wire.Encode(t, body)
	c.must(err)
	err, _ = c.apply(entry).(error)
	c.must(err)
}

// elect lets the other server lead.
func (c *cluster) elect() {
	c.term++
	for _, s := range c.servers {
		now := &messages.RaftStatus{State: messages.Follower, Term: c.term, LeaderID: "leader", LastContact: time.Now}
		if s == c.leader() {
			now.State, now.Ready, now.LocalReadIndex = messages.Leader, true, func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true }
		}
		s.status.Publish(now)
		s.actor.Tell(&messages.LeadershipChanged{})
	}
	synctest.Wait()
}

// stop leaves the cluster without a leader.
func (c *cluster) stop() {
	c.leader().status.Publish(&messages.RaftStatus{State: messages.Follower, Term: c.term, LastContact: time.Now})
	c.leader().actor.Tell(&messages.LeadershipChanged{})
	synctest.Wait()
}

func (c *cluster) leader() *server { return c.servers[c.term%2] }

func (c *cluster) export(names ...string) {
	entry := &api.ExportedServicesConfigEntry{Name: "default"}
	for _, name := range names {
		entry.Services = append(entry.Services, api.ExportedService{Name: name, Consumers: []api.ServiceConsumer{{Peer: c.peer}}})
	}
	c.write(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry})
}

// register registers the instance of a service on a node.
func (c *cluster) register(service, node, health string) {
	c.write(wire.RegisterRequestType, &wire.RegisterRequest{
		Node: node, Address: "192.0.2.1", Service: &wire.NodeService{ID: service, Service: service, Port: 80},
		Check: &wire.HealthCheck{Node: node, CheckID: service, ServiceID: service, Status: health, Output: "private"},
	})
}

// imports checks what the cluster has imported, each instance as SERVICE@NODE:STATUS.
func (c *cluster) imports(want ...string) {
	c.Helper()
	synctest.Wait()
	var got []string
	_, nodes := c.View().Imported(c.peer).NodeDump(nil)
	for _, n := range nodes {
		if len(n.Services) == 0 {
			got = append(got, "nothing@"+n.Node)
		}
		for _, check := range n.Checks {
			got = append(got, check.ServiceName+"@"+n.Node+":"+check.Status+check.Output)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		c.Errorf("%s has imported %v, want %v", c.name, got, want)
	}
}

// says checks the peering's state and part of its explanation, which it returns.
func (c *cluster) says(state api.PeeringState, part string) *wire.PeeringExplanation {
	c.Helper()
	synctest.Wait()
	var reply wire.IndexedPeerings
	c.must(dispatch.Do(c.Context(), c.leader().access, operations.PeeringDescribe, &wire.DCSpecificRequest{}, &reply))
	if len(reply.Peerings) != 1 {
		c.Fatalf("%s has %d peerings", c.name, len(reply.Peerings))
	}
	p := reply.Peerings[0]
	why := reply.Explanations[p.ID]
	if p.State != state || !strings.Contains(why.Reason+why.Remedy, part) {
		c.Errorf("%s says %s: %+v; want %s with %q", c.name, p.State, why, state, part)
	}
	listed := Conditions(c.View(), c.leader().streams.Load())
	if failing := state == api.PeeringStateFailing; failing != (len(listed) == 1) || failing && (listed[0].Subject != p.Name || listed[0].Detail != why.Reason) {
		c.Errorf("%s says %s, but its status has %+v", c.name, p.State, listed)
	}
	return why
}

func (c *cluster) token() (token string) {
	c.Helper()
	c.must(c.leader().access.Invoke(c.Context(), &endpoint.PeeringGenerateToken, &wire.PeeringRequest{PeerName: c.peer}, &token))
	return token
}

func (c *cluster) establish(token string) error {
	defer synctest.Wait()
	return dispatch.Do(c.Context(), c.leader().access, operations.PeeringEstablish, &wire.PeeringRequest{PeerName: c.peer, PeeringToken: token}, new(struct{}))
}

func (c *cluster) deletePeering() {
	c.Helper()
	c.must(c.leader().access.Invoke(c.Context(), &endpoint.PeeringDelete, &wire.PeeringRequest{PeerName: c.peer}, new(struct{})))
	time.Sleep(2 * terminateTimeout)
	if _, left := c.View().Peerings(nil); len(left) > 0 || c.View().TrustBundle(c.peer) != nil {
		c.Errorf("%s still has %v, or its authorities", c.name, left)
	}
}

type archive struct{ bytes.Buffer }

func (*archive) ID() string    { return "" }
func (*archive) Cancel() error { return nil }
func (*archive) Close() error  { return nil }

// save saves a snapshot, and returns the function that restores it.
func (c *cluster) save() (restore func()) {
	snapshot, err := c.Snapshot()
	c.must(err)
	saved := new(archive)
	c.must(snapshot.Persist(saved))
	return func() {
		c.applying.Lock()
		defer c.applying.Unlock()
		c.index++
		c.SetRestoreIndex(c.index)
		c.must(c.Restore(io.NopCloser(bytes.NewReader(saved.Bytes()))))
	}
}

// peered returns two clusters that are peers.
func peered(t *testing.T) *world {
	w := newWorld(t)
	w.east.must(w.east.establish(w.west.token()))
	return w
}

func (w *world) cut()    { w.network.Add(1) }
func (w *world) repair() { w.network.Add(1) }

func (w *world) dial(ctx context.Context, address string, _ *wire.Peering) (Conn, error) {
	now := w.network.Load()
	if now%2 == 1 {
		wallclock.Pause(ctx, connectTimeout)
		return nil, errors.New("i/o timeout")
	}
	c := &fakeConn{to: w.servers[address], fromDialer: w.fromDialer, works: func() bool { return w.network.Load() == now }}
	c.ctx, c.close = context.WithCancel(w.Context())
	return c, nil
}

// fakeConn is a connection to a server, and does what the grpc actor would do there.
type fakeConn struct {
	to         *server
	works      func() bool
	fromDialer func(*wire.PeerMessage) bool
	ctx        context.Context
	close      context.CancelFunc
}

func (c *fakeConn) Close() error { c.close(); return nil }

func (c *fakeConn) ExchangeSecret(ctx context.Context, request []byte) ([]byte, error) {
	args, secret := new(wire.PeeringSecretRequest), ""
	if err := wire.PeerSecretFormat.Unmarshal(request, args); err != nil || !c.to.status.Load().Leads() {
		return nil, errors.Join(err, messages.ErrNotLeader)
	}
	if err := c.to.access.Invoke(ctx, &endpoint.PeeringExchangeSecret, args, &secret); err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	return wire.PeerTextsFormat.Marshal(&wire.PeerTexts{Texts: []string{secret}}), nil
}

func (c *fakeConn) Open(context.Context) (Stream, error) {
	there, back := make(chan arrival, 1000), make(chan arrival, 1000)
	served, end := context.WithCancel(context.WithoutCancel(c.ctx))
	dialer, acceptor := &fakeStream{c, c.ctx, back, there, c.fromDialer}, &fakeStream{c, served, there, back, nil}
	context.AfterFunc(c.ctx, func() { dialer.pass(arrival{err: context.Canceled}) })
	go func() {
		defer end()
		data, err := acceptor.Receive()
		first, err := decode(arrival{data, err})
		if err == nil {
			_, err = ask.Do(served, c.to.actor, &messages.ServePeer{Open: first.Open, Stream: acceptor})
		}
		if errors.Is(err, messages.ErrNotLeader) {
			err = errDeposed
		}
		acceptor.pass(arrival{err: cmp.Or(err, io.EOF)})
	}()
	return dialer, nil
}

type fakeStream struct {
	conn    *fakeConn
	ctx     context.Context
	in, out chan arrival
	filter  func(*wire.PeerMessage) bool
}

func (s *fakeStream) pass(a arrival) {
	if s.conn.works() {
		select {
		case s.out <- a:
		default:
		}
	}
}

func (s *fakeStream) Send(data []byte) error {
	if s.filter != nil {
		m, err := decode(arrival{data: data})
		if err != nil || !s.filter(m) {
			return err
		}
		data = wire.PeerMessageFormat.Marshal(m)
	}
	s.pass(arrival{data: data})
	return nil
}

func (s *fakeStream) CloseSend() error      { s.pass(arrival{err: io.EOF}); return nil }
func (s *fakeStream) BytesReceived() uint64 { return 0 }

func (s *fakeStream) Receive() ([]byte, error) {
	select {
	case a := <-s.in:
		return a.data, a.err
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
}
