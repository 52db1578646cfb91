package address

import (
	"net/netip"
	"strings"
	"testing"
)

const (
	eth     = "eth0=192.168.1.20/24 "
	second  = "eth1=10.0.0.5/24 "
	docker  = "docker0=172.17.0.1/16 "
	bridges = docker + "br-0123456789ab=172.18.0.1/16 "
	vpn     = "tun0=10.8.0.2/24 "
	public  = "wan0=203.0.113.20/24 "
	ula     = "eth0=fd12::20/64 "
	sandbox = "eth0=192.0.2.20/24 "
	ipv4LL  = "eth0=169.254.3.4/16 "
)

var ip = netip.MustParseAddr

func host(links string) (locals []Local) {
	for link := range strings.FieldsSeq("lo=127.0.0.1/8 eth0=fe80::1/64 " + links) {
		name, cidr, _ := strings.Cut(link, "=")
		p := netip.MustParsePrefix(cidr)
		locals = append(locals, Local{p.Addr(), p.Masked(), name, name == "lo", name == "tun0", name == "unplugged"})
	}
	return locals
}

func TestChoose(t *testing.T) {
	via := func(from string) []netip.Addr { return []netip.Addr{ip(from)} }
	route := func(to, from string) []Route { return []Route{{ip(to), ip(from)}} }
	const none, several, loopback = "no private", "multiple private", "Binding only 127.0.0.1,"
	for name, tt := range map[string]struct {
		host string
		in   Inputs
		want string // the start of the line or error
	}{
		"one":                {eth, Inputs{}, "Advertising 192.168.1.20 (eth0)"},
		"one_twice":          {eth + "eth1=192.168.1.20/32", Inputs{Tagged: ip("10.9.9.9")}, "Advertising 192.168.1.20"},
		"one_and_public":     {eth + public, Inputs{Defaults: via("203.0.113.20")}, "Advertising 192.168.1.20"},
		"one_and_sandbox":    {second + sandbox, Inputs{Last: ip("192.0.2.20")}, "Advertising 10.0.0.5"},
		"one_bridge":         {public + docker, Inputs{Alone: true}, "Advertising 172.17.0.1"},
		"one_bridge_again":   {public + docker, Inputs{Last: ip("172.17.0.1")}, "Advertising 172.17.0.1"},
		"one_bridge_secure":  {public + docker, Inputs{Secure: true}, "Advertising 172.17.0.1"},
		"one_bridge_offline": {docker, Inputs{}, "Advertising 172.17.0.1"},
		"second_bridge":      {public + bridges, Inputs{Last: ip("172.17.0.1")}, "Advertising 172.17.0.1"},
		"one_ipv6":           {eth + "eth0=2001:db8::5/64", Inputs{IPv6: true}, "Advertising 2001:db8::5"},
		"new_bridge":         {sandbox + docker, Inputs{Last: ip("192.0.2.20")}, "Advertising 192.0.2.20"},
		"new_bridge_public":  {public + docker, Inputs{Alone: true, Last: ip("127.0.0.1")}, loopback},
		"tagged":             {eth + second, Inputs{Tagged: ip("10.0.0.5"), Last: ip("192.168.1.20")}, "Advertising 10.0.0.5"},
		"gossip":             {eth + second, Inputs{Gossip: ip("10.0.0.5")}, "Advertising 10.0.0.5"},
		"last":               {eth + second, Inputs{Last: ip("10.0.0.5"), Routes: route("10.1.1.1", "192.168.1.20")}, "Advertising 10.0.0.5"},
		"last_loopback":      {eth + docker, Inputs{Alone: true, Last: ip("127.0.0.1")}, "Advertising 192.168.1.20"},
		"last_bridge":        {eth + docker, Inputs{Last: ip("172.17.0.1")}, "Advertising 192.168.1.20"},
		"last_of_bridges":    {bridges, Inputs{Last: ip("172.18.0.1")}, "Advertising 172.18.0.1"},
		"last_public":        {public, Inputs{Last: ip("203.0.113.20")}, none},
		"last_public_secure": {public, Inputs{Last: ip("203.0.113.20"), Secure: true}, "Advertising 203.0.113.20"},
		"peer":               {eth + vpn, Inputs{Routes: route("10.8.0.1", "10.8.0.2"), Defaults: via("192.168.1.20")}, "Advertising 10.8.0.2"},
		"peer_on_bridge":     {eth + docker, Inputs{Routes: route("172.17.0.2", "172.17.0.1")}, "Advertising 172.17.0.1"},
		"peer_beyond_bridge": {bridges, Inputs{Routes: route("10.0.0.1", "172.17.0.1")}, none},
		"peer_public":        {public, Inputs{Routes: route("203.0.113.1", "203.0.113.20")}, none},
		"peer_public_secure": {public, Inputs{Routes: route("203.0.113.1", "203.0.113.20"), Secure: true}, "Advertising 203.0.113.20"},
		"peer_network_down":  {public, Inputs{Routes: route("10.0.0.1", "203.0.113.20"), Secure: true}, none},
		"peer_family_down":   {ula, Inputs{Routes: []Route{{To: ip("10.0.0.1")}}}, none},
		"peer_link_local":    {ipv4LL, Inputs{Routes: route("169.254.3.5", "169.254.3.4")}, "Advertising 169.254.3.4"},
		"default":            {eth + second, Inputs{Defaults: via("10.0.0.5")}, "Advertising 10.0.0.5"},
		"full_tunnel":        {eth + vpn, Inputs{Defaults: via("10.8.0.2")}, "Advertising 192.168.1.20"},
		"tunnel_decides":     {eth + second + vpn, Inputs{Defaults: via("10.8.0.2")}, "Advertising 10.8.0.2"},
		"unplugged":          {eth + "unplugged=10.0.0.5/24", Inputs{Defaults: via("10.0.0.5")}, "Advertising 192.168.1.20"},
		"ambiguous":          {eth + second, Inputs{Alone: true}, several},
		"ipv6":               {ula, Inputs{}, "Advertising fd12::20"},
		"beside_public":      {public + eth + docker, Inputs{}, "Advertising 192.168.1.20"},
		"offline":            {"", Inputs{Alone: true}, loopback},
		"offline_ipv6":       {eth, Inputs{Alone: true, IPv6: true}, "Binding only ::1"},
		"offline_member":     {"", Inputs{Last: ip("127.0.0.1")}, none},
		"dhcp_pending":       {ipv4LL + bridges, Inputs{Defaults: via("169.254.3.4")}, none},
		"public":             {public + bridges, Inputs{Alone: true, Defaults: via("203.0.113.20")}, loopback},
		"public_secure":      {public, Inputs{Alone: true, Secure: true, Defaults: via("203.0.113.20")}, loopback},
	} {
		tt.in.Locals = host(tt.host)
		choice, err := Choose(tt.in)
		got := choice.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestErrorListsFlags(t *testing.T) {
	_, err := Choose(Inputs{Locals: host(eth + second + docker + public)})
	const want = `multiple private IPv4 addresses found; add the flag for the one that other agents can reach:
      -bind 192.168.1.20     # eth0
      -bind 10.0.0.5         # eth1
      -bind 172.17.0.1       # docker0, a container bridge
      -bind 203.0.113.20     # wan0, public: protect the cluster with -secure or a firewall
      -bind 127.0.0.1        # only for a cluster on this machine`
	if err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}

func TestOfInterface(t *testing.T) {
	for _, tt := range []struct {
		host string
		ipv6 bool
		want netip.Addr
	}{
		{ula + ipv4LL + eth, false, ip("192.168.1.20")}, {eth + ula, true, ip("fd12::20")}, {ula, false, ip("fd12::20")}, {second, false, netip.Addr{}},
	} {
		if got, ok := OfInterface(host(tt.host), "eth0", tt.ipv6); got != tt.want || ok != tt.want.IsValid() {
			t.Errorf("%s: got %s, want %s", tt.host, got, tt.want)
		}
	}
}
