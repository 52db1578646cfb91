package connectca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/wire"
)

// keyKind is a private key's type and size, as named in the configuration.
type keyKind struct {
	name string // ec or rsa
	bits int
}

// defaultKey is the default key type and size.
var defaultKey = keyKind{"ec", 256}

// curves maps EC key sizes to curves.
var curves = map[int]elliptic.Curve{224: elliptic.P224(), 256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}

// kindIn returns the kind of key in a configuration.
func kindIn(c *wire.CAConfiguration) keyKind {
	kind := defaultKey
	if name := text(c, "PrivateKeyType"); name != "" {
		kind.name = name
	}
	if bits := number(c, "PrivateKeyBits"); bits != 0 {
		kind.bits = bits
	}
	return kind
}

// check returns Consul's error for an unsupported type or size.
func (k keyKind) check() error {
	switch {
	case k.name != "ec" && k.name != "rsa":
		return fmt.Errorf("private key type must be either 'ec' or 'rsa', got %q", k.name)
	case k.name == "ec" && curves[k.bits] == nil:
		return fmt.Errorf("EC key length must be one of (224, 256, 384, 521) bits, got %d: set PrivateKeyBits as well", k.bits)
	case k.name == "rsa" && k.bits != 2048 && k.bits != 4096:
		return fmt.Errorf("RSA key length must be 2048 or 4096 bits, got %d: set PrivateKeyBits as well", k.bits)
	}
	return nil
}

func (k keyKind) generate() (key crypto.Signer, err error) {
	if err = k.check(); err != nil {
		return nil, err
	}
	if k.name == "rsa" {
		key, err = rsa.GenerateKey(rand.Reader, k.bits)
	} else {
		key, err = ecdsa.GenerateKey(curves[k.bits], rand.Reader)
	}
	if err != nil {
		return nil, fmt.Errorf("generate a private key: %w", err)
	}
	return key, nil
}

// kindOf returns the kind of a public key.
func kindOf(public crypto.PublicKey) keyKind {
	switch p := public.(type) {
	case *rsa.PublicKey:
		return keyKind{"rsa", p.N.BitLen()}
	case *ecdsa.PublicKey:
		return keyKind{"ec", p.Params().BitSize}
	default:
		return keyKind{}
	}
}

var errOtherKey = errors.New("the private key must be an EC or RSA key")

// readKey is agentca.ReadKey for the key types that the mesh supports.
func readKey(text string) (crypto.Signer, error) {
	key, err := agentca.ReadKey([]byte(text))
	if err == nil && kindOf(key.Public()) == (keyKind{}) {
		return nil, errOtherKey
	}
	return key, err
}

// encodeKey encodes a key in the same format as Consul.
func encodeKey(key crypto.Signer) (string, error) {
	if k, ok := key.(*rsa.PrivateKey); ok {
		return encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(k)), nil
	}
	k, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return "", errOtherKey
	}
	der, err := x509.MarshalECPrivateKey(k)
	if err != nil {
		return "", fmt.Errorf("encode a key: %w", err)
	}
	return encode("EC PRIVATE KEY", der), nil
}

// certificatesIn returns only the certificates in PEM data.
func certificatesIn(text string) string {
	var certs strings.Builder
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certs.WriteString(encode(block.Type, block.Bytes))
		}
	}
	return certs.String()
}

// sameKey reports whether two PEM strings contain the same private key, in any format.
func sameKey(a, b string) bool {
	if a == b {
		return true
	}
	one, err := readKey(a)
	if err != nil {
		return false
	}
	other, err := readKey(b)
	return err == nil && samePublic(one.Public(), other.Public())
}

func samePublic(a, b crypto.PublicKey) bool {
	key, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && key.Equal(b)
}

// sameCertificate reports whether two PEM strings begin with the same certificate.
func sameCertificate(a, b string) bool {
	one, err := agentca.Parse(a)
	if err != nil {
		return false
	}
	other, err := agentca.Parse(b)
	return err == nil && one.Equal(other)
}
