package replication

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"
	hraft "github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// datacenter is the state machine of a datacenter.
type datacenter struct {
	*testing.T
	*catalog.FSM
	index  atomic.Uint64
	writes atomic.Int64
}

func newDatacenter(t *testing.T) *datacenter {
	d := &datacenter{T: t, FSM: catalog.NewFSM()}
	format := &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries} // it turns validation on
	d.write(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: format})
	return d
}

func (d *datacenter) apply(entry []byte) any {
	d.writes.Add(1)
	return d.Apply(&hraft.Log{Index: d.index.Add(1), Data: entry})
}

func (d *datacenter) write(kind wire.MessageType, body any) {
	d.Helper()
	entry, err := wire.Encode(kind, body)
	if err != nil {
		d.Fatal(err)
	}
	if err, refused := d.apply(entry).(error); refused {
		d.Fatal(err)
	}
}

func (d *datacenter) entry(e wire.ConfigEntry) {
	d.Helper()
	d.write(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
}

func (d *datacenter) policy(id, name, rules string) {
	d.Helper()
	p := &wire.ACLPolicy{ID: id, Name: name, Rules: rules}
	p.SetHash()
	d.write(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{p}})
}

func (d *datacenter) token(accessor string, local bool) {
	d.Helper()
	t := &wire.ACLToken{AccessorID: accessor, SecretID: "secret of " + accessor, Local: local}
	t.SetHash()
	d.write(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}})
}

// fixture is the actor of a leader in dc2, with the state of the primary datacenter dc1.
type fixture struct {
	*testing.T
	primary, secondary *datacenter
	actor              ask.Address[messages.Replication]
	status             messages.Published[messages.RaftStatus]
	tokens             messages.Published[messages.AgentTokens]
	progress           messages.Published[wire.ACLReplicationStatus]
	rights             atomic.Pointer[acl.Rights] // those of the replication token
	down               atomic.Bool                // no server of the primary datacenter answers
	behind             atomic.Pointer[state.View] // the state of its servers that do not lead; nil: that of the leader
	recovered          atomic.Pointer[state.View] // replaces the state of the primary datacenter
	unknownKind        atomic.Pointer[string]     // a kind of config entry that the primary datacenter does not know
	lan                messages.Published[messages.PoolView]
	log                *observer.ObservedLogs
	rejected           atomic.Int64  // log entries
	lastIndex          atomic.Uint64 // dc2 commits no later entry; 0: no limit

	mu      sync.Mutex
	history []*state.View // the state of dc2 after each write of the actor
}

func newFixture(t *testing.T, secret string, options ...func(*Config)) *fixture {
	f := &fixture{T: t, primary: newDatacenter(t), secondary: newDatacenter(t)}
	core, log := observer.New(zap.InfoLevel)
	f.log = log
	f.may(acl.Everything)
	f.tokens.Publish(messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForReplication: secret}))
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.ApplyEntry:
			if limit := f.lastIndex.Load(); limit > 0 && f.secondary.index.Load() >= limit {
				msg.Settle(messages.Applied{}, messages.ErrNotLeader)
			} else {
				msg.Answer(messages.Applied{Result: f.commit(msg.Entry)})
			}
		case *messages.SaveSnapshot:
			msg.Answer(&messages.SnapshotSaved{Index: f.secondary.index.Load(), Archive: io.NopCloser(f.secondary.snapshot())})
		}
		return true
	})
	cfg := Config{
		Logger: zap.New(core), Datacenter: "dc2", Primary: "dc1", Raft: raft.Address[messages.Raft](sys), Status: &f.status, View: f.secondary.View,
		Tokens: &f.tokens, Progress: &f.progress, LAN: &f.lan, Read: f.read, ACL: true, ACLTokens: true,
	}
	for _, option := range options {
		option(&cfg)
	}
	f.actor = actortest.Spawn[messages.Replication](t, sys, New(cfg), Name)
	return f
}

// commit applies a log entry of the actor.
func (f *fixture) commit(entry []byte) any {
	result := f.secondary.apply(entry)
	if _, rejected := result.(error); rejected {
		f.rejected.Add(1)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.history = append(f.history, f.secondary.View())
	return result
}

func (f *fixture) may(r acl.Rights) { f.rights.Store(&r) }

// read answers like a server of the primary datacenter.
func (f *fixture) read(ctx context.Context, m endpoint.ReadMethod, args wire.Request, reply any) error {
	if query, ok := args.(*wire.ConfigEntryQuery); ok && f.unknownKind.Load() != nil && query.Kind == *f.unknownKind.Load() {
		return wire.RemoteError("rpc error making call: invalid config entry kind: " + query.Kind)
	}
	opts := args.(wire.Read).Options()
	waiting, cancel := context.WithTimeout(ctx, cmp.Or(opts.MaxQueryTime, 5*time.Minute))
	defer cancel()
	for {
		if f.down.Load() {
			return errors.New("no server answers")
		}
		view, ws, fresh := cmp.Or(f.recovered.Load(), f.primary.View()), memdb.NewWatchSet(), m.NewReply()
		if old := f.behind.Load(); old != nil && opts.AllowStale {
			view = old
		}
		env := &endpoint.Env{View: view, Rights: *f.rights.Load(), Watch: ws, Now: time.Now(), Datacenter: "dc1", ACL: endpoint.ACLSettings{Enabled: true}}
		if err := m.EvalAny(env, args, fresh); err != nil && !errors.Is(err, endpoint.ErrNotFound) {
			return err
		}
		if fresh.(wire.Reply).Meta().Index > opts.MinQueryIndex || opts.MinQueryIndex == 0 || waiting.Err() != nil {
			return transfer(fresh, reply)
		}
		if f.behind.Load() != nil && opts.AllowStale || f.recovered.Load() != nil {
			<-waiting.Done() // nothing changes there
		}
		_ = ws.WatchCtx(waiting)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// transfer copies a reply in the way of the network.
func transfer(from, to any) error {
	entry, err := wire.Encode(0, from)
	if err != nil {
		return err
	}
	return wire.Decode(entry[1:], 1<<20, to)
}

func (f *fixture) lead(term uint64) {
	f.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: term, Ready: true})
	f.actor.Tell(&messages.LeadershipChanged{Leading: true, Term: term})
	f.settle()
}

// settle lets the actor copy what has changed.
func (f *fixture) settle() {
	time.Sleep(2 * lastRetry)
	synctest.Wait()
}

// entries returns the config entries of the secondary datacenter.
func (f *fixture) entries() entryplan.Set {
	_, all := f.secondary.View().AllConfigEntries(nil)
	return entryplan.SetOf(all, configentry.ReplicatedKinds)
}

func defaults(name, protocol string) *api.ServiceConfigEntry {
	return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: protocol}
}

func TestConfigEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.primary.entry(defaults("web", "http"))
		f.primary.entry(&api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "a", Listeners: []api.IngressListener{
			{Port: 80, Protocol: "http", Services: []api.IngressService{{Name: "web", Hosts: []string{"web"}}}},
		}}) // needs the defaults of web
		f.secondary.entry(defaults("old", "tcp"))
		f.lead(1)
		if e := f.entries(); len(e) != 2 || e[entryplan.KeyOf(api.ServiceDefaults, "web")] == nil || e[entryplan.KeyOf(api.IngressGateway, "a")] == nil {
			t.Errorf("after the start: %v", e)
		}
		if f.log.FilterMessageSnippet("does not have: service-defaults/old").Len() != 1 {
			t.Errorf("the log has %v", f.log.All())
		}
		f.primary.entry(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web", Protocol: "http", MaxInboundConnections: 7})
		f.settle()
		if e := f.entries()[entryplan.KeyOf(api.ServiceDefaults, "web")].(*api.ServiceConfigEntry); e.MaxInboundConnections != 7 {
			t.Errorf("after a change: %+v", e)
		}
		writes := f.secondary.writes.Load()
		f.lead(2)
		if n := f.secondary.writes.Load(); n != writes {
			t.Errorf("a new leader writes %d entries that are there already", n-writes)
		}
		// The token loses its rights. What it cannot see any more stays here.
		f.may(acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(`acl = "read"`)}}, acl.Options{}).Rights())
		f.primary.entry(defaults("db", "tcp"))
		f.settle()
		if e := f.entries(); len(e) != 2 {
			t.Errorf("without rights: %v", e)
		}
		if f.log.FilterMessageSnippet("could not replicate the config entries").Len() != 1 {
			t.Errorf("the log has %v", f.log.All())
		}
	})
}

func TestACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.primary.policy("p1", "one", `key "a" { policy = "read" }`)
		f.primary.policy("p2", "two", "")
		f.primary.write(wire.ACLRoleSetRequestType, &wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{{ID: "r1", Name: "role", Policies: []wire.ACLLink{{ID: "p1"}}, Hash: []byte("h")}}})
		f.primary.token("global", false)
		f.primary.token("local to dc1", true)
		f.secondary.token("local to dc2", true)
		f.secondary.token("gone", false)
		f.secondary.policy("p3", "TWO", "") // the name of another one
		f.lead(1)
		view := f.secondary.View()
		_, tokens := view.ACLTokens(nil, state.ACLTokenFilter{})
		_, policies := view.AllACLPolicies(nil)
		if len(tokens) != 2 || view.ACLTokenBySecret(nil, "secret of global") == nil || view.ACLTokenByAccessor(nil, "local to dc2") == nil {
			t.Errorf("tokens: %v", tokens)
		}
		if len(policies) != 2 || view.ACLPolicy(nil, "p1").Rules == "" || view.ACLPolicy(nil, "p2") == nil || view.ACLRole(nil, "r1") == nil {
			t.Errorf("policies: %v", policies)
		}
		if s := f.progress.Load(); !s.Running || s.ReplicationType != "tokens" || s.SourceDatacenter != "dc1" || s.ReplicatedIndex != 3 || s.ReplicatedRoleIndex != 4 || s.ReplicatedTokenIndex != 6 || s.LastSuccess.IsZero() {
			t.Errorf("status: %+v", s)
		}
		f.down.Store(true)
		f.primary.policy("p1", "one", "")
		f.settle()
		if s := f.progress.Load(); s.LastErrorMessage == "" || f.secondary.View().ACLPolicy(nil, "p1").Rules == "" {
			t.Errorf("while the primary is away: %+v", s)
		}
		f.down.Store(false)
		f.settle()
		if f.secondary.View().ACLPolicy(nil, "p1").Rules != "" {
			t.Error("the actor does not go on after an error")
		}
		f.status.Publish(&messages.RaftStatus{State: messages.Follower, Term: 2})
		f.actor.Tell(&messages.LeadershipChanged{Term: 2})
		synctest.Wait()
		f.primary.policy("p4", "four", "")
		f.settle()
		if f.progress.Load().Running || f.secondary.View().ACLPolicy(nil, "p4") != nil {
			t.Error("a follower copies")
		}
	})
}

// TestServersBehind has servers of the primary datacenter that lack its last writes. What they say reverts nothing.
func TestServersBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.primary.entry(defaults("web", "http"))
		f.primary.policy("p1", "one", "")
		behind := f.primary.View()
		f.primary.entry(defaults("web", "http2"))
		f.primary.entry(defaults("db", "tcp"))
		f.primary.policy("p1", "one", `key "a" { policy = "read" }`)
		f.lead(1)
		writes := f.secondary.writes.Load()
		f.behind.Store(behind)
		messages.PublishAgentTokens(&f.tokens, messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForReplication: "t"}))
		f.settle()
		f.lead(2)
		if n := f.secondary.writes.Load(); n != writes || len(f.entries()) != 2 {
			t.Errorf("%d writes because of an older state, and there are %d config entries", n-writes, len(f.entries()))
		}
	})
}

// sink keeps a snapshot.
type sink struct{ bytes.Buffer }

func (*sink) ID() string    { return "" }
func (*sink) Cancel() error { return nil }
func (*sink) Close() error  { return nil }

func (d *datacenter) snapshot() *sink {
	content := new(sink)
	state, err := d.Snapshot()
	if err == nil {
		err = state.Persist(content)
	}
	if err != nil {
		d.Error(err)
	}
	return content
}

// TestRestore checks that everything is copied again after a snapshot was restored.
func TestRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.primary.entry(defaults("web", "http"))
		f.primary.policy("p1", "one", "")
		empty := f.secondary.snapshot()
		f.lead(1)
		writes := f.secondary.writes.Load()
		if err := f.secondary.Restore(io.NopCloser(empty)); err != nil {
			t.Fatal(err)
		}
		f.settle()
		if f.secondary.writes.Load() == writes || len(f.entries()) != 1 || f.secondary.View().ACLPolicy(nil, "p1") == nil {
			t.Error("after a restore, the actor does not copy what is missing")
		}
		if f.log.FilterLevelExact(zap.WarnLevel).Len() > 0 {
			t.Errorf("the log has %v", f.log.All())
		}
	})
}

// TestNoToken checks that the actor begins when it gets a token.
func TestNoToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "")
		f.primary.policy("p1", "one", "")
		f.lead(1)
		if f.secondary.View().ACLPolicy(nil, "p1") != nil || f.log.FilterMessageSnippet("acl.tokens.replication").Len() != 1 {
			t.Errorf("without a token: %v", f.log.All())
		}
		messages.PublishAgentTokens(&f.tokens, messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForReplication: "s"}))
		synctest.Wait()
		if f.secondary.View().ACLPolicy(nil, "p1") == nil {
			t.Error("nothing is copied with a new token")
		}
	})
}

// TestHiddenSecretsAreNotCopied has a replication token that may read tokens, but not their secrets. A copy would have
// the text that stands for a hidden secret as its secret.
func TestHiddenSecretsAreNotCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.may(acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(`acl = "read"`)}}, acl.Options{}).Rights())
		f.primary.policy("p1", "one", "")
		f.primary.token("global", false)
		f.lead(1)
		view := f.secondary.View()
		if _, tokens := view.ACLTokens(nil, state.ACLTokenFilter{}); len(tokens) > 0 || view.ACLPolicy(nil, "p1") == nil {
			t.Errorf("tokens: %v, policies: %v", tokens, view.ACLPolicy(nil, "p1"))
		}
		if text := f.progress.Load().LastErrorMessage; !strings.HasSuffix(text, errRedacted.Error()) {
			t.Errorf("the status has the error %q", text)
		}
	})
}
