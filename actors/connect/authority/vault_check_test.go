package authority

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/wire"
)

// startWithVault starts a primary datacenter that has its own root and the intermediate path "one".
func (w *world) startWithVault(v *mockVault, name string, more object) *datacenter {
	w.Helper()
	settings := object{"provider": "vault", "address": v.url, "token": "given", "root_pki_path": name, "intermediate_pki_path": "one"}
	maps.Copy(settings, more)
	d := w.start(name, name, settings)
	d.awaitRootOf(d)
	d.works()
	return d
}

// works makes the leader check its CA, and then requests a certificate.
func (d *datacenter) works() {
	d.Helper()
	var status wire.CAStatus
	d.must(dispatch.Do(d.Context(), d.access(), dispatch.ConnectCAStatus, &wire.DCSpecificRequest{Datacenter: d.name}, &status))
	if status.Error != "" {
		d.Fatal(status.Error)
	}
	d.sidecars(nil, d)
}

func (d *datacenter) change(settings object) error {
	config := connectca.Redacted(d.ca().Config)
	maps.Copy(config.Config, settings)
	return d.configure(config)
}

// loggedField joins the values that a field has in the log.
func (d *datacenter) loggedField(key string) string {
	var values []string
	for _, entry := range d.log.FilterFieldKey(key).All() {
		values = append(values, fmt.Sprint(entry.ContextMap()[key]))
	}
	return strings.Join(values, " ")
}

func TestClustersShareVaultPath(t *testing.T) {
	for name, forbidden := range map[string]string{"whole path": "nothing", "only the default issuer": "/sign/leaf-cert"} {
		t.Run(name, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
			v.refuse = func(path string, _ *mockRequest) int {
				if strings.Contains(path, "/issuer/") && strings.HasSuffix(path, forbidden) {
					return http.StatusForbidden
				}
				return 0
			}
			dc1, dc2 := w.startWithVault(v, "dc1", nil), w.startWithVault(v, "dc2", nil)
			signer := dc2.ca().Signer()
			w.sidecars(nil, dc1) // before dc1 has noticed the new default
			dc1.works()
			w.startWithVault(v, "dc1", nil)
			dc2.works()
			w.must(dc1.change(object{"RootPKIPath": "next"}))
			dc1.works()
			dc2.works()
			v.with(func() {
				if e := v.engines["one"]; len(e.keys) != 2 || len(e.issuers) != 2 || !dc2.ca().Signer().Equal(signer) {
					t.Errorf("the path has %d keys and %d issuers, want one for each cluster, and no renewal in dc2", len(e.keys), len(e.issuers))
				}
			})
		})
	}
}

func TestVaultSettingsApplyOrAreReported(t *testing.T) {
	for name, tt := range map[string]struct {
		mount         time.Duration // max_lease_ttl of an existing root path
		narrow        bool          // the policy does not allow tuning
		first, change object
		want          string
	}{
		"new mounts":          {},
		"own lifetimes":       {first: object{"root_cert_ttl": "100h", "intermediate_cert_ttl": "10h", "leaf_cert_ttl": "1h"}},
		"empty values":        {first: object{"ca_file": "", "tls_skip_verify": false, "namespace": "", "PrivateKey": nil}},
		"default mount":       {mount: mockDefaultTTL},
		"long managed mount":  {mount: connectca.RootTTL, narrow: true},
		"short managed mount": {mount: mockDefaultTTL, narrow: true, want: "RootCertTTL"},
		"root expires first":  {mount: 48 * time.Hour, narrow: true, want: "LeafCertTTL RootCertTTL"},
		"invalid lifetime":    {first: object{"leaf_cert_ttl": "3d"}, want: "LeafCertTTL"},
		"unused":              {first: object{"leaf_ttl": "1h", "csr_max_per_second": 5, "tls_server_name": "v"}, want: "CSRMaxPerSecond TLSServerName leaf_ttl"},
		"namespace":           {first: object{"namespace": "a"}, want: "Namespace, RootPKINamespace and IntermediatePKINamespace"},
		"new leaf lifetime":   {change: object{"LeafCertTTL": "100h"}},
		"new CA lifetimes":    {change: object{"RootCertTTL": "9000h", "IntermediateCertTTL": "900h"}, want: "RootCertTTL IntermediateCertTTL"},
		"and a new root":      {change: object{"RootCertTTL": "9000h", "IntermediateCertTTL": "900h", "RootPKIPath": "next"}},
		"new key size":        {change: object{"PrivateKeyBits": 384}, want: "PrivateKeyType and PrivateKeyBits"},
	} {
		t.Run(name, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1")
			if tt.mount > 0 {
				v.engines["dc1"] = newMockEngine(tt.mount)
			}
			if tt.narrow {
				v.reject("/tune", http.StatusForbidden)
			}
			dc1 := w.startWithVault(v, "dc1", tt.first)
			signer := dc1.ca().Signer()
			if tt.change != nil {
				w.must(dc1.change(tt.change))
			}
			dc1.works()
			if got := dc1.loggedField("setting") + dc1.loggedField("settings"); got != tt.want {
				t.Errorf("the leader reports %q, want %q: %s", got, tt.want, dc1.loggedField("reason"))
			}
			if want := tt.change["PrivateKeyBits"] == nil && tt.change["RootPKIPath"] == nil; dc1.ca().Signer().Equal(signer) != want {
				t.Errorf("the intermediate was kept: %t, want %t", !want, want)
			}
		})
	}
}

func TestEditedServerConfigIsReported(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	w.startWithVault(v, "dc1", nil)
	dc1 := w.startWithVault(v, "dc1", object{"token": "new", "leaf_cert_ttl": "72h0m"})
	if got := dc1.loggedField("settings"); got != "[Token]" {
		t.Errorf("the leader reports %q, want the token", got)
	}
}

func TestRejectedChangeLeavesVaultAsItWas(t *testing.T) {
	for _, forbidden := range []string{"sign-self-issued", "set-signed", "config/issuers"} {
		t.Run(forbidden, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1")
			dc1 := w.startWithVault(v, "dc1", nil)
			v.reject(forbidden, http.StatusForbidden)
			if err := dc1.change(object{"RootPKIPath": "next", "LeafCertTTL": "1h"}); err == nil {
				t.Fatal("the change was accepted")
			}
			dc1.works()
			v.with(func() {
				if e := v.engines["one"]; len(e.keys) != 1 || e.role != connectca.LeafTTL {
					t.Errorf("the path has %d keys, and its role allows %s", len(e.keys), e.role)
				}
			})
		})
	}
}

func TestNamespacesOfVaultEnterpriseAreAccepted(t *testing.T) {
	v := newMockVault(t)
	v.enterprise = true
	provider := got(openVault(&wire.CAConfiguration{Provider: "vault", Config: object{
		"Address": v.url, "Token": "given", "RootPKIPath": "pki", "IntermediatePKIPath": "pki", "RootPKINamespace": "a",
	}}))
	err := provider.CheckPaths(t.Context(), nil)
	if err != nil {
		t.Error(err)
	}
}

func TestStoredEqualPathsAreOnlyLogged(t *testing.T) {
	v, w := newMockVault(t), newWorld(t, "dc1")
	v.enterprise = true // stores the configuration, as earlier releases did with any edition
	settings := object{"root_pki_path": "one", "root_pki_namespace": "a"}
	w.startWithVault(v, "dc1", settings)
	v.with(func() { v.enterprise = false })
	dc1 := w.startWithVault(v, "dc1", settings)
	if got := dc1.loggedField("reason"); !strings.Contains(got, "must differ") {
		t.Errorf("the leader reports %q", got)
	}
	err := dc1.change(object{"RootPKIPath": "two", "IntermediatePKIPath": "two"})
	if !strings.Contains(fmt.Sprint(err), "must differ") {
		t.Errorf("a change to other equal paths: %v", err)
	}
}

func TestClustersCompeteForDefaultIssuer(t *testing.T) {
	for name, tt := range map[string]struct {
		root   string
		losses int // requests that the other cluster's issuer signs
		want   string
	}{
		"same root":             {"dc1", 1000, ""},
		"different root":        {"dc2", 6, ""},
		"different root always": {"dc2", 1000, "one/issuer/+/sign/leaf-cert"},
	} {
		t.Run(name, func(t *testing.T) {
			v, w := newMockVault(t), newWorld(t, "dc1", "dc2")
			dc1 := w.startWithVault(v, "dc1", nil)
			w.startWithVault(v, "dc2", object{"root_pki_path": tt.root})
			v.with(func() {
				other := v.engines["one"].usual
				v.refuse = func(path string, _ *mockRequest) int {
					if path == "one/sign/leaf-cert" && tt.losses > 0 {
						v.engines["one"].usual = other
						tt.losses--
					}
					if strings.Contains(path, "/issuer/") && strings.HasSuffix(path, "/sign/leaf-cert") {
						return http.StatusForbidden
					}
					return 0
				}
			})
			if tt.want == "" {
				w.sidecars(nil, dc1)
				return
			}
			m, ca := &caManager{Config: Config{Datacenter: "dc1"}}, dc1.ca()
			_, err := m.probe(t.Context(), ca, got(openVault(ca.Config)))
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want an error that names %s", err, tt.want)
			}
		})
	}
}

func TestRootMountIsNeverShortened(t *testing.T) {
	const long = 2 * connectca.RootTTL
	for name, tt := range map[string]struct {
		mountDefault, want time.Duration
		settings           object
		status             int // of reading the mount
	}{
		"long default":  {long, long, nil, 0},
		"short default": {mockDefaultTTL, connectca.RootTTL, nil, 0},
		"own lifetime":  {long, 9000 * time.Hour, object{"root_cert_ttl": "9000h"}, 0},
		"unreadable":    {mockDefaultTTL, connectca.RootTTL, nil, http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			v, w, e := newMockVault(t), newWorld(t, "dc1"), newMockEngine(long)
			v.engines["dc1"], e.ttl = e, tt.mountDefault
			v.reject("sys/internal", tt.status)
			root := w.startWithVault(v, "dc1", tt.settings).ca().Active()
			v.with(func() {
				if got := root.NotAfter.Sub(root.NotBefore).Round(time.Hour); got != tt.want || e.maxTTL != long {
					t.Errorf("the root lasts %s, want %s; the mount allows %s", got, tt.want, e.maxTTL)
				}
			})
		})
	}
}
