package authority

import (
	"crypto/rand"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// check makes the leader check its CA several times, and returns the last error.
func (d *datacenter) check(times int) string {
	d.Helper()
	var status wire.CAStatus
	for range times {
		status = wire.CAStatus{}
		d.must(dispatch.Do(d.Context(), d.access(), dispatch.ConnectCAStatus, &wire.DCSpecificRequest{Datacenter: d.name}, &status))
	}
	return status.Error
}

// revoke stops a path's default issuer from signing.
func (v *mockVault) revoke(path string) {
	v.with(func() { v.engines[path].revoked = v.engines[path].usual })
}

// addRoot generates a root as Vault's operators would, and makes it the default. It returns the previous default.
func (v *mockVault) addRoot(path, ttl string) (previous string) {
	v.with(func() {
		if v.engines[path] == nil {
			v.engines[path] = newMockEngine(connectca.RootTTL)
		}
		previous = v.engines[path].usual
		v.answer(v.engines[path], http.MethodPut, "root/generate/internal", &mockRequest{CommonName: "Example Root", TTL: ttl})
	})
	return previous
}

func (v *mockVault) expectIssuers(path string, want int) {
	v.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	if e := v.engines[path]; len(e.issuers) != want || len(e.keys) != want {
		v.Errorf("%s has %d issuers and %d keys, want %d of each", path, len(e.issuers), len(e.keys), want)
	}
}

func TestFailingSignerIsReplaced(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
	dc1 := w.startWithVault(v, "dc1", nil)
	dc2 := w.start("dc2", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "dc1", "intermediate_pki_path": "two"})
	dc2.awaitRootOf(dc1)
	dc2.works()
	before := w.sidecars(nil, dc1, dc2)
	for path, d := range map[string]*datacenter{"one": dc1, "two": dc2} {
		for range 2 { // a replacement that has worked is replaced without a delay
			v.revoke(path)
			d.check(maxFailedChecks)
			d.works()
			v.expectIssuers(path, 1)
		}
		d.logged(2, "replacing it")
	}
	w.sidecars(before, dc1, dc2)

	v.revoke("one")
	v.addRoot("one", "9000h") // a different issuer is the default
	dc1.check(maxFailedChecks)
	dc1.works()
	v.expectIssuers("one", 2)
}

func TestVaultOutageKeepsTheSigner(t *testing.T) {
	for name, tt := range map[string]struct {
		paths  []string
		status int
	}{
		"sealed":               {[]string{""}, http.StatusServiceUnavailable},
		"no writes":            {[]string{"sign/", "roles/"}, http.StatusInternalServerError},
		"rate limit":           {[]string{"sign/"}, http.StatusTooManyRequests},
		"the root also failed": {[]string{"/sign"}, http.StatusInternalServerError},
	} {
		t.Run(name, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1")
			dc1 := w.startWithVault(v, "dc1", nil)
			signer := dc1.ca().Signer()
			v.with(func() {
				v.refuse = func(path string, _ *mockRequest) int {
					for _, part := range tt.paths {
						if strings.Contains(path, part) {
							return tt.status
						}
					}
					return 0
				}
			})
			dc1.check(10)
			v.reject("", 0)
			dc1.works()
			v.expectIssuers("one", 1)
			if !dc1.ca().Signer().Equal(signer) {
				t.Error("the signer was replaced")
			}
		})
	}
}

func TestUselessReplacementIsNotRepeated(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	v.with(func() {
		v.refuse = func(path string, _ *mockRequest) int {
			if strings.HasPrefix(path, "one/sign/") || strings.HasPrefix(path, "one/issuer/") { // so the leader cannot delete issuers
				return http.StatusForbidden
			}
			return 0
		}
	})
	if got := dc1.check(10); !strings.Contains(got, "one/sign/leaf-cert with 403") {
		t.Errorf("the status is %q, want the denied path", got)
	}
	v.expectIssuers("one", 2)
	w.must(dc1.change(nil))
	dc1.check(10)
	v.expectIssuers("one", 3)
}

func TestTimedOutImportsDoNotPileUp(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	v.with(func() { v.engines["one"], v.lose = newMockEngine(mockDefaultTTL), "one/intermediate/set-signed" })
	if got := dc1.check(5); !strings.Contains(got, "set-signed with 504") {
		t.Errorf("the status is %q, want the timeout", got)
	}
	v.with(func() { v.lose = "" })
	dc1.works()
	v.expectIssuers("one", 1)
}

func TestIntermediateMountWithLongDefault(t *testing.T) {
	v, w, e := newMockVault(t), newWorld(t, "dc1"), newMockEngine(connectca.RootTTL)
	v.engines["one"], e.ttl = e, connectca.RootTTL
	w.startWithVault(v, "dc1", nil)
	v.expectIssuers("one", 1)
}

func TestSuppliedRootIsNotAdvisedAway(t *testing.T) {
	for name, tt := range map[string]struct {
		settings object
		want     string
	}{
		"defaults":     {},
		"key size":     {settings: object{"private_key_type": "ec", "private_key_bits": 384}},
		"own lifetime": {object{"root_cert_ttl": "50000h"}, "the root lasts 43801h, not 50000h: Vault's operators supplied the root, so the setting does not apply; remove it"},
	} {
		t.Run(name, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1")
			v.addRoot("dc1", "43800h59m")
			if got := w.startWithVault(v, "dc1", tt.settings).loggedField("reason"); got != tt.want {
				t.Errorf("the leader reports %q, want %q", got, tt.want)
			}
		})
	}
}

func TestStrictRootShortensTheIntermediate(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	v.addRoot("dc1", "4800h")
	v.engines["dc1"].strict = true
	ca := w.startWithVault(v, "dc1", nil).ca()
	if got, want := ca.Signer().NotAfter, ca.Active().NotAfter; got.Sub(want).Abs() > time.Minute {
		t.Errorf("the intermediate expires at %s, want %s", got, want)
	}
}

func TestRootPathWithoutDefault(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	v.with(func() { v.engines["dc1"].usual = "" })
	if got := dc1.check(1); !strings.Contains(got, "dc1/config/issuers default=") {
		t.Errorf("the status is %q, want the remedy", got)
	}
	v.expectIssuers("dc1", 1)
	w.sidecars(nil, dc1)
}

func TestWithdrawnRootIsNoLongerTrusted(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	previous := v.addRoot("dc1", "9000h")
	dc1.check(2)
	if got := len(dc1.ca().Roots); got != 2 {
		t.Fatalf("%d roots are trusted after a change of the default, want 2", got)
	}
	v.with(func() { v.engines["dc1"].usual = previous })
	dc1.works()
	if got := len(dc1.ca().Roots); got != 1 {
		t.Errorf("%d roots are trusted after the default was restored, want 1", got)
	}
}

func TestFailingSignerEndsTheWaitForOtherDatacenters(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
	dc1 := w.startWithVault(v, "dc1", nil)
	w.start("dc2", "dc1", nil).awaitRootOf(dc1)
	w.must(w.sys.Root.StopFuture(w.all["dc2"].actor.PID()).Wait()) // it responds, but adopts no announced root
	v.addRoot("dc1", "9000h")
	dc1.check(3)
	dc1.logged(1, "when these datacenters trust it")
	dc1.logged(0, "once the proxies have received it")
	v.revoke("one")
	dc1.check(maxFailedChecks + 1)
	dc1.logged(1, "once the proxies have received it")
}

// revokeAtRoot puts a certificate on a root path's CRL.
func (v *mockVault) revokeAtRoot(path string, cert *x509.Certificate) {
	v.with(func() { v.engines[path].crl = append(v.engines[path].crl, cert) })
}

func TestSignerRevokedAtTheRootIsReplaced(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
	dc1 := w.startWithVault(v, "dc1", nil)
	dc2 := w.start("dc2", "dc1", object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": "dc1", "intermediate_pki_path": "two"})
	dc2.awaitRootOf(dc1)
	before := w.sidecars(nil, dc1, dc2)
	for d, other := range map[*datacenter]*datacenter{dc1: dc2, dc2: dc1} {
		revoked, valid := d.ca().Signer(), other.ca().Signer()
		v.revokeAtRoot("dc1", revoked)
		d.works()
		other.works()
		if d.ca().Signer().Equal(revoked) || !other.ca().Signer().Equal(valid) {
			t.Errorf("only the signer of %s must be replaced", d.name)
		}
	}
	w.sidecars(before, dc1, dc2)
}

func TestRevokedSignerStopsWithoutReplacement(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	v.reject("sign-intermediate", http.StatusForbidden)
	v.revokeAtRoot("dc1", dc1.ca().Signer())
	if got := dc1.check(1); !strings.Contains(got, "sign-intermediate with 403") {
		t.Errorf("the status is %q, want the denied path", got)
	}
	if _, err := dc1.sidecar(); err == nil || !strings.Contains(err.Error(), "was revoked") {
		t.Errorf("signing returned %v, want the revocation", err)
	}
	v.reject("", 0)
	dc1.works()
}

// TestUnknownRevocationKeepsTheSigner covers a root path that does not know the signer, is hidden, or is failing.
func TestUnknownRevocationKeepsTheSigner(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	signer := dc1.ca().Signer()
	for status, fails := range map[int]bool{http.StatusNotFound: false, http.StatusForbidden: false, http.StatusInternalServerError: true} {
		v.reject("dc1/cert/", status)
		if got := dc1.check(maxFailedChecks + 1); got != "" != fails || !dc1.ca().Signer().Equal(signer) {
			t.Errorf("with %d, the status is %q, or the signer was replaced", status, got)
		}
		w.sidecars(nil, dc1)
	}
}

func TestReissuedRootIsCrossSigned(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	dc1 := w.startWithVault(v, "dc1", nil)
	before := w.sidecars(nil, dc1)
	v.addRoot("new", "9000h")
	v.with(func() {
		e := v.engines["new"]
		first := e.issuers[e.usual]
		longer, key := *first.cert, e.keys[first.key]
		longer.SerialNumber, longer.NotAfter = nil, longer.NotAfter.Add(time.Hour)
		reissued := pemOf("CERTIFICATE", got(x509.CreateCertificate(rand.Reader, &longer, &longer, key.Public(), key)))
		e.usual, e.chain = v.newIssuer(e, reissued), reissued+"\n"+pemOf("CERTIFICATE", first.cert.Raw)
	})
	w.must(dc1.change(object{"RootPKIPath": "new"}))
	if got := strings.Count(dc1.ca().Active().RootCert, "BEGIN"); got != 2 {
		t.Errorf("the active root has %d certificates, want both", got)
	}
	w.sidecars(before, dc1)
}
