package enroll_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// caFiles rotates the CA six times. It returns the last credentials, and the path of each generation's ca.pem.
func caFiles(t *testing.T) (c *enroll.Credentials, files []string) {
	for i := range 7 {
		if i == 0 {
			c = found(nil)
		} else {
			c = rotated(c, 1, 0)
		}
		dir := t.TempDir()
		must(0, c.Save(dir))
		files = append(files, filepath.Join(dir, enroll.CAFile))
	}
	return c, files
}

func TestCAFilesHoldOnlyTheCurrentCA(t *testing.T) {
	c, files := caFiles(t)
	for _, path := range []string{files[6], filepath.Join(filepath.Dir(files[6]), "public", "ca.pem")} {
		if got := string(must(os.ReadFile(path))); got != c.Roots[0] {
			t.Errorf("%s: got %s", path, got)
		}
	}
}

func TestCAFileIsWrittenOnlyWhenItChanges(t *testing.T) {
	c, dir := found(nil), t.TempDir()
	path := filepath.Join(dir, enroll.CAFile)
	must(0, c.Save(dir))
	first := must(os.Stat(path))
	must(0, c.Save(dir))
	if !os.SameFile(first, must(os.Stat(path))) {
		t.Error("an unchanged file was replaced")
	}
	c = rotated(c, 1, 0)
	must(0, c.Save(dir))
	if got := string(must(os.ReadFile(path))); got != c.Roots[0] {
		t.Errorf("after a rotation: got %s", got)
	}
}

func TestLastCertificateInTheChainGrantsNothing(t *testing.T) {
	chain := must(agentca.ParseAll([]byte(rotated(found(nil), 1, 0).Cert)))
	last := chain[len(chain)-1]
	if last.IsCA || slices.ContainsFunc(chain[:len(chain)-1], func(c *x509.Certificate) bool { return agentca.Pin(c) == agentca.Pin(last) }) {
		t.Error("it is a CA, or has a key that is in use")
	}
}

func TestNoCAStartsBefore1970(t *testing.T) {
	c := rotated(found(nil), 1, 0)
	for _, text := range append(c.Roots, c.Chain...) {
		if from := must(agentca.Parse(text)).NotBefore; from.Before(time.Unix(0, 0)) || from.Year() != 1970 {
			t.Errorf("a CA is valid from %v", from)
		}
	}
}

// Debian's wget uses GnuTLS, and its curl uses OpenSSL.
func TestOtherClientsAcceptTheCAFile(t *testing.T) {
	c, files := caFiles(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(c.Cert), []byte(c.Key)))}}
	server.StartTLS()
	defer server.Close()
	for _, args := range [][]string{{"wget", "--no-proxy", "-O-", "--ca-certificate"}, {"curl", "--noproxy", "*", "-sS", "--cacert"}} {
		t.Run(args[0], func(t *testing.T) {
			agenttest.RequireProgram(t, args[0])
			accepted := map[int]bool{0: false, 6: true}
			if args[0] == "curl" {
				accepted[2], accepted[5] = true, true
			}
			for generation, want := range accepted {
				out, err := exec.CommandContext(t.Context(), args[0], append(args[1:], files[generation], server.URL)...).CombinedOutput()
				if (err == nil) != want {
					t.Errorf("with the file from %d rotations ago: %v\n%s", 6-generation, err, out)
				}
			}
		})
	}
}
