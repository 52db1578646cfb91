package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// joins expands the addresses of agents to join.
func (r *resolver) joins() {
	r.join("start_join", &r.LAN.Join)
	r.join("start_join_wan", &r.WAN.Join)
	r.join("retry_join", &r.RetryJoin)
	r.join("retry_join_wan", &r.RetryJoinWAN)
	if r.AutoConfig.Enabled {
		r.join("auto_config.server_addresses", &r.AutoConfig.ServerAddresses)
	}
	r.warnWithoutWAN("start_join_wan", r.WAN.Join)
	r.warnWithoutWAN("retry_join_wan", r.RetryJoinWAN)
}

// warnWithoutWAN warns if there are WAN addresses to join but the agent is not in the WAN pool.
func (r *resolver) warnWithoutWAN(key string, addresses []string) {
	switch {
	case len(addresses) == 0, r.Secure: // see rejectFederation
	case !r.Server:
		r.warn(key, "%s has no effect: this agent is a client, and only servers are in the WAN pool", key)
	case r.Ports.SerfWAN == noPort:
		r.warn(key, "%s has no effect: ports.serf_wan is -1, so this server is not in the WAN pool", key)
	}
}

// join expands the addresses of one key. An entry that cannot be used is skipped with a warning, and is an error only if no other
// entry remains. Messages do not show queries, because they may have credentials.
func (r *resolver) join(key string, field *[]string) {
	var all, unusable []string
	for i, entry := range *field {
		found, err := r.joinEntry(key, i, entry)
		if err != nil {
			unusable = append(unusable, fmt.Sprintf("%s[%d] %v", key, i, err))
		}
		all = append(all, found...)
	}
	for _, text := range unusable {
		if len(all) == 0 {
			r.problems.add(r.origin(key), "%s, and there is no other address to join. Correct the entry, or add the servers' addresses%s",
				text, r.mergeHint(key))
		} else {
			r.warn(key, "%s; the entry is skipped", text)
		}
	}
	*field = all
}

// joinEntry returns the addresses in one entry. A query stays as it is: the agent asks the provider each time it tries to join.
func (r *resolver) joinEntry(key string, i int, entry string) ([]string, error) {
	query, err := ParseCloudQuery(entry)
	switch {
	case err != nil:
		return nil, fmt.Errorf("looks like a cloud auto-join string, but %w", err)
	case strings.TrimSpace(entry) == "":
		return nil, errors.New("has an empty address")
	case query == nil:
		return r.expandTemplate(entry)
	case strings.HasPrefix(key, "start_join"):
		return nil, errors.New("uses cloud auto-join, which only retry_join supports")
	case !query.Supported():
		return nil, fmt.Errorf("uses the unsupported provider %s (supported: %s)", query.Provider, CloudProviders())
	}
	unknown, err := query.check()
	if len(unknown) > 0 {
		r.warn(key, "%s[%d]: provider=%s has no argument %s", key, i, query.Provider, strings.Join(unknown, ", "))
	}
	if err != nil {
		return nil, fmt.Errorf("with provider=%s %w", query.Provider, err)
	}
	return []string{entry}, nil
}

// zonePattern matches a DNS name that ends in a dot.
var zonePattern = lazyregexp.New(`^([a-z0-9_-]{1,63}\.)+$`)

// domains puts the DNS zones into lower case, with a final dot.
func (r *resolver) domains() {
	r.Domain = r.zone("domain", r.Domain)
	if r.Domain == "" {
		r.bad("domain", "cannot be empty")
	}
	if r.AltDomain = r.zone("alt_domain", r.AltDomain); r.AltDomain == "" {
		return
	}
	first, _, _ := strings.Cut(r.AltDomain, ".")
	if slices.Contains([]string{"service", "connect", "node", "query", "addr", r.Datacenter}, first) {
		r.bad("alt_domain", "cannot start with {service,connect,node,query,addr,%s}", r.Datacenter)
	}
}

func (r *resolver) zone(key, name string) string {
	if name == "" {
		return ""
	}
	zone := strings.ToLower(strings.TrimSuffix(name, ".")) + "."
	if !zonePattern().MatchString(zone) {
		r.bad(key, "cannot be %q. Must be a DNS name", name)
	}
	return zone
}

// recursorPort is the default port of a recursor (RFC 1035).
const recursorPort = 53

// recursors adds the port to recursors that have none, and removes duplicates.
func (r *resolver) recursors() {
	var all []string
	for _, entry := range r.DNS.Recursors {
		for _, text := range r.expand("recursors", entry) {
			if addr, ok := r.recursor(text); ok {
				all = appendOnce(all, addr)
			}
		}
	}
	r.DNS.Recursors = all
}

// recursor returns the address of a recursor, as ip:port. It looks up a name now, as Consul does: a lookup for each query could
// come back to this agent.
func (r *resolver) recursor(text string) (string, bool) {
	addr, err := netip.ParseAddrPort(text)
	if err != nil {
		host, port := text, recursorPort
		if h, p, err := net.SplitHostPort(text); err == nil {
			n, err := strconv.ParseUint(p, 10, 16)
			if err != nil {
				r.bad("recursors", "has %q. Must be a host, or host:port with a port up to 65535", text)
				return "", false
			}
			host, port = h, int(n)
		}
		ip, ok := parseIP(host)
		if !ok {
			if ip, err = r.host.LookupIP(host); err != nil {
				r.bad("recursors", "has %q, which cannot be resolved (%v). Must be an IP address or hostname, with an optional port", text, err)
				return "", false
			}
		}
		addr = netip.AddrPortFrom(ip, uint16(port))
	}
	if addr.Addr().IsUnspecified() {
		r.badAsConsul(errRecursorAny)
		return "", false
	}
	return addr.String(), true
}
