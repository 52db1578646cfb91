package local

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	catalogstate "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	nodeName = "n1"
	nodeID   = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
)

func testNode() *wire.Node {
	return &wire.Node{
		ID: nodeID, Node: nodeName, Address: "127.0.0.1", Datacenter: "dc1",
		TaggedAddresses: map[string]string{"lan": "127.0.0.1"},
		Meta:            map[string]string{"rack": "r1", "consul-version": "1.19.2"},
	}
}

// catalog is the real catalog without a raft log: the endpoints, the encoding and the
// state. A test can make its reads and writes fail or wait.
type catalog struct {
	store *catalogstate.Store

	mu          sync.Mutex
	index       uint64
	writes      []string
	reads       int
	tokens      []string // the tokens of the writes
	writeError  func(what string) error
	beforeWrite func(ctx context.Context, what string) error // called before each write
	readError   error                                        // returned by reads
	rights      acl.Rights                                   // nil: all rights
}

func newCatalog() *catalog { return &catalog{store: catalogstate.NewStore(), index: 1} }

func (c *catalog) read(context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	if c.readError != nil {
		return nil, nil, c.readError
	}
	env := &endpoint.Env{View: c.store.View(), Rights: acl.Everything}
	var services wire.IndexedNodeServices
	var checks wire.IndexedHealthChecks
	about := &wire.NodeSpecificRequest{Node: nodeName}
	err := errors.Join(endpoint.NodeServices.Eval(env, about, &services), endpoint.NodeChecks.Eval(env, about, &checks))
	return services.NodeServices, checks.HealthChecks, err
}

func (c *catalog) register(ctx context.Context, r *wire.RegisterRequest) error {
	what := "node"
	if r.Service != nil {
		what = r.Service.ID
	}
	for _, check := range r.Checks {
		what += "+" + check.CheckID
	}
	if r.SkipNodeUpdate {
		what = strings.TrimPrefix(what, "node+")
	}
	return c.write(ctx, what, r.Token, func(env *endpoint.Env) error {
		return prepared(env, &endpoint.Register, r)
	}, func() error { return c.apply(r) })
}

func (c *catalog) apply(r *wire.RegisterRequest) error {
	through := new(wire.RegisterRequest)
	entry, err := wire.Encode(wire.RegisterRequestType, r)
	if err != nil {
		return err
	}
	if err := wire.Decode(entry[1:], 1<<20, through); err != nil {
		return err
	}
	return c.store.Update(c.index, time.Now(), func(tx *catalogstate.Tx) error { return tx.EnsureRegistration(through) })
}

func (c *catalog) deregister(ctx context.Context, r *wire.DeregisterRequest) error {
	what := "-" + strings.Join(slices.DeleteFunc([]string{r.ServiceID, r.CheckID}, func(s string) bool { return s == "" }), "")
	if what == "-" {
		what = "-node"
	}
	return c.write(ctx, what, r.Token, func(env *endpoint.Env) error {
		return prepared(env, &endpoint.Deregister, r)
	}, func() error {
		return c.store.Update(c.index, time.Now(), func(tx *catalogstate.Tx) error {
			switch {
			case r.ServiceID != "":
				tx.DeleteService(r.Node, r.ServiceID)
			case r.CheckID != "":
				tx.DeleteCheck(r.Node, r.CheckID)
			default:
				tx.DeleteNode(r.Node)
			}
			return nil
		})
	})
}

func prepared[A any](env *endpoint.Env, m *endpoint.Write[A, struct{}], args *A) error {
	_, err := m.Prepare(env, args, &struct{}{})
	return err
}

func (c *catalog) write(ctx context.Context, what, token string, prepare func(*endpoint.Env) error, apply func() error) error {
	c.mu.Lock()
	during, fail, rights := c.beforeWrite, c.writeError, c.rights
	c.mu.Unlock()
	if rights == nil {
		rights = acl.Everything
	}
	if during != nil {
		if err := during(ctx, what); err != nil {
			return err
		}
	}
	if fail != nil {
		if err := fail(what); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := prepare(&endpoint.Env{View: c.store.View(), Now: time.Now(), Rights: rights}); err != nil {
		return err
	}
	c.index++
	if err := apply(); err != nil {
		return err
	}
	c.writes, c.tokens = append(c.writes, what), append(c.tokens, token)
	return nil
}

// takeWrites returns the writes since the last call.
func (c *catalog) takeWrites() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.writes
	c.writes, c.tokens = nil, nil
	return w
}

func (c *catalog) setWriteError(fail func(what string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeError = fail
}

func (c *catalog) setBeforeWrite(during func(ctx context.Context, what string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beforeWrite = during
}

// readCount returns how often the catalog was read.
func (c *catalog) readCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reads
}

func (c *catalog) setReadError(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readError = err
}

// registerOutside registers something in the catalog without the agent.
func (c *catalog) registerOutside(t *testing.T, r *wire.RegisterRequest) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	if err := c.apply(r); err != nil {
		t.Fatal(err)
	}
}

func (c *catalog) service(id string) *wire.NodeService {
	_, s := c.store.View().NodeService(nil, nodeName, id)
	return s
}

func (c *catalog) check(id string) *wire.HealthCheck {
	_, check := c.store.View().NodeCheck(nil, nodeName, id)
	return check
}

func (c *catalog) node() *wire.Node {
	_, n := c.store.View().Node(nil, nodeName)
	return n
}

// stage is the test fixture: the actor, a catalog and fakes of the other actors.
type stage struct {
	*catalog
	sys    *actor.ActorSystem
	cfg    Config
	local  ask.Address[messages.Local]
	parent *actortest.Probe
	health *actortest.Probe
	leave  *actortest.Probe
	view   *messages.Published[messages.LocalView]
	shared *shared
	logs   *observer.ObservedLogs
}

func newStage(t *testing.T, options ...func(*Config)) *stage {
	t.Helper()
	return newStageOn(t, newCatalog(), options...)
}

func newStageOn(t *testing.T, c *catalog, options ...func(*Config)) *stage {
	t.Helper()
	sys := actortest.System(t)
	core, logs := observer.New(zap.DebugLevel)
	s := &stage{
		sys: sys, catalog: c, view: new(messages.Published[messages.LocalView]), logs: logs,
		health: actortest.NewProbe(t, sys, "health"), leave: actortest.NewProbe(t, sys, "leave"),
	}
	s.cfg = Config{
		Logger: zap.New(core), Node: testNode(), View: s.view, Health: s.health.Address[messages.Health](sys),
		Read: c.read, Register: c.register, Deregister: c.deregister,
	}
	for _, option := range options {
		option(&s.cfg)
	}
	// As New does, but the test can reach the shared part.
	s.shared = newShared(&s.cfg)
	s.local, s.parent = actortest.Parent[messages.Local](t, sys, produce(s.cfg, s.shared), Name)
	synctest.Wait()
	return s
}

func (s *stage) want(t *testing.T, when string, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := s.takeWrites(); !slices.Equal(got, want) {
		t.Errorf("%s: writes %q, want %q", when, got, want)
	}
}

// must sends a request and fails the test if it is refused.
func must[R any](t *testing.T, s *stage, req messages.Request[messages.Local, R]) {
	t.Helper()
	if _, err := ask.Do(t.Context(), s.local, req); err != nil {
		t.Fatalf("%T: %v", req, err)
	}
}

// mustFail sends a request that must be refused, and returns the error.
func mustFail[R any](t *testing.T, s *stage, req messages.Request[messages.Local, R]) error {
	t.Helper()
	_, err := ask.Do(t.Context(), s.local, req)
	if err == nil {
		t.Fatalf("%T was not refused", req)
	}
	return err
}

// crash makes the actor panic and restart.
func (s *stage) crash() { s.local.Tell((*messages.NewLeader)(nil)) }

// stop stops the actor, as at the end of the agent.
func (s *stage) stop() { s.sys.Root.StopFuture(s.local.PID()).Wait() }

func (s *stage) logged(text string) bool {
	return slices.ContainsFunc(s.logs.All(), func(e observer.LoggedEntry) bool { return strings.Contains(e.Message, text) })
}

func web(id string, checks ...messages.CheckDefinition) *messages.RegisterService {
	return &messages.RegisterService{
		Service: &wire.NodeService{ID: id, Service: "web", Port: 80, Tags: []string{"v1"}}, Checks: checks,
	}
}

func registerTTLCheck(serviceID, id string) *messages.RegisterCheck {
	return &messages.RegisterCheck{CheckDefinition: ttlCheck(id, serviceID)}
}

func ttlCheck(id, serviceID string) messages.CheckDefinition {
	return messages.CheckDefinition{
		Check: &wire.HealthCheck{CheckID: id, Name: id, ServiceID: serviceID, Type: "ttl"},
		Run:   &wire.CheckType{TTL: 10 * time.Second},
	}
}

func result(id, status, output string) *messages.SetCheckStatus {
	return &messages.SetCheckStatus{ID: id, Status: status, Output: output}
}
