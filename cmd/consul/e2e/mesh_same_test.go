package e2e

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestSameAnswers sends the requests of testdata/planes/*.txt through the built-in proxies. With -envoy, it also sends them through
// Envoys, and from each kind of proxy to the other. All must give the answers that stand there.
func TestSameAnswers(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob(filepath.Join("testdata", "planes", "*.txt"))
	if err != nil || len(scripts) == 0 {
		t.Fatal("there are no scripts", err)
	}
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".txt"), func(t *testing.T) {
			t.Parallel()
			playAll(t, script, nil)
		})
	}
}

// playAll plays a script with each pair of data planes. runAs is the user of the proxies.
func playAll(t *testing.T, script string, runAs *syscall.SysProcAttr) {
	for _, callers := range dataPlanes() {
		for _, callees := range dataPlanes() {
			t.Run(callers+" to "+callees, func(t *testing.T) { play(t, script, map[string]string{"callers": callers, "callees": callees}, runAs) })
		}
	}
}

// stage is a mesh that follows a script. Its lines are:
//
//	agent HCL                  a setting of the agent; only in the first line
//	put PATH JSON              a request to the agent; post and delete likewise
//	serve NAME [KIND]          starts a service at $NAME; see echo. KIND is grpc, authz, grpc-authz, collector, socket, or for all addresses outside, tls or keys (a JWKS over TLS)
//	sidecar ID JSON [TAG]      registers a proxy; the JSON is its Proxy, without spaces
//	run callers|callees ARGS   starts a proxy of one of the two data planes; the last argument of a callee is its ID
//	virtual NAME               has $virtual_NAME be the virtual address of a service
//	certificate NAME HOSTS     writes a new certificate to $dir/NAME.crt and $dir/NAME.key
//	write NAME BASE64          writes the file $dir/NAME; $ca_of_SERVICE is the CA of a tls service
//	mentions PATH TEXT         waits until a response of the agent contains a text
//	exec COMMAND               runs a program
//	REQUEST => ANSWER          see answerTo
//
// A line that begins with a tab continues the one before. $NAME is a free port, or one of the values of the stage.
type stage struct {
	*mesh
	planes  map[string]string
	values  map[string]string
	callees []string    // their IDs
	asked   [][2]string // the requests since the last change, with their answers
	tries   sync.Map    // how often a service has seen a request, by its ID
}

func play(t *testing.T, script string, planes map[string]string, runAs *syscall.SysProcAttr) {
	text, err := os.ReadFile(script)
	check(t, err)
	lines := strings.Split(strings.ReplaceAll(string(text), "\n\t", ""), "\n")
	var args []string
	if hcl, ok := strings.CutPrefix(lines[0], "agent "); ok {
		args, lines = []string{"-hcl", hcl}, lines[1:]
	}
	dir, err := os.MkdirTemp("", "planes") //nolint:usetesting // the path of a socket must be short
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &stage{mesh: startMesh(t, args...), planes: planes, values: credentialsOfStage(t)}
	s.values["dir"], s.values["agent"], s.runAs = dir, s.agent.HTTPAddr, runAs
	for _, line := range lines {
		if line == "" || line[0] == '#' {
			continue
		}
		if request, want, ok := strings.Cut(line, " => "); ok {
			s.await(s.expand(request), s.expand(want))
			continue
		}
		s.askAgain()
		s.do(line)
	}
	s.askAgain()
}

func (s *stage) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if s.values[name] == "" {
			s.values[name] = strconv.Itoa(s.port())
		}
		return s.values[name]
	})
}

func (s *stage) do(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	name, more, _ := strings.Cut(rest, " ")
	switch verb {
	case "put", "post", "delete":
		r, err := http.NewRequest(strings.ToUpper(verb), "http://"+s.agent.HTTPAddr+name, strings.NewReader(s.expand(more)))
		s.must(err)
		resp, err := s.client.Do(r)
		s.must(err)
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
			s.t.Fatalf("%s: %s", line, text)
		}
	case "serve":
		s.values[name] = s.serveKind(name, more)
	case "sidecar":
		var config api.AgentServiceConnectProxyConfig
		fields := strings.Fields(s.expand(more))
		s.must(json.Unmarshal([]byte(fields[0]), &config))
		s.proxies().Register(s.t, name, config, fields[1:]...)
	case "virtual":
		s.agent.Await("have a virtual address", func() bool {
			proxies, _, _ := s.agent.Client().Catalog().Connect(name, "", nil)
			for _, p := range proxies {
				s.values["virtual_"+name] = p.ServiceTaggedAddresses["consul-virtual"].Address
			}
			return s.values["virtual_"+name] != ""
		})
	case "exec":
		if out, err := exec.Command(name, strings.Fields(s.expand(more))...).CombinedOutput(); err != nil {
			s.t.Fatalf("%s: %v: %s", line, err, out)
		}
	case "certificate":
		s.writeCertificate(name, more)
	case "write":
		s.writeFile(name, s.expand(more))
	case "mentions":
		s.awaitMention(name, more)
	case "run":
		s.runProxy(name, strings.Fields(s.expand(more)))
	default:
		s.t.Fatalf("unknown: %s", line)
	}
}

func (s *stage) writeFile(name, encoded string) {
	data, err := base64.StdEncoding.DecodeString(encoded)
	s.must(err)
	s.must(os.WriteFile(filepath.Join(s.values["dir"], name), data, 0o600))
}

// runProxy starts a proxy. Callers begin when the callees listen: they would leave out for a while an instance that refuses them.
func (s *stage) runProxy(role string, args []string) {
	if role == "callees" {
		s.callees = append(s.callees, args[len(args)-1])
	} else {
		for _, id := range s.callees {
			s.agent.Await("have the proxy "+id+" listen", func() bool { return s.listens(id) })
		}
	}
	s.start(s.planes[role], args...)
}

// listens reports whether a proxy is in the catalog, and accepts connections.
func (s *stage) listens(id string) bool {
	node, _, err := s.agent.Client().Catalog().Node("agent", nil)
	if err != nil || node == nil || node.Services[id] == nil {
		return false
	}
	c, err := net.Dial("tcp", net.JoinHostPort(node.Services[id].Address, strconv.Itoa(node.Services[id].Port)))
	return err == nil && c.Close() == nil
}

func (s *stage) serveKind(name, kind string) string {
	switch kind {
	case "grpc":
		return strconv.Itoa(meshtest.ServeGRPCHealth(s.t))
	case "authz":
		return strconv.Itoa(meshtest.ServeHTTP(s.t, httpAuthz))
	case "collector":
		return strconv.Itoa(s.serveCollector())
	case "grpc-authz":
		return strconv.Itoa(s.serveGRPCAuthz())
	case "":
		return strconv.Itoa(meshtest.ServeHTTP(s.t, s.echo(name)))
	}
	network, address := "tcp", ":0"
	if kind == "socket" {
		network, address = "unix", filepath.Join(s.values["dir"], name)
	}
	ln, err := net.Listen(network, address)
	s.must(err)
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: s.echo(name)}}
	if kind == "keys" {
		keys, err := base64.StdEncoding.DecodeString(s.values["keys"])
		s.must(err)
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, string(keys)) })
	}
	if s.t.Cleanup(server.Close); kind == "tls" || kind == "keys" {
		server.StartTLS()
		s.values["ca_of_"+name] = base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	} else {
		server.Start()
	}
	return ln.Addr().String()[strings.LastIndex(ln.Addr().String(), ":")+1:] // the port, or the path
}

// await repeats a request until it gets an answer: the proxies need a moment for a change.
func (s *stage) await(request, want string) {
	var got string
	if !realtime.Poll(20*time.Millisecond, agenttest.Patience, func() bool { got = s.answerTo(request); return got == want }) {
		s.t.Fatalf("%s\n got %s\nwant %s", request, got, want)
	}
	s.asked = append(s.asked, [2]string{request, want})
}

// askAgain checks that the answers stay: none was that of a proxy that was not ready.
func (s *stage) askAgain() {
	for _, a := range s.asked {
		if got := s.answerTo(a[0]); got != a[1] {
			s.t.Errorf("%s, once more\n got %s\nwant %s", a[0], got, a[1])
		}
	}
	s.asked = nil
}

// echo answers with its name and the path. Headers of the request ask for more: Show names headers, Fail is how many tries get status 503,
// Hang has it answer late.
func (s *stage) echo(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		tries, _ := s.tries.LoadOrStore(r.Header.Get("X-Request-Id"), new(atomic.Int64))
		if failures, _ := strconv.Atoi(r.Header.Get("Fail")); tries.(*atomic.Int64).Add(1) <= int64(failures) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		if r.Header.Get("Hang") != "" {
			select {
			case <-r.Context().Done():
			case <-time.After(2 * time.Second):
			}
		}
		if r.Header.Get("Upgrade") != "" {
			c, both, _ := http.NewResponseController(w).Hijack()
			defer c.Close()
			fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			line, _ := both.ReadString('\n')
			fmt.Fprint(c, name, " ", line)
			return
		}
		w.Header().Set("X-Secret", "1")
		r.Header["Host"], r.Header["Body"], r.Header["Version"], r.Header["Caller"] = []string{r.Host}, []string{string(body)}, []string{r.Proto}, callersOf(r)
		fmt.Fprint(w, name, " ", r.RequestURI)
		for shown := range strings.FieldsFuncSeq(r.Header.Get("Show"), func(c rune) bool { return c == ',' }) {
			fmt.Fprint(w, " ", r.Header.Values(shown))
		}
	}
}

var callerDetails = regexp.MustCompile(`^By=spiffe:[^;]*/svc/(\w+);Hash=\w{64};Cert="([^"]*)";Chain="[^"]*";Subject="";URI=spiffe:[^;]*/svc/(\w+)$`)

// callersOf returns who has called whom, as the header X-Forwarded-Client-Cert says.
func callersOf(r *http.Request) (all []string) {
	for _, value := range r.Header["X-Forwarded-Client-Cert"] {
		if found := callerDetails.FindStringSubmatch(value); found != nil {
			text, _ := url.PathUnescape(found[2])
			if block, _ := pem.Decode([]byte(text)); block != nil {
				value = found[3] + ">" + found[1]
			}
		}
		all = append(all, value)
	}
	return all
}

// answerTo sends a request: [TIMESx] METHOD [IP:]PORT[/PATH] [HEADER:VALUE ...]. The answer is status, body, and the headers that Want names.
// The different answers of several times are sorted; TIMESn counts them instead. The header Via chooses http2, tls or a unix socket;
// GRPC asks for the health of the service in the path, and UPGRADE opens a WebSocket.
func (s *stage) answerTo(request string) string {
	fields := strings.Fields(request)
	if times, err := strconv.Atoi(strings.TrimRight(fields[0], "xn")); err == nil {
		seen := map[string]bool{}
		for range times {
			seen[s.answerTo(strings.Join(fields[1:], " "))] = true
		}
		if strings.HasSuffix(fields[0], "n") {
			return fmt.Sprint(len(seen), " different")
		}
		return strings.Join(slices.Sorted(maps.Keys(seen)), " | ")
	}
	address, path, _ := strings.Cut(fields[1], "/")
	port, err := strconv.Atoi(address)
	if err == nil {
		address = at(port)
	}
	switch fields[0] {
	case "GRPC":
		reply, err := meshtest.HealthClient(s.t, port).Check(s.t.Context(), &grpc_health_v1.HealthCheckRequest{Service: path})
		if err != nil {
			return status.Code(err).String()
		}
		return reply.GetStatus().String()
	case "UPGRADE":
		return upgraded(port)
	}
	header := http.Header{}
	for _, field := range fields[2:] {
		name, value, _ := strings.Cut(field, ":")
		header.Add(name, value)
	}
	return s.send(fields[0], address+"/"+path, header)
}

func (s *stage) send(method, target string, header http.Header) string {
	transport, scheme := &http.Transport{Protocols: &http.Protocols{}, TLSClientConfig: &tls.Config{ServerName: header.Get("Host"), InsecureSkipVerify: true}}, "http://"
	defer transport.CloseIdleConnections()
	via := header.Get("Via")
	transport.Protocols.SetHTTP1(via != "http2")
	transport.Protocols.SetUnencryptedHTTP2(via == "http2")
	if via == "tls" {
		scheme = "https://"
	} else if strings.HasPrefix(via, "/") {
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", via) }
	}
	r, err := http.NewRequest(method, scheme+target, strings.NewReader(header.Get("Body")))
	s.must(err)
	r.Header, r.Host = header, cmp.Or(header.Get("Host"), "mesh")
	resp, err := (&http.Client{Transport: transport, Timeout: s.client.Timeout}).Do(r)
	if err != nil {
		return "closed"
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	text, _, _ := strings.Cut(string(body), ". ") // Envoy goes on with details
	answer := strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", text))
	for _, name := range header["Want"] {
		answer += fmt.Sprint(" ", resp.Header.Values(name))
	}
	if resp.TLS != nil {
		answer += fmt.Sprint(" ", resp.TLS.PeerCertificates[0].DNSNames[:1])
	}
	return answer
}

// upgraded returns what is answered over a WebSocket.
func upgraded(port int) string {
	c, err := net.Dial("tcp", at(port))
	if err != nil {
		return "closed"
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: mesh\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	in := bufio.NewReader(c)
	if resp, err := http.ReadResponse(in, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Sprint(resp, err)
	}
	fmt.Fprintln(c, "hello")
	line, _ := in.ReadString('\n')
	return strings.TrimSpace(line)
}

// credentialsOfStage returns what a script cannot make: keys of an issuer with two of its tokens, and a certificate with its key.
func credentialsOfStage(t *testing.T) map[string]string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	check(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "shop.example"}, DNSNames: []string{"shop.example"}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	quoted := func(kind string, der []byte) string {
		return strconv.Quote(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	values := map[string]string{
		"keys": base64.StdEncoding.EncodeToString(keys), "certificate": quoted("CERTIFICATE", cert), "key": quoted("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)),
	}
	values["long_value"] = strings.Repeat("a", 40_000)
	for _, role := range []string{"boss", "guest"} {
		values[role], err = jwt.Signed(signer).Claims(map[string]any{"iss": "issuer", "role": role, "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
		check(t, err)
	}
	return values
}
