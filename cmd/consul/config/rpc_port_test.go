package config

import (
	"strings"
	"testing"
)

// TestRPCFollowsHTTP checks where port 8400 opens for each way to turn off or narrow plain HTTP.
func TestRPCFollowsHTTP(t *testing.T) {
	const (
		everywhere = `client_addr = "0.0.0.0" `
		audit      = `audit { enabled = true sink "file" { type = "file" path = "/tmp/audit.json" } } `
	)
	for _, tt := range []struct {
		name, hcl, want string
		restricted      bool
	}{
		{"default", `node_name = "a"`, "127.0.0.1:8400", false},
		{"everywhere", everywhere, "127.0.0.1:8400", true},
		{"other_loopback", `client_addr = "127.0.0.2"`, "127.0.0.2:8400", false},
		{"other_http_port", `ports { http = 9500 }`, "127.0.0.1:8400", false},
		{"http_off", everywhere + `ports { http = -1 }`, "", true},
		{"socket", everywhere + `addresses { http = "unix:///run/a.sock" }`, "", true},
		{"socket_in_client_addr", `client_addr = "unix:///run/a.sock 127.0.0.1" addresses { dns = "127.0.0.1" }`, "127.0.0.1:8400", true},
		{"http_on_loopback", everywhere + `addresses { http = "127.0.0.1 ::1" }`, "127.0.0.1:8400 [::1]:8400", true},
		{"http_on_one_interface", everywhere + `addresses { http = "10.0.0.1" }`, "127.0.0.1:8400", true},
		{"http_on_one_of_two", `client_addr = "10.0.0.1 192.0.2.1" addresses { http = "10.0.0.1" }`, "127.0.0.1:8400", true},
		{"http_elsewhere", `client_addr = "192.0.2.1" addresses { http = "127.0.0.1" }`, "127.0.0.1:8400", true},
		{"http_is_wider", `addresses { http = "0.0.0.0" }`, "127.0.0.1:8400", false},
		{"http_is_public", `addresses { http = "10.0.0.1" }`, "127.0.0.1:8400", false},
		{"audit", audit, "", true},
		{"port_by_name", everywhere + audit + `ports { http = -1 rpc = 8400 }`, "0.0.0.0:8400", false},
		{"address_by_name", `ports { http = -1 } addresses { rpc = "127.0.0.2" }`, "127.0.0.2:8400", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rt := load(t, client("-hcl", tt.hcl)...)
			var got []string
			for _, l := range rt.RPCListeners {
				got = append(got, l.Address)
			}
			if strings.Join(got, " ") != tt.want || (rt.RPCRestricted != "") != tt.restricted {
				t.Errorf("RPC listens at %q, restricted because %q; want %q, restricted: %t", got, rt.RPCRestricted, tt.want, tt.restricted)
			}
		})
	}
}
