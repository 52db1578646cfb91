package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// shownBy returns the DebugConfig of an agent as a client gets it.
func shownBy(t *testing.T, line ...string) (text string, shown map[string]any) {
	t.Helper()
	encoded, err := json.Marshal(load(t, line...).DebugConfig())
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, &shown); err != nil {
		t.Fatal(err)
	}
	return string(encoded), shown
}

// differs has what a server of Consul shows otherwise, by reason. A name that ends in a star stands for all that begin like it.
var differs = map[string][]string{
	"internal to Consul": {
		"Cache.Logger", "ConsulCoordinate*", "ConsulRaft*", "ConsulServerHealthInterval", "LocalProxyConfigResyncInterval", "Logging.Name",
		"Telemetry.PrometheusOpts.Registerer",
	},
	"known to the running agent only":   {"BuildDate", "NodeID", "Version"},
	"absent here":                       {"AutoConfig.Authorizer.*", "Cloud.*", "SegmentLimit", "SegmentNameLimit", "UseStreamingBackend"},
	"done in another way here":          {"DisableAnonymousSignature", "EnableCentralServiceConfig", "LeaveDrainTime", "RaftLogStoreConfig.*"},
	"another default here":              {"SkipLeaveOnInt", "Telemetry.BlockedPrefixes"},
	"the default here, and empty there": {"ACLResolverSettings.ACLRoleTTL", "ConnectCAProvider", "Logging.Log*", "ReconnectTimeout*", "SessionTTLMin"},
	"set by another key there":          {"GRPCTLSPort"},
}

// TestDebugConfig compares what this agent shows with what a server of Consul 1.16 with the same configuration shows.
func TestDebugConfig(t *testing.T) {
	_, got := shownBy(t, "-server", "-bootstrap", "-node", "d", "-data-dir", "/tmp/zones/d", "-bind", "127.0.0.22", "-client", "127.0.0.22", "-hcl",
		"ports { server = 7300 serf_lan = 7301 serf_wan = 7302 http = 7500 dns = 7600 grpc_tls = 7503 }")
	known := slices.Concat(slices.Collect(maps.Values(differs))...)
	for _, d := range differences("", got, defaultsOfConsul(t)) {
		name, _, _ := strings.Cut(d, " ")
		if !slices.ContainsFunc(known, func(k string) bool {
			begin, all := strings.CutSuffix(k, "*")
			return name == k || all && strings.HasPrefix(name, begin)
		}) {
			t.Error(d)
		}
	}
}

// differences returns where two objects differ.
func differences(path string, got, want map[string]any) (all []string) {
	for _, name := range sortedKeys(want) {
		g, there := got[name]
		inner, ok := want[name].(map[string]any)
		have, same := g.(map[string]any)
		switch {
		case !there:
			all = append(all, path+name+" is missing")
		case ok && same:
			all = append(all, differences(path+name+".", have, inner)...)
		case !equal(g, want[name]):
			all = append(all, fmt.Sprintf("%s%s is %v, not %v", path, name, g, want[name]))
		}
	}
	return all
}

// TestDebugConfigHidesSecrets sets each secret, and looks for it in the answer.
func TestDebugConfigHidesSecrets(t *testing.T) {
	const secret = "9f1c2ab4-5e0d-4f6e-8a51-c0ffee000001"
	var hcl strings.Builder
	for _, k := range Keys() {
		if k.Kind == Secret && k.Path != "encrypt" {
			names := splitPath(k.Path)
			fmt.Fprintf(&hcl, "%s = %q%s\n", strings.Join(names, " { "), secret, strings.Repeat(" }", len(names)-1))
		}
	}
	hcl.WriteString(`
		service { name = "web" port = 80 token = "` + secret + `" check { http = "http://127.0.0.1/" interval = "10s" header { Authorization = ["` + secret + `"] } } }
		retry_join = ["provider=aws tag_key=a tag_value=b access_key_id=c secret_access_key=` + secret + `"]
		watches = [{ type = "services" token = "` + secret + `" args = ["true"] }]
		http_config { response_headers { Set-Cookie = "` + secret + `" } }
		ports { grpc = 8502 }`)
	text, shown := shownBy(t, client("-hcl", hcl.String())...)
	if strings.Contains(text, secret) {
		t.Errorf("a secret is in %s", text)
	}
	for name, want := range map[string]any{"ACLInitialManagementToken": hidden, "EncryptKey": hidden, "GRPCPort": 8502.0} {
		if shown[name] != want {
			t.Errorf("%s is %v, want %v", name, shown[name], want)
		}
	}
}
