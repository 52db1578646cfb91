package firewall

import (
	"fmt"
	"testing"
)

func TestDNSRules(t *testing.T) {
	for _, tt := range []struct {
		family       family
		ip           string
		port         int
		match, where string // empty: no rules
	}{
		{ipv4, "", 0, "", ""},
		{ipv4, "10.0.0.53", 0, "--dport 53", "10.0.0.53"},
		{ipv4, "", 8600, "-d 127.0.0.1 --dport 53", "127.0.0.1:8600"},
		{ipv6, "", 8600, "-d ::1 --dport 53", "[::1]:8600"},
		{ipv6, "fd00::53", 8600, "-d fd00::53 --dport 53", "[fd00::53]:8600"},
		{ipv6, "10.0.0.53", 8600, "", ""},
		{ipv4, "fd00::53", 0, "", ""},
	} {
		want := "[]"
		if tt.match != "" {
			want = fmt.Sprintf("[[-A %[1]s -p udp %[2]s -j DNAT --to-destination %[3]s] [-A %[1]s -p tcp %[2]s -j DNAT --to-destination %[3]s] "+
				"[-A OUTPUT -p udp %[2]s -j %[1]s] [-A OUTPUT -p tcp %[2]s -j %[1]s]]", "CONSUL_DNS_REDIRECT", tt.match, tt.where)
		}
		if got := fmt.Sprint(tt.family.dnsRules(Config{ConsulDNSIP: tt.ip, ConsulDNSPort: tt.port})); got != want {
			t.Errorf("%s with %q and port %d:\ngot  %s\nwant %s", tt.family.program, tt.ip, tt.port, got, want)
		}
	}
}
