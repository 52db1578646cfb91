package config

import (
	"strings"
	"testing"
)

func TestNoPartOfServiceFileIsDropped(t *testing.T) {
	const web = `service { name = "web" port = 80 check { ttl = "1s" } `
	for text, want := range map[string]string{
		web + `} check { name = "up" service_id = "web" ttl = "1s" }`:      "service:web up",
		web + `} check { name = "up" ttl = "1s" }`:                         "belongs to no service",
		web + `check { ttl = "1s" service_id = "db" } }`:                   "service_id",
		web + `check { ttl = "1s" token = "other" } }`:                     "its own token",
		web + `connect { sidecar_service { cheks = [{ ttl = "1s" }] } } }`: "cheks",
		web + `connect { sidecar_service { proxy { upstreams { destination_name = "db" destination_namespace = "default" local_bind_port = 1 } } } } }`: "ok",
	} {
		services, checks, _, err := LoadServices([]string{write(t, map[string]string{"a.hcl": text})}, ThisHost())
		if err == nil {
			err = AttachChecks(services, checks)
		}
		got := textOf(err)
		if err == nil {
			got = "ok"
			for _, c := range services[0].Checks {
				got += " " + c.ID
			}
		}
		if !strings.Contains(got, want) || want == "ok" && err != nil {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
