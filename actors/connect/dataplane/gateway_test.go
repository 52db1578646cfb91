package dataplane_test

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// gateway adds a gateway on a port, and returns its snapshot for the test to complete.
func (m *meshKit) gateway(name string, kind wire.ServiceKind, port int) *proxy.Snapshot {
	m.Helper()
	m.add(name, "tcp", port, 0)
	snap := m.proxies[name]
	snap.Service = &wire.NodeService{Kind: kind, Service: name, Address: "127.0.0.1", Port: port}
	snap.Inbound = nil
	return snap
}

// distinct gives an upstream's chain node and target unique names, as in a real cluster.
func distinct(u *proxy.Upstream) *proxy.Upstream {
	u.Chain.Targets, u.Targets = map[string]*wire.DiscoveryTarget{u.ID: u.Chain.Targets["t"]}, map[string]*proxy.Target{u.ID: u.Targets["t"]}
	u.Chain.Nodes, u.Chain.StartNode = map[string]*wire.DiscoveryNode{"resolver:" + u.ID: {Resolver: &wire.DiscoveryResolver{Target: u.ID}}}, "resolver:"+u.ID
	return u
}

// leaf returns a mesh leaf certificate.
func (m *meshKit) leaf(service string) *wire.IssuedCert {
	name := service + "#leaf"
	m.add(name, "tcp", 0, 0)
	defer delete(m.proxies, name)
	return m.proxies[name].Inbound[0].Leaf
}

// selfSigned returns a certificate for host names and its key, in PEM.
func selfSigned(t *testing.T, hosts ...string) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: hosts[0]}, DNSNames: hosts, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	text, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: text}))
}

// browse sends a request to a gateway. It returns the status, the body and the name in the gateway's certificate.
func browse(port int, secure bool, host, path string) string {
	verified := ""
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{ServerName: host, InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			if names := s.PeerCertificates[0].DNSNames; len(names) > 0 {
				verified = " " + names[0]
			}
			return nil
		}},
	}}
	scheme := "http"
	if secure {
		scheme = "https"
	}
	r, err := http.NewRequest(http.MethodGet, fmt.Sprintf("%s://127.0.0.1:%d%s", scheme, port, path), nil)
	if err != nil {
		return err.Error()
	}
	r.Host = host
	resp, err := client.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(text)), verified))
}

// echo starts a service that responds with its name, the request's path and one of its headers.
func echo(t *testing.T, name string) int {
	return serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, name, r.URL.Path, r.Header["X-Way"]) }, false)
}

func TestIngressGateway(t *testing.T) {
	free := ports(t, 6)
	m := newMesh(t)
	m.certificates = t.TempDir()
	cert, key := selfSigned(t, "own.example.com")
	for name, text := range map[string]string{"shop.crt": cert, "shop.key": key} {
		if err := os.WriteFile(filepath.Join(m.certificates, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.add("a", "http", free[0], echo(t, "a"))
	m.add("b", "http", free[1], echo(t, "b"))
	snap := m.gateway("edge", wire.ServiceKindIngressGateway, free[2])
	snap.Upstreams = []*proxy.Upstream{distinct(to(m.domain, "a", "http", 0, free[0])), distinct(to(m.domain, "b", "http", 0, free[1]))}
	entry := &api.IngressGatewayConfigEntry{Listeners: []api.IngressListener{
		{Port: free[3], Protocol: "http", Services: []api.IngressService{
			{Name: "a", Hosts: []string{"*.example.com"}, RequestHeaders: &api.HTTPHeaderModifiers{Set: map[string]string{"x-way": "edge"}}}, {Name: "b"},
		}},
		{Port: free[4], Protocol: "http", TLS: &api.GatewayTLSConfig{Enabled: true, TLSMinVersion: "TLSv1_3"}, Services: []api.IngressService{
			{Name: "a", Hosts: []string{"own.example.com"}, TLS: &api.GatewayServiceTLSConfig{SDS: &api.GatewayTLSSDSConfig{CertResource: "shop"}}}, {Name: "b", Hosts: []string{"*"}},
		}},
		{Port: free[5], Protocol: "tcp", Services: []api.IngressService{{Name: "b"}}},
	}}
	snap.Ingress = &proxy.Ingress{Entry: entry, Leaf: m.leaf("edge")}
	for i, l := range entry.Listeners {
		for j := range l.Services {
			snap.Ingress.Services = append(snap.Ingress.Services, proxy.IngressService{Name: l.Services[j].Name, Listener: i, IngressService: &l.Services[j]})
		}
	}
	m.run()

	for _, c := range []struct {
		port       int
		secure     bool
		host, want string
	}{
		{free[3], false, "www.example.com", "200 a/x[edge]"},
		{free[3], false, "WWW.example.com:" + fmt.Sprint(free[3]), "200 a/x[edge]"},
		{free[3], false, "b.ingress.dc1.consul", "200 b/x[]"},
		{free[3], false, "other.example.org", "404"},
		{free[4], true, "own.example.com", "200 a/x[] own.example.com"},
		{free[4], true, "b.example.com", "200 b/x[]"}, // the mesh certificate has no host name here
		{free[5], false, "any", "200 b/x[]"},
	} {
		until(t, c.want, func() string { return browse(c.port, c.secure, c.host, "/x") })
	}
	if _, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", free[4]), &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}); err == nil {
		t.Error("TLS 1.2 is below the minimum of the listener")
	}
	until(t, "200 LIVE", func() string { return browse(free[2], false, "", "/ready") })
	if got := browse(free[4], true, "own.example.com", "/"); got != "200 a/[] own.example.com" {
		t.Errorf("got %q", got)
	}
	m.awaitPairs("edge", "to a, to b")
	m.awaitPairs("a", "from edge")
}

func TestAPIGateway(t *testing.T) {
	free := ports(t, 6)
	m := newMesh(t)
	m.add("a", "http", free[0], echo(t, "a"))
	m.add("b", "http", free[1], echo(t, "b"))
	snap := m.gateway("gw", wire.ServiceKindAPIGateway, free[2])
	snap.Upstreams = []*proxy.Upstream{distinct(to(m.domain, "a", "http", 0, free[0])), distinct(to(m.domain, "b", "http", 0, free[1]))}
	routes := []*api.HTTPRouteConfigEntry{{Name: "r", Hostnames: []string{"one.example.com", "two.example.com"}, Rules: []api.HTTPRouteRule{
		{Services: []api.HTTPService{{Name: "a"}}},
		{
			Matches:  []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/b"}, Method: api.HTTPMatchMethodGet}},
			Filters:  api.HTTPFilters{URLRewrite: &api.URLRewrite{Path: "/new"}, Headers: []api.HTTPHeaderFilter{{Add: map[string]string{"x-way": "rule"}}}},
			Services: []api.HTTPService{{Name: "b"}},
		},
		{Matches: []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchExact, Value: "/unknown"}}}, Services: []api.HTTPService{{Name: "unknown"}}},
	}}}
	one, oneKey := selfSigned(t, "one.example.com")
	two, twoKey := selfSigned(t, "two.example.com")
	certificates := []*api.InlineCertificateConfigEntry{{Name: "one", Certificate: one, PrivateKey: oneKey}, {Name: "two", Certificate: two, PrivateKey: twoKey}}
	secure := api.APIGatewayTLSConfiguration{Certificates: []api.ResourceReference{{Name: "one"}, {Name: "two"}}}
	onlyOne := api.APIGatewayTLSConfiguration{Certificates: secure.Certificates[:1]}
	snap.API = &proxy.API{Entry: &api.APIGatewayConfigEntry{Name: "gw"}, Leaf: m.leaf("gw"), Listeners: []*proxy.APIListener{
		{APIGatewayListener: &api.APIGatewayListener{Name: "plain", Port: free[3], Protocol: "http"}, HTTPRoutes: routes},
		{APIGatewayListener: &api.APIGatewayListener{Name: "secure", Port: free[4], Protocol: "http", TLS: secure}, HTTPRoutes: routes, Certificates: certificates},
		{APIGatewayListener: &api.APIGatewayListener{Name: "tcp", Port: free[5], Protocol: "tcp", TLS: onlyOne}, TCPRoutes: []*api.TCPRouteConfigEntry{{Services: []api.TCPService{{Name: "b"}}}}, Certificates: certificates[:1]},
	}}
	m.run()

	for _, c := range []struct {
		port             int
		secure           bool
		host, path, want string
	}{
		{free[3], false, "one.example.com", "/x", "200 a/x[]"},
		{free[3], false, "one.example.com", "/b/x", "200 b/new/x[rule]"},
		{free[3], false, "one.example.com", "/unknown", "503 " + proxy.RefusedText},
		{free[3], false, "three.example.com", "/x", "404"},
		{free[4], true, "one.example.com", "/x", "200 a/x[] one.example.com"},
		{free[4], true, "two.example.com", "/b", "200 b/new[rule] two.example.com"},
		{free[5], true, "any.example.com", "/x", "200 b/x[] one.example.com"},
	} {
		until(t, c.want, func() string { return browse(c.port, c.secure, c.host, c.path) })
	}
	m.awaitPairs("gw", "to a, to b")
}

func TestTerminatingGateway(t *testing.T) {
	free := ports(t, 6)
	m := newMesh(t)
	cert, key := selfSigned(t, "outside.example.com")
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(cert), 0o600); err != nil {
		t.Fatal(err)
	}
	secure := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, r.URL.Path, " ", r.TLS.ServerName, " ", strings.Contains(r.Header.Get("X-Forwarded-Client-Cert"), "/svc/web"))
	}))
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	secure.StartTLS()
	defer secure.Close()
	line, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer line.Close()
	go func() {
		for {
			c, err := line.Accept()
			if err != nil {
				return
			}
			fmt.Fprintln(c, "welcome")
			c.Close()
		}
	}()

	behind := func(service, protocol string, link *wire.GatewayService, host string, port int) *proxy.Inbound {
		return &proxy.Inbound{Service: service, Leaf: m.leaf(service), Intentions: &proxy.Intentions{}, Behind: &proxy.LinkedService{
			Link: link, Settings: &wire.ServiceConfigResponse{ProxyConfig: map[string]any{"protocol": protocol}}, Backend: proxy.Backend{Instances: &proxy.Instances{
				Nodes: wire.CheckServiceNodes{{Node: &wire.Node{Node: "out", Datacenter: "dc1", Address: host}, Service: &wire.NodeService{Port: port}}},
			}},
		}}
	}
	snap := m.gateway("exit", wire.ServiceKindTerminatingGateway, free[0])
	hosts := behind("hosts", "tcp", &wire.GatewayService{ServiceKind: wire.GatewayServiceDestination}, "", 0)
	hosts.Behind.Settings.Destination = api.DestinationConfig{Addresses: []string{"127.0.0.1"}, Port: line.Addr().(*net.TCPAddr).Port}
	snap.Inbound = []*proxy.Inbound{
		behind("bank", "http", &wire.GatewayService{CAFile: ca, SNI: "outside.example.com"}, "localhost", secure.Listener.Addr().(*net.TCPAddr).Port),
		behind("broken", "http", &wire.GatewayService{CAFile: ca + ".missing"}, "127.0.0.1", secure.Listener.Addr().(*net.TCPAddr).Port),
		hosts,
	}
	through := func(service, protocol string, bind int) *proxy.Upstream {
		return to(m.domain, service, protocol, bind, free[0])
	}
	outside := through("hosts", "tcp", free[4])
	outside.Chain.Targets["t"].SNI = snap.DestinationSNI("127.0.0.1", "hosts")
	m.add("web", "http", free[1], 1, through("bank", "http", free[2]), through("broken", "http", free[3]), outside)
	m.run()

	until(t, "200 localhost/x outside.example.com true", func() string { return browse(free[2], false, "bank", "/x") })
	until(t, "503 upstream connect error or disconnect/reset before headers", func() string { return browse(free[3], false, "broken", "/") })
	read := func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[4]))
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		text, err := bufio.NewReader(c).ReadString('\n')
		if err != nil {
			return "closed"
		}
		return strings.TrimSpace(text)
	}
	until(t, "welcome", read)

	m.mu.Lock()
	next := *m.proxies["exit"]
	next.Inbound = nil
	for _, in := range m.proxies["exit"].Inbound {
		denied := *in
		denied.Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: in.Service, Action: "deny"}}}
		next.Inbound = append(next.Inbound, &denied)
	}
	m.deliver["exit"](&next)
	m.mu.Unlock()
	until(t, "403 RBAC: access denied", func() string { return browse(free[2], false, "bank", "/x") })
	until(t, "closed", read)
	m.awaitPairs("exit", "bank from web, broken from web, hosts from web")
}
