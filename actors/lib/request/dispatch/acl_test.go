package dispatch_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// aclServer is an Invoker with access control, over a state machine with the built-in policies.
type aclServer struct {
	*testing.T
	*catalog.FSM
	inv   *dispatch.Invoker
	dir   string
	index uint64
}

func newACLServer(t *testing.T) *aclServer { return newACLServerOf(t, "dc1", endpoint.ACLCopies{}) }

// newACLServerOf returns a server of dc1, with the name of the primary datacenter and what dc1 has copied
// from there.
func newACLServerOf(t *testing.T, primary string, copies endpoint.ACLCopies) *aclServer {
	s := &aclServer{T: t, FSM: catalog.NewFSM(), dir: t.TempDir()}
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
	sys := actortest.System(t)
	log := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.ConfirmLeader:
			msg.Answer(messages.ReadIndex{Index: s.index})
		case *messages.AwaitEntries:
			msg.Answer(messages.Unit{})
		case *messages.ApplyEntry:
			msg.Answer(messages.Applied{Result: s.apply(msg.Entry)})
		}
		return true
	})
	s.inv = dispatch.New(dispatch.Config{
		Features:   operations.WithoutActors(),
		Datacenter: "dc1", View: s.View, Status: &status, Raft: log.Address[messages.Raft](sys), DataDir: s.dir,
		ACL: endpoint.ACLSettings{
			Enabled: true, DefaultPolicy: "deny", PrimaryDatacenter: primary, Copies: func() endpoint.ACLCopies { return copies },
		},
	})
	builtin, err := wire.Encode(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: state.ACLBuiltinPolicies()})
	if err != nil {
		t.Fatal(err)
	}
	s.apply(builtin)
	return s
}

func (s *aclServer) apply(entry []byte) any {
	s.index++
	return s.Apply(&raft.Log{Index: s.index, Data: entry})
}

// call executes a method and returns the text of its error, or "".
func (s *aclServer) call(m endpoint.Method, args wire.Request, reply any) string {
	if err := s.inv.As(acl.Token("")).Invoke(s.Context(), m, args, reply); err != nil {
		return err.Error()
	}
	return ""
}

func (s *aclServer) want(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s: %q, want %q", what, got, want)
	}
}

// TestBootstrapAgain checks that only an operator of the leader allows a second bootstrap, and only
// once.
func TestBootstrapAgain(t *testing.T) {
	s := newACLServer(t)
	bootstrap := func() (string, *wire.ACLToken) {
		token := new(wire.ACLToken)
		return s.call(dispatch.ACLBootstrap, &wire.ACLBootstrapRequest{}, token), token
	}
	text, first := bootstrap()
	s.want("first", text, "")
	s.want("policy of the token", first.Policies[0].Name, "global-management")
	index := s.View().ACLBootstrapIndex()
	refused := fmt.Sprintf("ACL bootstrap no longer allowed (reset index: %d)", index)
	text, _ = bootstrap()
	s.want("second", text, refused)

	path := filepath.Join(s.dir, "acl-bootstrap-reset")
	allow := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	allow("please")
	text, _ = bootstrap()
	s.want("with words", text, refused)
	allow("99")
	text, _ = bootstrap()
	s.want("with another index", text, fmt.Sprintf("Invalid bootstrap reset index (specified 99, reset index: %d)", index))
	allow(strconv.FormatUint(index, 10) + "\n")
	text, second := bootstrap()
	s.want("with the index", text, "")
	if second.SecretID == first.SecretID || second.SecretID == "" {
		t.Errorf("the second secret is %q, the first one %q", second.SecretID, first.SecretID)
	}
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
}

// method creates an auth method and a rule that binds its logins to a service.
func (s *aclServer) method(kind, bindName string, config map[string]any) {
	s.Helper()
	set := &wire.ACLAuthMethodSetRequest{AuthMethod: wire.ACLAuthMethod{Name: kind, Type: kind, Config: config, MaxTokenTTL: time.Hour}}
	s.want("auth method", s.call(&endpoint.ACLAuthMethodSet, set, new(wire.ACLAuthMethod)), "")
	rule := &wire.ACLBindingRuleSetRequest{BindingRule: wire.ACLBindingRule{AuthMethod: kind, BindType: "service", BindName: bindName}}
	s.want("binding rule", s.call(&endpoint.ACLBindingRuleSet, rule, new(wire.ACLBindingRule)), "")
}

// login logs in, and returns the service that the token belongs to.
func (s *aclServer) login(method, proof string) (service, text string) {
	token := new(wire.ACLToken)
	text = s.call(operations.ACLLogin, &wire.ACLLoginRequest{Auth: &wire.ACLLoginParams{AuthMethod: method, BearerToken: proof}}, token)
	if text == "" {
		service = token.ServiceIdentities[0].ServiceName
		if !token.Local || token.ExpirationTime == nil {
			s.Errorf("the token of a login is %+v", token)
		}
	}
	return service, text
}

// issuer is a server with the keys of an issuer of JWTs.
type issuer struct {
	*httptest.Server
	key   atomic.Pointer[ecdsa.PrivateKey]
	asked atomic.Int64
}

func newIssuer(t *testing.T) *issuer {
	i := new(issuer)
	i.newKey(t)
	i.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.asked.Add(1)
		var reply any = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: i.key.Load().Public(), KeyID: "1", Use: "sig"}}}
		switch r.URL.Path {
		case "/.well-known/openid-configuration":
			reply = map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}
		case "/other/.well-known/openid-configuration":
			reply = map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"}
		case "/broken":
			w.WriteHeader(http.StatusBadGateway)
		}
		_ = json.NewEncoder(w).Encode(reply)
	}))
	t.Cleanup(i.Close)
	return i
}

func (i *issuer) newKey(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	i.key.Store(key)
}

// ca returns the certificate of a test server.
func ca(s *httptest.Server) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

func (i *issuer) sign(t *testing.T, name string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key.Load()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(map[string]any{"iss": i.URL, "sub": name, "iat": time.Now().Unix()}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestLoginWithKeysOfAnIssuer(t *testing.T) {
	i := newIssuer(t)
	for _, c := range []struct {
		name   string
		config map[string]any
		err    string
	}{
		{"JWKS", map[string]any{"JWKSURL": i.URL + "/keys", "JWKSCACert": ca(i.Server)}, ""},
		{"discovery", map[string]any{"OIDCDiscoveryURL": i.URL + "/", "OIDCDiscoveryCACert": ca(i.Server)}, ""},
		{"discovery of another issuer", map[string]any{"OIDCDiscoveryURL": i.URL + "/other", "OIDCDiscoveryCACert": ca(i.Server)},
			"error reading the issuer's keys: " + i.URL + "/other/.well-known/openid-configuration reports a different issuer: \"" + i.URL + "\""},
		{"server error", map[string]any{"JWKSURL": i.URL + "/broken", "JWKSCACert": ca(i.Server)},
			"error reading the issuer's keys: " + i.URL + "/broken responded with 502 Bad Gateway"},
		{"unknown authority", map[string]any{"JWKSURL": i.URL + "/keys"}, "x509"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newACLServer(t)
			c.config["ClaimMappings"] = map[string]any{"sub": "name"}
			s.method("jwt", "${value.name}", c.config)
			before := i.asked.Load()
			service, text := s.login("jwt", i.sign(t, "Web"))
			if c.err != "" {
				if !strings.Contains(text, c.err) {
					t.Errorf("err = %s, want %s", text, c.err)
				}
				return
			}
			s.want("error", text, "")
			s.want("service", service, "web")
			asked := i.asked.Load()
			_, text = s.login("jwt", i.sign(t, "web"))
			s.want("second login", text, "")
			if now := i.asked.Load(); now != asked || asked == before {
				t.Errorf("the issuer was asked %d times, then %d times", asked-before, now-asked)
			}
			i.newKey(t)
			_, text = s.login("jwt", i.sign(t, "web"))
			s.want("a moment after the issuer has changed its keys", text, "no known key successfully validated the token signature")
		})
	}
}

func TestLoginWithAServiceAccount(t *testing.T) {
	i := newIssuer(t)
	proof, own := i.sign(t, "pod"), i.sign(t, "consul")
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.Header.Get("Authorization") != "Bearer "+own:
			w.WriteHeader(http.StatusForbidden)
		case r.Method+" "+r.URL.Path == "POST /apis/authentication.k8s.io/v1/tokenreviews":
			w.WriteHeader(http.StatusCreated)
			fmt.Fprintf(w, `{"kind": "TokenReview", "status": {"authenticated": %t, "user": {"username": "system:serviceaccount:shop:web", "uid": "u"}}}`,
				strings.Contains(string(body), `"token":"`+proof+`"`))
		case r.Method+" "+r.URL.Path == "GET /api/v1/namespaces/shop/serviceaccounts/web":
			fmt.Fprint(w, `{"metadata": {"name": "web", "annotations": {"consul.hashicorp.com/service-name": "frontend"}}}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(api.Close)
	s := newACLServer(t)
	s.method("kubernetes", "${serviceaccount.namespace}-${serviceaccount.name}", map[string]any{
		"Host": strings.TrimPrefix(api.URL, "https://"), "CACert": ca(api), "ServiceAccountJWT": own,
	})
	service, text := s.login("kubernetes", proof)
	s.want("error", text, "")
	s.want("service", service, "shop-frontend")
	_, text = s.login("kubernetes", i.sign(t, "somebody"))
	s.want("unknown token", text, "lookup failed: service account jwt not valid")
	_, text = s.login("kubernetes", "x")
	s.want("no token", text, "failed to parse and validate JWT: go-jose/go-jose: compact JWS format must have three parts")
	_, text = s.login("nope", proof)
	s.want("unknown method", text, `ACL not found: auth method "nope" not found`)
}

// TestLogout checks that a token of a login can end itself, and no other token can.
func TestLogout(t *testing.T) {
	s := newACLServer(t)
	logout := func(secret string) string {
		err := s.inv.As(acl.Token(secret)).Invoke(t.Context(), &endpoint.ACLLogout, new(wire.ACLLogoutRequest), new(bool))
		return fmt.Sprint(err)
	}
	i := newIssuer(t)
	s.method("jwt", "web", map[string]any{"JWKSURL": i.URL, "JWKSCACert": ca(i.Server)})
	token := new(wire.ACLToken)
	login := &wire.ACLLoginRequest{Auth: &wire.ACLLoginParams{AuthMethod: "jwt", BearerToken: i.sign(t, "x"), Meta: map[string]string{"b": "2", "a": "1"}}}
	s.want("login", s.call(operations.ACLLogin, login, token), "")
	s.want("description", token.Description, `token created via login: {"a":"1","b":"2"}`)
	s.want("logout", logout(token.SecretID), "<nil>")
	s.want("second logout", logout(token.SecretID), "ACL not found")
	made := new(wire.ACLToken)
	s.want("create", s.call(&endpoint.ACLTokenSet, &wire.ACLTokenSetRequest{Create: true}, made), "")
	s.want("logout of another token", logout(made.SecretID), "Permission denied: token wasn't created via login")
}

// TestPrimaryDatacenter checks which requests a server of another datacenter leaves to the primary one,
// which does not exist here.
func TestPrimaryDatacenter(t *testing.T) {
	s := newACLServerOf(t, "main", endpoint.ACLCopies{})
	local := s.call(&endpoint.ACLTokenSet, &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{Local: true}}, new(wire.ACLToken))
	if !strings.HasPrefix(local, "Local tokens are disabled") {
		t.Errorf("create a local token: %q", local)
	}
	for _, c := range []struct {
		method endpoint.Method
		want   string
	}{
		{&endpoint.ACLPolicyList, `No path to datacenter`}, {&endpoint.ACLTokenSet, `No path to datacenter`}, {&endpoint.ACLRoleDelete, `No path to datacenter`},
		{dispatch.ACLBootstrap, "ACL support disabled for a bootstrap in a secondary datacenter: send it to an agent in the primary datacenter, main"}, {&endpoint.ACLReplicationStatus, ""}, {&endpoint.ACLAuthorize, ""},
		{&endpoint.ACLAuthMethodList, "Token replication is required for auth methods to function"},
	} {
		if got := s.call(c.method, c.method.NewArgs(), c.method.NewReply()); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.method.Name(), got, c.want)
		}
	}
}

// TestCopiesOfPrimary checks which requests a server answers from its copies of the ACLs of the primary
// datacenter, and which tokens it writes itself.
func TestCopiesOfPrimary(t *testing.T) {
	const away, local, global = "No path to datacenter (only the primary datacenter main can do this, so dc1 forwarded the request)", "11111111-1111-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"
	s := newACLServerOf(t, "main", endpoint.ACLCopies{Policies: true, Tokens: true})
	entry, err := wire.Encode(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{
		{AccessorID: local, SecretID: "l", Local: true}, {AccessorID: global, SecretID: "g"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	s.apply(entry)
	token := func(accessor string) *wire.ACLTokenSetRequest {
		return &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{AccessorID: accessor}}
	}
	newToken := &wire.ACLTokenSetRequest{Create: true, ACLToken: wire.ACLToken{Local: true}}
	defaults := &wire.ConfigEntryRequest{Entry: &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web"}}
	exported := &wire.ConfigEntryRequest{Entry: &api.ExportedServicesConfigEntry{Name: "default"}}
	globalMethod := &wire.ACLAuthMethodSetRequest{AuthMethod: wire.ACLAuthMethod{Name: "m", Type: "jwt", TokenLocality: "global"}}
	for _, c := range []struct {
		name   string
		method endpoint.Method
		args   wire.Request
		want   string
	}{
		{"read policies", &endpoint.ACLPolicyList, &wire.ACLPolicyListRequest{}, ""},
		{"read tokens", &endpoint.ACLTokenList, &wire.ACLTokenListRequest{}, ""},
		{"explain a local token", &endpoint.ACLExplain, &wire.ACLExplainRequest{Accessor: local, Resource: "key", Access: "read", Name: "k"}, ""},
		{"write a policy", &endpoint.ACLPolicySet, &wire.ACLPolicySetRequest{}, away},
		{"create a local token", &endpoint.ACLTokenSet, newToken, ""},
		{"create a global token", &endpoint.ACLTokenSet, token(""), away},
		{"clone a local token", &endpoint.ACLTokenClone, token(local), ""},
		{"clone a global token", &endpoint.ACLTokenClone, token(global), away},
		{"delete a global token", &endpoint.ACLTokenDelete, &wire.ACLTokenDeleteRequest{TokenID: global}, away},
		{"delete a local token", &endpoint.ACLTokenDelete, &wire.ACLTokenDeleteRequest{TokenID: local}, ""},
		{"read auth methods", &endpoint.ACLAuthMethodList, &wire.ACLAuthMethodListRequest{}, ""},
		{"logins for all datacenters", &endpoint.ACLAuthMethodSet, globalMethod, "Invalid Auth Method: TokenLocality 'global' can only be used in the primary datacenter main"},
		{"write a config entry", &endpoint.ConfigEntryApply, defaults, away},
		{"delete a config entry", &endpoint.ConfigEntryDelete, defaults, away},
		{"write an intention", dispatch.IntentionApply, &wire.IntentionRequest{}, away},
		{"export services", &endpoint.ConfigEntryApply, exported, "exported-services writes must not target secondary datacenters. Write it in the primary datacenter, with -datacenter=main"},
	} {
		if got := s.call(c.method, c.args, c.method.NewReply()); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestLocalTokenElsewhere checks that a token of this datacenter does not leave it, and that a follower,
// which may not know the token yet, has the leader delete it.
func TestLocalTokenElsewhere(t *testing.T) {
	s := newACLServer(t)
	entry, err := wire.Encode(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{
		{AccessorID: "l", SecretID: "local", Local: true}, {AccessorID: "g", SecretID: "global"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	s.apply(entry)
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{State: messages.Follower, Ready: true, LeaderAddr: "10.0.0.1:8300"})
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"main": {serverAt("main", "10.1.0.1:8300")}}})
	var called string
	inv := dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.View, Status: &status, Routes: &routes,
		ACL: endpoint.ACLSettings{Enabled: true, PrimaryDatacenter: "main", Copies: func() endpoint.ACLCopies { return endpoint.ACLCopies{Policies: true, Tokens: true} }},
		Call: func(_ context.Context, address, method string, args wire.Request, _ any) error {
			called = fmt.Sprintf("%s at %s with %q", method, address, args.TokenSecret())
			return nil
		},
	})
	for _, c := range []struct {
		secret string
		method endpoint.Method
		args   wire.Request
		want   string
	}{
		{"global", &endpoint.ACLPolicyList, &wire.ACLPolicyListRequest{Datacenter: "main"}, `ACL.PolicyList at 10.1.0.1:8300 with "global"`},
		{"local", &endpoint.ACLPolicyList, &wire.ACLPolicyListRequest{Datacenter: "main"}, `ACL.PolicyList at 10.1.0.1:8300 with ""`},
		{"local", &endpoint.ACLTokenDelete, &wire.ACLTokenDeleteRequest{TokenID: "new"}, `ACL.TokenDelete at 10.0.0.1:8300 with "local"`},
	} {
		if err := inv.As(acl.Token(c.secret)).Invoke(t.Context(), c.method, c.args, c.method.NewReply()); err != nil || called != c.want {
			t.Errorf("called %s (%v), want %s", called, err, c.want)
		}
	}
}
