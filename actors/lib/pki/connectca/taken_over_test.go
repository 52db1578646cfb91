package connectca

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The tests in this file start from what a Consul server may have stored.

func ed25519Key(t *testing.T) string {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return pkcs8(t, key)
}

func pkcs8(t *testing.T, key crypto.Signer) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return encode("PRIVATE KEY", der)
}

// takenOver returns the state of a CA with another kind of key.
func takenOver(t *testing.T, kind keyKind) *State {
	t.Helper()
	config := settings(map[string]any{"PrivateKeyType": kind.name, "PrivateKeyBits": int64(kind.bits)})
	root, secret, err := New(config, noon)
	if err != nil {
		t.Fatal(err)
	}
	if root.PrivateKeyType != kind.name || root.PrivateKeyBits != kind.bits {
		t.Fatalf("the root has a key %s/%d, want %v", root.PrivateKeyType, root.PrivateKeyBits, kind)
	}
	return &State{Roots: []*wire.CARoot{root}, Secret: secret, Config: config}
}

// issues checks that a CA issues certificates that all of its roots can verify.
func issues(t *testing.T, ca *State) {
	t.Helper()
	_, csr, err := Request(domain, "dc1", "web")
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := Sign(csr, ca.Secret, domain, "dc1", noon, LeafTTL)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range ca.Roots {
		if err := trusted(leaf.CertPEM, ca.Active().IntermediateCerts, r, noon); err != nil {
			t.Errorf("with the root that has active=%t: %v", r.Active, err)
		}
	}
}

// TestKeysOfConsul signs with every kind of key that Consul generates, in every format, and rotates to another.
func TestKeysOfConsul(t *testing.T) {
	tier.Long(t)
	for _, kind := range []keyKind{{"ec", 224}, {"ec", 256}, {"ec", 384}, {"ec", 521}, {"rsa", 2048}, {"rsa", 4096}} {
		ca := takenOver(t, kind)
		issues(t, ca)
		key, err := readKey(ca.Secret.PrivateKey.Reveal())
		if err != nil {
			t.Fatal(err)
		}
		other := *ca.Secret
		for name, text := range map[string]string{
			"PKCS #8":                pkcs8(t, key),
			"line ends of Windows":   strings.ReplaceAll(ca.Secret.PrivateKey.Reveal(), "\n", "\r\n"),
			"with parameters before": encode("EC PARAMETERS", []byte("x")) + ca.Secret.PrivateKey.Reveal(),
			"without a last line":    strings.TrimSpace(ca.Secret.PrivateKey.Reveal()),
		} {
			other.PrivateKey = secret.Text(text)
			if _, _, err := readCA(&other); err != nil {
				t.Errorf("%v, %s: %v", kind, name, err)
			}
			if is, err := Configure(ca, with(map[string]any{"PrivateKey": text}), noon); err != nil || is.Secret != ca.Secret {
				t.Errorf("%v, %s: the same key changes the root: %v", kind, name, err)
			}
		}
		is, err := Configure(ca, with(map[string]any{"LeafCertTTL": "24h"}), noon)
		if err != nil || is.Secret != ca.Secret || is.Secret.ID != stateID(is.Config) {
			t.Errorf("%v: another TTL changes the root: %v", kind, err)
		}
		if kind == defaultKey {
			continue
		}
		if is, err = Configure(ca, with(map[string]any{"PrivateKeyType": "ec", "PrivateKeyBits": float64(256)}), noon); err != nil || is.Active().PrivateKeyBits != 256 || len(is.Roots) != 2 {
			t.Fatalf("%v: no new key: %v", kind, err)
		}
		issues(t, is)
	}
}

// TestIntermediate uses a secondary datacenter's intermediate CA, signed by the primary.
func TestIntermediate(t *testing.T) {
	primary := takenOver(t, keyKind{"rsa", 2048})
	key, csr, err := RequestForIntermediate(settings(nil))
	if err != nil {
		t.Fatal(err)
	}
	cert, err := SignIntermediate(csr, primary.Secret, primary.Config, noon)
	if err != nil {
		t.Fatal(err)
	}
	root := *primary.Active()
	root.IntermediateCerts = []string{cert}
	second := &State{Roots: []*wire.CARoot{&root}, Config: settings(nil), Secret: &wire.CAConsulProviderState{
		ID: "x", PrivateKey: secret.Text(key), RootCert: root.RootCert, IntermediateCert: cert,
	}}
	issues(t, second)
	if is, err := Configure(second, with(map[string]any{"LeafCertTTL": "24h"}), noon); err != nil || is.Secret != second.Secret {
		t.Errorf("another TTL: %v", err)
	}
	if _, err := Configure(second, with(map[string]any{"PrivateKey": key, "RootCert": cert}), noon); err == nil || !strings.Contains(err.Error(), "the servers do not have the current root's private key") {
		t.Errorf("another key: %v", err)
	}
	fresh, _, err := RequestForIntermediate(settings(nil))
	if err != nil {
		t.Fatal(err)
	}
	own := with(map[string]any{"PrivateKey": fresh})
	own.ForceWithoutCrossSigning = true
	if is, err := Configure(second, own, noon); err != nil || is.Secret.IntermediateCert != "" || len(is.Active().IntermediateCerts) != 0 {
		t.Errorf("an authority of its own: %+v, %v", is, err)
	}
	_, csr, err = Request(domain, "dc2", "web")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := SignIntermediate(csr, primary.Secret, primary.Config, noon); err == nil {
		t.Error("a service becomes an authority")
	}
	if _, err := Sign(csr, second.Secret, domain, "dc2", noon.Add(intermediateTTL), LeafTTL); err == nil || !strings.Contains(err.Error(), "expired at 2027-01-02") {
		t.Errorf("with an expired certificate: %v", err)
	}
}

// TestAnotherProvider migrates from an unsupported provider, such as AWS.
func TestAnotherProvider(t *testing.T) {
	was := takenOver(t, defaultKey)
	was.Secret, was.Config = nil, &wire.CAConfiguration{ClusterID: cluster, Provider: "aws-pca", Config: map[string]any{"Address": "http://x", "PrivateKeyBits": 4096}}
	if err := CheckProvider(was.Config); err == nil || !strings.Contains(err.Error(), "set-config") {
		t.Errorf("the error is %v", err)
	}
	if _, err := Configure(was, with(nil), noon); err == nil || !strings.Contains(err.Error(), "-force-without-cross-signing") {
		t.Errorf("without cross-signing: %v", err)
	}
	want := with(nil)
	want.ForceWithoutCrossSigning = true
	is, err := Configure(was, want, noon)
	if err != nil || len(is.Roots) != 2 || CheckProvider(is.Config) != nil {
		t.Fatalf("%+v, %v", is, err)
	}
	is.Roots = is.Roots[1:]
	issues(t, is)
}

// TestConfiguredRoot checks that Consul servers can find a configured root's key. Its ID is derived from the configuration, which
// must have both the key and the certificate, or neither.
func TestConfiguredRoot(t *testing.T) {
	_, fresh := made(t)
	first := settings(map[string]any{"private_key": fresh.PrivateKey.Reveal(), "root_cert": fresh.RootCert})
	root, secret, err := New(first, noon)
	if err != nil || root.RootCert != fresh.RootCert || first.Config["PrivateKey"] != fresh.PrivateKey.Reveal() {
		t.Fatalf("the configured root is not in force: %+v, %v", root, err)
	}
	was := &State{Roots: []*wire.CARoot{root}, Secret: secret, Config: first}
	if redacted := Redacted(first); redacted.Config["PrivateKey"] != nil || redacted.Config["RootCert"] != fresh.RootCert {
		t.Errorf("clients are shown %v", redacted.Config)
	} else if is, err := Configure(was, redacted, noon); err != nil || is.Secret != secret || is.Config.Config["PrivateKey"] != fresh.PrivateKey.Reveal() {
		t.Errorf("what a client has read and written again is %+v, %v", is, err)
	}
	earlier := *was
	earlier.Config = settings(map[string]any{"RootCert": fresh.RootCert})
	if !NeedsKey(earlier.Config) || NeedsKey(first) {
		t.Error("NeedsKey is wrong")
	}
	is, err := Configure(&earlier, earlier.Config, noon.Add(time.Hour))
	if err != nil || is.Active() != root || NeedsKey(is.Config) || is.Secret.ID != stateID(is.Config) {
		t.Errorf("the configuration of an earlier release becomes %+v, %v", is, err)
	}
}

// notRSA is a PEM block that claims to be an RSA key.
var notRSA = secret.Text(encode("RSA PRIVATE KEY", []byte("x")))
