package discover

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/crypto/pkcs12"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// assertionLifetime is the validity of a client assertion, as in Microsoft's libraries.
const assertionLifetime = 10 * time.Minute

// signAssertion returns a JWT that proves possession of the application's certificate.
func (a entraApp) signAssertion(file string) (string, error) {
	pair, err := readClientCertificate(file)
	if err != nil {
		return "", err
	}
	thumbprint := sha256.Sum256(pair.Certificate[0])
	options := new(jose.SignerOptions).WithType("JWT").WithHeader("x5t#S256", base64.RawURLEncoding.EncodeToString(thumbprint[:]))
	if send, _ := strconv.ParseBool(os.Getenv("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN")); send {
		options.WithHeader("x5c", pair.Certificate)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.PS256, Key: pair.PrivateKey}, options)
	if err != nil {
		return "", fmt.Errorf("%w; use an RSA key", err)
	}
	now := time.Now()
	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: a.client, Subject: a.client, Audience: jwt.Audience{a.tokenURL()}, ID: rand.Text(),
		NotBefore: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(assertionLifetime)),
	}).Serialize()
}

// readClientCertificate reads a certificate and its key from one PEM or PKCS #12 file.
func readClientCertificate(file string) (tls.Certificate, error) {
	const remedy = "use a PEM file with the certificate and its unencrypted key"
	text, err := textfile.ReadCredential(file)
	if err != nil {
		return tls.Certificate{}, err
	}
	if !bytes.Contains(text, []byte("-----BEGIN")) {
		blocks, err := pkcs12.ToPEM(text, cmp.Or(os.Getenv("AZURE_CLIENT_CERTIFICATE_PASSWORD"), os.Getenv("AZURE_CERTIFICATE_PASSWORD")))
		if err != nil {
			return tls.Certificate{}, fmt.Errorf("%w; check AZURE_CLIENT_CERTIFICATE_PASSWORD, or %s", err, remedy)
		}
		text = nil
		for _, block := range blocks {
			text = append(text, pem.EncodeToMemory(block)...)
		}
	}
	certs, err := agentca.ParseAll(text)
	key, keyErr := agentca.ReadKey(text)
	if err := cmp.Or(err, keyErr); err != nil {
		return tls.Certificate{}, fmt.Errorf("%w; %s", err, remedy)
	}
	own := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return agentca.HasKey(c, key) })
	if own < 0 {
		return tls.Certificate{}, fmt.Errorf("no certificate matches the private key; %s", remedy)
	}
	pair := tls.Certificate{PrivateKey: key}
	for _, c := range slices.Concat(certs[own:own+1], certs[:own], certs[own+1:]) {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair, nil
}
