package firewall

import (
	"slices"
	"strings"
	"testing"
)

func TestNFTablesScript(t *testing.T) {
	cfg := Config{
		ProxyUserID: "1234", ProxyInboundPort: 20000, ConsulDNSIP: "10.0.0.53", ConsulDNSPort: 8600, ExcludeUIDs: []string{"daemon"},
		ExcludeInboundPorts: []string{"9000:"}, ExcludeOutboundPorts: []string{"80:90"}, ExcludeOutboundCIDRs: []string{"10.1.0.0/16", "fd00::/8"},
	}
	both := []string{
		"CONSUL_PROXY_REDIRECT meta l4proto tcp redirect to :15001",
		"CONSUL_PROXY_IN_REDIRECT meta l4proto tcp redirect to :20000",
		"OUTPUT meta l4proto tcp jump CONSUL_PROXY_OUTPUT",
		"PREROUTING meta l4proto tcp jump CONSUL_PROXY_INBOUND",
		"CONSUL_PROXY_OUTPUT meta skuid 1234 return",
		`CONSUL_PROXY_OUTPUT meta skuid "daemon" return`,
		"CONSUL_PROXY_OUTPUT meta l4proto tcp tcp dport 80-90 return",
		"CONSUL_PROXY_INBOUND meta l4proto tcp tcp dport 9000-65535 return",
	}
	only := map[family][]string{
		ipv4: {"ip daddr 10.1.0.0/16 return", "ip daddr 127.0.0.1/32 return", "ip daddr 10.0.0.53 udp dport 53 dnat to 10.0.0.53:8600"},
		ipv6: {"ip6 daddr fd00::/8 return", "ip6 daddr ::1/128 return"},
	}
	for f, foreign := range map[family]string{ipv4: "::", ipv6: "."} {
		text, err := f.nftScript(cfg)
		if err != nil {
			t.Fatal(err)
		}
		for _, rule := range slices.Concat(both, only[f]) {
			if !strings.Contains(text, " "+rule+"\n") {
				t.Errorf("no rule %q in\n%s", rule, text)
			}
		}
		if strings.Contains(text, foreign) {
			t.Errorf("the %s table has an address of the other IP version:\n%s", f.nft, text)
		}
	}
}

// TestValuesStayText matters because excluded ports also come from the proxy's registration, and the command runs as root.
func TestValuesStayText(t *testing.T) {
	for _, port := range []string{"80; flush ruleset", "80\nflush ruleset", "80 accept", "", "$x", `"`} {
		if _, err := ipv4.nftScript(Config{ProxyUserID: "1", ProxyInboundPort: 1, ExcludeInboundPorts: []string{port}}); err == nil {
			t.Errorf("the port %q is accepted", port)
		}
	}
}
