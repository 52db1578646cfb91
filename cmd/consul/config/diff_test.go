package config

import (
	"slices"
	"strings"
	"testing"
)

func TestDiff(t *testing.T) {
	base := client("-hcl", `encrypt = "mrWXjGGTjXkkfTtZIPrTqg==" service { name = "a" }`)
	tests := map[string]struct {
		more []string
		want string
	}{
		"nothing":     {nil, ``},
		"same_value":  {[]string{"-hcl", `log_level = "INFO"`}, ``},
		"applied":     {[]string{"-log-level", "debug"}, `log_level: applied`},
		"restart":     {[]string{"-datacenter", "dc2"}, "datacenter: needs restart\nprimary_datacenter: needs restart"},
		"no_effect":   {[]string{"-hcl", `ui_config { metrics_provider_options_json = "x" }`}, `ui_config.metrics_provider_options_json: no effect`},
		"list":        {[]string{"-recursor", "8.8.8.8"}, `recursors: applied`},
		"map":         {[]string{"-node-meta", "k:v"}, `node_meta: applied`},
		"durations":   {[]string{"-hcl", `dns_config { service_ttl { web = "5s" } node_ttl = "1s" }`}, "dns_config.node_ttl: applied\ndns_config.service_ttl: applied"},
		"definitions": {[]string{"-hcl", `service { name = "b" }`}, `services: applied`},
		"check":       {[]string{"-hcl", `check { name = "b" ttl = "1s" }`}, `checks: applied`},
		"secret":      {[]string{"-hcl", `encrypt = "AAAAAAAAAAAAAAAAAAAAAA=="`}, `encrypt: no effect`},
		"no keyring":  {[]string{"-hcl", `encrypt = "AAAAAAAAAAAAAAAAAAAAAA==" disable_keyring_file = true`}, "encrypt: needs restart\ndisable_keyring_file: needs restart"},
		"any form":    {[]string{"-hcl", `ui_config { metrics_proxy { add_headers { name = "token" value = "hush" } } }`}, `ui_config.metrics_proxy.add_headers: applied`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			changes, unchanged := Diff(load(t, base...), load(t, append(slices.Clone(base), tt.more...)...))
			var got []string
			for _, c := range changes {
				got = append(got, c.Key+": "+map[Effect]string{Applied: "applied", NeedsRestart: "needs restart", NoEffect: "no effect"}[c.Effect])
			}
			if !slices.Equal(got, lines(tt.want)) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), tt.want)
			}
			if unchanged+len(changes) != len(Keys()) {
				t.Errorf("%d keys are unchanged, %d changed, of %d", unchanged, len(changes), len(Keys()))
			}
		})
	}
}
