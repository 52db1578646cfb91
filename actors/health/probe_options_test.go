package health

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestHTTPResponseRules(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.URL.Path[1:])
		padding, _ := strconv.Atoi(r.URL.RawQuery)
		w.Header().Set("Location", "/500")
		w.WriteHeader(code)
		fmt.Fprint(w, strings.Repeat(".", padding), "ready")
	}))
	defer server.Close()
	for _, tt := range []struct {
		run            wire.CheckType
		status, output string
	}{
		{wire.CheckType{HTTP: "/401", PassingStatuses: []int{401}}, "passing", "401"},
		{wire.CheckType{HTTP: "/200", PassingStatuses: []int{401}}, "critical", "200"},
		{wire.CheckType{HTTP: "/429", PassingStatuses: []int{401}}, "warning", "429"},
		{wire.CheckType{HTTP: "/429", PassingStatuses: []int{429}}, "passing", "429"},
		{wire.CheckType{HTTP: "/302", PassingStatuses: []int{302}}, "passing", "302"},
		{wire.CheckType{HTTP: "/202", WarningStatuses: []int{202}}, "warning", "202"},
		{wire.CheckType{HTTP: "/429", WarningStatuses: []int{202}}, "critical", "429"},
		{wire.CheckType{HTTP: "/200", BodyContains: "ready", OutputMaxSize: 2}, "passing", "Output: re"},
		{wire.CheckType{HTTP: "/200", BodyContains: "Ready"}, "critical", "not in the first 5 bytes"},
		{wire.CheckType{HTTP: "/500", BodyContains: "ready"}, "critical", "500"},
		{wire.CheckType{HTTP: "/429", BodyContains: "other"}, "warning", "429"},
		{wire.CheckType{HTTP: fmt.Sprint("/200?", wire.MaxCheckBody-5), BodyContains: "ready"}, "passing", "200"},
		{wire.CheckType{HTTP: fmt.Sprint("/200?", wire.MaxCheckBody-4), BodyContains: "ready"}, "critical", "262144 bytes"},
	} {
		tt.run.HTTP = server.URL + tt.run.HTTP
		got := runProbe(t, tt.run, longTimeout)
		wantResult(t, got, tt.status, tt.output)
		if len(got.output) > DefaultOutputMaxSize+200 {
			t.Errorf("%s: the output has %d bytes", tt.run.HTTP, len(got.output))
		}
	}
}

// writeClientCertificate writes a self-signed certificate and its key to one file.
func writeClientCertificate(t *testing.T, path, name string) {
	t.Helper()
	public, key, genErr := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, key)
	der, keyErr := x509.MarshalPKCS8PrivateKey(key)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})...)
	if err := errors.Join(genErr, certErr, keyErr, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestCheckTLSFiles(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/away" {
			http.Redirect(w, r, other.URL, http.StatusFound)
		}
		fmt.Fprint(w, "hello ", r.TLS.PeerCertificates[0].Subject.CommonName)
	}))
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "agent.pem")
	in := func(name string) string { return filepath.Join(dir, name) }
	writeClientCertificate(t, outside, "agent")
	if err := errors.Join(
		os.WriteFile(in("ca"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
		os.WriteFile(in("empty"), nil, 0o600), os.Symlink("client", in("near")), os.Symlink(outside, in("far")),
	); err != nil {
		t.Fatal(err)
	}
	check := func(path, ca, client string) probe {
		return newProbe(&Config{OutputMaxSize: DefaultOutputMaxSize, TLSDir: dir},
			&wire.CheckType{HTTP: server.URL + path, Interval: time.Second, TLSCAFile: ca, TLSCertFile: client, TLSKeyFile: client})
	}
	rotating := check("/", in("ca"), in("near"))
	wantResult(t, rotating(t.Context()), "critical", "cannot load the check's client certificate")
	for _, name := range []string{"first", "second"} {
		writeClientCertificate(t, in("client"), name)
		wantResult(t, rotating(t.Context()), "passing", "hello "+name)
	}
	wantResult(t, check("/", in("ca"), outside)(t.Context()), "passing", "hello agent") // only a configuration file can name it
	for want, failing := range map[string]probe{
		"path escapes":              check("/", in("ca"), in("far")),
		"unknown authority":         check("/", in("client"), in("client")),
		"no PEM certificate":        check("/", in("empty"), in("client")),
		"not a regular file":        check("/", filepath.Dir(outside), in("client")),
		"does not follow redirects": check("/away", in("ca"), in("client")),
	} {
		wantResult(t, failing(t.Context()), "critical", want)
	}
}

func TestHTTPCheckReadsWholeResponse(t *testing.T) {
	page := make([]byte, 12<<20) // more than the socket buffers hold
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.URL.Path[1:])
		w.Header().Set("Location", "/200")
		w.WriteHeader(code)
		_, err := w.Write(page)
		if err != nil {
			t.Errorf("%s: %v", r.URL, err)
		}
		for r.URL.RawQuery == "endless" && err == nil {
			_, err = w.Write(page)
		}
	}))
	defer server.Close()
	for path, status := range map[string]string{"/200": "passing", "/302": "passing", "/500": "critical", "/200?endless": "passing"} {
		wantResult(t, runProbe(t, wire.CheckType{HTTP: server.URL + path}, longTimeout), status, "Output")
	}
}
