package config

import (
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/cmd/consul/address"
)

// bindPrivate replaces the default wildcard address of gossip and server RPC with specific addresses. It also does so on a host without a
// public address, which can get one at any time, for example from an IPv6 router.
func (r *resolver) bindPrivate() {
	lan, okLAN := parseIP(r.AdvertiseAddr)
	wan, okWAN := parseIP(r.AdvertiseAddrWAN)
	switch {
	case !okLAN || !okWAN || len(r.problems) > 0:
		return
	case r.chosen.Reason == address.NoNetwork:
		for _, field := range []*string{&r.BindAddr, &r.SerfLAN, &r.SerfWAN} {
			if a, _ := parseIP(*field); a.IsUnspecified() {
				*field = r.AdvertiseAddr
			}
		}
		return
	case r.isSet("bind_addr") || r.Secure || r.authenticatesPeers() && r.startsInConsul():
		return
	case !r.Server || r.Ports.SerfWAN == noPort:
		wan = lan // advertise_addr_wan is only a tagged address
	}
	r.narrow("bind_addr", &r.BindAddr, &r.ServerLoopback, &r.ServerAlsoBind, lan, wan)
	r.narrow("serf_lan", &r.SerfLAN, &r.LAN.AlsoLoopback, &r.LAN.AlsoBind, lan)
	r.narrow("serf_wan", &r.SerfWAN, &r.WAN.AlsoLoopback, &r.WAN.AlsoBind, wan)
	if wan != lan && address.IsPublic(wan) && !r.authenticatesPeers() {
		r.risk("advertise_addr_wan", "the server's cluster ports are open on its public WAN address; set encrypt and verify_incoming, or use a firewall")
	}
}

// authenticatesPeers reports whether every cluster port requires a gossip key or a certificate.
func (r *resolver) authenticatesPeers() bool {
	return r.EncryptKey != "" && r.EncryptVerifyIncoming && (!r.Server || r.TLS.RPC.VerifyIncoming)
}

// startsInConsul reports whether Consul finds the same advertised address. Other agents may then join through any of the host's addresses.
func (r *resolver) startsInConsul() bool {
	return r.chosen == address.Choice{} || r.chosen.Reason == address.OnlyAddress && !r.chosen.IsBridge()
}

// narrow sets a listener's addresses from address.Listen, unless its key is set.
func (r *resolver) narrow(key string, bind *string, alsoLoopback *bool, alsoBind *[]netip.Addr, advertised ...netip.Addr) {
	if a, _ := parseIP(*bind); !a.IsUnspecified() || r.isSet(key) || len(r.problems) > 0 {
		return
	}
	locals, err := r.host.Locals()
	if err != nil { // the listener reports an advertised address that the host lacks
		locals = []address.Local{{Addr: advertised[0]}, {Addr: advertised[len(advertised)-1]}}
	}
	var defaults []netip.Addr
	if r.host.DefaultSources != nil {
		defaults = r.host.DefaultSources()
	}
	addrs, err := address.Listen(locals, defaults, advertised...)
	if err != nil {
		r.problems.add(origin{}, "%v", err)
	}
	if len(addrs) > 0 {
		*bind, *alsoLoopback = addrs[0].String(), addrs[0] != loopback
		*alsoBind = slices.DeleteFunc(addrs[1:], func(a netip.Addr) bool { return a == loopback })
	}
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
