package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// AddressChoice returns the advertised address with the reason for it.
func (r *Runtime) AddressChoice() address.Choice {
	configured, _ := parseIP(r.AdvertiseAddr)
	return cmp.Or(r.chosen, address.Choice{Local: address.Local{Addr: configured}, Reason: address.Configured, Final: true})
}

// deriveAdvertise sets advertise_addr if the configuration has none: to bind_addr or, if that is 0.0.0.0 or ::, to the result of
// address.Choose. It reports whether it has found an address.
func (r *resolver) deriveAdvertise() bool {
	bind, ok := parseIP(r.BindAddr)
	if !ok {
		return false // bind has reported the mistake
	}
	if !bind.IsUnspecified() {
		r.AdvertiseAddr = r.BindAddr
		return true
	}
	locals, err := r.host.Locals()
	in := r.addressInputs(bind, locals)
	if err != nil && !in.Tagged.IsValid() {
		r.problems.add(origin{}, "cannot list this host's addresses (%v); "+
			"pass the address that other agents can reach with -advertise, or set the listen address with -bind", err)
		return false
	}
	if r.chooseAddress != nil {
		r.chosen, err = r.chooseAddress(r.Runtime, in)
	} else {
		r.chosen, err = address.Choose(in)
	}
	if err != nil {
		r.problems.add(origin{}, "%v", err)
		return false
	}
	r.AdvertiseAddr = r.chosen.Addr.String()
	if r.chosen.IsBridge() {
		r.warnPlain("%s", r.chosen)
	}
	return true
}

func (r *resolver) addressInputs(bind netip.Addr, locals []address.Local) address.Inputs {
	joins := slices.Concat(r.RetryJoin, r.LAN.Join, r.RetryJoinWAN, r.WAN.Join, r.PrimaryGateways)
	in := address.Inputs{
		Locals: locals, IPv6: bind.Is6(), Secure: r.Secure,
		KeepBind: r.isSet("bind_addr"),
		Alone:    r.ElectsItself() && len(joins) == 0 && r.JoinTokenFile == "" && r.AdvertiseAddrWAN == "",
	}
	in.Tagged, _ = parseIP(cmp.Or(r.AdvertiseAddrIPv4, r.AdvertiseAddrIPv6))
	if gossip, _ := parseIP(r.SerfLAN); !gossip.IsUnspecified() {
		in.Gossip = gossip
	}
	return in
}

// commonInterface matches names that are more likely another machine's interface than a typo or a host name.
var commonInterface = lazyregexp.New(`^(eth|en[opsxX]?|em|wl(an|[opsx])|bond|br|vlan|ib|wg|u?tun|tailscale|docker)\d`)

// ipOrInterface parses an IP address, or returns the address of the interface with that name.
func (r *resolver) ipOrInterface(key, text string) (netip.Addr, bool) {
	if a, ok := parseIP(text); ok {
		return a, true
	}
	locals, _ := r.host.Locals() // after an error, the caller asks for an IP address
	if r.host.AnyInterface && commonInterface().MatchString(text) {
		text = locals[0].Interface
	}
	return address.OfInterface(locals, text, strings.HasSuffix(key, "_ipv6"))
}

// interfaceAdvice completes the error for a value that ipOrInterface has rejected.
func (r *resolver) interfaceAdvice() string {
	const advice = ", or the name of an interface that has an address"
	locals, _ := r.host.Locals() // the list is optional
	var names []string
	for _, l := range locals {
		if _, ok := address.OfInterface(locals, l.Interface, false); ok {
			names = appendOnce(names, l.Interface)
		}
	}
	if len(names) == 0 || r.host.AnyInterface {
		return advice
	}
	return advice + ": " + strings.Join(names, ", ")
}
