package connectca

import (
	"crypto/x509"
	"encoding/pem"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// inForce returns the state of the authority in a new datacenter.
func inForce(t *testing.T) *State {
	t.Helper()
	root, secret := made(t)
	return &State{Roots: []*wire.CARoot{root}, Secret: secret, Config: &wire.CAConfiguration{
		ClusterID: cluster, Provider: Provider, Config: map[string]any{"LeafCertTTL": "72h"}, RaftIndex: wire.RaftIndex{ModifyIndex: 7},
	}}
}

func with(config map[string]any) *wire.CAConfiguration {
	return &wire.CAConfiguration{Provider: Provider, Config: config}
}

func TestConfigureRefuses(t *testing.T) {
	was := inForce(t)
	root, other, err := New(&wire.CAConfiguration{ClusterID: "other"}, noon)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		want *wire.CAConfiguration
		why  string
	}{
		{"another_provider", &wire.CAConfiguration{Provider: "aws-pca"}, `unknown CA provider "aws-pca"`},
		{"no_duration", with(map[string]any{"LeafCertTTL": "x"}), "LeafCertTTL: time: invalid duration"},
		{"odd_duration", with(map[string]any{"RootCertTTL": true}), "RootCertTTL is a bool, want a duration"},
		{"short_leaf", with(map[string]any{"LeafCertTTL": "1m"}), "leaf cert TTL must be greater or equal than 1h0m0s"},
		{"long_leaf", with(map[string]any{"LeafCertTTL": "9000h"}), "leaf cert TTL must be less than"},
		{"short_intermediate", with(map[string]any{"IntermediateCertTTL": "200h"}), "Intermediate Cert TTL must be greater"},
		{"short_root", with(map[string]any{"RootCertTTL": "8760h"}), "root cert TTL is set and is not greater"},
		{"certificate_without_a_key", with(map[string]any{"RootCert": root.RootCert}), "must provide a private key when providing a root cert"},
		{"no_pem", with(map[string]any{"PrivateKey": "x"}), "PrivateKey: no PEM private key found"},
		{"no_key", with(map[string]any{"PrivateKey": root.RootCert}), "PrivateKey: no PEM private key found"},
		{"a_password", with(map[string]any{"PrivateKey": encode("ENCRYPTED PRIVATE KEY", []byte("x"))}), "openssl pkey"},
		{"another_algorithm", with(map[string]any{"PrivateKey": ed25519Key(t)}), "must be an EC or RSA key"},
		{"an_unknown_type", with(map[string]any{"PrivateKeyType": "dsa"}), "private key type must be either 'ec' or 'rsa'"},
		{"too_few_bits", with(map[string]any{"PrivateKeyType": "rsa", "PrivateKeyBits": 1024}), "RSA key length must be 2048 or 4096 bits"},
		{"bits_of_another_type", with(map[string]any{"private_key_type": "rsa"}), "set PrivateKeyBits as well"},
		{"no_certificate", with(map[string]any{"PrivateKey": other.PrivateKey.Reveal(), "RootCert": "x"}), "RootCert: cannot parse the CA certificate"},
		{"another_key", with(map[string]any{"PrivateKey": was.Secret.PrivateKey.Reveal(), "RootCert": root.RootCert}), "PrivateKey does not match RootCert"},
		{"another_cluster", with(map[string]any{"PrivateKey": other.PrivateKey.Reveal(), "RootCert": root.RootCert}), "RootCert must be for spiffe://" + domain},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := Configure(was, tt.want, noon); err == nil || !strings.Contains(err.Error(), tt.why) {
				t.Errorf("%v, want %s", err, tt.why)
			}
		})
	}
	if _, err := Configure(&State{}, with(nil), noon); err == nil {
		t.Error("an authority without a root can be configured")
	}
}

// TestConfigureKeepsTheRoot checks that other settings do not change the root.
func TestConfigureKeepsTheRoot(t *testing.T) {
	was := inForce(t)
	is, err := Configure(was, with(map[string]any{
		"PrivateKey": was.Secret.PrivateKey.Reveal(), "IntermediateCertTTL": float64(300 * 24 * time.Hour), "test_state": map[string]any{"foo": "bar"},
	}), noon)
	if err != nil || is.Secret != was.Secret || is.Active() != was.Active() {
		t.Fatalf("%+v, %v", is, err)
	}
	c := is.Config
	if c.Config["PrivateKey"] != nil || c.Config["IntermediateCertTTL"] != "7200h0m0s" || c.State["foo"] != "bar" || c.ClusterID != cluster || c.ModifyIndex != 7 {
		t.Errorf("configuration %+v", c)
	}
}

// TestRotation changes the root. Proxies that have only the new root and proxies that
// have only the old one must both accept a new leaf certificate. In the end, the old
// root is removed.
func TestRotation(t *testing.T) {
	was := inForce(t)
	_, fresh, err := New(settings(nil), noon)
	if err != nil {
		t.Fatal(err)
	}
	for name, config := range map[string]map[string]any{
		"key":                 {"PrivateKey": fresh.PrivateKey.Reveal()},
		"key_and_certificate": {"PrivateKey": fresh.PrivateKey.Reveal(), "RootCert": strings.TrimSpace(fresh.RootCert)},
	} {
		t.Run(name, func(t *testing.T) {
			is, err := Configure(was, with(config), noon)
			if err != nil {
				t.Fatal(err)
			}
			old, active := is.Roots[0], is.Active()
			if len(is.Roots) != 2 || old.Active || old.ID == active.ID || !old.RotatedOutAt.Equal(noon) || !was.Roots[0].Active ||
				is.Secret.ID == was.Secret.ID || is.Secret.ID != stateID(is.Config) || is.Secret.RootCert != active.RootCert || is.Config.Config["RootCert"] != active.RootCert {
				t.Errorf("roots %+v %+v", old, active)
			}
			_, csr, err := Request(domain, "dc1", "web")
			if err != nil {
				t.Fatal(err)
			}
			leaf, err := Sign(csr, is.Secret, domain, "dc1", noon, LeafTTL)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range is.Roots {
				if err := trusted(leaf.CertPEM, active.IntermediateCerts, r, noon); err != nil {
					t.Errorf("with the root that has active=%t: %v", r.Active, err)
				}
			}
			again, err := Configure(is, with(map[string]any{"RootCert": active.RootCert, "LeafCertTTL": "1h"}), noon)
			if err != nil || again.Secret != is.Secret || len(again.Roots) != 2 {
				t.Errorf("the same root again: %+v, %v", again, err)
			}
			back, err := Configure(is, with(map[string]any{"PrivateKey": was.Secret.PrivateKey.Reveal(), "RootCert": was.Secret.RootCert}), noon.Add(2*LeafTTL))
			if err != nil || len(back.Roots) != 2 || back.Active().ID != old.ID {
				t.Errorf("back to the old one: %+v, %v", back, err)
			}
		})
	}
}

// trusted verifies a leaf certificate like a proxy that has only the given root.
func trusted(leafPEM string, intermediates []string, root *wire.CARoot, now time.Time) error {
	block, _ := pem.Decode([]byte(leafPEM))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(root.RootCert))
	for _, i := range intermediates {
		between.AppendCertsFromPEM([]byte(i))
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	return err
}

func TestSettingsReadBackAsWritten(t *testing.T) {
	ca := inForce(t)
	for _, written := range []map[string]any{{"leaf_cert_ttl": "48h", "RootCertTTL": "87600h"}, {"LeafCertTTL": "48h"}} {
		var err error
		if ca, err = Configure(ca, with(written), time.Now()); err != nil {
			t.Fatal(err)
		}
		if got := Redacted(ca.Config).Config; !maps.Equal(got, written) || LeafTTLOf(ca.Config) != 48*time.Hour {
			t.Errorf("wrote %v, read %v, and leaf certificates last %s", written, got, LeafTTLOf(ca.Config))
		}
	}
	stored, err := Normalize(ca.Config, with(map[string]any{"private_key": "secret", "token": "secret", "skip_validate": true}))
	if err != nil {
		t.Fatal(err)
	}
	if got := Redacted(stored).Config; !maps.Equal(got, map[string]any{"skip_validate": true}) {
		t.Errorf("with secrets in another spelling: read %v", got)
	}
}
