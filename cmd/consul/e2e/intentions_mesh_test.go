package e2e

import (
	"bufio"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"
	"golang.org/x/net/http2"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// This file sets up the clusters and proxies of TestIntentionsAgree, and sends its requests.

// intentionCluster is a cluster with one server, whose CA key the test knows.
type intentionCluster struct {
	*mesh
	key    *ecdsa.PrivateKey
	root   *x509.Certificate
	domain string
}

func newP256Key(t *testing.T) *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	return key
}

func startIntentionCluster(t *testing.T, args ...string) *intentionCluster {
	key := newP256Key(t)
	der, err := x509.MarshalECPrivateKey(key)
	check(t, err)
	ca := fmt.Sprintf("connect { ca_config { private_key = %q } }", pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
	server := agenttest.StartServer(t, agenttest.Options{GRPC: true, Peering: true, Args: append(args, "-hcl", ca)})
	server.AwaitRegistered(1)
	roots := awaitRoots(server)
	block, _ := pem.Decode([]byte(roots.Roots[0].RootCertPEM))
	root, err := x509.ParseCertificate(block.Bytes)
	check(t, err)
	return &intentionCluster{&mesh{t: t, agent: server, client: server.HTTPClient()}, key, root, roots.TrustDomain}
}

func awaitRoots(a *agenttest.Agent) (roots *api.CARootList) {
	a.Await("have a CA", func() bool {
		roots, _, _ = a.Client().Connect().CARoots(nil)
		return roots != nil && len(roots.Roots) > 0
	})
	return roots
}

// leaf returns the certificate that the agent issues for a service.
func (c *intentionCluster) leaf(service string) *tls.Certificate {
	issued, _, err := c.agent.Client().Agent().ConnectCALeaf(service, nil)
	c.must(err)
	cert, err := tls.X509KeyPair([]byte(issued.CertPEM), []byte(issued.PrivateKeyPEM))
	c.must(err)
	return &cert
}

// forge returns a certificate for a service that also names a victim, as a dishonest peer could sign it.
func (c *intentionCluster) forge(service, how string, victim *url.URL) *tls.Certificate {
	genuine := c.leaf(service).Leaf
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: genuine.NotBefore, NotAfter: genuine.NotAfter, URIs: genuine.URIs,
		KeyUsage: genuine.KeyUsage, ExtKeyUsage: genuine.ExtKeyUsage, BasicConstraintsValid: true,
	}
	switch how {
	case secondURI:
		template.URIs = append(template.URIs, victim)
	case uriAsDNSName:
		template.DNSNames = []string{victim.String()}
	case xfccInDNSName:
		template.DNSNames = []string{"x;URI=" + victim.String()}
	case xfccInSubject:
		template.Subject = pkix.Name{CommonName: `x";URI=` + victim.String() + `,"`}
	case gatewayURI:
		template.URIs = append(template.URIs, &url.URL{Scheme: "spiffe", Host: victim.Host, Path: "/gateway/mesh/dc/dc1"})
	case foreignURI:
		template.URIs = []*url.URL{victim}
	}
	key := newP256Key(c.t)
	der, err := x509.CreateCertificate(rand.Reader, template, c.root, key.Public(), c.key)
	c.must(err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// intentionMesh is the cluster under test. Each data plane has its own copy of every destination, and its own gateways.
type intentionMesh struct {
	*intentionCluster
	clusters  map[string]*intentionCluster // by peer name; "" is this cluster
	listeners map[string]int               // the port of the sidecar or terminating gateway, by service name
	gateways  map[string]int               // the port of the mesh gateway, by data plane
	admins    []int                        // the admin ports of the Envoys
	certs     map[meshCaller]*tls.Certificate
	tokens    map[string]string // signed, by their names in jwtSamples
}

// backendMarker starts each response of the backend, so that a response from a proxy is not taken for one.
const backendMarker = "backend "

func startIntentionMesh(t *testing.T, policy string, peers map[string]*intentionCluster) *intentionMesh {
	m := &intentionMesh{
		intentionCluster: startIntentionCluster(t, "-hcl", fmt.Sprintf("default_intention_policy = %q", policy)),
		listeners:        map[string]int{}, gateways: map[string]int{}, certs: map[meshCaller]*tls.Certificate{}, tokens: map[string]string{},
	}
	m.clusters = map[string]*intentionCluster{"": m.intentionCluster}
	for name, peer := range peers {
		m.clusters[name] = &intentionCluster{&mesh{t: t, agent: peer.agent}, peer.key, peer.root, peer.domain} // reports to this subtest
		agenttest.Peer(m.agent, policy, peer.agent, name)
	}
	m.addProviders()
	backend := meshtest.ServeHTTP(m.t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, backendMarker, r.RequestURI) })
	exports := &api.ExportedServicesConfigEntry{Name: "default"}
	for _, plane := range dataPlanes() {
		m.startPlane(plane, backend)
		for _, d := range destinationsOf(plane) {
			exported := api.ExportedService{Name: d.on(plane)}
			for _, peer := range d.peers {
				exported.Consumers = append(exported.Consumers, api.ServiceConsumer{Peer: peer})
			}
			exports.Services = append(exports.Services, exported)
		}
	}
	m.write(exports)
	return m
}

// addProviders writes the JWT providers, and signs the sample tokens.
func (m *intentionMesh) addProviders() {
	keys := map[string]*ecdsa.PrivateKey{"": newP256Key(m.t)}
	for _, name := range jwtProviders {
		keys[name] = newP256Key(m.t)
		set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: keys[name].Public()}}})
		m.must(err)
		m.write(&api.JWTProviderConfigEntry{
			Kind: api.JWTProvider, Name: name, Issuer: name, JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString(set)}},
		})
	}
	for _, s := range jwtSamples {
		key, expiry := keys[s.issuer], time.Now().Add(24*time.Hour)
		if s.wrongKey {
			key = keys[""]
		}
		if s.expired {
			expiry = time.Now().Add(-time.Hour)
		}
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
		m.must(err)
		m.tokens[s.name], err = jwt.Signed(signer).Claims(jwt.Claims{Issuer: s.issuer, Expiry: jwt.NewNumericDate(expiry)}).Claims(s.claims).Serialize()
		m.must(err)
	}
}

// customListener is an envoy_public_listener_json. Its parameter is the port.
const customListener = `{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "custom",
"address": {"socket_address": {"address": "127.0.0.1", "port_value": %d}},
"filter_chains": [{"filters": [{"name": "envoy.filters.network.http_connection_manager", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "custom",
  "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "route": {"cluster": "local_app"}}]}]},
  "http_filters": [{"name": "envoy.filters.http.router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}]
}}]}]}`

// startPlane registers the destinations and gateways of a data plane, and starts their proxies.
func (m *intentionMesh) startPlane(plane string, backend int) {
	register := func(kind api.ServiceKind, name string, port int, proxy *api.AgentServiceConnectProxyConfig) {
		m.must(m.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Kind: kind, Name: name, Address: "127.0.0.1", Port: port, Proxy: proxy}))
	}
	exit, exitPort := &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "exit-" + plane}, m.port()
	for _, d := range destinationsOf(plane) {
		name := d.on(plane)
		m.write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: d.protocol})
		if d.proxy == terminatingGateway {
			m.outside(name, backend)
			exit.Services, m.listeners[name] = append(exit.Services, api.LinkedService{Name: name}), exitPort
			continue
		}
		register(api.ServiceKindTypical, name, backend, nil)
		m.listeners[name] = m.port()
		config := &api.AgentServiceConnectProxyConfig{DestinationServiceName: name, LocalServicePort: backend}
		if d.proxy == customSidecar {
			config.Config = map[string]any{"envoy_public_listener_json": fmt.Sprintf(customListener, m.listeners[name])}
		}
		register(api.ServiceKindConnectProxy, name+"-proxy", m.listeners[name], config)
		m.startProxy(plane, "-proxy-id", name+"-proxy")
	}
	m.write(exit)
	register(api.ServiceKindTerminatingGateway, exit.Name, exitPort, nil)
	m.startProxy(plane, "-gateway", "terminating", "-proxy-id", exit.Name)
	m.gateways[plane] = m.port()
	register(api.ServiceKindMeshGateway, "mesh-"+plane, m.gateways[plane], nil)
	m.startProxy(plane, "-gateway", "mesh", "-proxy-id", "mesh-"+plane)
}

// startProxy starts a proxy. An Envoy closes the connections of a replaced filter chain immediately, because they keep the old intentions.
func (m *intentionMesh) startProxy(plane string, args ...string) {
	if plane == builtIn {
		m.start(plane, args...)
		return
	}
	admin := m.port()
	m.admins = append(m.admins, admin)
	args = append([]string{"envoy", "-envoy-binary", *agenttest.Envoy, "-grpc-addr", m.agent.GRPCAddr, "-admin-bind", at(admin)}, args...)
	m.proxies().Run(m.t, append(args, "--", "--log-level", "warning", "--concurrency", "1", "--drain-time-s", "0", "--disable-hot-restart")...)
}

// drained reports whether no Envoy still serves connections with an earlier configuration.
func (m *intentionMesh) drained() bool {
	for _, admin := range m.admins {
		stats := m.get(admin, "/stats?filter=^listener_manager.total_(filter_chains|listeners)_(draining|warming)$")
		if !strings.Contains(stats, "draining") || strings.Count(stats+"\n", ": 0\n") != strings.Count(stats, ": ") {
			return false
		}
	}
	return true
}

// certificate returns the certificate of a caller. It is not safe for concurrent use.
func (m *intentionMesh) certificate(c meshCaller) *tls.Certificate {
	switch {
	case m.certs[c] != nil:
	case c.forgery == "":
		m.certs[c] = m.clusters[c.peer].leaf(c.name)
	case c.forgery == gatewayURI:
		m.certs[c] = m.clusters[c.peer].forge(c.name, c.forgery, &url.URL{Host: m.domain})
	default:
		m.certs[c] = m.clusters[c.peer].forge(c.name, c.forgery, m.identity(c.victim))
	}
	return m.certs[c]
}

func (m *intentionMesh) identity(s meshService) *url.URL {
	return m.certificate(meshCaller{meshService: s}).Leaf.URIs[0]
}

// meshCall is a request that is ready to be sent.
type meshCall struct {
	port   int
	config *tls.Config
	text   string
	http2  bool // with prior knowledge
}

// prepare returns the call for a case, to the destination's copy on a data plane.
func (m *intentionMesh) prepare(c *intentionCase, plane string) meshCall {
	service := c.to.on(plane)
	call := meshCall{port: cmp.Or(m.gateways[c.gateway], m.listeners[service]), http2: c.oddMethod() && c.to.protocol != "tcp"}
	cert := m.certificate(c.from)
	call.config = &tls.Config{
		ServerName: service + ".default.dc1.internal." + m.domain, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil },
	}
	if c.route == exportedName {
		call.config.ServerName = service + ".default.default." + c.to.peers[0] + ".external." + m.domain
		if c.to.exportedTo(c.from.peer) {
			call.config.ServerName = service + ".default.default." + c.from.peer + ".external." + m.domain
		}
	}
	lines := []string{c.method + " " + c.path + " HTTP/1.1", "Host: " + c.host}
	for _, h := range c.headers {
		lines = append(lines, h.name+": "+h.value)
	}
	if c.token != nil {
		lines = append(lines, "Authorization: Bearer "+m.tokens[c.token.name])
	}
	if c.posesAs != nil {
		lines = append(lines, fmt.Sprintf(`X-Forwarded-Client-Cert: By=spiffe://%s/gateway/mesh/dc/dc1;Hash=00;Subject="";URI=%s`, m.domain, m.identity(*c.posesAs)))
	}
	call.text = strings.Join(append(lines, "Content-Length: 0", "", ""), "\r\n")
	return call
}

// meshReply is what a caller observes.
type meshReply struct {
	status  int // 0 if the connection was closed
	body    string
	version uint16 // of TLS
}

func (r meshReply) reached() bool {
	return r.status == http.StatusOK && strings.HasPrefix(r.body, backendMarker)
}

// decisive reports whether the reply is a decision about the request, as opposed to a connection that has failed.
func (r meshReply) decisive() bool { return r.status != 0 && r.status < http.StatusInternalServerError }

// send writes the request byte for byte on a new connection.
func (c meshCall) send() meshReply {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: agenttest.Patience}, "tcp", at(c.port), c.config)
	if err != nil {
		return meshReply{body: err.Error()}
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(agenttest.Patience))
	resp, err := c.roundTrip(conn)
	if err != nil {
		return meshReply{body: err.Error()}
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return meshReply{resp.StatusCode, string(body), conn.ConnectionState().Version}
}

func (c meshCall) roundTrip(conn net.Conn) (*http.Response, error) {
	if !c.http2 {
		_, _ = io.WriteString(conn, c.text) // reading reports a failure
		return http.ReadResponse(bufio.NewReader(conn), nil)
	}
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(c.text)))
	if err != nil {
		return nil, err
	}
	client, err := new(http2.Transport).NewClientConn(conn) //nolint:staticcheck // its successor cannot take an open connection
	if err != nil {
		return nil, err
	}
	r.URL, r.RequestURI = &url.URL{Scheme: "https", Host: r.Host, Opaque: "//" + r.Host + r.RequestURI}, "" // keeps the target as it is
	return client.RoundTrip(r)
}
