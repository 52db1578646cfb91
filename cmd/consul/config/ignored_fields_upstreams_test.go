package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestUpstreamOnServicePort(t *testing.T) {
	const service = `service {
		name = "web"
		port = 8080
		connect { sidecar_service { proxy { upstreams = [{ destination_name = "db", local_bind_port = %d }] } } }
	}`
	for port, want := range map[int]bool{8080: true, 9191: false} {
		got := strings.Join(warningsOf(t, server("-hcl", fmt.Sprintf(service, port))...), "\n")
		if strings.Contains(got, `service "web": the upstream "db" has LocalBindPort`) != want {
			t.Errorf("port %d: the warnings are %q", port, got)
		}
	}
}
