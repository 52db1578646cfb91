package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages"
)

const unixScheme = "unix://"

// expand is expandTemplate for a key whose errors prevent startup.
func (r *resolver) expand(key, text string) []string {
	all, err := r.expandTemplate(text)
	if err != nil {
		r.bad(key, "%v", err)
	}
	return all
}

// expandTemplate evaluates the go-sockaddr template in text, if there is one, and splits the result at white space.
func (r *resolver) expandTemplate(text string) ([]string, error) {
	if !strings.Contains(text, "{{") {
		return strings.Fields(text), nil
	}
	result, err := r.host.Expand(text)
	if err != nil {
		return nil, fmt.Errorf("has an invalid template: %w", err)
	}
	if strings.TrimSpace(result) == "" {
		return nil, fmt.Errorf("has a template that matches no address on this host: %s", text)
	}
	return strings.Fields(result), nil
}

// parseIP parses an IP address, which may be in brackets.
func parseIP(text string) (netip.Addr, bool) {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		text = strings.TrimSuffix(inner, "]")
	}
	a, err := netip.ParseAddr(text)
	return a, err == nil
}

// ip parses the address in the field of a key, and writes it back in canonical form. It returns the zero Addr if there is no
// address, or if it has reported a mistake.
func (r *resolver) ip(key string, field *string) netip.Addr {
	list := r.expand(key, *field)
	if len(list) == 0 {
		*field = ""
		return netip.Addr{}
	}
	if len(list) > 1 {
		r.bad(key, "cannot be several addresses (%s). Must be one", strings.Join(list, ", "))
		return netip.Addr{}
	}
	a, ok := r.ipOrInterface(key, list[0])
	if !ok {
		r.bad(key, "cannot be %q. Must be an IP address%s", list[0], r.interfaceAdvice())
		return netip.Addr{}
	}
	*field = a.String()
	return a
}

// bind resolves the addresses at which the agent listens for other agents.
func (r *resolver) bind() {
	if strings.TrimSpace(r.BindAddr) == "" {
		r.bad("bind_addr", "cannot be empty")
	}
	r.ip("bind_addr", &r.BindAddr)
	r.gossipAddr("serf_lan", &r.SerfLAN)
	r.gossipAddr("serf_wan", &r.SerfWAN)
}

func (r *resolver) gossipAddr(key string, field *string) {
	if r.ip(key, field); *field == "" {
		*field = r.BindAddr
	}
}

// advertise resolves the addresses that the agent announces to other agents.
func (r *resolver) advertise() {
	before := len(r.problems)
	lan, wan := r.ip("advertise_addr", &r.AdvertiseAddr), r.ip("advertise_addr_wan", &r.AdvertiseAddrWAN)
	families := []struct {
		key     string
		field   *string
		ipv6    bool
		general *string // the field without a family
		derived bool    // that field is not configured
	}{
		{"advertise_addr_ipv4", &r.AdvertiseAddrIPv4, false, &r.AdvertiseAddr, !lan.IsValid()},
		{"advertise_addr_ipv6", &r.AdvertiseAddrIPv6, true, &r.AdvertiseAddr, !lan.IsValid()},
		{"advertise_addr_wan_ipv4", &r.AdvertiseAddrWANIPv4, false, &r.AdvertiseAddrWAN, !wan.IsValid()},
		{"advertise_addr_wan_ipv6", &r.AdvertiseAddrWANIPv6, true, &r.AdvertiseAddrWAN, !wan.IsValid()},
	}
	for _, f := range families {
		a := r.ip(f.key, f.field)
		if a.IsValid() && a.Is6() != f.ipv6 {
			r.bad(f.key, "cannot be %s, which is in the wrong address family", a)
		}
	}
	if lan.IsValid() && lan.IsUnspecified() {
		r.badAsConsul(errAdvertiseAny)
	} else if wan.IsValid() && wan.IsUnspecified() {
		r.badAsConsul(errAdvertiseWANAny)
	}
	if len(r.problems) > before {
		return
	}
	if r.AdvertiseAddr == "" && !r.deriveAdvertise() {
		return
	}
	if r.AdvertiseAddrWAN == "" {
		r.AdvertiseAddrWAN = r.AdvertiseAddr
	}
	for _, f := range families {
		switch a, ok := parseIP(*f.general); {
		case !ok || a.Is6() != f.ipv6:
		case *f.field == "":
			*f.field = *f.general
		case f.derived && *f.field != *f.general:
			general, _, _ := strings.Cut(f.key, "_ipv")
			r.warn(f.key, "%s only adds a tagged address: other agents connect to %s. If they should connect to %s, set %s", f.key, a, *f.field, general)
		}
	}
	r.tagAddresses()
}

// tagAddresses collects the addresses that the catalog shows for this node. The values of tagged_addresses win.
func (r *resolver) tagAddresses() {
	tags := map[string]string{
		"lan": r.AdvertiseAddr, "lan_ipv4": r.AdvertiseAddrIPv4, "lan_ipv6": r.AdvertiseAddrIPv6,
		"wan": r.AdvertiseAddrWAN, "wan_ipv4": r.AdvertiseAddrWANIPv4, "wan_ipv6": r.AdvertiseAddrWANIPv6,
	}
	for tag, addr := range tags {
		if addr == "" {
			delete(tags, tag)
		}
	}
	r.TaggedAddresses = overlay[string](tags, r.TaggedAddresses, false).(map[string]string)
}

// servers resolves the addresses for gossip and server RPC.
func (r *resolver) servers() {
	if r.Ports.SerfLAN == noPort {
		r.bad("ports.serf_lan", "cannot be disabled: every agent needs LAN gossip")
	}
	if r.Ports.Server == noPort {
		r.bad("ports.server", "cannot be disabled: agents need it to reach the servers")
	}
	r.ServerBind, r.ServerAdvertise = hostPort(r.BindAddr, r.Ports.Server), hostPort(r.AdvertiseAddr, r.Ports.Server)
	r.LAN.Bind, r.LAN.Advertise = addrPort(r.SerfLAN, r.Ports.SerfLAN), addrPort(r.AdvertiseAddr, r.Ports.SerfLAN)
	if r.Server && r.Ports.SerfWAN != noPort {
		r.WAN.Bind, r.WAN.Advertise = addrPort(r.SerfWAN, r.Ports.SerfWAN), addrPort(r.AdvertiseAddrWAN, r.Ports.SerfWAN)
	}
}

// addrPort joins an IP address and a port. It returns the zero value if one of them has a mistake, which was reported before.
func addrPort(ip string, port int) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(hostPort(ip, port))
	return addr
}

// hostPort joins an IP address in canonical form, or "", with a port.
func hostPort(ip string, port int) string {
	if strings.Contains(ip, ":") {
		ip = "[" + ip + "]"
	}
	return ip + ":" + strconv.Itoa(port)
}

// grpcTLSPort is the default port of servers for gRPC with TLS.
const grpcTLSPort = 8503

// listeners resolves the addresses of the DNS, HTTP, HTTPS, gRPC and RPC listeners.
func (r *resolver) listeners() {
	before := len(r.problems)
	client := r.listenAddrs("client_addr", r.ClientAddr)
	if r.ClientAddr == "" {
		r.warn("client_addr", "client_addr is empty: DNS, HTTP, gRPC and CLI RPC listen only on the addresses in the addresses block")
	} else if len(client) == 0 && len(r.problems) == before {
		r.bad("client_addr", "cannot be empty")
	}
	texts := make([]string, len(client))
	for i, addr := range client {
		texts[i] = addr.String()
	}
	r.ClientAddr = strings.Join(texts, " ")
	r.RPCRequired = r.isSet("ports.rpc") || r.isSet("addresses.rpc")
	r.DNSListeners = r.listenersAt("addresses.dns", r.Addresses.DNS, client, r.Ports.DNS)
	r.HTTPListeners = r.listenersAt("addresses.http", r.Addresses.HTTP, client, r.Ports.HTTP)
	if r.Ports.HTTPS != noPort {
		r.HTTPSListeners = r.listenersAt("addresses.https", r.Addresses.HTTPS, r.httpsAddrs(withoutSockets(client)), r.Ports.HTTPS)
	}
	r.grpcListeners(withoutSockets(client))
	r.RPCListeners = r.listenersAt("addresses.rpc", r.Addresses.RPC, client, r.Ports.RPC)
	r.restrictRPC()
	for _, l := range r.DNSListeners {
		if l.Network == "unix" && r.Addresses.DNS == "" {
			r.bad("client_addr", "has the unix socket %s, which DNS cannot use. Also set addresses.dns to an IP address", l.Address)
		} else if l.Network == "unix" {
			r.bad("addresses.dns", "cannot be the unix socket %s. Must be IP addresses", l.Address)
		}
	}
}

// grpcListeners resolves the addresses of the listeners for gRPC. Without a port, only unix sockets in their own keys remain.
func (r *resolver) grpcListeners(client []listenAddr) {
	if !r.isSet("ports.grpc_tls") {
		if r.Ports.GRPCTLS = noPort; r.Server {
			r.Ports.GRPCTLS = grpcTLSPort
		}
	}
	r.GRPCListeners = r.listenersAt("addresses.grpc", r.Addresses.GRPC, client, r.Ports.GRPC)
	r.GRPCTLSListeners = r.listenersAt("addresses.grpc_tls", r.Addresses.GRPCTLS, client, r.Ports.GRPCTLS)
	r.GRPCRequired = r.origin("ports.grpc").source != devSource || r.isSet("addresses.grpc")
	r.GRPCTLSRequired = r.isSet("ports.grpc_tls") || r.isSet("addresses.grpc_tls")
}

// listenAddr is an address for clients: an IP address, or the path of a unix socket.
type listenAddr struct {
	ip     netip.Addr
	socket string
}

func (a listenAddr) String() string {
	if a.socket != "" {
		return unixScheme + a.socket
	}
	return a.ip.String()
}

// listenAddrs parses the addresses of a key. It removes duplicates, which a template may return.
func (r *resolver) listenAddrs(key, text string) []listenAddr {
	var all []listenAddr
	for _, item := range r.expand(key, text) {
		path, isSocket := strings.CutPrefix(item, unixScheme)
		ip, isIP := r.ipOrInterface(key, item)
		switch {
		case isSocket && path == "":
			r.bad(key, "has %q, which has no socket path", item)
		case isSocket:
			all = appendOnce(all, listenAddr{socket: path})
		case isIP:
			all = appendOnce(all, listenAddr{ip: ip})
		default:
			r.bad(key, "has %q. Must be IP addresses or %s paths%s", item, unixScheme, r.interfaceAdvice())
		}
	}
	return all
}

func appendOnce[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// listenersAt returns the listeners of one protocol: at the addresses of its own key, or at those of client_addr if own is
// empty. If the port is disabled, only the unix sockets remain.
func (r *resolver) listenersAt(key, own string, client []listenAddr, port int) []messages.Listener {
	addrs := client
	if own != "" {
		addrs = r.listenAddrs(key, own)
	}
	var all []messages.Listener
	for _, a := range addrs {
		if a.socket != "" {
			all = append(all, messages.Listener{Network: "unix", Address: a.socket})
		} else if port != noPort {
			all = append(all, messages.Listener{Network: "tcp", Address: hostPort(a.ip.String(), port)})
		}
	}
	return all
}

// withoutSockets returns the IP addresses. It is for HTTPS and gRPC: a unix socket in client_addr belongs to the HTTP listener, and
// two listeners cannot share it.
func withoutSockets(addrs []listenAddr) (ips []listenAddr) {
	for _, a := range addrs {
		if a.socket == "" {
			ips = append(ips, a)
		}
	}
	return ips
}

// sockets checks the permissions for unix sockets. The listener looks up user and group when it opens a socket.
func (r *resolver) sockets() {
	if m := r.UnixSockets.Mode; m != "" {
		if _, err := strconv.ParseUint(m, 8, 9); err != nil {
			r.bad("unix_sockets.mode", "cannot be %q. Must be permissions in octal, such as 0770", m)
		}
	}
}

// usedPort is the address and port of a listener, and the key that configures it.
type usedPort struct {
	key  string
	addr netip.AddrPort
}

// ports reports listeners that have the same address and port. The listener for RPC, and that for
// gRPC with TLS, is disabled instead, with a warning, unless the user has configured it.
func (r *resolver) ports() {
	var used []usedPort
	if r.Server {
		used = r.useClusterPort(used, "ports.server", r.ServerBind, r.ServerLoopback)
	}
	used = r.useClusterPort(used, "ports.serf_lan", r.LAN.Bind.String(), r.LAN.AlsoLoopback)
	used = r.useClusterPort(used, "ports.serf_wan", r.WAN.Bind.String(), r.WAN.AlsoLoopback)
	for _, l := range r.DNSListeners {
		used = r.usePort(used, "ports.dns", l.Address)
	}
	for _, l := range r.HTTPListeners {
		used = r.usePort(used, "ports.http", l.Address)
	}
	for _, l := range r.HTTPSListeners {
		used = r.usePort(used, "ports.https", l.Address)
	}
	for _, l := range r.GRPCListeners {
		used = r.usePort(used, "ports.grpc", l.Address)
	}
	if u := conflict(used, r.GRPCTLSListeners); u != nil && !r.GRPCTLSRequired {
		r.warn(u.key, "%s is %d, the default of ports.grpc_tls: the gRPC TLS listener is disabled", u.key, u.addr.Port())
		r.GRPCTLSListeners, r.Ports.GRPCTLS = nil, noPort
	}
	for _, l := range r.GRPCTLSListeners {
		used = r.usePort(used, "ports.grpc_tls", l.Address)
	}
	if u := conflict(used, r.RPCListeners); u != nil && !r.RPCRequired {
		r.warn(u.key, "%s is %d, the default of ports.rpc: the RPC listener is off", u.key, u.addr.Port())
		r.RPCListeners = nil
	}
	for _, l := range r.RPCListeners {
		used = r.usePort(used, "ports.rpc", l.Address)
	}
}

// useClusterPort is usePort for a listener that may bind several addresses in place of the wildcard, and then counts as the wildcard.
func (r *resolver) useClusterPort(used []usedPort, key, addr string, several bool) []usedPort {
	if bound, err := netip.ParseAddrPort(addr); err == nil && several {
		addr = netip.AddrPortFrom(netip.IPv4Unspecified(), bound.Port()).String()
	}
	return r.usePort(used, key, addr)
}

// usePort adds the address of a listener to used, or reports a conflict. It ignores an addr that is not ip:port: the listener
// is then disabled, has a unix socket, or an invalid address that was reported before.
func (r *resolver) usePort(used []usedPort, key, addr string) []usedPort {
	added, err := netip.ParseAddrPort(addr)
	if err != nil {
		return used
	}
	for _, u := range used {
		if u.conflicts(added) {
			r.problems.add(r.origin(key), "%s and %s are both %d on %s. Change one of the ports, or set it to -1 to disable it", u.key, key, added.Port(), u.sharedAddr(added))
			return used
		}
	}
	return append(used, usedPort{key, added})
}

// conflict returns the first used port that conflicts with one of these listeners, or nil.
func conflict(used []usedPort, listeners []messages.Listener) *usedPort {
	for _, l := range listeners {
		addr, err := netip.ParseAddrPort(l.Address)
		for _, u := range used {
			if err == nil && u.conflicts(addr) {
				return &u
			}
		}
	}
	return nil
}

// conflicts reports whether two listeners cannot both have their address and port. 0.0.0.0 and :: stand for all addresses of
// both families, since Go listens on both for either.
func (u usedPort) conflicts(o netip.AddrPort) bool {
	a, b := u.addr.Addr(), o.Addr()
	return u.addr.Port() == o.Port() && (a == b || a.IsUnspecified() || b.IsUnspecified())
}

// sharedAddr returns the address that two conflicting listeners share.
func (u usedPort) sharedAddr(o netip.AddrPort) netip.Addr {
	if u.addr.Addr().IsUnspecified() {
		return o.Addr()
	}
	return u.addr.Addr()
}
