package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// guarded is a server that denies by default, with tokens, policies and keys.
type guarded struct {
	*testing.T
	store *state.Store
	index uint64
	inv   *dispatch.Invoker

	beforeConfirm func() // runs before a quorum confirms the leader; optional
}

func newGuarded(t *testing.T) *guarded {
	g := &guarded{T: t, store: state.NewStore()}
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		if g.beforeConfirm != nil {
			g.beforeConfirm()
		}
		ctx.Message().(*messages.ConfirmLeader).Answer(messages.ReadIndex{Index: g.index})
		return true
	})
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
	rights := aclresolver.New(aclresolver.Config{Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]), View: g.store.View, Server: true})
	g.inv = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: g.store.View, Status: &status, Raft: raft.Address[messages.Raft](sys), Rights: rights.Rights,
		Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
	})
	return g
}

func (g *guarded) update(write func(*state.Tx) error) {
	g.Helper()
	g.index++
	if err := g.store.Update(g.index, time.Time{}, write); err != nil {
		g.Fatal(err)
	}
}

func (g *guarded) put(key string) {
	g.update(func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: key}); return nil })
}

// policy writes a policy that allows to read the keys below a prefix.
func (g *guarded) policy(id, prefix string) {
	rules := fmt.Sprintf("key_prefix %q { policy = \"read\" }", prefix)
	g.update(func(tx *state.Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: id, Name: id, Rules: rules}}})
	})
}

func (g *guarded) token(secret string, policies ...string) {
	t := &wire.ACLToken{AccessorID: "accessor-of-" + secret, SecretID: secret}
	for _, p := range policies {
		t.Policies = append(t.Policies, wire.ACLLink{ID: p})
	}
	g.update(func(tx *state.Tx) error { return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}}) })
}

// list reads the keys below a/. With an index it blocks.
func (g *guarded) list(secret string, index uint64) (keys int, next uint64, err error) {
	args := &wire.KeyRequest{Key: "a/", QueryOptions: wire.QueryOptions{AllowStale: true, MinQueryIndex: index, MaxQueryTime: time.Minute}}
	result, err := dispatch.ReadShared(g.Context(), g.inv.As(acl.Token(secret)), endpoint.KVList, args, true)
	if err != nil {
		return 0, 0, err
	}
	return len(result.Reply.Entries), result.Meta.Index, nil
}

// TestCallersWithTheSameRightsShareAnswers has 100 tokens of 4 policies that wait for the same keys.
func TestCallersWithTheSameRightsShareAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		g.put("a/1/x")
		for i := range 4 {
			g.policy(fmt.Sprint("p", i), fmt.Sprintf("a/%d/", i))
		}
		answered := make(chan int, 100)
		for i := range 100 {
			secret := fmt.Sprint("token", i)
			g.token(secret, fmt.Sprint("p", i%4))
			next := g.index + 1
			go func() {
				n, _, err := g.list(secret, next)
				if err != nil {
					t.Error(err)
				}
				answered <- n
			}()
		}
		synctest.Wait()
		was := g.inv.Answers().Stats().Evaluated
		g.put("a/1/y")
		synctest.Wait()
		if n := g.inv.Answers().Stats().Evaluated - was; n > 12 { // a read that begins while the write is published may be evaluated again
			t.Errorf("a write led to %d evaluations, want about one for each policy, not for each token", n)
		}
		var seen [3]int
		for range 100 {
			seen[<-answered]++
		}
		if seen[0] != 75 || seen[2] != 25 {
			t.Errorf("number of tokens that see 0, 1 and 2 keys: %v", seen)
		}
	})
}

// TestPoliciesThatAgree has 100 tokens, each with its own policy. All may read the same keys, until a key is written that half of
// them may not see.
func TestPoliciesThatAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		g.put("a/1")
		for i := range 100 {
			rules := fmt.Sprintf("key_prefix \"a/\" { policy = \"read\" }\nkey \"a/secret/%d\" { policy = \"deny\" }", i%2)
			id := fmt.Sprint("p", i)
			g.update(func(tx *state.Tx) error {
				return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: id, Name: id, Rules: rules}}})
			})
			g.token(id, id)
		}
		// wait has all tokens wait for the keys after an index, while the keys are written. It returns how many tokens see how many
		// keys, and the number of evaluations for the last write.
		wait := func(after uint64, keys ...string) (seen [5]int, evaluated int64) {
			answered := make(chan int, 100)
			for i := range 100 {
				go func() {
					n, _, err := g.list(fmt.Sprint("p", i), after)
					if err != nil {
						t.Error(err)
					}
					answered <- n
				}()
			}
			for _, key := range keys {
				synctest.Wait()
				if len(answered) > 0 {
					t.Errorf("%d tokens did not wait", len(answered))
				}
				evaluated = g.inv.Answers().Stats().Evaluated
				g.put(key)
			}
			for range 100 {
				seen[<-answered]++
			}
			return seen, g.inv.Answers().Stats().Evaluated - evaluated
		}
		if seen, n := wait(g.index, "a/2"); seen[2] != 100 || n > 3 {
			t.Errorf("a write led to %d evaluations for policies that agree, and tokens see 0, 1, … keys: %v", n, seen)
		}
		if seen, n := wait(g.index+1, "a/secret/0", "a/3"); seen[3] != 50 || seen[4] != 50 || n > 6 {
			t.Errorf("a write led to %d evaluations for two kinds of policies, and tokens see 0, 1, … keys: %v", n, seen)
		}
	})
}

// TestOtherRightsEndAWait changes what a token may do while it waits, and between two reads.
func TestOtherRightsEndAWait(t *testing.T) {
	for name, change := range map[string]struct {
		apply func(*guarded)
		keys  int
		err   error
	}{
		"policy": {func(g *guarded) { g.policy("p", "a/") }, 2, nil},
		"token":  {func(g *guarded) { g.token("s", "p", "q") }, 2, nil},
		"deleted": {func(g *guarded) {
			g.update(func(tx *state.Tx) error {
				return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{"accessor-of-s"}})
			})
		}, 0, wire.ErrACLNotFound},
		"other objects": {func(g *guarded) { g.policy("r", "a/"); g.token("t", "r") }, -1, nil},
	} {
		for _, waits := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/waits=%t", name, waits), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newGuarded(t)
					g.put("a/1")
					g.put("a/2")
					g.policy("p", "a/1")
					g.policy("q", "a/2")
					g.token("s", "p")
					keys, index, err := g.list("s", 0)
					if keys != 1 || err != nil {
						t.Fatal(keys, err)
					}
					if !waits {
						change.apply(g)
					}
					done := make(chan struct{})
					start := time.Now()
					go func() { defer close(done); keys, index, err = g.list("s", index) }()
					synctest.Wait()
					if waits {
						change.apply(g)
					}
					<-done
					if change.keys < 0 {
						if time.Since(start) < time.Minute {
							t.Error("a change of other objects ended the wait")
						}
						return
					}
					if time.Since(start) > 0 || keys != change.keys || !errors.Is(err, change.err) {
						t.Fatalf("after %s: %d keys, %v; want %d, %v", time.Since(start), keys, err, change.keys, change.err)
					}
					if err != nil {
						return
					}
					if _, _, err := g.list("s", index); err != nil || time.Since(start) < time.Minute {
						t.Errorf("the next read with index %d does not wait (%v)", index, err)
					}
				})
			})
		}
	}
}

// TestRefusalsNameTheirToken checks that two tokens without a right do not share the error.
func TestRefusalsNameTheirToken(t *testing.T) {
	g := newGuarded(t)
	g.put("a/1")
	g.policy("p", "b/")
	for _, secret := range []string{"s1", "s2"} {
		g.token(secret, "p")
		args := &wire.KeyRequest{Key: "a/1", QueryOptions: wire.QueryOptions{AllowStale: true}}
		_, err := dispatch.ReadShared(context.Background(), g.inv.As(acl.Token(secret)), endpoint.KVGet, args, true)
		if want := "Permission denied: token with AccessorID 'accessor-of-" + secret + "' lacks permission 'key:read' on \"a/1\""; err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// TestAppliedBeforeConfirmed: this server was elected again. It applies what another leader has acknowledged before it
// answers, be it a write of data or one that takes rights away.
func TestAppliedBeforeConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		g.put("a/x")
		g.policy("p", "a/")
		g.token("t", "p")
		list := func() dispatch.Result[wire.IndexedDirEntries] {
			result, err := dispatch.ReadShared(t.Context(), g.inv.As(acl.Token("t")), endpoint.KVList, &wire.KeyRequest{Key: "a/"}, true)
			if err != nil {
				t.Fatal(err)
			}
			return result
		}
		list()
		g.beforeConfirm = func() { g.put("a/y") }
		if n := len(list().Reply.Entries); n != 2 {
			t.Errorf("%d keys after a write, want 2", n)
		}
		g.beforeConfirm = func() { g.policy("p", "b/") }
		if n := len(list().Reply.Entries); n != 0 {
			t.Errorf("a token without rights gets %d keys", n)
		}
	})
}
