package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	mdns "github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/local"
	"github.com/actor-consul/consul/actors/dns"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	settleTime = 2 * time.Minute // longer than the sync interval
	modelNever = 1000 * time.Hour
)

// world runs the real local, health, leader and DNS actors on the real endpoints, ACL rules, state store and files. It replaces only
// the probes, the network and Raft.
type world struct {
	t           *testing.T
	sys         *actor.ActorSystem
	store       *state.Store
	instances   []*modelInstance
	agents      map[*modelNode]*worldAgent
	results     map[string]chan level // by service ID
	lan         messages.Published[messages.PoolView]
	dns, nearby messages.Published[messages.DNSResponder]
	raft        ask.Address[messages.Raft]
	observer    *dnsObserver
	history     []string
	stored      map[*modelInstance]level // the health in the catalog, which an outage freezes

	mu     sync.Mutex // also guards the model's faults
	leader ask.Address[messages.LeaderActor]
	index  uint64
	outage bool
	rights map[string]acl.Rights      // by rules
	seen   map[*modelInstance][]level // after each write of the current step
}

type worldAgent struct {
	dir    string
	local  ask.Address[messages.Local]
	health ask.Address[messages.Health]
	lan    ask.Address[messages.Gossip]
}

func newWorld(t *testing.T, random *rand.Rand) *world {
	w := &world{t: t, sys: actortest.System(t), store: state.NewStore(), agents: map[*modelNode]*worldAgent{}, results: map[string]chan level{}}
	w.raft = actortest.NewProbeFunc(t, w.sys, "raft", func(ctx actor.Context) bool {
		if barrier, ok := ctx.Message().(*messages.Barrier); ok {
			barrier.Answer(messages.Unit{})
		}
		return true
	}).Address[messages.Raft](w.sys)
	w.rights, w.stored = map[string]acl.Rights{}, map[*modelInstance]level{}
	w.lan.Publish(&messages.PoolView{})
	for _, responder := range []*messages.Published[messages.DNSResponder]{&w.dns, &w.nearby} {
		actortest.Spawn[messages.DNS](t, w.sys, dns.New(dns.Config{
			Logger: zap.NewNop(), Domain: "consul.", Datacenter: "dc1", NodeName: "server", Locality: &wire.Locality{Region: "r", Zone: "a"},
			View: w.store.View, Rights: func() acl.Rights { return acl.Everything }, Responder: responder,
			DNS: messages.DNSConfig{AllowStale: true, LocalityAware: responder == &w.nearby},
		}), dns.Name)
	}
	nodes := []*modelNode{w.addNode("a", random), w.addNode("b", random)}
	w.startObserver()
	w.step(func() string {
		w.startLeader()
		for _, n := range nodes {
			w.startAgent(n)
			w.request(n.instances[1], n.instances[1].definition())
			w.request(n.instances[2], n.instances[2].definition())
			synctest.Wait()
			w.deliverResult(n.instances[2])
		}
		return "start"
	})
	return w
}

func (w *world) addNode(name string, random *rand.Rand) *modelNode {
	n := &modelNode{name: name}
	for _, kind := range []string{"file", "api", "ttl"} {
		i := &modelInstance{
			node: n, id: name + "-" + kind, port: len(w.instances) + 1, inFile: kind == "file", ttl: kind == "ttl",
			passAfter: 1 + random.IntN(3), failAfter: 1 + random.IntN(3), atAgent: modelEntry{tag: "primary", weight: 2 + random.IntN(9)},
		}
		w.stored[i] = dead
		i.warnAfter = 1 + random.IntN(i.failAfter)
		n.instances, w.instances, w.results[i.id] = append(n.instances, i), append(w.instances, i), make(chan level, 1)
	}
	w.agents[n] = &worldAgent{dir: w.t.TempDir(), lan: actortest.NewProbeFunc(w.t, w.sys, "lan-"+name, func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*messages.SetTags); ok {
			w.gossip(n, func(m *messages.Member) { m.Tags[healthtag.Name] = msg.Set[healthtag.Name] })
		}
		return true
	}).Address[messages.Gossip](w.sys)}
	return n
}

func (i *modelInstance) definition() *messages.RegisterService {
	run := &wire.CheckType{
		TCP: i.id, Interval: time.Second, Timeout: modelNever,
		SuccessBeforePassing: i.passAfter, FailuresBeforeWarning: i.warnAfter, FailuresBeforeCritical: i.failAfter,
	}
	if i.ttl {
		run = &wire.CheckType{TTL: modelNever}
	}
	return &messages.RegisterService{
		Service: &wire.NodeService{ID: i.id, Service: "web", Port: i.port, Tags: []string{"primary"}, Weights: &wire.Weights{Passing: i.atAgent.weight, Warning: 1}},
		Checks:  []messages.CheckDefinition{{Check: &wire.HealthCheck{CheckID: i.id, Name: i.id, ServiceID: i.id}, Run: run}},
		Token:   i.id, FromConfig: i.inFile,
	}
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v, after:\n%s", err, strings.Join(w.history, "\n"))
	}
}

func (w *world) stop[P any](a ask.Address[P]) {
	if a.Exists() {
		w.must(w.sys.Root.StopFuture(a.PID()).Wait())
	}
	synctest.Wait()
}

func (w *world) gossip(n *modelNode, change func(*messages.Member)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	members := slices.Clone(w.lan.Load().Members)
	at := slices.IndexFunc(members, func(m messages.Member) bool { return m.Name == n.name })
	if at < 0 {
		at, members = len(members), append(members, messages.Member{Name: n.name, Addr: netip.MustParseAddr("192.0.2.1"), Port: n.port(), Tags: map[string]string{"dc": "dc1", "id": n.id()}})
	}
	members[at].Tags = maps.Clone(members[at].Tags)
	change(&members[at])
	w.lan.Publish(&messages.PoolView{Members: members})
	w.leader.Tell(&messages.MembersChanged{Pool: messages.LAN})
}

func (w *world) startLeader() {
	synctest.Wait()
	w.stop(w.leader)
	status := new(messages.Published[messages.RaftStatus])
	status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 1})
	next := actortest.Spawn[messages.LeaderActor](w.t, w.sys, leader.New(leader.Config{
		Logger: zap.NewNop(), NodeName: "server", Datacenter: "dc1", Raft: w.raft, Status: status, LAN: &w.lan, ReconnectTimeout: modelNever,
		Catalog:  func() leader.Catalog { return leader.CatalogOf(w.store.View()) },
		Register: w.register(nil, &endpoint.Register), Deregister: w.deregister(nil),
		SetCheck: func(ctx context.Context, c *wire.HealthCheck) error { // the model never removes a node
			return w.register(nil, &endpoint.Register)(ctx, &wire.RegisterRequest{Node: c.Node, SkipNodeUpdate: true, Check: c})
		},
	}), leader.Name)
	w.locked(func() { w.leader = next })
}

func (w *world) replaceLeader() {
	w.locked(func() { w.outage = true })
	w.pass(settleTime)
	w.locked(func() { w.outage = false })
	w.startLeader()
}

func (w *world) stopAgent(n *modelNode) {
	if !n.down {
		w.stop(w.agents[n].health)
		w.stop(w.agents[n].local)
	}
}

func (w *world) startAgent(n *modelNode) {
	a, view := w.agents[n], new(messages.Published[messages.LocalView])
	cfg := local.Config{
		Logger: zap.NewNop(), DataDir: a.dir, View: view, LAN: a.lan, Restarted: local.HasRun(a.dir),
		Node: &wire.Node{ID: n.id(), Node: n.name, Address: "192.0.2.1", Datacenter: "dc1", Locality: &wire.Locality{Region: "r", Zone: n.name}},
		Read: w.read(n), Register: w.register(n, &endpoint.Register), Report: w.register(n, &endpoint.ReportCheck), Deregister: w.deregister(n),
	}
	if file := n.instances[0]; file.skipped {
		cfg.SkippedFiles = []string{"web.hcl"}
	} else {
		cfg.Services = append(cfg.Services, file.definition())
	}
	w.locked(func() { n.down, n.isolated = false, false })
	w.gossip(n, func(m *messages.Member) {
		if m.Status = messages.MemberAlive; cfg.Restarted {
			m.Tags[healthtag.Name] = healthtag.Starting
		}
	})
	var checker messages.Published[ask.Address[messages.Health]]
	cfg.Health = actortest.NewProbeFunc(w.t, w.sys, fmt.Sprint("relay-", n.name, len(w.history)), func(ctx actor.Context) bool {
		if to := checker.Load(); to != nil {
			to.Unchecked[any]().Tell(ctx.Message())
		}
		return true
	}).Address[messages.Health](w.sys)
	a.local = actortest.Spawn[messages.Local](w.t, w.sys, local.New(cfg), local.Name)
	synctest.Wait()
	health := actortest.Spawn[messages.Health](w.t, w.sys, New(Config{Logger: zap.NewNop(), View: view, Local: a.local, NodeName: n.name, newProbe: w.probe}), Name)
	a.health = health
	checker.Publish(&health)
	for _, i := range n.instances {
		if !i.ttl && !i.skipped {
			i.started()
			w.deliverResult(i)
		}
	}
}

// probe returns a probe that waits for the history's next result.
func (w *world) probe(_ *Config, run *wire.CheckType) probe {
	return func(ctx context.Context) result {
		select {
		case l := <-w.results[run.TCP]:
			return result{l.String(), "probed"}
		case <-ctx.Done():
			return failing("stopped")
		}
	}
}

func (w *world) deliverResult(i *modelInstance) {
	if !i.ttl {
		w.results[i.id] <- i.last
		return
	}
	_, err := ask.Do(w.t.Context(), w.agents[i.node].health, &messages.ReportCheck{ID: i.id, Status: i.last.String()})
	w.must(err)
}

func (w *world) request(i *modelInstance, r messages.Request[messages.Local, messages.Unit]) {
	_, err := ask.Do(w.t.Context(), w.agents[i.node].local, r)
	w.must(err)
}

func (w *world) reload(i *modelInstance) {
	w.request(i, &messages.ReplaceDefinitions{Services: []*messages.RegisterService{i.definition()}})
	if i.skipped {
		i.skipped = false
		i.started()
		w.deliverResult(i)
	}
}

func (w *world) swapTag(i *modelInstance) {
	msg, old := &messages.UpdateService{ID: i.id}, i.atAgent.tag
	i.atAgent.tag = map[string]string{"primary": "standby", "standby": "primary"}[old]
	msg.Update.AddTags, msg.Update.RemoveTags = []string{i.atAgent.tag}, []string{old}
	w.request(i, msg)
}

// damage truncates the files in a subdirectory of the data directory, and returns its name.
func (w *world) damage(n *modelNode, dir string) string {
	paths, err := filepath.Glob(filepath.Join(w.agents[n].dir, dir, "[0-9a-f]*"))
	w.must(err)
	for _, path := range paths {
		w.must(os.Truncate(path, 9))
	}
	return dir
}

// env authenticates a request from a node, or from the leader if n is nil. An empty token is the agent token.
func (w *world) env(n *modelNode, token string) (*endpoint.Env, error) {
	env := &endpoint.Env{View: w.store.View(), Now: time.Now(), Rights: acl.Everything}
	switch {
	case w.outage || n != nil && (n.blocked || n.isolated):
		return nil, wire.ErrNoServers
	case n == nil:
		return env, nil
	case token == "" && n.revoked, slices.ContainsFunc(n.instances, func(i *modelInstance) bool { return i.id == token && i.revoked }):
		return nil, wire.ErrACLNotFound
	}
	rules := acl.ServiceIdentityRules("web")
	if token == "" {
		rules = acl.NodeIdentityRules(n.name)
	}
	if w.rights[rules] == nil {
		w.rights[rules] = acl.Compile([]acl.NamedPolicy{{Policy: acl.ParseStored(rules)}}, acl.Options{})
	}
	env.Rights = w.rights[rules]
	return env, nil
}

func (w *world) read(n *modelNode) func(context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
	return func(context.Context) (*wire.NodeServices, wire.HealthChecks, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		env, err := w.env(n, "")
		if err != nil {
			return nil, nil, err
		}
		args, services, checks := &wire.NodeSpecificRequest{Node: n.name}, new(wire.IndexedNodeServices), new(wire.IndexedHealthChecks)
		err = errors.Join(endpoint.NodeServices.Eval(env, args, services), endpoint.NodeChecks.Eval(env, args, checks))
		return services.NodeServices, checks.HealthChecks, err
	}
}

func (w *world) register(n *modelNode, method *endpoint.Write[wire.RegisterRequest, struct{}]) func(context.Context, *wire.RegisterRequest) error {
	return func(_ context.Context, r *wire.RegisterRequest) error {
		return commitWrite(w, n, r.Token, method, r, func(tx *state.Tx) error { return tx.EnsureRegistration(r) })
	}
}

func (w *world) deregister(n *modelNode) func(context.Context, *wire.DeregisterRequest) error {
	return func(_ context.Context, r *wire.DeregisterRequest) error {
		return commitWrite(w, n, "", &endpoint.Deregister, r, func(tx *state.Tx) error {
			if r.ServiceID != "" {
				tx.DeleteService(r.Node, r.ServiceID)
			} else {
				tx.DeleteCheck(r.Node, r.CheckID)
			}
			return nil
		})
	}
}

func commitWrite[A any](w *world, n *modelNode, token string, method *endpoint.Write[A, struct{}], args *A, apply func(*state.Tx) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	env, err := w.env(n, token)
	if err != nil {
		return err
	}
	if needed, err := method.Prepare(env, args, new(struct{})); err != nil || !needed {
		return err
	}
	w.index++
	err = w.store.Update(w.index, time.Now(), apply)
	listed := slices.Concat(w.query(wire.HealthFilterPassing), w.query(wire.HealthFilterNotCritical))
	for _, i := range w.instances {
		l := dead
		for _, record := range listed {
			if strings.HasPrefix(record, fmt.Sprint(i.port, "/")) {
				l--
			}
		}
		w.seen[i] = append(w.seen[i], l)
	}
	return err
}

func (w *world) query(filter wire.HealthFilterType) (all []string) {
	var reply wire.IndexedCheckServiceNodes
	env := &endpoint.Env{View: w.store.View(), Rights: acl.Everything}
	if err := endpoint.HealthServiceNodes.Eval(env, &wire.ServiceSpecificRequest{ServiceName: "web", HealthFilterType: filter}, &reply); err != nil {
		w.t.Error(err)
	}
	for _, n := range reply.Nodes {
		all = append(all, fmt.Sprint(n.Service.Port, "/", n.Service.Weights.Passing))
	}
	return all
}

func (w *world) lookup(responder *messages.DNSResponder, name string) (all []string) {
	msg := new(mdns.Msg).SetQuestion(name+".service.consul.", mdns.TypeSRV)
	raw, err := msg.Pack()
	w.must(err)
	raw, err = responder.Answer(raw, netip.MustParseAddr("127.0.0.1"), true)
	w.must(errors.Join(err, msg.Unpack(raw)))
	for _, record := range msg.Answer {
		all = append(all, fmt.Sprint(record.(*mdns.SRV).Port, "/", record.(*mdns.SRV).Weight))
	}
	return all
}

// step applies an event to the world and the model, and compares them.
func (w *world) step(event func() string) {
	before := map[*modelInstance]level{}
	for _, i := range w.instances {
		before[i] = w.stored[i]
	}
	w.locked(func() { w.seen = map[*modelInstance][]level{} })
	w.history = append(w.history, event())
	w.pass(settleTime)
	var settled uint64
	w.locked(func() { settled = w.index })
	w.pass(settleTime / 4)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, i := range w.instances {
		if len(w.results[i.id]) > 0 {
			w.must(fmt.Errorf("the check of %s does not run", i.id))
		}
		if i.sync(w.outage); !w.outage {
			w.stored[i] = i.health()
		}
		from, to := before[i], w.stored[i]
		if slices.ContainsFunc(w.seen[i], func(l level) bool { return l < min(from, to) || l > max(from, to) }) {
			w.must(fmt.Errorf("%s was %v on its way from %v to %v", i.id, w.seen[i], from, to))
		}
	}
	w.checkObserver()
	if w.outage {
		return
	}
	compare := func(what string, got, want []string) {
		if slices.Sort(got); !slices.Equal(got, want) {
			w.must(fmt.Errorf("%s returns %v, want %v", what, got, want))
		}
	}
	compare("?passing", w.query(wire.HealthFilterPassing), wantRecords(w.instances, good, ""))
	compare("DNS", w.lookup(w.dns.Load(), "web"), wantRecords(w.instances, degraded, ""))
	compare("DNS with a tag", w.lookup(w.dns.Load(), "primary.web"), wantRecords(w.instances, degraded, "primary"))
	compare("DNS in zone a", w.lookup(w.nearby.Load(), "web"), wantNearby(w.instances[0].node.instances, w.instances))
	if w.index != settled {
		w.must(errors.New("the catalog is written although nothing changes"))
	}
}
