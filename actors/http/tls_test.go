package http

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/actor-consul/consul/actors/agent/audit"
	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
)

// httpsAgent is a listener with one port for HTTPS and one for HTTP.
type httpsAgent struct {
	*sockets
	log    *observer.ObservedLogs
	logged chan struct{} // gets a value after each log line, unless it is full
	certs  ask.Address[messages.Certs]
}

const (
	httpAddr  = "127.0.0.1:0"
	httpsAddr = "localhost:0" // the same address by another name, because sockets has one port for each name
)

func startHTTPS(t *testing.T, section messages.TLSSection) *httpsAgent {
	t.Helper()
	s := newTestAgent(t)
	core, log := observer.New(zap.WarnLevel)
	keys := certs.NewKeychain("dc1", "consul.")
	at, parent := actortest.Parent[messages.Certs](t, s.sys, certs.New(certs.Config{
		Logger: zap.NewNop(), Keychain: keys, TLS: messages.TLSConfig{HTTPS: section},
	}), certs.Name)
	actortest.AwaitReady(t, parent)
	logged := make(chan struct{}, 1)
	hook := zap.Hooks(func(zapcore.Entry) error {
		select {
		case logged <- struct{}{}:
		default:
		}
		return nil
	})
	socks := &sockets{}
	s.cfg.Logger, s.cfg.TLS, s.cfg.Listen = zap.New(core, hook), keys.HTTPS(), socks.listen
	s.cfg.Audit, _ = actortest.Parent[messages.Audit](t, s.sys, audit.New(audit.Config{Logger: zap.NewNop(), Out: io.Discard}), audit.Name)
	s.cfg.Addrs, s.cfg.TLSAddrs = []string{httpAddr}, []string{httpsAddr}
	_, parent = actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	actortest.AwaitReady(t, parent)
	return &httpsAgent{socks, log, logged, at}
}

func sectionOf(ca *catest.CA, f catest.Files) messages.TLSSection {
	return messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key, VerifyIncoming: true}
}

// get sends a request to one of the ports, over HTTPS, or over HTTP if conf is nil.
func (s *httpsAgent) get(t *testing.T, addr string, conf *tls.Config) (*http.Response, error) {
	t.Helper()
	c := client(t)
	transport := c.Transport.(*http.Transport)
	transport.TLSClientConfig, transport.DisableKeepAlives = conf, true // HTTP/1.1, whose errors have the reason
	url := s.url(addr, "/v1/agent/self")
	if conf != nil {
		url = strings.Replace(url, "http:", "https:", 1)
	}
	resp, _, err := do(c, "GET", url, "")
	return resp, err
}

// TestHTTPSRefusals opens connections that must be refused. Each is logged once, with the address of
// the client. Both ports still serve other clients.
func TestHTTPSRefusals(t *testing.T) {
	ca, other := catest.New(t, "ours"), catest.New(t, "theirs")
	good := ca.Config(ca.Client())
	const refused = "rejected a connection to the HTTPS port"
	tests := []struct {
		name string
		addr string
		conf *tls.Config
		line string // the log line
		why  string // the reason in the log line
		want string // the error of the client
	}{
		{"no_certificate", httpsAddr, ca.Config(catest.Files{}), refused, "client didn't provide a certificate", "certificate required"},
		{"other_authority", httpsAddr, ca.Config(other.Client()), refused, "unknown authority", "unknown certificate authority"},
		{"expired", httpsAddr, ca.Config(ca.Expired()), refused, "expired", "expired certificate"},
		{"untrusting_client", httpsAddr, other.Config(other.Client()), refused, "bad certificate", "unknown authority"},
		{"plain_to_tls", httpsAddr, nil, refused, "client sent an HTTP request to an HTTPS server", ""},
		{"tls_to_plain", httpAddr, good, "closed a TLS connection on the plain HTTP port; see ports.https", "", "server gave HTTP response to HTTPS client"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := startHTTPS(t, sectionOf(ca, ca.Server()))
			for range 2 {
				resp, err := s.get(t, tt.addr, tt.conf)
				if err == nil && resp.StatusCode != http.StatusBadRequest || err != nil && (tt.want == "" || !strings.Contains(err.Error(), tt.want)) {
					t.Errorf("answer %v, err = %v, want %s", resp, err, tt.want)
				}
			}
			for addr, conf := range map[string]*tls.Config{httpAddr: nil, httpsAddr: good} {
				if resp, err := s.get(t, addr, conf); err != nil || resp.StatusCode != http.StatusOK {
					t.Errorf("%s does not serve requests any more: %v", addr, err)
				}
			}
			<-s.logged // the client may get its error before the line is logged
			lines := s.log.FilterMessage(tt.line).All()
			if len(lines) != 1 || s.log.Len() != 1 {
				t.Fatalf("the log says %v, want once %q", s.log.All(), tt.line)
			}
			fields := lines[0].ContextMap()
			from, _ := fields["from"].(string)
			reason, _ := fields["reason"].(string)
			if !strings.HasPrefix(from, "127.0.0.1:") || !strings.Contains(reason, tt.why) {
				t.Errorf("the log says %v, want where from and %q", fields, tt.why)
			}
		})
	}
}

// TestHTTPSVersions reads a stream over TLS with HTTP/1.1 and with HTTP/2. It also checks that a new
// certificate is used without a restart of the listener.
func TestHTTPSVersions(t *testing.T) {
	ca := catest.New(t, "ours")
	f := ca.Server()
	s := startHTTPS(t, sectionOf(ca, f))
	shown := ""
	conf := ca.Config(ca.Client())
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(state tls.ConnectionState) error {
		shown = state.PeerCertificates[0].SerialNumber.String()
		return verify(state)
	}
	for want, protocols := range map[string][]string{"HTTP/2.0": nil, "HTTP/1.1": {"http/1.1"}} {
		conf := conf.Clone()
		conf.NextProtos = protocols
		c := client(t)
		transport := c.Transport.(*http.Transport)
		transport.TLSClientConfig, transport.ForceAttemptHTTP2 = conf, protocols == nil
		resp, err := c.Get(strings.Replace(s.url(httpsAddr, "/v1/agent/monitor?loglevel=debug"), "http:", "https:", 1))
		if err != nil || resp.Proto != want {
			t.Fatalf("%+v, %v, want %s", resp, err, want)
		}
		resp.Body.Close()
		c.CloseIdleConnections()
	}
	before := shown
	f.Replace(t, ca.Server())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := ask.Do(ctx, s.certs, &messages.LoadCertificates{TLS: messages.TLSConfig{HTTPS: sectionOf(ca, f)}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.get(t, httpsAddr, conf); err != nil || shown == before {
		t.Errorf("the old certificate is shown: %t, %v", shown == before, err)
	}
}

// TestHTTP2ReadEndsWithItsBody checks that no separate frame closes the stream, also with an audit log.
func TestHTTP2ReadEndsWithItsBody(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startHTTPS(t, sectionOf(ca, ca.Server()))
	conf := ca.Config(ca.Client())
	conf.NextProtos = []string{"h2"}
	c, err := tls.Dial("tcp", strings.TrimPrefix(s.url(httpsAddr, ""), "http://"), conf)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	var head bytes.Buffer
	encoder := hpack.NewEncoder(&head)
	for name, value := range map[string]string{":method": "GET", ":scheme": "https", ":authority": "x", ":path": "/v1/health/service/web"} {
		_ = encoder.WriteField(hpack.HeaderField{Name: name, Value: value})
	}
	frames := http2.NewFramer(c, c)
	_, _ = io.WriteString(c, http2.ClientPreface) // if a write fails, the read also fails
	_ = frames.WriteSettings()
	_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: head.Bytes(), EndStream: true, EndHeaders: true})
	for {
		frame, err := frames.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		if data, ok := frame.(*http2.DataFrame); ok {
			if string(data.Data()) != "[]" || !data.StreamEnded() {
				t.Errorf("the first DATA frame is %v: %s", data, data.Data())
			}
			return
		}
	}
}

// TestHTTPSWithoutCertificate checks that the listener starts without a certificate, and logs which
// configuration key is missing.
func TestHTTPSWithoutCertificate(t *testing.T) {
	s := startHTTPS(t, messages.TLSSection{})
	if _, err := s.get(t, httpsAddr, catest.New(t, "ours").Config(catest.Files{})); err == nil {
		t.Error("an answer without a certificate")
	}
	<-s.logged // the client may get its error before the line is logged
	all := s.log.All()
	if len(all) != 1 || !strings.Contains(all[0].ContextMap()["reason"].(string), "set tls.https.cert_file") {
		t.Errorf("the log says %v", all)
	}
}

// TestUnixSocket checks that a unix socket is served and has the configured permissions.
func TestUnixSocket(t *testing.T) {
	dir, err := os.MkdirTemp("", "http") //nolint:usetesting // the path of a unix socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "s")
	s := newTestAgent(t)
	s.cfg.Addrs, s.cfg.Socket = []string{"unix://" + path}, listener.SocketFile{Mode: "0600"}
	_, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	actortest.AwaitReady(t, parent)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	nc, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := io.WriteString(nc, "GET /v1/agent/self HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%+v, %v", resp, err)
	}

	s.cfg.Addrs = []string{"unix://" + filepath.Join(dir, "nowhere", "s")}
	_, parent = actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), "second")
	if got := actortest.Next[*messages.StartFailed](t, parent); !strings.Contains(got.Err.Error(), "choose another path with addresses.http") {
		t.Errorf("err = %v", got.Err)
	}
}

// TestLargeBodies sends bodies that are refused. The client reads the answer only after it has sent
// everything, and must get it; one that stops in the middle does not have to wait for it.
func TestLargeBodies(t *testing.T) {
	ca := catest.New(t, "ours")
	s := startHTTPS(t, sectionOf(ca, ca.Server()))
	for _, tt := range []struct {
		name, addr string
		announced  int64
		len        int
	}{
		{"http", httpAddr, 8 << 20, 8 << 20},
		{"https", httpsAddr, 8 << 20, 8 << 20},
		{"http_incomplete", httpAddr, 8 << 40, 1},
		{"https_incomplete", httpsAddr, 8 << 40, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nc, err := net.Dial("tcp", strings.TrimPrefix(s.url(tt.addr, ""), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			_ = nc.SetDeadline(time.Now().Add(time.Minute))
			if tt.addr == httpsAddr {
				nc = tls.Client(nc, ca.Config(ca.Client()))
			}
			request := fmt.Sprintf("PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", tt.announced, strings.Repeat("x", tt.len))
			if _, err := io.WriteString(nc, request); err != nil {
				t.Fatal(err)
			}
			resp, err := http.ReadResponse(bufio.NewReader(nc), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusRequestEntityTooLarge {
				t.Errorf("%s, %v: %s", resp.Status, err, text)
			}
		})
	}
}
