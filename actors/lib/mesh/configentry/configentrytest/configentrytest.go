// Package configentrytest provides a valid config entry of each kind for tests.
package configentrytest

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// examples holds the fields of a valid entry of each kind that users can write.
var examples = map[string]string{
	api.APIGateway:            `"Listeners": [{"Name": "l", "Port": 1, "Protocol": "http"}]`,
	api.ExportedServices:      `"Name": "default", "Services": [{"Name": "web", "Consumers": [{"Peer": "peer"}]}]`,
	api.FileSystemCertificate: `"Certificate": "cert.pem"`,
	api.HTTPRoute:             `"Parents": [{"Name": "g"}], "Rules": [{"Services": [{"Name": "web"}]}]`,
	api.IngressGateway:        `"Listeners": [{"Port": 1, "Protocol": "tcp", "Services": [{"Name": "db"}]}]`,
	api.InlineCertificate:     `"Meta": {}`,
	api.JWTProvider:           `"JSONWebKeySet": {"Remote": {"URI": "https://example.com/keys"}}`,
	api.MeshConfig:            `"Name": "mesh"`,
	api.ProxyDefaults:         `"Name": "global"`,
	api.ServiceDefaults:       `"Protocol": "http"`,
	api.ServiceIntentions:     `"Sources": [{"Name": "web", "Action": "allow"}]`,
	api.ServiceResolver:       `"ConnectTimeout": "1s"`,
	api.ServiceRouter:         `"Routes": [{"Match": {"HTTP": {"PathPrefix": "/a"}}}]`,
	api.ServiceSplitter:       `"Splits": [{"Weight": 100}]`,
	api.TCPRoute:              `"Parents": [{"Name": "g"}], "Services": [{"Name": "db"}]`,
	api.TerminatingGateway:    `"Services": [{"Name": "db"}]`,
}

// Example returns a valid entry. Kinds with a fixed name ignore name. A router or splitter needs the example of service-defaults with
// the same name.
func Example(t testing.TB, kind, name string) wire.ConfigEntry {
	t.Helper()
	fields, ok := examples[kind]
	if !ok {
		t.Fatalf("configentrytest has no example of the kind %s", kind)
	}
	text := fmt.Sprintf(`{"Kind": %q, "Name": %q, %s}`, kind, name, fields)
	if kind == api.MeshConfig { // its type has no field for the name
		text = `{"Kind": "mesh"}`
	}
	e, err := configentry.DecodeJSON([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", kind, err)
	}
	if e, ok := e.(*api.InlineCertificateConfigEntry); ok {
		e.Certificate, e.PrivateKey = selfSigned(t)
	}
	return e
}

func selfSigned(t testing.TB) (certificate, key string) {
	t.Helper()
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	template.Subject.CommonName = "example.com"
	der, err := x509.CreateCertificate(strings.NewReader(""), template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}
