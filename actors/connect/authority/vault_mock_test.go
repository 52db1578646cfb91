package authority

import (
	"cmp"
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

	mu         sync.Mutex
	engines    map[string]*mockEngine
	tokens     map[string]bool
	refuse     func(path string, in *mockRequest) (status int) // optional; 0 serves the request
	lose       string                                          // optional: requests to this path take effect, but time out at a proxy
	enterprise bool
	logins     int
	renewed    int
	made       int // keys and issuers
}

type mockEngine struct {
	keys    map[string]*ecdsa.PrivateKey
	issuers map[string]mockIssuer
	usual   string        // the default issuer
	role    time.Duration // its max_ttl; 0 if it does not exist
	maxTTL  time.Duration
	ttl     time.Duration       // default_lease_ttl
	revoked string              // an issuer that does not sign
	crl     []*x509.Certificate // revoked certificates, which other engines still sign with
	chain   string              // optional: the response for ca_chain
	strict  bool                // leaf_not_after_behavior is always_enforce_err
}

// mockDefaultTTL is Vault's default and maximum lifetime in a mount that was not tuned.
const mockDefaultTTL = 768 * time.Hour

func newMockEngine(maxTTL time.Duration) *mockEngine {
	return &mockEngine{keys: map[string]*ecdsa.PrivateKey{}, issuers: map[string]mockIssuer{}, maxTTL: maxTTL, ttl: mockDefaultTTL}
}

type mockIssuer struct {
	cert *x509.Certificate
	key  string
}

// mockRequest has the parameters of all paths.
type mockRequest struct {
	CSR, Certificate, TTL, Default string
	RoleTTL                        string    `json:"max_ttl"`
	MaxTTL                         string    `json:"max_lease_ttl"`
	NotAfter                       time.Time `json:"not_after"`
	Config                         *mockRequest
	CommonName                     string `json:"common_name"`
	URI                            string `json:"uri_sans"`
	SecretID                       string `json:"secret_id"`
}

type object = map[string]any

func newMockVault(t *testing.T) *mockVault {
	v := &mockVault{T: t, engines: map[string]*mockEngine{}, tokens: map[string]bool{"given": true}}
	server := httptest.NewServer(v)
	t.Cleanup(server.Close)
	v.url = server.URL
	return v
}

// reject makes the mock respond with a status to the paths that contain a string. Status 0 serves all paths again.
func (v *mockVault) reject(part string, status int) {
	v.with(func() {
		v.refuse = func(path string, _ *mockRequest) int {
			if strings.Contains(path, part) {
				return status
			}
			return 0
		}
	})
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
	case v.refuse != nil && v.refuse(path, &in) != 0:
		w.WriteHeader(v.refuse(path, &in))
	case path == "sys/health":
		out = object{"enterprise": v.enterprise}
	case !v.tokens[r.Header.Get("X-Vault-Token")]:
		w.WriteHeader(http.StatusForbidden)
		out = object{"errors": []string{"permission denied"}}
	case path == "auth/token/lookup-self":
		out = object{"data": object{"renewable": true, "ttl": 100, "creation_ttl": 3600}}
	case path == "auth/token/renew-self":
		v.renewed++
		out = object{"auth": object{"lease_duration": 3600}}
	case strings.HasPrefix(path, "sys/internal/ui/mounts/"):
		e = v.engines[strings.Split(path, "/")[4]]
		out = object{"data": object{"config": object{"default_lease_ttl": e.ttl.Seconds(), "max_lease_ttl": e.maxTTL.Seconds()}}}
	case strings.HasSuffix(path, "/tune") && v.engines[strings.Split(path, "/")[2]].ttl > max(mockDefaultTTL, got(time.ParseDuration(in.MaxTTL))):
		w.WriteHeader(http.StatusBadRequest)
	case strings.HasSuffix(path, "/tune"):
		v.engines[strings.Split(path, "/")[2]].maxTTL = got(time.ParseDuration(in.MaxTTL))
	case strings.HasPrefix(path, "sys/mounts/") && r.Method == http.MethodDelete:
		delete(v.engines, strings.TrimPrefix(path, "sys/mounts/"))
	case strings.HasPrefix(path, "sys/mounts/"):
		v.engines[strings.TrimPrefix(path, "sys/mounts/")] = newMockEngine(got(time.ParseDuration(in.Config.MaxTTL)))
	case e == nil:
		w.WriteHeader(http.StatusNotFound)
	case strings.HasPrefix(rest, "issuer/") && e.issuers[strings.Split(rest, "/")[1]].cert == nil:
		w.WriteHeader(http.StatusInternalServerError)
		out = object{"errors": []string{"unable to find PKI issuer for reference"}}
	case rest == "root/sign-intermediate" && e.strict && in.TTL != "" && got(time.ParseDuration(in.TTL)) > time.Until(e.issuers[e.usual].cert.NotAfter):
		w.WriteHeader(http.StatusBadRequest)
		out = object{"errors": []string{"cannot satisfy request, as TTL would result in notAfter that is beyond the expiration of the CA certificate"}}
	case rest == "root/sign-self-issued" && strings.Count(in.Certificate, "BEGIN") != 1:
		w.WriteHeader(http.StatusBadRequest)
	case rest == "ca_chain" && e.chain != "":
		_, _ = io.WriteString(w, e.chain)
	case strings.HasPrefix(rest, "key/") && e.usesKey(strings.TrimPrefix(rest, "key/")):
		w.WriteHeader(http.StatusBadRequest)
	case path == v.lose:
		v.answer(e, r.Method, rest, &in)
		w.WriteHeader(http.StatusGatewayTimeout)
	case strings.HasSuffix(rest, "sign/leaf-cert"):
		out = object{"data": e.signLeaf(w, rest, &in)}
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
	id = strings.TrimSuffix(id, "/json")
	ttl, _ := time.ParseDuration(in.TTL)
	ttl = min(cmp.Or(ttl, e.ttl), e.maxTTL)
	uri, _ := url.Parse(in.URI)
	named := &x509.Certificate{Subject: pkix.Name{CommonName: in.CommonName}, URIs: []*url.URL{uri}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	switch {
	case path == "root/generate/internal":
		key := v.newKey(e)
		named.NotBefore, named.NotAfter = time.Now().Add(-time.Minute), time.Now().Add(ttl)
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
		if !in.NotAfter.IsZero() {
			ttl = time.Until(in.NotAfter)
		}
		return e.sign(e.issuers[e.usual], named, got(x509.ParseCertificateRequest(derOf(in.CSR))).PublicKey, ttl)
	case path == "root/sign-self-issued":
		root := got(x509.ParseCertificate(derOf(in.Certificate)))
		root.SignatureAlgorithm = 0
		return e.sign(e.issuers[e.usual], root, root.PublicKey, time.Until(root.NotAfter))
	case path == "roles/leaf-cert":
		e.role = got(time.ParseDuration(in.RoleTTL))
	case path == "issuers":
		list := object{}
		for id, issuer := range e.issuers {
			list[id] = object{"key_id": issuer.key, "serial_number": strings.ReplaceAll(fmt.Sprintf("% x", issuer.cert.SerialNumber.Bytes()), " ", ":")}
		}
		return object{"key_info": list}
	case path == "config/issuers" && method != http.MethodGet:
		e.usual = in.Default
	case path == "config/issuers":
		return object{"default": e.usual}
	case kind == "cert":
		for _, cert := range e.crl {
			if id == strings.ReplaceAll(fmt.Sprintf("% x", cert.SerialNumber.Bytes()), " ", ":") {
				return object{"certificate": pemOf("CERTIFICATE", cert.Raw), "revocation_time": 1}
			}
		}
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

func (e *mockEngine) usesKey(id string) bool {
	for _, issuer := range e.issuers {
		if issuer.key == id {
			return true
		}
	}
	return false
}

func (e *mockEngine) signLeaf(w http.ResponseWriter, path string, in *mockRequest) object {
	by, ttl := e.issuers[e.usual], min(got(time.ParseDuration(in.TTL)), e.role)
	if strings.HasPrefix(path, "issuer/") {
		by = e.issuers[strings.Split(path, "/")[1]]
	}
	if by.cert != nil && by == e.issuers[e.revoked] {
		w.WriteHeader(http.StatusInternalServerError)
		return nil
	}
	if e.role == 0 || by.cert == nil || ttl > time.Until(by.cert.NotAfter) {
		w.WriteHeader(http.StatusBadRequest)
		return nil
	}
	csr := got(x509.ParseCertificateRequest(derOf(in.CSR)))
	return e.sign(by, &x509.Certificate{URIs: csr.URIs, DNSNames: csr.DNSNames}, csr.PublicKey, ttl)
}

func (e *mockEngine) sign(by mockIssuer, template *x509.Certificate, public any, ttl time.Duration) object {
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
