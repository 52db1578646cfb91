package configentry

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/curves"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCurvesSurviveTheLog(t *testing.T) {
	e, err := DecodeJSON([]byte(`{"Kind":"mesh","Meta":{"a":"b"},"tls":[{"incoming":[{"tls_min_version":"TLSv1_3","ecdh_curves":["X25519MLKEM768","X25519"]}]}]}`))
	if err != nil || Check(e) != nil {
		t.Fatal(err, Check(e))
	}
	data, err := (&wire.ConfigEntryRequest{Entry: e}).MarshalBinary()
	var stored wire.ConfigEntryRequest
	if err != nil || stored.UnmarshalBinary(data) != nil {
		t.Fatal("the entry does not survive encoding", err)
	}
	text, err := json.Marshal(Render(stored.Entry))
	if err != nil {
		t.Fatal(err)
	}
	again, err := DecodeJSON(text)
	if err != nil {
		t.Fatal(err)
	}
	got := curves.Of(again)
	plain := wire.PlainEntry(again).(*api.MeshConfigEntry)
	if !slices.Equal(got.Incoming, []string{"X25519MLKEM768", "X25519"}) || got.Outgoing != nil || plain.TLS.Incoming.TLSMinVersion != "TLSv1_3" || plain.TLS.Outgoing != nil || plain.Meta["a"] != "b" {
		t.Errorf("the entry is %s", text)
	}
}

func TestSettingsThatEnvoyRejects(t *testing.T) {
	const lineBreak = `{"Set":{"a":"b\n"}}`
	for entry, want := range map[string]string{
		`"Kind":"mesh","TLS":{"Outgoing":{"ECDHCurves":["P-224"]}}`:                                                                                   "outgoing TLS configuration: unsupported ECDH curve",
		`"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_1","ECDHCurves":["P-256"]}}`:                                                         "TLSv1_2 or higher",
		`"Kind":"mesh","TLS":{"Incoming":{"TLSMaxVersion":"TLSv1_2","ECDHCurves":["X25519MLKEM768"]}}`:                                                "requires TLS 1.3",
		`"Kind":"service-router","Name":"a","Routes":[{"Destination":{"RequestHeaders":` + lineBreak + `}}]`:                                          `Route[0]: request headers: "a"`,
		`"Kind":"terminating-gateway","Name":"a","CredentialInjection":{"UDSPath":"/run/a"}`:                                                          "remove CredentialInjection",
		`"Kind":"terminating-gateway","Name":"a","Services":[{"Name":"b","Credential":{"Mode":"inject"}}]`:                                            `remove Credential from service "b"`,
		`"Kind":"service-splitter","Name":"a","Splits":[{"Weight":150},{"Weight":-50,"Service":"b"}]`:                                                 "Splits[1]: Weight",
		`"Kind":"http-route","Name":"a","Rules":[{"Services":[{"Name":"a","ResponseFilters":{"Headers":[` + lineBreak + `]}}]}]`:                      "Rule[0], response headers",
		`"Kind":"ingress-gateway","Name":"a","Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"a","RequestHeaders":` + lineBreak + `}]}]`: "line break",
	} {
		e, err := DecodeJSON([]byte("{" + entry + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if err := Check(e); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}
