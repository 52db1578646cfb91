package leader

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	fsm "github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// aclLog is a log that applies entries to a state.
type aclLog struct {
	*fsm.FSM
	index uint64
	types []wire.MessageType
	fail  int // number of entries that will fail

	failAfter int // if greater than 0: number of entries after which all others fail
	raft      ask.Address[messages.Raft]
	sys       *actor.ActorSystem
	status    messages.Published[messages.RaftStatus]
	term      *leading.Term
}

func newACLLog(t *testing.T) *aclLog {
	l := &aclLog{FSM: fsm.NewFSM(), sys: actortest.System(t)}
	l.raft = actortest.NewProbeFunc(t, l.sys, "log", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.Barrier:
			msg.Answer(messages.Unit{})
		case *messages.ApplyEntry:
			if l.fail > 0 {
				l.fail--
				msg.Refuse(errors.New("not now"))
				break
			}
			if l.failAfter > 0 {
				if l.failAfter--; l.failAfter == 0 {
					l.fail = 1 // callers stop at the first failure
				}
			}
			l.index++
			l.types = append(l.types, wire.MessageType(msg.Entry[0]))
			msg.Answer(messages.Applied{Result: l.Apply(&raft.Log{Index: l.index, Data: msg.Entry})})
		default:
			return false
		}
		return true
	}).Address[messages.Raft](l.sys)
	l.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 2})
	terms := leading.Tracker{Raft: l.raft, Status: &l.status, Begin: func(term *leading.Term) { l.term = term }}
	terms.Sync()
	t.Cleanup(terms.Stop)
	return l
}

func (l *aclLog) apply(t *testing.T, typ wire.MessageType, body any) {
	t.Helper()
	if err := propose(t.Context(), l.term, typ, body); err != nil {
		t.Fatal(err)
	}
}

// TestInitializeACL checks what the first leader writes, and what the next one leaves alone.
func TestInitializeACL(t *testing.T) {
	l := newACLLog(t)
	const secret = "any text"
	initialize := func() string {
		t.Helper()
		l.types = nil
		if err := initializeACL(t.Context(), l.View(), &ACL{Term: l.term, Primary: true, Logger: zap.NewNop(), InitialManagement: secret}); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%v", l.types)
	}
	if got, want := initialize(), "[ACLPolicy ACLToken ACLBootstrap SystemMetadata]"; got != want {
		t.Errorf("the first leader wrote %s, want %s", got, want)
	}
	view := l.View()
	root := view.ACLTokenBySecret(nil, secret)
	if root == nil || len(root.Policies) != 1 || root.Policies[0].Name != acl.GlobalManagement.Name || root.Description != "Initial Management Token" {
		t.Errorf("the management token is %+v", root)
	}
	if anonymous := view.ACLTokenBySecret(nil, "anonymous"); anonymous == nil || anonymous.AccessorID != wire.ACLTokenAnonymousID {
		t.Errorf("the anonymous token is %+v", anonymous)
	}
	if view.ACLBootstrapIndex() == 0 {
		t.Error("the management token of the configuration leaves the bootstrap to others")
	}
	own := view.SystemMetadata(nil, wire.SystemMetadataServerToken)

	if got, want := initialize(), "[]"; got != want {
		t.Errorf("the second leader wrote %s, want %s", got, want)
	}
	if next := l.View().SystemMetadata(nil, wire.SystemMetadataServerToken); next != own || next == "" {
		t.Errorf("the token of the servers was %s, and is %s", own, next)
	}
}

// TestManagementTokenOfConfiguration checks that the token of the configuration works after each start of a
// leadership, whatever the state has: that of an earlier configuration, or of another cluster's snapshot.
func TestManagementTokenOfConfiguration(t *testing.T) {
	const secret = "99999999-2222-3333-4444-555555555555"
	manager := func(expires time.Duration) func(*testing.T, *aclLog) {
		return func(t *testing.T, l *aclLog) {
			other := endpoint.ManagementToken("", "a", secret, time.Now())
			if expires != 0 {
				at := time.Now().Add(expires)
				other.ExpirationTime = &at
			}
			l.apply(t, wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{other}})
		}
	}
	for name, tt := range map[string]struct {
		change func(*testing.T, *aclLog)
		wrote  string
	}{
		"another one was configured": {func(*testing.T, *aclLog) {}, "[ACLToken]"},
		"it exists":                  {manager(0), "[]"},
		"it expires later":           {manager(time.Hour), "[]"},
		"it has expired":             {manager(-time.Second), "[ACLToken]"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newACLLog(t)
			cfg := &ACL{Term: l.term, Primary: true, Logger: zap.NewNop(), InitialManagement: "old"}
			if err := initializeACL(t.Context(), l.View(), cfg); err != nil {
				t.Fatal(err)
			}
			tt.change(t, l)
			l.types, cfg.InitialManagement = nil, secret
			if err := initializeACL(t.Context(), l.View(), cfg); err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprintf("%v", l.types); got != tt.wrote {
				t.Errorf("the leader wrote %s, want %s", got, tt.wrote)
			}
			if token := l.View().ACLTokenBySecret(nil, secret); token == nil || !managesAll(token) || token.Expired(time.Now()) {
				t.Errorf("the token is %+v", token)
			}
			if l.View().ACLTokenBySecret(nil, "old") == nil {
				t.Error("the token of the earlier configuration is gone")
			}
		})
	}
}

// TestBuiltinRulesOfAnotherVersion checks that a leader gives the built-in policies its own rules, and
// keeps their names.
func TestBuiltinRulesOfAnotherVersion(t *testing.T) {
	l := newACLLog(t)
	other := state.ACLBuiltinPolicies()[0]
	other.Name, other.Rules = "root", `acl = "write"`
	l.apply(t, wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{other}})
	if err := initializeACL(t.Context(), l.View(), &ACL{Term: l.term, Primary: true, Logger: zap.NewNop()}); err != nil {
		t.Fatal(err)
	}
	if p := l.View().ACLPolicy(nil, other.ID); p.Name != "root" || p.Rules != acl.GlobalManagement.Rules {
		t.Errorf("the policy is %+v", p)
	}
}

// TestExpiredTokens checks that the leader deletes tokens when they expire, also after a failure.
func TestExpiredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newACLLog(t)
		token := func(id string, local bool, ttl time.Duration) {
			at := time.Now().Add(ttl)
			l.apply(t, wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{
				{AccessorID: id, SecretID: id, Local: local, ExpirationTime: &at},
			}})
		}
		token("gone", false, -time.Second)
		token("soon", true, 10*time.Second)
		token("later", false, time.Hour)
		l.fail = 1

		s := &fixture{catalog: &fakeCatalog{entries: map[string]catalogNode{}}}
		s.leader = actortest.Spawn[messages.LeaderActor](t, l.sys, New(Config{
			Logger: zap.NewNop(), Raft: l.raft, Status: &s.status, LAN: &s.lan, Catalog: func() Catalog { return s.catalog },
			ExpiredTokens: func(now time.Time) ([]string, time.Time) { return ExpiredTokens(l.View(), now, true) },
		}), Name)
		s.lead()
		left := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if _, tokens := l.View().ACLTokens(nil, state.ACLTokenFilter{}); len(tokens) != want {
				t.Errorf("%s there are %d tokens, want %d", when, len(tokens), want)
			}
		}
		left("after a failure", 3)
		time.Sleep(retryInterval)
		left("after the retry", 2)
		time.Sleep(10 * time.Second)
		left("when the next one has expired", 1)
		time.Sleep(time.Hour)
		left("an hour later", 0)
	})
}

func TestEarlierServerTokenIsReplaced(t *testing.T) {
	const earlier = "3eb02f97-2590-bb27-06be-e2fb66de0870"
	l := newACLLog(t)
	l.apply(t, wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: earlier},
	})
	var secrets [2]string // after each of two elections
	for i := range secrets {
		if err := initializeACL(t.Context(), l.View(), &ACL{Term: l.term, Logger: zap.NewNop()}); err != nil {
			t.Fatal(err)
		}
		secrets[i] = l.View().SystemMetadata(nil, wire.SystemMetadataServerToken)
	}
	if secrets[0] == earlier || len(secrets[0]) != len(earlier) || secrets[1] != secrets[0] {
		t.Errorf("the secrets are %q, want one that replaces %q once", secrets, earlier)
	}
}

// TestInitializeACLStaysInItsTerm checks that a decision based on one term's state is not written in a later term.
func TestInitializeACLStaysInItsTerm(t *testing.T) {
	l := newACLLog(t)
	l.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: l.term.Number() + 2})
	err := initializeACL(t.Context(), l.View(), &ACL{Term: l.term, Primary: true, Logger: zap.NewNop()})
	if !errors.Is(err, messages.ErrNotLeader) || len(l.types) > 0 {
		t.Errorf("wrote %v with error %v, want no entries and ErrNotLeader", l.types, err)
	}
}
