//go:build bench

package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/catalog/replica"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// What each light agent does.
const (
	lightQueries   = 10               // blocking queries, one of them for markerService
	lightInstances = 20               // of each service; an agent has one
	flapInterval   = 20 * time.Minute // between two changes of its check
	// coordinateRate is how many coordinates all agents together send in a second, as sync_coordinate_rate_target has it.
	coordinateRate = 64
	// markerService has one instance, which the test changes to see when all agents have a change.
	markerService = "marker"
)

// lightAgent does to the servers what a client agent does, with the code of a client agent: its connections, its retries and
// its replica. It keeps nothing of what it receives.
type lightAgent struct {
	*datacenter
	ctx     context.Context
	cancel  context.CancelFunc
	number  int
	access  dispatch.Access
	pool    *client.Pool
	replica *actor.PID

	mu    sync.Mutex
	conns []net.Conn

	copied, queried atomic.Uint64 // the newest index of the replica, and of the query for markerService
}

// newLightAgent starts an agent whose replica has the catalog up to an index, and whose queries have the indexes of the services.
// The agents of a datacenter do not all get their first answers in the same minute.
func (d *datacenter) newLightAgent(number int, index uint64, services []uint64) *lightAgent {
	a := &lightAgent{datacenter: d, number: number, access: d.routers[number%len(d.routers)].access}
	a.ctx, a.cancel = context.WithCancel(a.calling(context.Background()))
	a.pool = client.NewPool(client.Config{Logger: zap.NewNop(), Dial: a.dial, DialTimeout: herdPatience})
	a.startReplica(index)
	for range lightQueries - 1 {
		service, seen := rand.N(len(services)), new(atomic.Uint64)
		seen.Store(services[service])
		d.running.Go(func() { a.query(serviceName(service), seen) })
	}
	d.running.Go(func() { a.query(markerService, &a.queried) })
	return a
}

// startChores starts what an agent does from time to time.
func (a *lightAgent) startChores() {
	a.every(time.Duration(a.count)*time.Second/coordinateRate, a.sendCoordinate)
	a.every(a.scaledInterval(time.Minute, 128), a.compare)
	failing := false
	a.every(flapInterval, func() error {
		failing = !failing
		return dispatch.Write(a.ctx, a.access, endpoint.Register, lightRegistration(a.number, failing), new(struct{}))
	})
}

// lightRouter forwards the requests of all agents that try the servers in the same order. They share it because its timer fires
// twice a second.
type lightRouter struct {
	access dispatch.Access
	routes messages.Published[messages.Routes]
}

// callingAgent is the context key for the lightAgent that sends a request.
type callingAgent struct{}

func (a *lightAgent) calling(ctx context.Context) context.Context {
	return context.WithValue(ctx, callingAgent{}, a)
}

func (d *datacenter) startRouters() {
	call := func(ctx context.Context, address, method string, args wire.Request, reply any) error {
		return ctx.Value(callingAgent{}).(*lightAgent).call(ctx, address, method, args, reply)
	}
	for i := range d.routers {
		r := &d.routers[i]
		r.access = dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, View: d.empty.View, Status: new(messages.Published[messages.RaftStatus]), Routes: &r.routes, Call: call,
		}).As(acl.Token(""))
	}
	d.route(d.alive)
}

// route spreads the agents evenly over the servers.
func (d *datacenter) route(servers []messages.Server) {
	for i := range d.routers {
		first := i % len(servers)
		d.routers[i].routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": slices.Concat(servers[first:], servers[:first])}})
	}
}

// dial connects from an address that no other agent has. While no server can be reached, it stands for many attempts: these
// would reach no server, and only take its processors.
func (a *lightAgent) dial(ctx context.Context, address string) (net.Conn, error) {
	for a.unreachable.Load() {
		if !wallclock.Pause(ctx, time.Second+rand.N(time.Second)) {
			return nil, ctx.Err()
		}
	}
	select {
	case a.connecting <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	connected := sync.OnceFunc(func() { <-a.connecting })
	a.dials.Add(1)
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(a.number/250), byte(1+a.number%250))}}
	conn, err := from.DialContext(ctx, "tcp", address)
	if err != nil {
		connected()
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = append(a.conns, conn)
	return &newConn{conn, connected}, nil
}

// newConn calls connected when the server has answered, or the connection has ended.
type newConn struct {
	net.Conn
	connected func()
}

// Read implements net.Conn.
func (c *newConn) Read(b []byte) (int, error) {
	defer c.connected()
	return c.Conn.Read(b)
}

// Close implements net.Conn.
func (c *newConn) Close() error {
	c.connected()
	return c.Conn.Close()
}

// cut ends the connections of the agent.
func (a *lightAgent) cut() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, conn := range a.conns {
		_ = conn.Close()
	}
	a.conns = nil
}

// call does not decode the large part of a reply: the agents share the processors with the servers.
func (a *lightAgent) call(ctx context.Context, address, method string, args wire.Request, reply any) error {
	var light struct {
		Next string
		wire.QueryMeta
	}
	switch full := reply.(type) {
	case *wire.IndexedCheckServiceNodes:
		defer func() { full.QueryMeta = light.QueryMeta }()
		reply = &light
	case *wire.ReplicaChanges:
		var changes struct {
			TooOld, More         bool
			Differs              bool
			UpTo, Latest, Digest uint64
			Indexes              []uint64
			wire.QueryMeta
		}
		defer func() {
			*full = wire.ReplicaChanges{
				TooOld: changes.TooOld, Differs: changes.Differs, Latest: changes.Latest, Digest: changes.Digest,
				More: changes.More, UpTo: changes.UpTo, Indexes: changes.Indexes, QueryMeta: changes.QueryMeta,
			}
			full.Entries = make([][]byte, len(changes.Indexes))
		}()
		reply = &changes
	case *wire.ReplicaSnapshot:
		defer func() { full.Next, full.QueryMeta = light.Next, light.QueryMeta }()
		reply = &light
	}
	err := a.pool.Call(ctx, address, method, args, reply)
	if err == nil {
		a.responses.Add(1)
	}
	return err
}

// startReplica starts a replica actor. Its first copy of the catalog is given to it.
func (a *lightAgent) startReplica(index uint64) {
	given := &wire.ReplicaSnapshot{QueryMeta: wire.QueryMeta{Index: index}}
	copied := &lightCopy{index: &a.copied}
	child := mailbox.Props(replica.New(replica.Config{
		Logger: zap.NewNop(), Contact: new(replica.Contact), Copy: copied,
		CheckInterval: time.Hour, // the check sends nothing, and would only take CPU time from the servers
		Snapshot: func(ctx context.Context, args *wire.ReplicaSnapshotRequest) (page *wire.ReplicaSnapshot, err error) {
			if page, given = given, nil; page != nil {
				return page, nil
			}
			if args.After == "" {
				a.reloads.Add(1)
			}
			page = new(wire.ReplicaSnapshot)
			return page, dispatch.Read(a.calling(ctx), a.access, endpoint.ReplicaSnapshot, args, page)
		},
		Changes: func(ctx context.Context, args *wire.ReplicaChangesRequest) (*wire.ReplicaChanges, error) {
			changes := new(wire.ReplicaChanges)
			err := dispatch.Read(a.calling(ctx), a.access, endpoint.ReplicaChanges, args, changes)
			copied.announced.Store(changes.Digest)
			return changes, err
		},
	}))
	a.replica = a.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) { // the actor needs a parent
		if _, started := ctx.Message().(*actor.Started); started {
			ctx.Spawn(child)
		}
	}))
}

// lightCopy is a replica.Copy without rows. It adopts the digest that the server announces, so that the agent sends the digests
// that a real one would, and the server compares them.
type lightCopy struct {
	index     *atomic.Uint64
	announced atomic.Uint64 // in the latest response
	digest    uint64
}

func (c *lightCopy) Load(index uint64, _ []*wire.ReplicaSnapshot) error {
	c.index.Store(index)
	c.announced.Store(0)
	c.digest = 0
	return nil
}

func (c *lightCopy) Apply(index uint64, _ []byte) error {
	c.index.Store(index)
	c.digest = c.announced.Load()
	return nil
}

func (c *lightCopy) Digest() uint64 {
	if c.digest == 0 { // no change has followed the pages yet
		c.digest = c.announced.Load()
	}
	return c.digest
}

func (c *lightCopy) Replay(index uint64, request []byte) error { return c.Apply(index, request) }
func (*lightCopy) Publish()                                    {}
func (*lightCopy) Drop()                                       {}
func (*lightCopy) Index() uint64                               { return 0 }
func (*lightCopy) Reserve(string)                              {}
func (*lightCopy) Nodes() int                                  { return 0 }

// stop ends the agent. It closes its connections first, so that its calls do not end one by one at the server.
func (a *lightAgent) stop() {
	a.pool.Close()
	a.cancel()
	a.system.Root.Stop(a.replica)
}

// query waits for changes of a service, as a program does that asks its agent again within five seconds after an error.
func (a *lightAgent) query(service string, seen *atomic.Uint64) {
	for failures := 0; a.ctx.Err() == nil; {
		args := &wire.ServiceSpecificRequest{Datacenter: "dc1", ServiceName: service}
		args.MinQueryIndex, args.AllowStale = seen.Load(), true
		var reply wire.IndexedCheckServiceNodes
		if err := a.access.Invoke(a.ctx, &endpoint.HealthServiceNodes, args, &reply); err != nil {
			failures++
			wallclock.Pause(a.ctx, backoff.Random(failures, time.Second, 5*time.Second))
			continue
		}
		if failures = 0; seen.Swap(max(reply.Index, 1)) == 0 { // a follower that lacks the service may have no index for it
			a.begun.Add(1)
		}
	}
}

// every calls do in an interval, the first time at a random moment. It tries again after an error, as the local actor does.
func (a *lightAgent) every(interval time.Duration, do func() error) {
	var next func()
	failures := 0
	next = func() {
		if a.ctx.Err() != nil {
			return
		}
		pause := interval
		if failures++; do() != nil {
			pause = backoff.Random(failures, time.Second, 15*time.Second)
		} else {
			failures = 0
		}
		time.AfterFunc(pause, next)
	}
	time.AfterFunc(rand.N(interval), next)
}

func (a *lightAgent) sendCoordinate() error {
	args := &wire.CoordinateUpdateRequest{Datacenter: "dc1", Node: nodeName(a.number), Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())}
	args.Coord.Vec[0] = rand.Float64() / 1000
	_ = a.access.Invoke(a.ctx, dispatch.CoordinateUpdate, args, new(struct{})) // an agent does not send one again
	return nil
}

// compare makes the reads of anti-entropy.
func (a *lightAgent) compare() error {
	node := func() *wire.NodeSpecificRequest {
		return &wire.NodeSpecificRequest{Datacenter: "dc1", Node: nodeName(a.number)}
	}
	return errors.Join(
		dispatch.Read(a.ctx, a.access, endpoint.NodeServiceList, node(), new(wire.IndexedNodeServiceList)),
		dispatch.Read(a.ctx, a.access, endpoint.NodeChecks, node(), new(wire.IndexedHealthChecks)))
}

// lightRegistration returns the node of an agent, with its service and its check.
func lightRegistration(number int, failing bool) *wire.RegisterRequest {
	node, service, status := nodeName(number), serviceName(number/lightInstances), wire.HealthPassing
	if failing {
		status = wire.HealthCritical
	}
	return &wire.RegisterRequest{
		Datacenter: "dc1", ID: nodeID(number), Node: node, Address: nodeAddress(number),
		Service: &wire.NodeService{ID: service, Service: service, Tags: []string{"v1"}, Port: 8080},
		Checks: wire.HealthChecks{{
			Node: node, CheckID: "service:" + service, Name: "HTTP", ServiceID: service, Status: status,
			Output: fmt.Sprintf("HTTP GET http://%s:8080/health: %s", nodeAddress(number), status),
		}},
	}
}
