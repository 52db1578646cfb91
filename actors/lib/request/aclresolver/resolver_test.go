package aclresolver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// server is a resolver over a state to which the test writes.
type server struct {
	*Resolver
	store  *state.Store
	index  uint64
	tokens messages.Published[messages.AgentTokens]
}

func newServer() *server {
	s := &server{store: state.NewStore()}
	s.Resolver = New(Config{Enabled: true, Datacenter: "dc1", NodeName: "n1", Tokens: &s.tokens, View: func() *state.View { return s.store.View() }, Server: true})
	return s
}

func (s *server) update(t *testing.T, write func(*state.Tx) error) {
	t.Helper()
	s.index++
	if err := s.store.Update(s.index, time.Time{}, write); err != nil {
		t.Fatal(err)
	}
}

func (s *server) policy(t *testing.T, id, rules string, datacenters ...string) {
	t.Helper()
	s.update(t, func(tx *state.Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: id, Name: id, Rules: rules, Datacenters: datacenters}}})
	})
}

func (s *server) token(t *testing.T, token wire.ACLToken) {
	t.Helper()
	token.AccessorID = "accessor-of-" + token.SecretID
	s.update(t, func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{&token}})
	})
}

func (s *server) allows(secret string, right acl.Right) bool {
	return s.Rights(acl.Token(secret)).Allows(right)
}

// TestGrants checks what gives rights to a token.
func TestGrants(t *testing.T) {
	s := newServer()
	s.policy(t, "reads", `key_prefix "a/" { policy = "read" }`)
	s.policy(t, "elsewhere", `key_prefix "" { policy = "write" }`, "dc2")
	s.policy(t, "all", `acl = "write" operator = "write" key_prefix "" { policy = "write" }`)
	s.update(t, func(tx *state.Tx) error {
		return tx.ACLRoleSet(&wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{{ID: "role", Name: "role", Policies: []wire.ACLLink{{ID: "reads"}}}}})
	})
	link := func(id string) []wire.ACLLink { return []wire.ACLLink{{ID: id}} }
	s.token(t, wire.ACLToken{SecretID: "policy", Policies: link("reads")})
	s.token(t, wire.ACLToken{SecretID: "role", Roles: link("role")})
	s.token(t, wire.ACLToken{SecretID: "elsewhere", Policies: link("elsewhere")})
	s.token(t, wire.ACLToken{SecretID: "identity", ACLIdentities: wire.ACLIdentities{ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: "web"}}}})
	s.token(t, wire.ACLToken{SecretID: "node", ACLIdentities: wire.ACLIdentities{NodeIdentities: []*wire.ACLNodeIdentity{{NodeName: "n1", Datacenter: "dc1"}}}})
	for _, tt := range []struct {
		secret string
		right  acl.Right
		want   bool
	}{
		{"policy", acl.KeyRead("a/1"), true}, {"policy", acl.KeyWrite("a/1"), false}, {"policy", acl.KeyRead("b"), false},
		{"role", acl.KeyRead("a/1"), true}, {"elsewhere", acl.KeyRead("a/1"), false},
		{"identity", acl.ServiceWrite("web"), true}, {"identity", acl.ServiceWrite("db"), false},
		{"node", acl.NodeWrite("n1"), true}, {"unknown", acl.KeyRead("a/1"), false}, {"unknown", acl.Anyone, true}, {"", acl.KeyRead("a/1"), false},
	} {
		if got := s.allows(tt.secret, tt.right); got != tt.want {
			t.Errorf("%q may %s: %t, want %t", tt.secret, tt.right, got, tt.want)
		}
	}
}

// TestChangeCountsAtOnce changes what gives rights to a token. The next request has the new
// rights, and unrelated changes leave the grant as it is.
func TestChangeCountsAtOnce(t *testing.T) {
	s := newServer()
	s.policy(t, "p", `key_prefix "" { policy = "read" }`)
	s.token(t, wire.ACLToken{SecretID: "s", Policies: []wire.ACLLink{{ID: "p"}}})
	grant := s.Rights(acl.Token("s"))
	s.policy(t, "other", `key_prefix "" { policy = "write" }`)
	s.token(t, wire.ACLToken{SecretID: "other"})
	if s.Rights(acl.Token("s")) != grant {
		t.Error("a change of another token gave this one another grant")
	}
	s.policy(t, "p", `key_prefix "" { policy = "write" }`)
	if !s.allows("s", acl.KeyWrite("k")) {
		t.Error("the changed policy does not hold")
	}
	s.update(t, func(tx *state.Tx) error {
		return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{"accessor-of-s"}})
	})
	if r, ok := s.Rights(acl.Token("s")).(*acl.Unresolved); !ok || !errors.Is(r.Err, wire.ErrACLNotFound) {
		t.Errorf("the deleted token has %v", s.Rights(acl.Token("s")))
	}
}

// TestRestoredSnapshotCountsAtOnce replaces the whole state, as a restore does, and a leader that sends its state to a server
// which was away for long. No rights of the old state remain.
func TestRestoredSnapshotCountsAtOnce(t *testing.T) {
	s := newServer()
	s.policy(t, "p", `key_prefix "" { policy = "write" }`)
	for _, secret := range []string{"kept", "gone"} {
		s.token(t, wire.ACLToken{SecretID: secret, Policies: []wire.ACLLink{{ID: "p"}}})
		if !s.allows(secret, acl.KeyWrite("k")) {
			t.Fatalf("%q may write no keys", secret)
		}
	}
	old := s.store
	s.store, s.index = state.NewStore(), 0
	s.policy(t, "p", `key_prefix "" { policy = "read" }`) // at the same index as before
	s.token(t, wire.ACLToken{SecretID: "kept", Policies: []wire.ACLLink{{ID: "p"}}})
	old.Abandon()
	if s.allows("gone", acl.KeyRead("k")) {
		t.Error("a token that the snapshot does not have still has rights")
	}
	if !s.allows("kept", acl.KeyRead("k")) || s.allows("kept", acl.KeyWrite("k")) {
		t.Error("the policy has not the rules of the snapshot")
	}
}

func TestExpiredToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.policy(t, "p", `key_prefix "" { policy = "read" }`)
		end := time.Now().Add(time.Minute)
		s.token(t, wire.ACLToken{SecretID: "s", Policies: []wire.ACLLink{{ID: "p"}}, ExpirationTime: &end})
		if !s.allows("s", acl.KeyRead("k")) {
			t.Error("the token has no rights before it expires")
		}
		time.Sleep(time.Minute + 1)
		if s.allows("s", acl.KeyRead("k")) {
			t.Error("the expired token has rights")
		}
	})
}

// sameClass reports whether a token has the same rights in two requests. A blocking query ends when its caller has others.
func sameClass(r *Resolver, secret string) bool {
	one, _ := acl.ClassOf(r.Rights(acl.Token(secret)))
	two, _ := acl.ClassOf(r.Rights(acl.Token(secret)))
	return one == two
}

// TestOwnSecrets checks the callers that no policy describes.
func TestOwnSecrets(t *testing.T) {
	s := newServer()
	messages.PublishAgentTokens(&s.tokens, messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForRecovery: "rescue"}))
	s.update(t, func(tx *state.Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: "servers"}})
	})
	if !s.allows("rescue", acl.AgentWrite("n1")) || s.allows("rescue", acl.AgentWrite("n2")) || s.allows("rescue", acl.KeyRead("k")) {
		t.Error("the recovery token must command this agent and nothing else")
	}
	if !sameClass(s.Resolver, "rescue") {
		t.Error("the recovery token has other rights in each request")
	}
	if s.AgentSecret() != "servers" || !s.allows("servers", acl.ACLWrite) {
		t.Error("other servers refuse the requests of this one")
	}
	if !s.Rights(acl.Agent("leader")).Allows(acl.ACLWrite) || s.Rights(acl.Caller{}).Allows(acl.Anyone) {
		t.Error("the agent itself may do everything, and no caller nothing")
	}
	s.policy(t, "p", `acl = "write"`)
	s.token(t, wire.ACLToken{SecretID: wire.ACLHiddenSecret, Policies: []wire.ACLLink{{ID: "p"}}})
	if s.allows(wire.ACLHiddenSecret, acl.ACLWrite) {
		t.Error("the text that stands for a hidden secret is accepted as one")
	}
	if r, ok := s.Rights(acl.Token("manage")).(*acl.Unresolved); !ok || r.Err.Error() != "Cannot resolve root ACL" {
		t.Error("a secret of old versions is accepted")
	}
}

// TestDownPolicy has a client agent whose servers answer once, then no longer.
func TestDownPolicy(t *testing.T) {
	for _, tt := range []struct {
		policy                   string
		defaultAllow             bool
		known, unknown, knownOld bool // may the known and an unknown token read, and the known one after its TTL
	}{
		{"extend-cache", false, true, false, true}, {"async-cache", false, true, false, true}, {"extend-cache", true, true, true, true},
		{"deny", true, true, false, false}, {"allow", false, true, true, true},
	} {
		t.Run(tt.policy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				up := true
				r := New(Config{
					Enabled: true, Datacenter: "dc1", NodeName: "n1", Tokens: new(messages.Published[messages.AgentTokens]),
					Options: acl.Options{DefaultAllow: tt.defaultAllow},
					Remote: &Remote{DownPolicy: tt.policy, TTL: 30 * time.Second, Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
						if !up {
							return nil, wire.RemoteError("No cluster leader")
						}
						return &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "a", SecretID: args.TokenID}, ACLExpandedToken: wire.ACLExpandedToken{
							ExpandedPolicies: []*wire.ACLPolicy{{ID: "p", Rules: `key_prefix "" { policy = "read" }`}},
						}}, nil
					}},
				})
				may := func(secret string) bool { return r.Rights(acl.Token(secret)).Allows(acl.KeyRead("k")) }
				if !may("s") {
					t.Fatal("the token has no rights")
				}
				up = false
				time.Sleep(2 * fresh)
				known, unknown := may("s"), may("x")
				if !sameClass(r, "s") || !sameClass(r, "x") {
					t.Error("a token has other rights in each request")
				}
				time.Sleep(time.Minute)
				if old := may("s"); known != tt.known || unknown != tt.unknown || old != tt.knownOld {
					t.Errorf("known %t, unknown %t, after the TTL %t", known, unknown, old)
				}
			})
		})
	}
}

// TestRemoteAnswers checks what the errors of servers mean for a client agent.
func TestRemoteAnswers(t *testing.T) {
	var err error
	r := New(Config{
		Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
		Remote: &Remote{DownPolicy: "extend-cache", Read: func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) { return nil, err }},
	})
	err = wire.RemoteError("rpc error making call: token does not exist: ACL not found")
	if u, ok := r.Rights(acl.Token("s")).(*acl.Unresolved); !ok || !strings.Contains(u.Err.Error(), "ACL not found") {
		t.Error("an unknown token is not refused")
	}
	err = wire.RemoteError("rpc error making call: ACL support disabled")
	if !r.Rights(acl.Token("t")).Allows(acl.KeyWrite("k")) {
		t.Error("the servers have no access control, and the client agent refuses")
	}
}

// TestOtherDatacenter checks that a server asks the primary datacenter about the tokens that it does not
// know, and about no others.
func TestOtherDatacenter(t *testing.T) {
	s := newServer()
	var asked []string
	s.cfg.Remote = &Remote{DownPolicy: "extend-cache", Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
		asked = append(asked, args.TokenID)
		token := &wire.ACLToken{AccessorID: "a", SecretID: args.TokenID, Local: args.TokenID == "theirs"}
		return &wire.ACLTokenResponse{Token: token, SourceDatacenter: "main", ACLExpandedToken: wire.ACLExpandedToken{
			ExpandedPolicies: []*wire.ACLPolicy{{ID: "p", Rules: `key "global" { policy = "read" }`}},
		}}, nil
	}}
	s.policy(t, "own", `key "own" { policy = "read" }`)
	s.token(t, wire.ACLToken{SecretID: "own", Policies: []wire.ACLLink{{ID: "own"}}})
	s.update(t, func(tx *state.Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: "servers"}})
	})
	if !s.allows("own", acl.KeyRead("own")) || !s.allows("servers", acl.ACLWrite) || len(asked) > 0 {
		t.Errorf("the primary datacenter was asked about %v", asked)
	}
	if !s.allows("global", acl.KeyRead("global")) || s.allows("global", acl.KeyRead("own")) || len(asked) != 1 {
		t.Errorf("the primary datacenter was asked about %v", asked)
	}
	if s.allows("theirs", acl.KeyRead("global")) {
		t.Error("a local token of the primary datacenter is valid here")
	}
}

// TestUnknownTokensCostLittle sends a client agent many secrets that no server knows.
func TestUnknownTokensCostLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, up := 0, true
		r := New(Config{
			Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
			Remote: &Remote{DownPolicy: "extend-cache", Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
				asked++
				switch {
				case !up:
					return nil, wire.RemoteError("No cluster leader")
				case args.TokenID != "good":
					return nil, wire.ErrACLNotFound
				}
				return &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "a"}, ACLExpandedToken: wire.ACLExpandedToken{
					ExpandedPolicies: []*wire.ACLPolicy{{ID: "p", Rules: `key_prefix "" { policy = "read" }`}},
				}}, nil
			}},
		})
		may := func(secret string) bool { return r.Rights(acl.Token(secret)).Allows(acl.KeyRead("k")) }
		for range 1000 {
			if may("bad") {
				t.Fatal("an unknown token has rights")
			}
		}
		if asked != 1 {
			t.Errorf("the servers were asked %d times about one token, want 1", asked)
		}
		if !may("good") {
			t.Error("a good token has no rights")
		}
		for i := range maxCached + 1 {
			may(fmt.Sprint("guess ", i))
		}
		up = false
		time.Sleep(2 * fresh)
		if !may("good") {
			t.Error("guesses have displaced a good token, which counts no longer while the servers are away")
		}
	})
}

// TestUnknownToken checks what a server says about a token that it does not know: it may be new, or the cluster.
func TestUnknownToken(t *testing.T) {
	s := newServer()
	refused := func() string {
		u, ok := s.Rights(acl.Token("a")).(*acl.Unresolved)
		if !ok || !errors.Is(u.Err, wire.ErrACLNotFound) {
			t.Fatalf("the rights are %v", u)
		}
		return u.Err.Error()
	}
	if got := refused(); !strings.HasPrefix(got, wire.ErrNoACLsYet.Error()) {
		t.Errorf("without any state: %s", got)
	}
	s.token(t, wire.ACLToken{SecretID: wire.ACLTokenAnonymousSecret})
	if got := refused(); !strings.HasPrefix(got, "ACL system must be bootstrapped") {
		t.Errorf("in a new cluster: %s", got)
	}
}

// TestBeforeTheBootstrap checks what a server and its client agent say while the default policy allows, and there are
// no tokens yet: the first servers have access control, and the leader has none, or nothing was bootstrapped.
func TestBeforeTheBootstrap(t *testing.T) {
	s := newServer()
	client := New(Config{
		Enabled: true, Datacenter: "dc1", Tokens: &s.tokens, Options: acl.Options{DefaultAllow: true},
		Remote: &Remote{DownPolicy: "extend-cache", Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			reply := new(wire.ACLTokenResponse)
			env := &endpoint.Env{View: s.store.View(), Rights: acl.Everything, Datacenter: "dc1", ACL: endpoint.ACLSettings{Enabled: true}}
			if err := endpoint.ACLTokenRead.EvalAny(env, args, reply); err != nil {
				return nil, wire.RemoteError("rpc error making call: " + err.Error())
			}
			return reply, nil
		}},
	})
	check := func(when string, unknown bool) {
		t.Helper()
		for name, r := range map[string]*Resolver{"server": s.Resolver, "client agent": client} {
			for secret, want := range map[string]bool{"": true, when: unknown} {
				if got := r.Rights(acl.Token(secret)).Allows(acl.KeyRead("k")); got != want {
					t.Errorf("%s, the token %q may read keys at the %s: %t", when, secret, name, got)
				}
				if r.Rights(acl.Token(secret)).Allows(acl.ACLRead) {
					t.Errorf("%s, the token %q may read the tokens at the %s", when, secret, name)
				}
			}
		}
	}
	s.cfg.Options.DefaultAllow = true
	check("without a leader that has access control", true)
	s.token(t, wire.ACLToken{SecretID: wire.ACLTokenAnonymousSecret})
	check("before the bootstrap", true)
	s.update(t, func(tx *state.Tx) error {
		return tx.ACLBootstrap(&wire.ACLTokenBootstrap{Token: wire.ACLToken{AccessorID: "m", SecretID: "m"}})
	})
	check("after the bootstrap", false)
	s.cfg.Tolerant = true
	if !s.allows("unknown", acl.KeyRead("k")) || s.allows("unknown", acl.ACLRead) {
		t.Error("a server that checks no tokens refuses one that does not exist")
	}
}

// TestOneServerWithoutAccessControl checks that a client agent does not open because of one server, while others deny.
func TestOneServerWithoutAccessControl(t *testing.T) {
	protected := true
	r := New(Config{
		Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
		Remote: &Remote{DownPolicy: "extend-cache", Protected: func() bool { return protected }, Read: func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			return nil, wire.ErrACLDisabled
		}},
	})
	if r.Rights(acl.Token("")).Allows(acl.KeyWrite("k")) {
		t.Error("one server without access control opens the client agent")
	}
	protected = false
	if !r.Rights(acl.Token("")).Allows(acl.KeyWrite("k")) {
		t.Error("no server denies, and the client agent refuses")
	}
}
