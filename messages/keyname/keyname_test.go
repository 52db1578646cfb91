package keyname_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/overrides"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// TestFoldCoversTheLibraries checks every rune against strings.ToLower, and against the simple folding that strings.EqualFold,
// encoding/json and mapstructure use.
func TestFoldCoversTheLibraries(t *testing.T) {
	for r := rune(unicode.MaxASCII); r <= unicode.MaxRune; r++ {
		want := unicode.ToLower(r)
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			if other < unicode.MaxASCII {
				want = unicode.ToLower(other)
			}
		}
		if got := keyname.Fold(string(r)); got != string(want) {
			t.Errorf("%U folds to %q, want %q", r, got, want)
		}
	}
}

type object = map[string]any

// respell returns a random spelling of a lower-case key. Some have a dotless i or a hyphen, and therefore name another key.
func respell(random *rand.Rand, key string) (spelled string) {
	for _, r := range strings.ReplaceAll(key, "_", "") {
		forms := append([]rune{r, unicode.ToUpper(r)}, map[rune][]rune{'k': {'\u212a'}, 's': {'ſ'}, 'i': {'İ', 'ı'}}[r]...)
		spelled += map[int]string{0: "-", 1: "_", 2: "_", 3: "_", 4: "__"}[random.IntN(40)] + string(forms[random.IntN(len(forms))])
	}
	return spelled
}

func TestDecodersAndChecksAgree(t *testing.T) {
	redacted := func(config object) bool {
		return !strings.Contains(fmt.Sprint(connectca.Redacted(&wire.CAConfiguration{Config: config}).Config), "s3cret")
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, tt := range []struct {
		user, keys string
		recognizes func(key string) bool
	}{
		{"proxy settings", "envoy_public_listener_json envoy_local_cluster_json envoy_listener_tracing_json envoy_listener_json envoy_cluster_json", func(key string) bool {
			own, _ := proxy.SidecarOf(object{key: "{}"})
			to, _ := proxy.ToUpstreamOf(object{key: "{}"})
			decoded := own.PublicListener+own.LocalCluster+own.ListenerTracing+to.Listener+to.Cluster != ""
			if decoded && !overrides.IsEscapeHatch(key) {
				t.Errorf("%q is decoded, but not guarded", key)
			}
			return decoded
		}},
		{"extensions", "listener", func(key string) bool {
			return !extension.ScopeOf(api.BuiltinLuaExtension, object{key: "inbound"}).Outbound
		}},
		{"config entries", "external_sni", func(key string) bool {
			e, err := configentry.Decode(object{"Kind": api.ServiceDefaults, key: "x"})
			return err == nil && e.(*api.ServiceConfigEntry).ExternalSNI == "x"
		}},
		{"registrations", "local_bind_socket_path", func(key string) bool {
			var u wire.Upstream
			return json.Unmarshal([]byte(`{"`+key+`":"x"}`), &u) == nil && u.LocalBindSocketPath == "x"
		}},
		{"the tenancy check", "destination_namespace", func(key string) bool { _, ok := identity.ScopeOf(key); return ok }},
		{"CA settings", "private_key", func(key string) bool { return connectca.Settings(object{key: 1})["PrivateKey"] != nil }},
		{"CA redaction", "private_key token", func(key string) bool { return redacted(object{key: "s3cret"}) }},
		{"the Vault login", "params", func(key string) bool { return connectca.Setting(object{key: 1}, "Params") != nil }},
		{"Vault redaction", "params", func(key string) bool {
			return redacted(object{"auth_method": object{key: object{"password": "s3cret", "token": "s3cret"}}})
		}},
	} {
		for key := range strings.FieldsSeq(tt.keys) {
			for range 300 {
				if spelled := respell(random, key); tt.recognizes(spelled) == strings.ContainsAny(spelled, "-ı") {
					t.Fatalf("%s: %q is recognized as %s: %v", tt.user, spelled, key, tt.recognizes(spelled))
				}
			}
		}
	}
}

func TestTwoSpellingsAlwaysGiveOneValue(t *testing.T) {
	for range 100 {
		own, _ := proxy.SidecarOf(object{"bind_port": 1, "bindport": 2, "BindAddress": "exact", "BIND_ADDRESS": "other", "protocol": nil})
		scope := extension.ScopeOf(api.BuiltinLuaExtension, object{"LISTENER": "inbound", "listener": "outbound"})
		ca := object{"ca_file": 1, "cafile": 2}
		got := fmt.Sprintln(own.BindPort, own.BindAddress, scope.Inbound, connectca.Setting(ca, "CAFile"), connectca.Settings(ca)["CAFile"])
		if got != "1 exact true 1 1\n" {
			t.Fatalf("got %s", got)
		}
	}
}

func TestGuardedKeys(t *testing.T) {
	for key, want := range map[string]bool{
		"envoy_bootstrap_json_tpl": true, "envoy_extra_static_clusters_json": true, "envoy_stats_config_json": true, "envoy_tracing_json": true,
		"envoy_prometheus_bind_addr": false, "protocol": false,
	} {
		if overrides.IsEscapeHatch(key) != want {
			t.Errorf("%s: want guarded = %v", key, want)
		}
	}
}

func TestOnlyASCIISpellingsArePublic(t *testing.T) {
	got := secret.Hide(wire.CAConfiguration{Config: object{"Cluster_ID": "x", "cluſter_id": "x"}}).Config
	if got["Cluster_ID"] != "x" || got["cluſter_id"] == "x" {
		t.Errorf("got %v", got)
	}
}
