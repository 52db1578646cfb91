package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"
)

// mockVault implements the Vault endpoints that the CA uses, and responds as Vault 1.21 does.
type mockVault struct {
	*testing.T
	url string

	mu      sync.Mutex
	engines map[string]*mockEngine
	tokens  map[string]bool
	noSign  bool // the policy lacks the path that signs leaf certificates
	logins  int
	renewed int
	made    int // keys and issuers
}

type mockEngine struct {
	keys        map[string]*ecdsa.PrivateKey
	issuers     map[string]mockIssuer
	usual       string // the default issuer
	role        bool
	description string
}

type mockIssuer struct {
	cert *x509.Certificate
	key  string
}

// mockRequest has the parameters of all paths.
type mockRequest struct {
	CSR, Certificate, TTL, Default, Description string
	CommonName                                  string `json:"common_name"`
	URI                                         string `json:"uri_sans"`
	SecretID                                    string `json:"secret_id"`
}

type object = map[string]any

func newMockVault(t *testing.T) *mockVault {
	v := &mockVault{T: t, engines: map[string]*mockEngine{}, tokens: map[string]bool{"given": true}}
	server := httptest.NewServer(v)
	t.Cleanup(server.Close)
	v.url = server.URL
	return v
}

// with runs f while the mock serves no request.
func (v *mockVault) with(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f()
}

func (v *mockVault) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var in mockRequest
	_ = json.NewDecoder(r.Body).Decode(&in) // some requests have no body
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	mount, rest, _ := strings.Cut(path, "/")
	var out any
	switch e := v.engines[mount]; {
	case path == "auth/approle/login" && in.SecretID == "secret":
		v.logins++
		v.tokens[fmt.Sprint("login-", v.logins)] = true
		out = object{"auth": object{"client_token": fmt.Sprint("login-", v.logins), "lease_duration": 3600}}
	case !v.tokens[r.Header.Get("X-Vault-Token")], v.noSign && strings.HasPrefix(rest, "sign/"):
		w.WriteHeader(http.StatusForbidden)
		out = object{"errors": []string{"permission denied"}}
	case path == "auth/token/lookup-self":
		out = object{"data": object{"renewable": true, "ttl": 100, "creation_ttl": 3600}}
	case path == "auth/token/renew-self":
		v.renewed++
		out = object{"auth": object{"lease_duration": 3600}}
	case strings.HasSuffix(path, "/tune"):
		out = object{"data": object{"description": v.engines[strings.Split(path, "/")[2]].description}}
	case strings.HasPrefix(path, "sys/mounts/") && r.Method == http.MethodDelete:
		delete(v.engines, strings.TrimPrefix(path, "sys/mounts/"))
	case strings.HasPrefix(path, "sys/mounts/"):
		v.engines[strings.TrimPrefix(path, "sys/mounts/")] = &mockEngine{keys: map[string]*ecdsa.PrivateKey{}, issuers: map[string]mockIssuer{}, description: in.Description}
	case e == nil:
		w.WriteHeader(http.StatusNotFound)
	case rest == "ca/pem" || rest == "ca_chain":
		if e.usual != "" {
			_, _ = io.WriteString(w, pemOf("CERTIFICATE", e.issuers[e.usual].cert.Raw))
		}
	default:
		out = object{"data": v.answer(e, r.Method, rest, &in)}
	}
	if out != nil {
		_ = json.NewEncoder(w).Encode(out)
	}
}

func (v *mockVault) answer(e *mockEngine, method, path string, in *mockRequest) object {
	kind, id, _ := strings.Cut(path, "/")
	ttl, _ := time.ParseDuration(in.TTL)
	uri, _ := url.Parse(in.URI)
	named := &x509.Certificate{Subject: pkix.Name{CommonName: in.CommonName}, URIs: []*url.URL{uri}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	switch {
	case path == "root/generate/internal":
		key := v.newKey(e)
		named.NotBefore, named.NotAfter = time.Now().Add(-time.Minute), time.Now().AddDate(10, 0, 0)
		root := pemOf("CERTIFICATE", got(x509.CreateCertificate(rand.Reader, named, named, e.keys[key].Public(), e.keys[key])))
		e.usual = v.newIssuer(e, root)
		return object{"certificate": root}
	case path == "intermediate/generate/internal":
		key := v.newKey(e)
		csr := got(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: named.Subject, URIs: named.URIs}, e.keys[key]))
		return object{"csr": pemOf("CERTIFICATE REQUEST", csr), "key_id": key}
	case path == "intermediate/set-signed":
		issuer := v.newIssuer(e, in.Certificate)
		return object{"mapping": object{issuer: e.issuers[issuer].key}}
	case path == "root/sign-intermediate":
		named.MaxPathLenZero = true
		return e.sign(named, got(x509.ParseCertificateRequest(derOf(in.CSR))).PublicKey, ttl)
	case path == "root/sign-self-issued":
		root := got(x509.ParseCertificate(derOf(in.Certificate)))
		root.SignatureAlgorithm = 0
		return e.sign(root, root.PublicKey, time.Until(root.NotAfter))
	case path == "roles/leaf-cert":
		e.role = true
	case path == "sign/leaf-cert" && e.role:
		csr := got(x509.ParseCertificateRequest(derOf(in.CSR)))
		return e.sign(&x509.Certificate{URIs: csr.URIs, DNSNames: csr.DNSNames}, csr.PublicKey, ttl)
	case path == "config/issuers" && method != http.MethodGet:
		e.usual = in.Default
	case path == "config/issuers":
		return object{"default": e.usual}
	case kind == "issuer" && method == http.MethodGet:
		return object{"key_id": e.issuers[id].key, "certificate": pemOf("CERTIFICATE", e.issuers[id].cert.Raw)}
	case method == http.MethodDelete:
		delete(e.issuers, id)
		delete(e.keys, id)
	default:
		v.Errorf("Vault has no %s %s", method, path)
	}
	return nil
}

func (v *mockVault) newKey(e *mockEngine) string {
	v.made++
	e.keys[fmt.Sprint(v.made)] = got(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return fmt.Sprint(v.made)
}

func (v *mockVault) newIssuer(e *mockEngine, certPEM string) string {
	v.made++
	cert := got(x509.ParseCertificate(derOf(certPEM)))
	for id, key := range e.keys {
		if key.PublicKey.Equal(cert.PublicKey) {
			e.issuers[fmt.Sprint(v.made)] = mockIssuer{cert, id}
		}
	}
	return fmt.Sprint(v.made)
}

func (e *mockEngine) sign(template *x509.Certificate, public any, ttl time.Duration) object {
	by := e.issuers[e.usual]
	template.NotBefore, template.NotAfter = time.Now().Add(-30*time.Second), time.Now().Add(ttl)
	der := got(x509.CreateCertificate(rand.Reader, template, by.cert, public, e.keys[by.key]))
	return object{"certificate": pemOf("CERTIFICATE", der), "issuing_ca": pemOf("CERTIFICATE", by.cert.Raw)}
}

// got ends the request to the mock after an error.
func got[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func pemOf(kind string, der []byte) string {
	return strings.TrimSpace(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
}

func derOf(text string) []byte {
	block, _ := pem.Decode([]byte(text))
	return block.Bytes
}
