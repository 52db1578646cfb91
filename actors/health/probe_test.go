package health

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// runProbe runs the probe of a check with a timeout and returns its result.
func runProbe(t *testing.T, run wire.CheckType, within time.Duration) result {
	t.Helper()
	run.Timeout, run.Interval = within, time.Second
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	return newProbe(&Config{OutputMaxSize: DefaultOutputMaxSize}, &run)(ctx)
}

// runProbeUntil runs a probe whose timeout expires when wait returns, however long the machine takes to get there.
func runProbeUntil(t *testing.T, run wire.CheckType, wait func()) result {
	t.Helper()
	run.Timeout, run.Interval = shortTimeout, time.Second
	ctx := manualTimeout{context.Background(), make(chan struct{})}
	go func() {
		defer close(ctx.expired)
		wait()
	}()
	return newProbe(&Config{OutputMaxSize: DefaultOutputMaxSize}, &run)(ctx)
}

// manualTimeout is a context that times out when its channel is closed.
type manualTimeout struct {
	context.Context
	expired chan struct{}
}

func (c manualTimeout) Done() <-chan struct{} { return c.expired }

func (c manualTimeout) Err() error {
	select {
	case <-c.expired:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

const (
	longTimeout  = time.Minute
	shortTimeout = 300 * time.Millisecond
)

func wantResult(t *testing.T, got result, status, output string) {
	t.Helper()
	if got.status != status || !strings.Contains(got.output, output) {
		t.Errorf("%s %q, want %s %q", got.status, got.output, status, output)
	}
}

func TestScriptProbe(t *testing.T) {
	for name, tt := range map[string]struct {
		script, status, output string
	}{
		"passes":               {"echo fine", "passing", "fine\n"},
		"warns":                {"echo hm; exit 1", "warning", "hm\n"},
		"warns_without_output": {"exit 1", "warning", "exit status 1"},
		"fails":                {"echo no >&2; exit 2", "critical", "no\n"},
		"killed":               {"kill -9 $$", "critical", "signal: killed"},
		"reads_nothing":        {"cat", "passing", ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := runProbe(t, wire.CheckType{ScriptArgs: wire.ShellCommand("", tt.script)}, longTimeout)
			if got != (result{tt.status, tt.output}) {
				t.Errorf("%+v, want %s %q", got, tt.status, tt.output)
			}
		})
	}
	wantResult(t, runProbe(t, wire.CheckType{ScriptArgs: []string{"/nowhere/at/all"}}, longTimeout), "critical", "no such file")
}

// TestLongOutput runs programs that write more than is kept.
func TestLongOutput(t *testing.T) {
	tier.Long(t)
	got := runProbe(t, wire.CheckType{ScriptArgs: wire.ShellCommand("", "head -c 268435456 /dev/zero | tr '\\0' x; echo end")}, longTimeout)
	if len(got.output) > DefaultOutputMaxSize+100 {
		t.Errorf("%d bytes are kept", len(got.output))
	}
	wantResult(t, got, "passing", "Captured 4096 of 268435460 bytes\n...\nxxx")
	if !strings.HasSuffix(got.output, "xend\n") {
		t.Error("the kept part is not the end")
	}
	got = runProbe(t, wire.CheckType{ScriptArgs: wire.ShellCommand("", "yes"), OutputMaxSize: 10}, shortTimeout)
	wantResult(t, got, "critical", "Timed out (300ms) running check\n\nCaptured 10 of ")
}

func TestHTTPProbe(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/ok", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s %s %s %q", r.Method, r.Host, r.UserAgent(), r.Header.Get("Accept"), r.Header.Get("X-A"), body)
	})
	mux.HandleFunc("/busy", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) })
	mux.HandleFunc("/bad", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	mux.Handle("/moved", http.RedirectHandler("/ok", http.StatusFound))
	mux.HandleFunc("/hangs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/gigabyte", func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			if _, err := w.Write(make([]byte, 1<<16)); err != nil {
				return
			}
		}
	})
	plain, secure := httptest.NewServer(mux), httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	for name, tt := range map[string]struct {
		run            wire.CheckType
		status, output string
	}{
		"passes":          {wire.CheckType{HTTP: plain.URL + "/ok"}, "passing", "HTTP GET " + plain.URL + `/ok: 200 OK Output: GET ` + strings.TrimPrefix(plain.URL, "http://") + ` Consul Health Check text/plain, text/*, */*  ""`},
		"request_fields":  {wire.CheckType{HTTP: plain.URL + "/ok", Method: "PUT", Body: "b", Header: map[string][]string{"X-A": {"1"}, "Host": {"web"}, "User-Agent": {"me"}}}, "passing", `PUT web me text/plain, text/*, */* 1 "b"`},
		"warns":           {wire.CheckType{HTTP: plain.URL + "/busy"}, "warning", "429 Too Many Requests"},
		"fails":           {wire.CheckType{HTTP: plain.URL + "/bad"}, "critical", "500 Internal Server Error"},
		"not_found":       {wire.CheckType{HTTP: plain.URL + "/nope"}, "critical", "404 Not Found"},
		"follows":         {wire.CheckType{HTTP: plain.URL + "/moved"}, "passing", "200 OK"},
		"does_not_follow": {wire.CheckType{HTTP: plain.URL + "/moved", DisableRedirects: true}, "critical", "302 Found"},
		"refused":         {wire.CheckType{HTTP: "http://127.0.0.1:1/"}, "critical", "connection refused"},
		"no_url":          {wire.CheckType{HTTP: "http://%zz"}, "critical", "invalid URL escape"},
		"bad_method":      {wire.CheckType{HTTP: plain.URL, Method: "a b"}, "critical", "invalid method"},
		"unknown_ca":      {wire.CheckType{HTTP: secure.URL + "/ok"}, "critical", "certificate"},
		"any_ca":          {wire.CheckType{HTTP: secure.URL + "/ok", TLSSkipVerify: true}, "passing", "200 OK"},
	} {
		t.Run(name, func(t *testing.T) { wantResult(t, runProbe(t, tt.run, longTimeout), tt.status, tt.output) })
	}
	wantResult(t, runProbe(t, wire.CheckType{HTTP: plain.URL + "/hangs"}, shortTimeout), "critical", "deadline exceeded")
	if got := runProbe(t, wire.CheckType{HTTP: plain.URL + "/gigabyte"}, longTimeout); got.status != "passing" || len(got.output) > DefaultOutputMaxSize+200 {
		t.Errorf("after an endless answer the check is %s with %d bytes", got.status, len(got.output))
	}
}

// TestProxy chooses the proxy for a check. Hosts on this machine and on private networks are
// asked directly.
func TestProxy(t *testing.T) {
	proxy := &url.URL{Scheme: "http", Host: "192.0.2.9:3128"}
	for host, want := range map[string]*url.URL{
		"127.0.0.1": nil, "[::1]:80": nil, "localhost": nil, "10.1.2.3:8080": nil, "192.168.0.1": nil, "[fd00::1]": nil,
		"[fe80::1]": nil, "100.64.1.1": nil, "[::ffff:10.0.0.1]": nil,
		"192.0.2.1": proxy, "192.0.2.1:8080": proxy, "[2001:db8::1]": proxy, "no..name": proxy,
	} {
		r := httptest.NewRequest(http.MethodGet, "http://"+host+"/", nil)
		if got, err := proxyFor(http.ProxyURL(proxy))(r); got != want || err != nil {
			t.Errorf("%s: %v, %v, want %v", host, got, err, want)
		}
		if got, err := proxyFor(http.ProxyURL(nil))(r); got != nil || err != nil {
			t.Errorf("%s without a proxy: %v, %v", host, got, err)
		}
	}
}

func TestTCPProbe(t *testing.T) {
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	addr := secure.Listener.Addr().String()
	wantResult(t, runProbe(t, wire.CheckType{TCP: addr}, longTimeout), "passing", "TCP connect "+addr+": Success")
	wantResult(t, runProbe(t, wire.CheckType{TCP: addr, TCPUseTLS: true}, longTimeout), "critical", "certificate")
	wantResult(t, runProbe(t, wire.CheckType{TCP: addr, TCPUseTLS: true, TLSSkipVerify: true}, longTimeout), "passing", "TCP+TLS connect "+addr+": Success")
	wantResult(t, runProbe(t, wire.CheckType{TCP: "127.0.0.1:1"}, longTimeout), "critical", "connection refused")
}

func TestUDPProbe(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	addr := conn.LocalAddr().String()
	received := func() { _, _, _ = conn.ReadFrom(make([]byte, 1)) }
	wantResult(t, runProbeUntil(t, wire.CheckType{UDP: addr}, received), "passing", "UDP connect "+addr+": Success")
	wantResult(t, runProbe(t, wire.CheckType{UDP: addr}, time.Second), "passing", "UDP connect "+addr+": Success")
	wantResult(t, runProbe(t, wire.CheckType{UDP: "127.0.0.1:1"}, longTimeout), "critical", "connection refused")
	go func() {
		b := make([]byte, 1)
		for {
			_, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte("x"), from)
		}
	}()
	wantResult(t, runProbe(t, wire.CheckType{UDP: addr}, longTimeout), "passing", "Success")
}

// h2Server starts a server for HTTP/2 without TLS.
func h2Server(t *testing.T, h http.Handler) string {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.Protocols.SetHTTP1(true)
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestH2Probe(t *testing.T) {
	addr := h2Server(t, http.NotFoundHandler())
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.EnableHTTP2 = true
	secure.StartTLS()
	defer secure.Close()
	overTLS := secure.Listener.Addr().String()
	old := httptest.NewServer(http.NotFoundHandler())
	defer old.Close()
	wantResult(t, runProbe(t, wire.CheckType{H2PING: addr}, longTimeout), "passing", "HTTP2 ping was successful")
	wantResult(t, runProbe(t, wire.CheckType{H2PING: overTLS, H2PingUseTLS: true, TLSSkipVerify: true}, longTimeout), "passing", "HTTP2 ping was successful")
	wantResult(t, runProbe(t, wire.CheckType{H2PING: overTLS, H2PingUseTLS: true}, longTimeout), "critical", "Failed to dial to "+overTLS)
	wantResult(t, runProbe(t, wire.CheckType{H2PING: old.Listener.Addr().String()}, longTimeout), "critical", "HTTP2 ping failed: ")
	wantResult(t, runProbe(t, wire.CheckType{H2PING: "127.0.0.1:1"}, longTimeout), "critical", "Failed to dial")
	wantResult(t, runProbe(t, wire.CheckType{H2PING: silentServer(t)}, shortTimeout), "critical", "HTTP2 ping failed: context deadline exceeded")
}

// TestGRPCProbeClosesAfterTimeout repeats the probe because the request's cancellation races with the probe's return.
func TestGRPCProbeClosesAfterTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 50 {
		var conn net.Conn
		got := runProbeUntil(t, wire.CheckType{GRPC: l.Addr().String()}, func() {
			if conn, err = l.Accept(); err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		wantResult(t, got, "critical", "deadline exceeded")
		_ = conn.SetReadDeadline(time.Now().Add(20 * time.Second))
		_, err = io.Copy(io.Discard, conn)
		conn.Close()
		if err != nil {
			t.Fatalf("the probe has not closed its connection: %v", err)
		}
	}
}

// silentServer accepts connections and never answers.
func silentServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() { // the garbage collector would close an unused connection
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return l.Addr().String()
}

func TestGRPCProbe(t *testing.T) {
	addr := h2Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path != "/grpc.health.v1.Health/Check" || r.Header.Get("Content-Type") != "application/grpc" || r.Header.Get("Te") != "trailers" || r.ProtoMajor != 2 {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		h := w.Header()
		h.Set("Content-Type", "application/grpc")
		service := ""
		if len(body) > 7 {
			service = string(body[7:])
		}
		answer := func(msg ...byte) {
			h.Set("Trailer", "Grpc-Status")
			_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(msg))), msg...))
			h.Set("Grpc-Status", "0")
		}
		switch service {
		case "":
			answer(8, 1)
		case "down":
			answer(8, 2)
		case "no_status":
			answer()
		case "garbage":
			answer(0xff, 0xff)
		case "huge":
			answer(make([]byte, 1<<20)...)
		case "no_answer":
		default:
			h.Set("Grpc-Status", "5")
			h.Set("Grpc-Message", "unknown%20service")
		}
	}))
	for service, want := range map[string]result{
		"":           {"passing", "gRPC check " + addr + ": success"},
		"/":          {"passing", "gRPC check " + addr + "/: success"},
		"/down":      {"critical", "gRPC " + addr + "/down serving status: NOT_SERVING"},
		"/no_status": {"critical", "gRPC " + addr + "/no_status serving status: UNKNOWN"},
		"/nope":      {"critical", "rpc error: code = NotFound desc = unknown service"},
	} {
		t.Run("service"+strings.ReplaceAll(service, "/", "_"), func(t *testing.T) {
			if got := runProbe(t, wire.CheckType{GRPC: addr + service}, longTimeout); got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		})
	}
	for service, want := range map[string]string{"/garbage": "code = Internal", "/huge": "larger than max", "/no_answer": "rpc error"} {
		wantResult(t, runProbe(t, wire.CheckType{GRPC: addr + service}, longTimeout), "critical", want)
	}
	wantResult(t, runProbe(t, wire.CheckType{GRPC: "127.0.0.1:1"}, longTimeout), "critical", "connection refused")
	wantResult(t, runProbe(t, wire.CheckType{GRPC: silentServer(t)}, shortTimeout), "critical", "deadline exceeded")
	wantResult(t, runProbe(t, wire.CheckType{GRPC: h2Server(t, http.NotFoundHandler())}, longTimeout), "critical", "404 (Not Found)")
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.EnableHTTP2 = true
	secure.StartTLS()
	defer secure.Close()
	wantResult(t, runProbe(t, wire.CheckType{GRPC: secure.Listener.Addr().String(), GRPCUseTLS: true}, longTimeout), "critical", "certificate")
	wantResult(t, runProbe(t, wire.CheckType{GRPC: secure.Listener.Addr().String(), GRPCUseTLS: true, TLSSkipVerify: true}, longTimeout), "critical", "404 (Not Found)")
}

// dockerServer is a fake of the Docker engine on a unix socket. The name of a container
// says how a command in it ends.
func dockerServer(t *testing.T) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("POST /containers/{id}/exec", func(w http.ResponseWriter, r *http.Request) {
		var cmd struct {
			AttachStdout, AttachStderr bool
			Cmd                        []string
		}
		if err := json.NewDecoder(r.Body).Decode(&cmd); err != nil || !cmd.AttachStdout || !cmd.AttachStderr || strings.Join(cmd.Cmd, " ") != "check it" {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		switch id := r.PathValue("id"); id {
		case "gone":
			w.WriteHeader(http.StatusNotFound)
		case "paused":
			w.WriteHeader(http.StatusConflict)
		default:
			w.WriteHeader(http.StatusCreated)
			fmt.Fprintf(w, `{"Id":"exec-%s"}`, id)
		}
	})
	mux.HandleFunc("POST /exec/{id}/start", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("id") == "exec-broken" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		// With a terminal there are no headers and no standard error, unless the program was
		// created with one.
		var start struct{ Tty bool }
		if err := json.NewDecoder(r.Body).Decode(&start); err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		stdout, stderr := strings.Repeat("x", 5000), r.PathValue("id")
		if r.PathValue("id") == "exec-odd" || start.Tty {
			fmt.Fprint(w, stdout)
			return
		}
		for stream, text := range []string{1: stdout, 2: stderr} {
			_, _ = w.Write(binary.BigEndian.AppendUint32([]byte{byte(stream), 0, 0, 0}, uint32(len(text))))
			fmt.Fprint(w, text)
		}
		if strings.HasPrefix(r.PathValue("id"), "exec-open-") {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	})
	var looks atomic.Int64
	mux.HandleFunc("GET /exec/{id}/json", func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("id")
		running := id == "exec-hangs" || strings.HasPrefix(id, "exec-slow-") && looks.Add(1) < 4
		code := id[strings.LastIndexByte(id, '-')+1:]
		if running {
			code = "null"
		}
		fmt.Fprintf(w, `{"Running":%t,"ExitCode":%s,"Rest":%q}`, running, code, strings.Repeat("x", 8000))
	})
	socket := filepath.Join(t.TempDir(), "docker.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: mux}}
	s.Start()
	t.Cleanup(s.Close)
	return "unix://" + socket
}

func TestDockerProbe(t *testing.T) {
	host := dockerServer(t)
	for container, want := range map[string]struct{ status, output string }{
		"0":      {"passing", "Captured 100 of 5006 bytes"},
		"1":      {"warning", "xexec-1"},
		"2":      {"critical", "xexec-2"},
		"slow-2": {"critical", "xexec-slow-2"}, // its output ends before it does
		"open-0": {"passing", "xexec-open-0"},  // its children keep the output open
		"gone":   {"critical", "create exec failed for unknown container gone"},
		"paused": {"critical", "create exec failed since container paused is paused or stopped"},
		"broken": {"critical", "start exec failed for container broken with status 500"},
		"odd":    {"critical", "inspect exec response for container odd cannot be parsed"},
	} {
		t.Run(container, func(t *testing.T) {
			run := &wire.CheckType{DockerContainerID: container, ScriptArgs: []string{"check", "it"}, Interval: time.Second, OutputMaxSize: 100}
			got := newProbe(&Config{OutputMaxSize: DefaultOutputMaxSize, DockerHost: host}, run)(t.Context())
			wantResult(t, got, want.status, want.output)
		})
	}
	probe := newProbe(&Config{OutputMaxSize: DefaultOutputMaxSize, DockerHost: host}, &wire.CheckType{DockerContainerID: "hangs", ScriptArgs: []string{"check", "it"}, Interval: time.Second})
	for _, want := range []string{"Timed out (30s) running check", "is still running"} {
		ctx, cancel := context.WithTimeout(t.Context(), shortTimeout)
		defer cancel()
		wantResult(t, probe(ctx), "critical", want)
	}
	for host, want := range map[string]string{
		"unix:///nowhere/docker.sock": "no such file",
		"nonsense":                    "unable to parse docker host `nonsense`",
		"ftp://x":                     "is neither unix:// nor tcp://",
	} {
		run := &wire.CheckType{DockerContainerID: "c", ScriptArgs: []string{"x"}, Interval: time.Second}
		wantResult(t, newProbe(&Config{DockerHost: host}, run)(t.Context()), "critical", want)
	}
}

// TestDockerStream reads the output of a program in pieces of every size.
func TestDockerStream(t *testing.T) {
	for name, tt := range map[string]struct{ stream, want string }{
		"two_streams": {"\x01\x00\x00\x00\x00\x00\x00\x03out\x02\x00\x00\x00\x00\x00\x00\x05error\x01\x00\x00\x00\x00\x00\x00\x00", "outerror"},
		"plain":       {"plain text", "plain text"},
		"almost":      {"\x01\x00x, no header", "\x01\x00x, no header"},
		"cut_off":     {"\x01\x00\x00\x00\x00\x00\x00\x09out", "out"},
		"empty":       {"", ""},
	} {
		for size := 1; size <= len(tt.stream)+1; size++ {
			var out strings.Builder
			s := &dockerStream{out: &out}
			for piece := range slices.Chunk([]byte(tt.stream), size) {
				if n, err := s.Write(piece); n != len(piece) || err != nil {
					t.Fatalf("%s: wrote %d of %d bytes, %v", name, n, len(piece), err)
				}
			}
			if out.String() != tt.want {
				t.Errorf("%s in pieces of %d: %q, want %q", name, size, &out, tt.want)
			}
		}
	}
}

func TestOSServiceProbe(t *testing.T) {
	dir := t.TempDir()
	systemctl := "#!/bin/sh\n[ \"$1 $2\" = 'is-active --' ] || exit 9\ncase $3 in good) echo active;; odd) echo activating; exit 3;; bad) echo failed; exit 3;; slow) sleep 1000;; esac\n"
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(systemctl), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	wantResult(t, runProbe(t, wire.CheckType{OSService: "good"}, longTimeout), "passing", `Service "good" is healthy`)
	wantResult(t, runProbe(t, wire.CheckType{OSService: "odd"}, longTimeout), "warning", "service status: activating")
	wantResult(t, runProbe(t, wire.CheckType{OSService: "bad"}, longTimeout), "critical", "service status: failed - OS Service unhealthy")
	wantResult(t, runProbe(t, wire.CheckType{OSService: "slow"}, shortTimeout), "critical", "Timed out")
	t.Setenv("PATH", t.TempDir())
	wantResult(t, runProbe(t, wire.CheckType{OSService: "good"}, longTimeout), "critical", "not known")
}

func TestEveryTypeHasAProbe(t *testing.T) {
	for _, name := range wire.CheckTypes() {
		if name != "ttl" && name != "alias" && probes[name] == nil { // these two have runners without a probe
			t.Errorf("a check of type %q has no probe: add one to probes in probe.go", name)
		}
	}
}

func TestNoProbe(t *testing.T) {
	wantResult(t, runProbe(t, wire.CheckType{}, longTimeout), "critical", "Check type is not valid")
}

func TestProbeOfAmbiguousCheck(t *testing.T) {
	for fields, want := range map[string]string{
		`"GRPC": "a"`:                     "grpc",
		`"GRPC": "a", "HTTP": "b"`:        "http",
		`"GRPC": "a", "TCP": "b"`:         "tcp",
		`"GRPC": "a", "OSService": "b"`:   "grpc",
		`"Args": ["a"], "OSService": "b"`: "os_service",
		`"Args": ["a"], "ScriptArgs": []`: "script",
	} {
		var run wire.CheckType
		err := json.Unmarshal([]byte(`{"Interval": "1s", `+fields+`}`), &run)
		if got := probeType(&run); err != nil || got != want {
			t.Errorf("%s: probe %q, error %v; want %q", fields, got, err, want)
		}
	}
}
