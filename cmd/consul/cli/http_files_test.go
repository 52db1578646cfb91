package cli

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
)

func TestFilesSavedByPowerShell(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	save := func(text string) string {
		path, data := filepath.Join(t.TempDir(), "file"), []byte{0xff, 0xfe}
		for _, c := range []byte(strings.ReplaceAll(text, "\n", "\r\n")) {
			data = append(data, c, 0)
		}
		check(os.WriteFile(path, data, 0o600))
		return path
	}
	resave := func(path string) string {
		text, err := os.ReadFile(path)
		check(err)
		return save(string(text))
	}
	ca := catest.New(t, "agent")
	files := ca.Server()
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	check(err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%q", r.Header.Get("X-Consul-Token"))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()

	t.Setenv(api.HTTPTokenEnvName, "variable")
	t.Setenv(api.HTTPTokenFileEnvName, save("default-file\n"))
	for want, flags := range map[string]HTTPFlags{"default-file": {}, "flag": {Token: "flag"}, "variable": {TokenFile: save("variable\n")}} {
		flags.Addr, flags.CAFile, flags.ClientCert, flags.ClientKey = server.URL, resave(ca.File), resave(files.Cert), resave(files.Key)
		if want == "flag" {
			flags.CAFile, flags.CAPath = "", filepath.Dir(flags.CAFile)
		}
		agent, err := NewClient(flags.Config())
		check(err)
		if got, err := agent.Status().Leader(); got != want {
			t.Errorf("sent the token %q, want %q: %v", got, want, err)
		}
	}
	if _, err := NewClient((&HTTPFlags{CAFile: save("")}).Config()); err == nil {
		t.Error("an empty CA file selects the system's CAs")
	}
}

func TestCompressionOnlyAcrossMachines(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1:8500": false, "https://localhost:8501/prefix": false, "[::1]:8500": false, "unix:///run/consul.sock": false,
		"192.0.2.1:8500": true, "https://consul.example": true,
	} {
		cfg := api.DefaultConfig()
		cfg.Address = address
		if _, err := NewAPIClient(cfg); err != nil {
			t.Fatal(err)
		}
		if got := !cfg.HttpClient.Transport.(*http.Transport).DisableCompression; got != want {
			t.Errorf("%s: compression is %t, want %t", address, got, want)
		}
	}
}
