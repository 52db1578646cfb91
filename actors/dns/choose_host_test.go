package dns

import (
	"testing"

	"github.com/miekg/dns"
)

func TestSRVAgreesWithAddressLookup(t *testing.T) {
	for _, tt := range []struct {
		wan           bool
		qtype         uint16
		address, want string
		tagged        map[string]string
	}{
		{false, dns.TypeA, "10.0.0.1", "10.0.0.2", map[string]string{"lan_ipv4": "10.0.0.2", "lan_ipv6": "fd00::2"}},
		{false, dns.TypeAAAA, "fd00::1", "fd00::2", map[string]string{"lan_ipv4": "10.0.0.2", "lan_ipv6": "fd00::2"}},
		{true, dns.TypeA, "10.0.0.1", "192.0.2.1", map[string]string{"wan_ipv4": "10.0.0.1", "wan": "192.0.2.1"}},
		{true, dns.TypeA, "10.0.0.1", "192.0.2.2", map[string]string{"wan_ipv4": "192.0.2.2", "wan": "192.0.2.1"}},
	} {
		for _, qtype := range []uint16{tt.qtype, dns.TypeSRV} {
			q := new(query)
			q.qtype, q.wan = qtype, tt.wan
			if got := chooseHost(q, tt.address, func(tag string) string { return tt.tagged[tag] }); got != tt.want {
				t.Errorf("%+v: type %d gives %s", tt, qtype, got)
			}
		}
	}
}
