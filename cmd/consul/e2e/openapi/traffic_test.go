package openapi

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/actor-consul/consul/actors/http/openapi/openapitest"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/actors/lib/rules/oidctest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

const managementToken = "0a0a0a0a-0000-4000-8000-000000000001"

const serverConfig = `
	acl { enabled = true, default_policy = "deny", tokens { agent = "` + managementToken + `" } }
	limits { kv_history_size = 65536, kv_history_prefixes = ["a/"] }
	encrypt = "AAAAAAAAAAAAAAAAAAAAAA=="
	telemetry { prometheus_retention_time = "1m" }
	performance { raft_multiplier = 1 }`

// TestRealTraffic sends testdata/requests.txt to real agents, and validates each request and response against the document that they serve.
func TestRealTraffic(t *testing.T) {
	script, err := os.ReadFile("testdata/requests.txt")
	agenttest.Check(t, err)
	c := startCluster(t)
	for line := range strings.Lines(string(script)) {
		c.run(t, strings.TrimSpace(line))
	}
	total := 0
	for _, item := range c.validator.Document.Paths.Map() {
		for _, op := range item.Operations() {
			if total++; !c.covered[op.OperationID] {
				t.Errorf("%s has no successful request in testdata/requests.txt", op.OperationID)
			}
		}
	}
	t.Logf("%d of %d operations returned a valid, successful response", len(c.covered), total)
}

// cluster runs the script.
type cluster struct {
	server, second, peer *agenttest.Agent
	validator            *openapitest.Validator
	values               map[string]string // of the placeholders
	covered              map[string]bool   // by operation ID
}

func startCluster(t *testing.T) *cluster {
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up") }))
	t.Cleanup(metrics.Close)
	ui := fmt.Sprintf(`ui_config { enabled = true, metrics_proxy { base_url = %q } }`, metrics.URL)
	start := func(name string, args ...string) *agenttest.Agent { // the script joins and peers the servers
		args = append(args, "-server", "-hcl", "connect { enabled = true } peering { enabled = true }")
		return agenttest.Start(t, agenttest.Options{Name: name, GRPC: true, Peering: true, Args: args})
	}
	c := &cluster{covered: map[string]bool{}}
	c.server, c.peer = start("agent", "-bootstrap", "-hcl", serverConfig, "-hcl", ui), start("peer", "-bootstrap", "-datacenter", "dc2")
	c.second = start("second", "-hcl", serverConfig)
	third := start("third", "-hcl", serverConfig)
	key, token := signedJWT(t)
	c.values = map[string]string{
		"token": managementToken, "jwt": token, "jwt-key": strconv.Quote(key),
		"second": c.second.LANAddr, "third": third.LANAddr, "third-raft": third.ServerAddr,
	}
	provider := httptest.NewServer(new(oidctest.Provider))
	t.Cleanup(provider.Close)
	oidcConfig, err := json.Marshal(oidctest.Config(provider.URL))
	agenttest.Check(t, err)
	c.values["oidc-config"] = string(oidcConfig)
	c.values["proxy-port"], c.values["upstream-port"] = strconv.Itoa(agenttest.FreePort(t)), strconv.Itoa(agenttest.FreePort(t))
	resp, err := c.server.HTTPClient().Get("http://" + c.server.HTTPAddr + "/v1/openapi.json")
	agenttest.Check(t, err)
	defer resp.Body.Close()
	document, err := io.ReadAll(resp.Body)
	if err == nil {
		c.validator, err = openapitest.New(document)
	}
	agenttest.Check(t, err)
	return c
}

func signedJWT(t *testing.T) (publicKey, token string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	agenttest.Check(t, err)
	claims := jwt.Claims{Subject: "web", NotBefore: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}
	der, errKey := x509.MarshalPKIXPublicKey(key.Public())
	signer, errSigner := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err = errors.Join(errKey, errSigner); err == nil {
		token, err = jwt.Signed(signer).Claims(claims).Serialize()
	}
	agenttest.Check(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), token
}

// step is a request of the script.
type step struct {
	options              []string
	method, target, body string
	status               int
}

func parseStep(line string) step {
	s := step{status: http.StatusOK}
	for line != "" && s.method == "" {
		var word string
		word, line, _ = strings.Cut(line, " ")
		if status, err := strconv.Atoi(word); err == nil {
			s.status = status
		} else if word == strings.ToUpper(word) {
			s.method = word
		} else {
			s.options = append(s.options, word)
		}
	}
	s.target, s.body, _ = strings.Cut(line, " ")
	return s
}

func (s step) has(option string) bool { return slices.Contains(s.options, option) }

func (c *cluster) expand(text string) string {
	for name, value := range c.values {
		text = strings.ReplaceAll(text, "{"+name+"}", value)
	}
	return text
}

func (c *cluster) run(t *testing.T, line string) {
	switch words := strings.Fields(line); {
	case line == "" || line[0] == '#':
	case words[0] == "set":
		c.values[words[1]] = c.expand(words[2])
	case words[0] == "every-kind":
		c.writeEveryKind(t)
	case words[0] == "authorize":
		c.values["state"], c.values["code"] = oidctest.Authorize(c.expand(words[1]))
	case words[0] == "kill-second":
		c.second.Kill()
	case words[0] == "start-secure":
		c.server = agenttest.StartServer(t, agenttest.Options{Name: "secure", Args: []string{"-secure", "-serf-wan-port=-1", "-https-port=-1"}})
		token, err := os.ReadFile(filepath.Join(c.server.DataDir, "secure/management.token"))
		agenttest.Check(t, err)
		c.values["token"] = strings.TrimSpace(string(token))
	case words[0] == "join-client":
		file := filepath.Join(t.TempDir(), "join.token")
		agenttest.Check(t, os.WriteFile(file, []byte(c.values["join-token"]), 0o600))
		agenttest.Start(t, agenttest.Options{Name: "client", Args: []string{"-join-token-file", file}})
	case words[0] == "proxy":
		meshtest.Proxies{Agent: c.server}.Start(t, meshtest.BuiltIn, "-token", managementToken, "-sidecar-for", words[1])
	default:
		s := parseStep(line)
		var err error
		if !realtime.Poll(100*time.Millisecond, agenttest.Patience, func() bool {
			err = c.send(t, s)
			return !errors.Is(err, errNotYet) || s.method != http.MethodGet && !s.has("retry")
		}) {
			t.Fatalf("%.100s: %v", line, err) // each step that depends on it would wait as long
		}
		if err != nil {
			t.Errorf("%.100s: %v", line, err)
		}
	}
}

func (c *cluster) writeEveryKind(t *testing.T) {
	for _, kind := range configentry.WritableKinds {
		name := "example"
		if strings.HasSuffix(kind, "-gateway") { // gateways cannot share a name
			name = kind
		}
		entry := configentrytest.Example(t, kind, name)
		body, err := json.Marshal(configentry.Render(entry))
		agenttest.Check(t, err)
		c.run(t, "peer PUT /v1/config "+string(body))
		c.run(t, "peer GET /v1/config/"+kind)
	}
}

// errNotYet marks the failures that a retry may resolve.
var errNotYet = errors.New("unexpected response")

// send makes one request, validates it and its response, and stores the values that the step names.
func (c *cluster) send(t *testing.T, s step) error {
	agent := c.server
	if s.has("peer") {
		agent = c.peer
	}
	r, err := http.NewRequestWithContext(t.Context(), s.method, "http://"+agent.HTTPAddr+c.expand(s.target), strings.NewReader(c.expand(s.body)))
	if err != nil {
		return err
	}
	r.Close = true
	r.Header.Set("X-Consul-Token", c.values["token"])
	if s.body != "" {
		r.Header.Set("Content-Type", "application/octet-stream")
		if json.Valid([]byte(c.expand(s.body))) {
			r.Header.Set("Content-Type", "application/json")
		}
	}
	exchange, err := c.validator.Match(r)
	if err != nil {
		return err
	}
	if err := exchange.CheckRequest(); err != nil {
		return err
	}
	resp, err := agent.HTTPClient().Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := readBody(resp.Body, strings.HasPrefix(exchange.OperationID, "stream"))
	if err != nil {
		return err
	}
	if err := exchange.CheckResponse(resp.StatusCode, resp.Header, body); err != nil {
		return fmt.Errorf("%w\n%.1000s", err, body)
	}
	needsData := s.method == http.MethodGet && s.status == http.StatusOK && !s.has("empty")
	if resp.StatusCode != s.status || needsData && slices.Contains([]string{"", `""`, "[]", "{}", "null"}, string(body)) {
		return fmt.Errorf("%w: %d %.300s", errNotYet, resp.StatusCode, body)
	}
	if s.status == http.StatusOK {
		c.covered[exchange.OperationID] = true
	}
	return c.store(s, body)
}

// readBody reads a whole body, or the first line of a stream.
func readBody(body io.Reader, stream bool) ([]byte, error) {
	if stream {
		return bufio.NewReader(body).ReadBytes('\n')
	}
	return io.ReadAll(body)
}

func (c *cluster) store(s step, body []byte) error {
	for _, option := range s.options {
		name, field, ok := strings.Cut(option, "=")
		if !ok {
			continue
		}
		value := string(body)
		if field != "" {
			var fields map[string]json.RawMessage
			if err := errors.Join(json.Unmarshal(body, &fields), json.Unmarshal(fields[field], &value)); err != nil {
				return err
			}
		}
		c.values[name] = value
	}
	return nil
}
