package serverrpc

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/actors/serverrpc/subscribe"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/identity/identitytest"
	"github.com/actor-consul/consul/messages/wire"
)

// TestForeignTenantsInCalls names a foreign tenant everywhere in the arguments of every method.
func TestForeignTenantsInCalls(t *testing.T) {
	nc := startServer(t, nil).dial(t, byte(frame.RPC))
	in, count := newReader(nc), uint64(0)
	wantRejected := func(method string, args any) {
		count++
		write(t, nc, encodeRequest(t, count, method, args))
		if got := readAnswer(t, in, new(any)).Error; !strings.Contains(got, `"team": `) {
			t.Errorf("%s %v: error = %q", method, args, got)
		}
	}
	for method, newArgs := range Methods() {
		for path, doc := range identitytest.Documents(reflect.TypeOf(newArgs()), "team") {
			if !strings.Contains(path, "Upstreams.Destination") { // see checkTenancy
				wantRejected(method, doc)
			}
		}
		for path, doc := range identitytest.Documents(reflect.TypeOf(newArgs()), "default") {
			entry, err := wire.Encode(0, doc)
			if args := newArgs(); err != nil || wire.Decode(entry[1:], len(entry), args) != nil || checkTenancy(entry[1:], args) != nil {
				t.Errorf("%s rejects the default in %s", method, path)
			}
		}
	}
	wantRejected("KVS.Get", map[string]any{"EnterpriseMeta": map[string]any{"Namespace": "team"}})
	wantRejected("DiscoveryChain.Get", map[string]any{"EvaluateInNamespace": "team"})
	wantRejected("AutoConfig.InitialConfiguration", &wire.AutoConfigRequest{Node: "n", Partition: "team"})
	nested, err := wire.NewOpaqueConfigEntry(map[string]any{"Kind": api.ServiceDefaults, "Name": "db", "EnterpriseMeta": map[string]any{"Namespace": "team"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []wire.ConfigEntry{nested, &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "db", Partition: "team"}} {
		wantRejected("ConfigEntry.Apply", &wire.ConfigEntryRequest{Entry: e})
		wantRejected("ConfigEntry.Delete", &wire.ConfigEntryRequest{Entry: e})
	}
	wantRejected("ConfigEntry.Apply", &wire.ConfigEntryRequest{Entry: &wire.ServiceIntentions{
		Kind: wire.IntentionKind, Name: "db", Sources: []*api.SourceIntention{{Name: "web", Namespace: "team", Action: "allow"}},
	}})
	t.Logf("%d calls", count)
}

func TestForeignTenantsInSubscriptions(t *testing.T) {
	for _, field := range []string{"\x32\x01t", "\x3a\x01t", "\x52\x03\x12\x01t", "\x52\x03\x1a\x01t"} {
		if _, err := subscribe.ReadRequest([]byte("\x08\x01\x12\x01k" + field)); !errors.As(err, new(*identity.ForeignError)) {
			t.Errorf("%q: error = %v", field, err)
		}
	}
}
