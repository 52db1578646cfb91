package firewall

import (
	"cmp"
	"net"
	"slices"
	"strconv"
)

// DefaultOutboundPort is the port of a transparent proxy's outbound listener, unless its registration sets one.
const DefaultOutboundPort = 15001

// Config says which connections are redirected, and where to.
type Config struct {
	ProxyUserID       string // required: this user's connections are not redirected
	ProxyInboundPort  int    // required
	ProxyOutboundPort int    // default: DefaultOutboundPort

	// With only ConsulDNSIP, all DNS queries go to that address. With ConsulDNSPort, only the queries to that address (by default,
	// loopback) are redirected, to this port.
	ConsulDNSIP   string
	ConsulDNSPort int

	ExcludeInboundPorts, ExcludeOutboundPorts, ExcludeOutboundCIDRs, ExcludeUIDs []string

	NetNS string // the path of a network namespace; default: the current one
}

// The chains have Consul's names.
const (
	inboundChain         = "CONSUL_PROXY_INBOUND"
	inboundRedirectChain = "CONSUL_PROXY_IN_REDIRECT"
	outputChain          = "CONSUL_PROXY_OUTPUT"
	outputRedirectChain  = "CONSUL_PROXY_REDIRECT"
	dnsChain             = "CONSUL_DNS_REDIRECT"
)

// rule holds the arguments of one iptables command for the nat table. Each option has a value.
type rule []string

// rules returns the rules for one IP version, without the other version's addresses. Exclusions are inserted at the top of their chain.
func (f family) rules(cfg Config) []rule {
	var all []rule
	for _, chain := range []string{inboundChain, inboundRedirectChain, outputChain, outputRedirectChain, dnsChain} {
		all = append(all, rule{"-N", chain})
	}
	outboundPort := strconv.Itoa(cmp.Or(cfg.ProxyOutboundPort, DefaultOutboundPort))
	all = append(all, rule{"-A", outputRedirectChain, "-p", "tcp", "-j", "REDIRECT", "--to-port", outboundPort})
	all = append(all, f.dnsRules(cfg)...) // they must precede the rule for all TCP connections
	all = append(all,
		rule{"-A", "OUTPUT", "-p", "tcp", "-j", outputChain},
		rule{"-A", outputChain, "-m", "owner", "--uid-owner", cfg.ProxyUserID, "-j", "RETURN"},
		rule{"-A", outputChain, "-d", f.loopback.String(), "-j", "RETURN"},
		rule{"-A", outputChain, "-j", outputRedirectChain},
	)
	for _, port := range cfg.ExcludeOutboundPorts {
		all = append(all, rule{"-I", outputChain, "-p", "tcp", "--dport", port, "-j", "RETURN"})
	}
	for _, cidr := range cfg.ExcludeOutboundCIDRs {
		if isIPv6(cidr) == f.ipv6 {
			all = append(all, rule{"-I", outputChain, "-d", cidr, "-j", "RETURN"})
		}
	}
	for _, uid := range cfg.ExcludeUIDs {
		all = append(all, rule{"-I", outputChain, "-m", "owner", "--uid-owner", uid, "-j", "RETURN"})
	}
	all = append(all,
		rule{"-A", inboundRedirectChain, "-p", "tcp", "-j", "REDIRECT", "--to-port", strconv.Itoa(cfg.ProxyInboundPort)},
		rule{"-A", "PREROUTING", "-p", "tcp", "-j", inboundChain},
		rule{"-A", inboundChain, "-p", "tcp", "-j", inboundRedirectChain},
	)
	for _, port := range cfg.ExcludeInboundPorts {
		all = append(all, rule{"-I", inboundChain, "-p", "tcp", "--dport", port, "-j", "RETURN"})
	}
	return all
}

// dnsRules returns the rules that redirect DNS queries.
func (f family) dnsRules(cfg Config) []rule {
	ip := cmp.Or(cfg.ConsulDNSIP, f.loopback.Addr().String())
	if cfg.ConsulDNSIP == "" && cfg.ConsulDNSPort == 0 || isIPv6(ip) != f.ipv6 {
		return nil
	}
	queries, target := rule{"--dport", "53"}, ip
	if cfg.ConsulDNSPort != 0 {
		queries, target = rule{"-d", ip, "--dport", "53"}, net.JoinHostPort(ip, strconv.Itoa(cfg.ConsulDNSPort))
	}
	var rewrites, jumps []rule
	for _, protocol := range []string{"udp", "tcp"} {
		rewrites = append(rewrites, slices.Concat(rule{"-A", dnsChain, "-p", protocol}, queries, rule{"-j", "DNAT", "--to-destination", target}))
		jumps = append(jumps, slices.Concat(rule{"-A", "OUTPUT", "-p", protocol}, queries, rule{"-j", dnsChain}))
	}
	return append(rewrites, jumps...)
}
