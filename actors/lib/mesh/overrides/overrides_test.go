package overrides

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"github.com/actor-consul/consul/messages/mesh/proxy"
)

// TestEverySpellingIsFound compares the guard with the decoder of proxy settings on generated spellings of keys.
func TestEverySpellingIsFound(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	keys := []string{
		"envoy_public_listener_json", "envoy_local_cluster_json", "envoy_listener_tracing_json", "envoy_listener_json", "envoy_cluster_json",
		"envoy_prometheus_bind_addr", "protocol",
	}
	for range 2000 {
		var key strings.Builder
		for _, letter := range strings.ReplaceAll(keys[random.IntN(len(keys))], "_", "") {
			for range random.IntN(3) {
				letter = unicode.SimpleFold(letter)
			}
			key.WriteString(strings.Repeat("_", random.IntN(5)/3) + string(letter))
		}
		config := map[string]any{key.String(): "{}"}
		sidecar, _ := proxy.SidecarOf(config)
		to, _ := proxy.ToUpstreamOf(config)
		decoded := sidecar.PublicListener+sidecar.LocalCluster+sidecar.ListenerTracing+to.Listener+to.Cluster != ""
		if got := IsEscapeHatch(key.String()); got != decoded {
			t.Fatalf("%q: guarded: %v, decoded as raw configuration: %v", key.String(), got, decoded)
		}
	}
	for _, key := range []string{"envoy_bootstrap_json_tpl", "envoy_extra_static_clusters_json", "envoy_stats_config_json", "envoy_tracing_json"} {
		if !IsEscapeHatch(key) {
			t.Errorf("the bootstrap key %s is not guarded", key)
		}
	}
}
