package configentry

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestNormalize lists what a client writes, and part of what must be stored.
func TestNormalize(t *testing.T) {
	for _, tt := range [][2]string{
		{`"Kind": "service-defaults", "Name": "a", "Protocol": "HTTP", "UpstreamConfig": {"Defaults": {"Protocol": "GRPC", "ConnectTimeoutMs": -5}}`, `"Protocol":"http","MeshGateway":{},"Expose":{},"UpstreamConfig":{"Defaults":{"Protocol":"grpc","MeshGateway":{}}}`},
		{`"Kind": "proxy-defaults"`, `"Name":"global"`},
		{`"Kind": "service-router", "Name": "a", "Routes": [{"Match": {"HTTP": {"Methods": ["get"]}}}]`, `"Methods":["GET"]`},
		{`"Kind": "service-splitter", "Name": "a", "Splits": [{"Weight": 33.336}]`, `"Weight":33.34`},
		{`"Kind": "service-intentions", "Name": "a", "Sources": [{"Name": "*"}, {"Name": "b", "Permissions": [{"HTTP": {"Methods": ["put"]}}]}]`, `"Methods":["PUT"]}}],"Precedence":9,"Type":"consul"},{"Name":"*","Precedence":8,"Type":"consul"}`},
		{`"Kind": "ingress-gateway", "Name": "a", "Defaults": {}, "Listeners": [{"Port": 1}, {"Protocol": "HTTP"}]`, `"Protocol":"tcp"`},
		{`"Kind": "ingress-gateway", "Name": "a", "Defaults": {}, "Listeners": [{"Port": 1}, {"Protocol": "HTTP"}]`, `"MaxConnections":0`},
		{`"Kind": "api-gateway", "Name": "a", "Listeners": [{"Protocol": "TCP", "TLS": {"Certificates": [{"Name": "c"}]}}]`, `"Protocol":"tcp","TLS":{"Certificates":[{"Kind":"inline-certificate","Name":"c"`},
		{`"Kind": "http-route", "Name": "a", "Rules": [{"Matches": [{"Method": "get"}], "Services": [{"Name": "b"}]}]`, `"Method":"GET","Path":{"Match":"prefix","Value":"/"}`},
		{`"Kind": "http-route", "Name": "a", "Rules": [{"Services": [{"Name": "b", "Weight": -3}]}]`, `"Weight":1`},
		{`"Kind": "tcp-route", "Name": "a", "Parents": [{"Name": "g"}]`, `"Kind":"api-gateway"`},
		{`"Kind": "jwt-provider", "Name": "a"`, `"ClockSkewSeconds":30`},
	} {
		text, err := json.Marshal(decode(t, "{"+tt[0]+"}"))
		if err != nil || !strings.Contains(string(text), tt[1]) {
			t.Errorf("%s becomes %s (%v), want %s", tt[0], text, err, tt[1])
		}
	}
}

// TestNormalizeCopiesPermissions checks that Normalize copies the permissions, which the previous entry shares and other goroutines read.
func TestNormalizeCopiesPermissions(t *testing.T) {
	was := &api.IntentionPermission{HTTP: &api.IntentionHTTPPermission{Methods: []string{"get"}}}
	e := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "a", Sources: []*api.SourceIntention{{Name: "b", Permissions: []*api.IntentionPermission{was}}}}
	if Normalize(e); was.HTTP.Methods[0] != "get" || e.Sources[0].Permissions[0].HTTP.Methods[0] != "GET" {
		t.Errorf("was %q, is %q", was.HTTP.Methods, e.Sources[0].Permissions[0].HTTP.Methods)
	}
}

func TestCheckInlineCertificate(t *testing.T) {
	pair := func(host string) (certificate, key string) {
		private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: host}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
		if err != nil {
			t.Fatal(err)
		}
		pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}))
	}
	certificate, key := pair("a.example.com")
	_, other := pair("a.example.com")
	badHost, itsKey := pair(strings.Repeat("a", 64))
	for _, tt := range []struct{ certificate, key, want string }{
		{certificate, key, ""},
		{certificate, other, "private key does not match public key"},
		{"", key, "failed to parse certificate PEM"},
		{certificate, "", "failed to parse private key PEM"},
		{badHost, itsKey, "must be a valid DNS hostname"},
	} {
		err := Check(&api.InlineCertificateConfigEntry{Kind: api.InlineCertificate, Name: "a", Certificate: tt.certificate, PrivateKey: tt.key})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}

func TestNormalizeIntentions(t *testing.T) {
	e := &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "web", Sources: []*api.SourceIntention{{Name: "*"}, nil, {Name: "b"}, {Name: "a"}}}
	NormalizeIntentions(e)
	var got []string
	for _, s := range e.Sources {
		got = append(got, fmt.Sprint(s.Name, " ", s.Precedence, " ", s.Type))
	}
	if want := []string{"b 9 consul", "a 9 consul", "* 8 consul"}; !slices.Equal(got, want) {
		t.Errorf("sources %q, want %q", got, want)
	}
	if got := wire.IntentionPrecedence("*", "*"); got != 5 {
		t.Errorf("the precedence for two wildcards is %d, want 5", got)
	}
}
