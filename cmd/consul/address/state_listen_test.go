package address

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestListen(t *testing.T) {
	const wildcard, rejected = "[]", "this host does not have"
	for name, tt := range map[string]struct{ host, advertised, want string }{
		"private":          {eth, "192.168.1.20", "[192.168.1.20 127.0.0.1]"},
		"public":           {public + eth + "eth0=2001:db8::20/64", "192.168.1.20", "[192.168.1.20 127.0.0.1]"},
		"several":          {public + eth + second + docker + ula, "10.0.0.5", "[10.0.0.5 127.0.0.1 192.168.1.20 172.17.0.1 fd12::20]"},
		"public_requested": {public + "eth0=2001:db8::20/64", "203.0.113.20", "[203.0.113.20 127.0.0.1]"},
		"wan":              {public + eth, "192.168.1.20 203.0.113.20", "[192.168.1.20 203.0.113.20 127.0.0.1]"},
		"loopback":         {public, "127.0.0.2", "[127.0.0.2 127.0.0.1]"},
		"nat":              {public + docker + eth + second, "198.51.100.7", "[10.0.0.5 127.0.0.1 172.17.0.1 192.168.1.20]"},
		"nat_or_floating":  {eth, "192.168.1.99", wildcard},
		"booting":          {docker, "192.168.1.20", rejected},
		"booting_with_ula": {ula, "192.168.1.20", rejected},
		"booting_with_nat": {docker, "198.51.100.7", wildcard},
		"vpn_down":         {public + eth, "10.8.0.2", rejected},
		"network_down":     {public + docker, "10.8.0.2", rejected},
	} {
		var advertised []netip.Addr
		for text := range strings.FieldsSeq(tt.advertised) {
			advertised = append(advertised, ip(text))
		}
		addrs, err := Listen(host(tt.host), []netip.Addr{ip("10.0.0.5")}, advertised...)
		got := fmt.Sprint(addrs)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}
