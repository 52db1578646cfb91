// Package apply_test runs `consul export`, `consul diff` and `consul apply` against servers. With -consul-binary, the servers are Consul's.
package apply_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/command/apply"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

const management = "0b0e6a5c-7f0d-4d0e-9c43-5d1f4a6b7c01"

// server is a datacenter with ACLs.
type server struct {
	*testing.T
	*api.Client
	addr, token string
}

func isConsul() bool { return *agenttest.ConsulBinary != "" }

func startServer(t *testing.T) server {
	t.Helper()
	t.Parallel()
	args := append(agenttest.ACLs(management, "agent"), "-hcl", "connect { enabled = true }")
	a := agenttest.StartServer(t, agenttest.Options{Binary: *agenttest.ConsulBinary, Token: management, Args: args})
	a.AwaitRegistered(1)
	return server{t, a.Manager(), a.HTTPAddr, management}
}

// run runs a command, and returns its output and its exit status.
func (s server) run(command string, args ...string) (output string, status int) {
	var out bytes.Buffer
	status = apply.Commands.Run(append([]string{command, "-http-addr", s.addr, "-token", s.token}, args...), &out, &out)
	return out.String(), status
}

// expect runs a command, and checks its exit status and that its output contains some strings.
func (s server) expect(status int, line string, contains ...string) string {
	s.Helper()
	args := strings.Fields(line)
	output, got := s.run(args[0], args[1:]...)
	if got != status {
		s.Fatalf("consul %s exits with %d, want %d:\n%s", line, got, status, output)
	}
	for _, want := range contains {
		if !strings.Contains(filepath.ToSlash(output), want) {
			s.Fatalf("consul %s does not print %q:\n%s", line, want, output)
		}
	}
	return output
}

// directory creates files, given as pairs of a path and its content.
func (s server) directory(files ...string) string {
	s.Helper()
	dir := s.TempDir()
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		agenttest.Check(s, os.MkdirAll(filepath.Dir(path), 0o700))
		agenttest.Check(s, os.WriteFile(path, []byte(files[i+1]), 0o600))
	}
	return dir
}

// through returns the server behind a proxy that calls around for each write that is not a rehearsal.
func (s server) through(around func(path string, forward func())) server {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.addr})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer
		_, _ = body.ReadFrom(r.Body)
		r.Body = readCloser{bytes.NewReader(body.Bytes())}
		if r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, "/authorize") || strings.Contains(r.URL.RawQuery+body.String(), "9223372036854775807") {
			proxy.ServeHTTP(w, r)
			return
		}
		response := httptest.NewRecorder()
		around(r.URL.Path, func() { proxy.ServeHTTP(response, r) })
		w.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(w)
	}))
	s.Cleanup(front.Close)
	s.addr = front.Listener.Addr().String()
	return s
}

type readCloser struct{ *bytes.Reader }

func (readCloser) Close() error { return nil }

func (s server) put(key, value string) {
	s.Helper()
	_, err := s.KV().Put(&api.KVPair{Key: key, Value: []byte(value)}, nil)
	agenttest.Check(s, err)
}

// keys returns all keys with their values, as "a=1 b=2".
func (s server) keys() string {
	s.Helper()
	pairs, _, err := s.KV().List("", nil)
	agenttest.Check(s, err)
	var all []string
	for _, p := range pairs {
		all = append(all, p.Key+"="+string(p.Value))
	}
	return strings.Join(all, " ")
}

func (s server) expectKeys(want string) {
	s.Helper()
	if got := s.keys(); got != want {
		s.Fatalf("the keys are %q, want %q", got, want)
	}
}

// as returns the server for a token with some rules.
func (s server) as(name, rules string) server {
	s.Helper()
	policy, _, err := s.ACL().PolicyCreate(&api.ACLPolicy{Name: name, Rules: rules}, nil)
	agenttest.Check(s, err)
	token, _, err := s.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
	agenttest.Check(s, err)
	s.token = token.SecretID
	return s
}

// save returns the path of a new snapshot.
func (s server) save() string {
	s.Helper()
	archive, _, err := s.Snapshot().Save(nil)
	agenttest.Check(s, err)
	defer archive.Close()
	var data bytes.Buffer
	_, err = data.ReadFrom(archive)
	agenttest.Check(s, err)
	return filepath.Join(s.directory("backup.snap", data.String()), "backup.snap")
}
