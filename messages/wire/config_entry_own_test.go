package wire

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// otherKinds are all kinds but intentions and the defaults of services and proxies.
var otherKinds = []string{
	api.APIGateway, api.ExportedServices, api.FileSystemCertificate, api.HTTPRoute, api.IngressGateway, api.InlineCertificate, api.JWTProvider,
	api.MeshConfig, api.SamenessGroup, api.ServiceResolver, api.ServiceRouter, api.ServiceSplitter, api.TCPRoute, api.TerminatingGateway,
}

// TestEntriesSurviveDecoding decodes generated entries as this version encodes them, and with an unknown field, as Consul does.
func TestEntriesSurviveDecoding(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, kind := range append([]string{IntentionKind, api.ServiceDefaults, api.ProxyDefaults}, otherKinds...) {
		for range 100 {
			own := sameEncoding(t, randomValue(r, reflect.TypeOf(blankEntry(kind)).Elem()))
			var fields map[string]codec.Raw
			if err := decode(own, &fields); err != nil {
				t.Fatal(err)
			}
			fields["Unknown"] = sameEncoding(t, "")
			for _, data := range [][]byte{own, sameEncoding(t, fields)} {
				got := &sentEntry{ConfigEntry: blankEntry(kind)}
				if err := decode(data, got); err != nil {
					t.Fatalf("%s: %v", kind, err)
				}
				if again := sameEncoding(t, got.ConfigEntry); !bytes.Equal(again, own) {
					t.Fatalf("%s: decoded\n%.2000q as\n%.2000q", kind, own, again)
				}
			}
		}
	}
}

// TestOwnEntryIsDecodedOnce compares this version's encoding of each kind with the same fields and an empty unknown one.
func TestOwnEntryIsDecodedOnce(t *testing.T) {
	entries := []ConfigEntry{
		&ServiceIntentions{Kind: IntentionKind, Name: "db", Sources: []*api.SourceIntention{{Name: "web", Peer: "east", Action: "deny"}}},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Meta: map[string]string{}, EnvoyExtensions: []api.EnvoyExtension{{Arguments: map[string]any{"n": 1}}}},
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Config: map[string]any{"protocol": "http", "list": []any{1.5, "x"}}},
	}
	for _, kind := range otherKinds {
		entries = append(entries, blankEntry(kind))
	}
	for _, e := range entries {
		decoded := func(value any) (got *sentEntry, allocations float64) {
			data, err := encodeAll(value)
			if err != nil {
				t.Fatal(err)
			}
			allocations = testing.AllocsPerRun(20, func() {
				got = &sentEntry{ConfigEntry: blankEntry(e.GetKind())}
				if err := decode(data, got); err != nil {
					t.Fatal(err)
				}
			})
			return got, allocations
		}
		var fields map[string]any
		if data, err := encodeAll(e); err != nil || decode(data, &fields) != nil {
			t.Fatalf("%s cannot be converted to a map: %v", e.GetKind(), err)
		}
		fields["Unknown"] = ""
		got, cost := decoded(e)
		want, fullCost := decoded(fields)
		if !reflect.DeepEqual(got, want) || cost > fullCost*2/3 {
			t.Errorf("%s: %+v with %.0f allocations, want %+v with far fewer than %.0f", e.GetKind(), got, cost, want, fullCost)
		}
	}
}
