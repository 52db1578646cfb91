package discover

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// mocks holds the addresses of the servers that the tests have started.
var mocks sync.Map

// TestMain keeps the tests away from real providers, metadata services and the developer's credentials. It removes the default
// addresses and the environment, and lets the shared transports connect only to mocks.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		switch prefix, _, _ := strings.Cut(name, "_"); prefix {
		case "ARM", "AWS", "AZURE", "GCE", "GOOGLE", "IDENTITY", "IMDS", "MSI", "HOME", "APPDATA", "USERPROFILE":
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true") // AWS's SDK has its own transport
	services = serviceURLs{}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == "169.254.169.254:80" { // Azure's SDK has no setting for this address
			address = strings.TrimPrefix(services.metadata, "http://")
		}
		if _, ok := mocks.Load(address); !ok {
			panic("a test tried to connect to " + address + ", which is not a mock")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	server := httptest.NewTLSServer(nil)
	transport := server.Client().Transport.(*http.Transport).Clone() // trusts the certificate that all httptest servers share
	server.Close()
	transport.DialContext, metadataTransport.DialContext = dial, dial
	http.DefaultTransport = transport
	os.Exit(m.Run())
}

// allow lets a test connect to a server, and closes the server after the test.
func allow(t *testing.T, server *httptest.Server) *httptest.Server {
	mocks.Store(server.Listener.Addr().String(), true)
	t.Cleanup(server.Close)
	return server
}

// mockCloud serves the APIs over HTTPS and the metadata service over HTTP. Only its latest token is valid. All secrets contain "hush".
type mockCloud struct {
	api, metadata *http.ServeMux
	url           string
	logins        atomic.Int32
}

func newCloud(t *testing.T) *mockCloud {
	c := &mockCloud{api: http.NewServeMux(), metadata: http.NewServeMux()}
	c.url = allow(t, httptest.NewTLSServer(c.api)).URL
	services = serviceURLs{metadata: allow(t, httptest.NewServer(c.metadata)).URL, compute: c.url, resourceManager: c.url}
	t.Setenv("AZURE_AUTHORITY_HOST", c.url)
	c.api.HandleFunc("GET /t/v2.0/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusOK, `{"issuer":"%s/t/v2.0","authorization_endpoint":"%[1]s/t/unused","token_endpoint":"%[1]s/t/oauth2/v2.0/token"}`, c.url)
	})
	c.api.HandleFunc("GET /common/UserRealm/u", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusOK, `{"account_type":"Managed","domain_name":"d","cloud_instance_name":"c","cloud_audience_urn":"a"}`)
	})
	t.Cleanup(func() { services = serviceURLs{} })
	return c
}

func respond(w http.ResponseWriter, status int, format string, args ...any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprintf(w, format, args...)
}

// issue returns a token endpoint for the requests that valid accepts. Its error response repeats the credentials.
func (c *mockCloud) issue(valid func(*http.Request) bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ParseForm() != nil || !valid(r) {
			text := fmt.Sprint("bad credential ", r.PostForm, r.PostForm.Encode(), r.Header[azureIdentityHeader], "\r\nTrace ID: hush")
			respond(w, http.StatusUnauthorized, `{"error":"invalid_client","error_description":%q}`, text)
			return
		}
		expiry := "3599"
		if r.Header.Get("Metadata") != "" {
			expiry = `"3599"` // Azure's metadata service quotes numbers
		}
		respond(w, http.StatusOK, `{"access_token":"hush-%d","token_type":"Bearer","expires_in":%s}`, c.logins.Add(1), expiry)
	}
}

// protect adds an API route that needs the latest token.
func (c *mockCloud) protect(path string, handler http.HandlerFunc) {
	c.api.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != fmt.Sprintf("Bearer hush-%d", c.logins.Load()) {
			respond(w, http.StatusUnauthorized, `{"error":{"code":"ExpiredAuthenticationToken","message":"the token has expired"}}`)
			return
		}
		handler(w, r)
	})
}

// expect checks a lookup's addresses, or a part of its error, and that the error shows no secret.
func expect(t *testing.T, entry, addrs, failure string) {
	t.Helper()
	got, err := find(t, entry)
	text := fmt.Sprint(err)
	if strings.Join(got, " ") != addrs || !strings.Contains(text, cmp.Or(failure, "<nil>")) || strings.Contains(text, "hush") {
		t.Errorf("%s: got %v, %v; want [%s] and the error %q", entry, got, err, addrs, failure)
	}
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// testKey returns an RSA key and its PEM encoding.
var testKey = sync.OnceValues(func() (*rsa.PrivateKey, string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return key, string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
})
