package secrets

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// cluster is a server, a client agent and a proxy of each kind, with a marker in every secret.
type cluster struct {
	*markers
	t              *testing.T
	server, client *agenttest.Agent
	http           *http.Client
	root           string // the management token
	login          string // the cookie of the caller whose pages are being read
	dir, logs      string
	ports          []int // for the configuration files

	backend  string   // the address of the service behind every check, watch and URL
	received sync.Map // the requests that it has received, as text

	tokens               []object // acl.bootstrap.tokens
	caKey, cert, certKey string
	admin                map[string]string // the admin address of each proxy, by its ID

	searched map[string]int // the number of texts, by the first word of their source
	reported map[string]int // the number of leaks, by secret
}

func (c *cluster) must(err error) { c.t.Helper(); agenttest.Check(c.t, err) }

func (c *cluster) file(path string) string {
	text, err := os.ReadFile(path)
	c.must(err)
	return string(text)
}

func (c *cluster) port() int { return agenttest.FreePort(c.t) }

func local(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// ServeHTTP is the backend. It never repeats what it has received.
func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.received.Store(fmt.Sprint(r.URL, r.Header, string(body)), true)
	switch {
	case strings.HasPrefix(r.URL.Path, "/fail"):
		w.WriteHeader(http.StatusInternalServerError)
	case r.URL.Path == "/redirect":
		w.Header().Set("Location", "/close?"+r.URL.RawQuery)
		w.WriteHeader(http.StatusFound)
	case r.URL.Path == "/close":
		panic(http.ErrAbortHandler)
	}
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{
		markers: newMarkers(), t: t, dir: t.TempDir(), logs: t.TempDir(), admin: map[string]string{}, searched: map[string]int{}, reported: map[string]int{},
		http: &http.Client{Timeout: agenttest.Patience, Transport: &http.Transport{}},
	}
	backend := httptest.NewServer(c)
	t.Cleanup(backend.Close)
	c.backend, c.root = backend.Listener.Addr().String(), c.of("acl.tokens.initial_management")
	ca := catest.New(t, "secrets")
	files := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1"})
	c.cert, c.certKey, c.caKey = c.file(files.Cert), c.file(files.Key), c.file(ca.Client().Key)
	c.values["a private key"] = "PRIVATE KEY-----" // of the CA, of a leaf, or of the inline certificate
	c.readable("a private key", `^auditor .*/config/inline-certificate`)
	c.values["the CA key"] = strings.Split(c.caKey, "\n")[1]
	c.ports = agenttest.FreePorts(t, 2)
	return c
}

func (c *cluster) startAgents() {
	c.server = agenttest.StartServer(c.t, agenttest.Options{Name: "server", Token: c.root, GRPC: true, Peering: true, Args: c.writeConfig("server", "")})
	c.awaitText(c.server, "/v1/config/service-router/web", "Routes")
	c.awaitText(c.server, "/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	c.client = agenttest.Start(c.t, agenttest.Options{Name: "client", Args: append(c.writeConfig("client", ""), "-join", c.server.LANAddr)})
}

// send returns the status and the whole response, headers included. Status 0 is a failed connection.
func (c *cluster) send(method, address, token string, body any) (status int, header, text string) {
	c.t.Helper()
	var content []byte
	if body != nil {
		content, _ = json.Marshal(body)
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+address, strings.NewReader(string(content)))
	c.must(err)
	if token != "" {
		r.Header.Set("X-Consul-Token", token)
		r.Header.Set("Cookie", c.login)
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return 0, "", ""
	}
	defer resp.Body.Close()
	content, _ = io.ReadAll(resp.Body)
	return resp.StatusCode, fmt.Sprint(resp.Header), uncompressed(content)
}

// write sends a request with the management token, which must succeed.
func (c *cluster) write(method, path string, body any) (reply object) {
	c.t.Helper()
	status, _, text := c.send(method, c.server.HTTPAddr+path, c.root, body)
	if status != http.StatusOK {
		c.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	_ = json.Unmarshal([]byte(text), &reply) // not every reply is an object
	return reply
}

func (c *cluster) awaitText(a *agenttest.Agent, path, want string) {
	c.t.Helper()
	a.Await("show "+want+" at "+path, func() bool {
		_, _, text := c.send(http.MethodGet, a.HTTPAddr+path, c.root, nil)
		return strings.Contains(text, want)
	})
}

// run starts a command that runs until it is stopped. Its output is searched with the logs.
func (c *cluster) run(name, token string, args ...string) *exec.Cmd {
	out, err := os.Create(filepath.Join(c.logs, name+".log"))
	c.must(err)
	defer out.Close()
	cmd := exec.CommandContext(c.t.Context(), "consul", args...)
	cmd.Env = append(cmd.Environ(), "CONSUL_HTTP_ADDR="+c.server.HTTPAddr, "CONSUL_HTTP_TOKEN="+token)
	cmd.Stdout, cmd.Stderr = out, out
	c.must(cmd.Start())
	c.t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test's context has killed it
		if c.t.Failed() {
			c.t.Logf("output of %s: %.3000s", name, c.file(out.Name()))
		}
	})
	return cmd
}

// storeSecrets sends secrets through the write endpoints.
func (c *cluster) storeSecrets() {
	const put, post = http.MethodPut, http.MethodPost
	sidecar := func(name string) object {
		return object{"ID": name, "Service": name, "Port": 1, "Connect": object{"SidecarService": object{"Token": c.of("sidecar token of " + name)}}}
	}
	c.write(put, "/v1/catalog/register", object{"Node": "external", "Address": "127.0.0.1", "Service": sidecar("db"), "Check": object{
		"Name": "external", "ServiceID": "db", "Status": "passing",
		"Definition": object{"HTTP": "http://" + c.backend, "Header": object{"X-Auth": []string{c.readable("header of a catalog check", inCatalog)}}},
	}})
	c.write(put, "/v1/txn", []object{{"Service": object{"Verb": "set", "Node": "external", "Service": sidecar("txn")}}})
	c.write(post, "/v1/query", object{"Name": "web", "Token": c.of("prepared query"), "Service": object{"Service": "web"}})
	c.write(put, "/v1/agent/token/replication", object{"Token": c.of("agent token set over HTTP")})
	c.write(put, "/v1/event/fire/deploy", nil)
	c.write(put, "/v1/kv/watched", control)
	c.write(put, "/v1/session/create", object{})

	c.write(put, "/v1/acl/auth-method", object{"Name": "jwt", "Type": "jwt", "Config": object{
		"JWKSURL": "http://u:" + c.readable("JWKS password", inAuthMethods) + "@" + c.backend + "/fail?key=" + c.readable("JWKS query", inAuthMethods),
	}})
	c.write(put, "/v1/acl/auth-method", object{"Name": "k8s", "Type": "kubernetes", "Config": object{
		"Host":   "http://u:" + c.readable("Kubernetes password", inAuthMethods) + "@" + c.backend + "/fail",
		"CACert": c.cert, "ServiceAccountJWT": jwt(c.readable("Kubernetes JWT", inAuthMethods)),
	}})
	c.write(put, "/v1/acl/auth-method", object{"Name": "oidc", "Type": "oidc", "MaxTokenTTL": "1h", "Config": object{
		"OIDCDiscoveryURL": "http://" + c.backend + "/fail", "AllowedRedirectURIs": "http://localhost/",
		"OIDCClientID": "consul", "OIDCClientSecret": c.of("OIDC client secret"),
	}})
	c.write(put, "/v1/acl/auth-method", object{"Name": "oidc-key", "Type": "oidc", "MaxTokenTTL": "1h", "Config": object{
		"OIDCDiscoveryURL": "http://" + c.backend + "/fail", "AllowedRedirectURIs": "http://localhost/",
		"OIDCClientID": "consul", "oidcclientassertion": object{"PrivateKey": object{"PemKey": c.of("OIDC client key") + "\n" + rsaKey(c.t)}},
	}})
	_, _, failure := c.send(post, c.server.HTTPAddr+"/v1/acl/oidc/auth-url", "", object{"AuthMethod": "oidc", "RedirectURI": "http://localhost/"})
	c.search("anonymous POST /v1/acl/oidc/auth-url", failure)
	for _, method := range []string{"jwt", "k8s"} {
		c.write(put, "/v1/acl/binding-rule", object{"AuthMethod": method, "BindType": "service", "BindName": "web"})
		_, _, text := c.send(post, c.server.HTTPAddr+"/v1/acl/login", "", object{"AuthMethod": method, "BearerToken": jwt(c.of("bearer token"))})
		c.search("anonymous POST /v1/acl/login", text)
	}
}

func rsaKey(t *testing.T) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
}

// startPeer establishes a peering with another cluster. A mesh gateway gets a certificate only for services that a peer imports.
func (c *cluster) startPeer() {
	peer := agenttest.StartServer(c.t, agenttest.Options{Name: "peer", Peering: true, Args: []string{"-datacenter", "dc2"}})
	peer.AwaitRegistered(1)
	decoded, err := base64.StdEncoding.DecodeString(agenttest.Peer(peer, "peer", c.server, "main"))
	c.must(err)
	var content struct{ EstablishmentSecret string }
	c.must(json.Unmarshal(decoded, &content))
	c.values["peering secret"] = content.EstablishmentSecret
}

// jwt returns a string that has the form of a JWT, with a marker as its signature.
func jwt(signature string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"RS256"}`)) + ".e30." + signature
}

// startProxies runs a sidecar and a gateway of each kind, and sends a request through the ingress gateway and the sidecar.
func (c *cluster) startProxies() {
	_, port, _ := net.SplitHostPort(c.backend)
	backendPort, _ := strconv.Atoi(port)
	c.write(http.MethodPut, "/v1/agent/service/register", object{
		"Name": "web", "Port": backendPort, "Meta": object{"control": control}, "Checks": []object{c.httpCheck("exposed", c.url("exposed check", c.backend, "/health"))},
		"Connect": object{"SidecarService": object{"Port": c.port(), "Token": c.token("sidecar in a file"), "Proxy": object{
			"Expose": object{"Checks": true}, "Upstreams": []object{{"DestinationName": "db", "LocalBindPort": c.port()}},
			"Config": object{"custom": c.readable("proxy config", inCatalog)},
		}}},
	})
	ingress := c.port()
	c.writeGatewayEntries(ingress)
	ids := map[string]string{"web-sidecar-proxy": ""}
	for _, kind := range []string{"mesh", "ingress", "terminating", "api"} {
		gateway := object{"Kind": kind + "-gateway", "Name": kind, "Address": "127.0.0.1", "Meta": object{"control": control}}
		if kind == "mesh" || kind == "terminating" {
			gateway["Port"] = c.port()
		}
		c.write(http.MethodPut, "/v1/agent/service/register", gateway)
		ids[kind] = kind
	}
	for id, kind := range ids {
		c.admin[id] = local(c.port())
		c.run(id, c.token("proxy"), "connect", "proxy", "-gateway="+kind, "-proxy-id", id, "-grpc-addr", c.server.GRPCAddr, "-admin-bind", c.admin[id], "-log-level", "trace")
	}
	for id, admin := range c.admin {
		c.server.Await("give a certificate to the proxy "+id, func() bool {
			_, _, text := c.send(http.MethodGet, admin+"/"+id, "", nil)
			return strings.Contains(text, `"CertPEM": "-`) && (id != "api" || strings.Contains(text, `"Certificate": "-`))
		})
	}
	last := -1
	c.server.Await("pass a request through the mesh", func() bool {
		status, _, text := c.send(http.MethodGet, local(ingress)+"/?key="+c.of("query of a proxied request"), c.of("header of a proxied request"), nil)
		if status != last {
			c.t.Logf("the ingress gateway responds %d %s", status, text)
		}
		last = status
		return status == http.StatusOK
	})
}

func (c *cluster) writeGatewayEntries(ingress int) {
	headers := object{"Add": object{"X-Auth": c.readable("gateway header", inCatalog)}}
	for _, entry := range []object{
		{"Kind": "service-intentions", "Name": "web", "Sources": []object{{"Name": "ingress", "Action": "allow"}, {"Name": "api", "Permissions": []object{{
			"Action": "allow", "HTTP": object{"Header": []object{{"Name": "X-Key", "Exact": c.readable("header in an intention", inCatalog)}}},
		}}}}},
		{"Kind": "ingress-gateway", "Name": "ingress", "Listeners": []object{{
			"Port": ingress, "Protocol": "http", "Services": []object{{"Name": "web", "Hosts": []string{"*"}, "RequestHeaders": headers}},
		}}},
		{"Kind": "terminating-gateway", "Name": "terminating", "Services": []object{{"Name": "db"}}},
		{"Kind": "api-gateway", "Name": "api", "Listeners": []object{{
			"Name": "https", "Port": c.port(), "Protocol": "http", "TLS": object{"Certificates": []object{{"Kind": "inline-certificate", "Name": "cert"}}},
		}}},
		{"Kind": "http-route", "Name": "route", "Parents": []object{{"Kind": "api-gateway", "Name": "api"}}, "Rules": []object{{
			"Filters": object{"Headers": []object{headers}}, "Services": []object{{"Name": "web"}},
		}}},
		{"Kind": "exported-services", "Name": "default", "Services": []object{{"Name": "web", "Consumers": []object{{"Peer": "peer"}}}}},
	} {
		c.write(http.MethodPut, "/v1/config", entry)
	}
}
