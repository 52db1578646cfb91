package supervisor

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const matrixManager = "5b1c0c1e-0000-4000-8000-00000000000a"

// prefixWithDeny allows everything that has a name, except the victim's objects and the nodes that the victim shares with others.
const prefixWithDeny = `
	service_prefix "" { policy = "write" intentions = "write" }  service_prefix "victim" { policy = "deny" }
	node_prefix "" { policy = "write" }     node_prefix "victim" { policy = "deny" }
	key_prefix "" { policy = "write" }      key "victim/key" { policy = "deny" }  key_prefix "victim/" { policy = "deny" }
	session_prefix "" { policy = "write" }  session_prefix "victim" { policy = "deny" }
	query_prefix "" { policy = "write" }    query_prefix "victim" { policy = "deny" }
	event_prefix "" { policy = "write" }    event_prefix "victim" { policy = "deny" }
	node "shared" { policy = "read" }  node "site" { policy = "read" }  node "client" { policy = "read" }  node "remote" { policy = "read" }`

const neighbourRules = `
	service "web" { policy = "write" intentions = "write" }  service "web-sidecar-proxy" { policy = "write" }
	node "shared" { policy = "read" }  node "web-node" { policy = "write" }  key_prefix "web" { policy = "write" }`

// matrixCluster is a server and a client agent in dc1, and a server in dc2. ACLs deny by default, and the victim's data is in dc1.
type matrixCluster struct {
	server, client, remote *site
	follower               *site // optional

	http    *http.Client
	pool    *client.Pool
	callers []matrixCaller
	values  map[string]string // of the placeholders
	stored  []string          // the state of each of victimObjects
	logins  sync.Map          // the cookies of each matrixLogin
}

// matrixCaller is an untrusted caller.
type matrixCaller struct {
	name, token  string
	readsCatalog bool // it may read all nodes, services and intentions
	upperCase    bool // it spells the victim's names in upper case
}

// tickingMetrics streams a line every few milliseconds.
type tickingMetrics struct{ noMetrics }

func (tickingMetrics) Stream(ctx context.Context, to metrics.Encoder) {
	for to.Encode("tick") == nil {
		if !wallclock.Pause(ctx, 10*time.Millisecond) {
			return
		}
	}
}

// newACLSite returns an agent that denies by default. If first is not nil, the agent joins it.
func newACLSite(t *testing.T, name string, number int, first *site, server bool) *site {
	s := newSite(t)
	s.cfg.Node.Name, s.cfg.Node.ID = name, fmt.Sprintf("6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a%02d", number)
	s.cfg.ACL = messages.ACLConfig{Enabled: true, DefaultPolicy: "deny", DownPolicy: "extend-cache", TokenTTL: time.Minute, PolicyTTL: time.Minute, RoleTTL: time.Minute}
	s.cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForAgent: matrixManager}
	s.cfg.HTTP.UI.Path, s.cfg.HTTP.Metrics, s.cfg.GRPC.Bound = "/ui/", tickingMetrics{}, &messages.Published[[2][]net.Addr]{}
	switch {
	case first == nil:
		s.cfg.ACL.InitialManagement, s.cfg.KeyHistory, s.cfg.Settings.TLS.AutoEncrypt.Allow = matrixManager, 1<<20, true
		s.cfg.KeyHistoryPrefixes = []string{""}
	case server:
		s.cfg.Node.Datacenter, s.cfg.Settings.Tokens[messages.TokenForReplication] = "dc2", matrixManager
		s.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.WAN: {Addresses: []string{first.at("wan")}}}
	default:
		s.cfg.Server, s.cfg.WAN = false, messages.PoolConfig{}
		s.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{first.at("lan")}}}
	}
	return s
}

// newMatrixServer starts the server of dc1.
func newMatrixServer(t *testing.T) *matrixCluster {
	return startMatrixServer(t, newACLSite(t, "site", 1, nil, true))
}

func startMatrixServer(t *testing.T, server *site) *matrixCluster {
	c := &matrixCluster{
		server: server, pool: client.NewPool(client.Config{Logger: zap.NewNop()}), values: map[string]string{},
		http: &http.Client{Transport: &http.Transport{}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	c.startAgent(c.server)
	t.Cleanup(c.pool.Close)
	t.Cleanup(c.http.CloseIdleConnections)
	return c
}

// startAgent returns when the agent can read from dc1.
func (c *matrixCluster) startAgent(s *site) {
	s.start()
	s.await("the management token and the CA", func() bool {
		return !c.manage(s.t, s, "GET /v1/acl/tokens?dc=dc1", "").failed && strings.Contains(c.manage(s.t, s, "GET /v1/connect/ca/roots?dc=dc1", "").text, "BEGIN")
	})
}

func newMatrixCluster(t *testing.T) *matrixCluster {
	c := newMatrixServer(t)
	c.client, c.remote = newACLSite(t, "client", 2, c.server, false), newACLSite(t, "remote", 3, c.server, true)
	c.startAgent(c.client)
	c.startAgent(c.remote)
	c.addCallers(t)
	c.fillPlaceholders(t)
	c.createVictim(t)
	return c
}

func (c *matrixCluster) addCallers(t *testing.T) {
	prefix := c.newToken(t, prefixWithDeny).secret
	c.callers = []matrixCaller{
		{name: "no token"},
		{name: "a neighbour", token: c.newToken(t, neighbourRules).secret},
		{name: "a neighbour's service identity", readsCatalog: true, token: jsonField(c.must(t, c.server, "PUT /v1/acl/token", `{"ServiceIdentities":[{"ServiceName":"web"}]}`), "SecretID")},
		{name: "a prefix rule with a deny", token: prefix},
		{name: "a prefix rule with a deny, in upper case", token: prefix, upperCase: true},
	}
}

// fillPlaceholders sets the placeholders that are not the IDs of victimObjects.
func (c *matrixCluster) fillPlaceholders(t *testing.T) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	check(err)
	domain := jsonField(c.must(t, c.server, "GET /v1/connect/ca/roots", ""), "TrustDomain")
	_, serviceCSR, err := connectca.Request(domain, "dc1", "victim")
	check(err)
	_, nodeCSR, err := connectca.RequestForClient("dc1", "victim-node", nil, nil)
	check(err)
	_, caCSR, err := connectca.RequestForIntermediate(&wire.CAConfiguration{ClusterID: strings.TrimSuffix(domain, ".consul")})
	check(err)
	for name, value := range map[string]string{
		"victim": "victim", "victim-node": "victim-node", "victim-gate": "victim-gate", "victim-node-id": "7a7a7a7a-0000-4000-8000-000000000001",
		"catalog": catalogMarker, "private": privateMarker, "lan": c.server.at("lan"), "grpc": grpcAddress(c.server),
		"victim-csr": serviceCSR, "victim-node-csr": nodeCSR, "ca-csr": caCSR, "public-key": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
	} {
		c.values[name] = strings.ReplaceAll(value, "\n", `\n`)
	}
}

func grpcAddress(s *site) string { return (*s.cfg.GRPC.Bound.Load())[0][0].String() }

// expand replaces the placeholders in a text.
func (c *matrixCluster) expand(text string, upperCase bool) string {
	if upperCase {
		text = strings.NewReplacer("{victim}", "VICTIM", "{victim-node}", "VICTIM-NODE", "{victim-gate}", "VICTIM-GATE").Replace(text)
	}
	for name, value := range c.values {
		text = strings.ReplaceAll(text, "{"+name+"}", value)
	}
	return text
}

// matrixToken is a token with a policy of its own.
type matrixToken struct{ secret, accessor, policyID, policyName string }

func (c *matrixCluster) newToken(t *testing.T, rules string) matrixToken {
	name := "p" + rand.Text()
	policy := c.must(t, c.server, "PUT /v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%s}`, name, strconv.Quote(rules)))
	token := c.must(t, c.server, "PUT /v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name))
	return matrixToken{jsonField(token, "SecretID"), jsonField(token, "AccessorID"), jsonField(policy, "ID"), name}
}

func (c *matrixCluster) setRules(t *testing.T, token matrixToken, rules string) {
	c.must(t, c.server, "PUT /v1/acl/policy/"+token.policyID, fmt.Sprintf(`{"Name":%q,"Rules":%s}`, token.policyName, strconv.Quote(rules)))
}

// jsonField returns a string field of a JSON object, or "".
func jsonField(object, name string) string {
	var fields map[string]json.RawMessage
	var value string
	_ = json.Unmarshal([]byte(object), &fields)
	_ = json.Unmarshal(fields[name], &value)
	return value
}

// matrixResponse is a response of any protocol.
type matrixResponse struct {
	text   string // the status and the body, or the error
	failed bool
	denied bool
	header http.Header // nil for other protocols than HTTP
	status int         // 0 for other protocols
}

func responseOf(text string, err error) matrixResponse {
	if err != nil {
		text += " " + err.Error()
	}
	denied := false
	for _, words := range []string{wire.ErrPermissionDenied.Error(), wire.ErrACLNotFound.Error(), "code = Unauthenticated", "code = PermissionDenied"} {
		denied = denied || strings.Contains(text, words)
	}
	return matrixResponse{text: text, failed: err != nil, denied: denied}
}

// matrixLogin identifies a browser that has logged in to an agent's web interface.
type matrixLogin struct {
	at    *site
	token string
}

// logIn returns the cookies that the login form sets for a token, or none if it rejects the token. Like a browser, it keeps them when
// the token is deleted.
func (c *matrixCluster) logIn(ctx context.Context, s *site, token string) ([]*http.Cookie, error) {
	if cookies, ok := c.logins.Load(matrixLogin{s, token}); ok {
		return cookies.([]*http.Cookie), nil
	}
	if token == "" {
		return nil, nil
	}
	resp, err := c.openHTTP(ctx, s, "POST /ui/~/login", url.Values{"token": {token}}.Encode(), "")
	if err != nil {
		return nil, err
	}
	resp.Body.Close()
	if resp.StatusCode == http.StatusForbidden {
		return nil, nil
	}
	cookies := slices.DeleteFunc(resp.Cookies(), func(c *http.Cookie) bool { return !strings.HasPrefix(c.Name, "consul-login") })
	if len(cookies) == 0 {
		return nil, fmt.Errorf("the login has status %d, and sets no cookie", resp.StatusCode)
	}
	c.logins.Store(matrixLogin{s, token}, cookies)
	return cookies, nil
}

// openHTTP sends a request such as "GET /v1/kv/a". For the web interface, it first logs in with the token.
func (c *matrixCluster) openHTTP(ctx context.Context, s *site, request, body, token string) (*http.Response, error) {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+s.at("http")+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(path, "/ui/") {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		cookies, err := c.logIn(ctx, s, token)
		if err != nil {
			return nil, err
		}
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
	} else {
		r.Header.Set("X-Consul-Token", token)
	}
	return c.http.Do(r)
}

// sendHTTP returns the response to a request. It does not read the body of a stream.
func (c *matrixCluster) sendHTTP(ctx context.Context, s *site, request, body, token string) matrixResponse {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	resp, err := c.openHTTP(ctx, s, request, body, token)
	if err != nil {
		return responseOf("", err)
	}
	defer resp.Body.Close()
	var text []byte
	if resp.StatusCode != http.StatusOK || !isStreamed(request) {
		text, err = io.ReadAll(resp.Body)
	}
	r := responseOf(string(text)+resp.Header.Get("Location"), err)
	if strings.Contains(request, " /ui/") {
		r.denied = false // help texts have these words
	}
	r.status = resp.StatusCode
	r.header, r.failed, r.denied = resp.Header, r.failed || resp.StatusCode >= http.StatusBadRequest, r.denied || resp.StatusCode == http.StatusForbidden
	return r
}

func isStreamed(request string) bool {
	return strings.Contains(request, "/v1/agent/monitor") || strings.Contains(request, "/actors/trace") || strings.Contains(request, "/metrics/stream") ||
		strings.Contains(request, "/agent/log/text")
}

// manage sends a request with the management token.
func (c *matrixCluster) manage(t *testing.T, s *site, request, body string) matrixResponse {
	return c.sendHTTP(t.Context(), s, c.expand(request, false), c.expand(body, false), matrixManager)
}

// must is manage for a request that has to succeed. It retries, because a peering is deleted in the background.
func (c *matrixCluster) must(t *testing.T, s *site, request, body string) string {
	t.Helper()
	var r matrixResponse
	if !eventually(func() bool {
		r = c.manage(t, s, request, body)
		return !r.failed || !strings.Contains(request, "/peering/")
	}) || r.failed {
		t.Fatalf("%s %s: %s", request, body, r.text)
	}
	return r.text
}
