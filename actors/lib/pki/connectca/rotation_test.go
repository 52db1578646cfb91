package connectca

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
	"github.com/actor-consul/consul/messages/wire"
)

func TestRegenerate(t *testing.T) {
	now := time.Now()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	first := func(settings map[string]any) *State {
		t.Helper()
		s, err := First("a", "", settings, false, now)
		must(err)
		return s
	}
	was := first(map[string]any{"LeafCertTTL": "48h", "CSRMaxPerSecond": 7, "PrivateKeyBits": 384})
	was.Config.ForceWithoutCrossSigning = true
	is, err := was.Regenerate(now)
	must(err)
	if !reflect.DeepEqual(is.Config, was.Config) || is.Active().SigningKeyID == was.Active().SigningKeyID || !was.HasSigned(is.Active(), now) || len(is.Roots) != 2 {
		t.Errorf("the configuration is %+v, and the roots are %+v", is.Config, is.Roots)
	}
	_, err = is.Regenerate(now.Add(rotation.Interval))
	must(err)

	keyed, err := first(map[string]any{"private_key": was.Secret.PrivateKey.Reveal()}).Regenerate(now)
	must(err)
	if text(keyed.Config, "PrivateKey")+text(keyed.Config, "RootCert") != "" || keyed.Active().PrivateKeyBits != 384 {
		t.Errorf("after a configured key, the new one has %d bits, or the old one is still configured", keyed.Active().PrivateKeyBits)
	}

	cert, key, err := readCA(was.Secret)
	must(err)
	cert.RawSubject, cert.Subject.CommonName = nil, "Example Corp"
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	must(err)
	supplied := first(map[string]any{"PrivateKey": was.Secret.PrivateKey.Reveal(), "RootCert": encode("CERTIFICATE", der)})
	supplied.Config = Redacted(supplied.Config)
	for want, s := range map[string]*State{
		"no root yet":       {Config: was.Config},
		"RootPKIPath":       {Roots: was.Roots, Config: &wire.CAConfiguration{Provider: Vault}},
		`provider "aws-pca`: {Roots: was.Roots, Config: &wire.CAConfiguration{Provider: "aws-pca"}},
		"you supplied it":   supplied,
		"still in progress": is,
	} {
		if _, err := s.Regenerate(now); !errors.Is(err, rotation.ErrRejected) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
