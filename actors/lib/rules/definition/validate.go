package definition

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// validate holds a service to the rules of the catalog, which would refuse it later.
func validate(s *wire.NodeService) error {
	if err := cmp.Or(wire.CheckName("service ID", s.ID), wire.CheckName("service name", s.Service)); err != nil {
		return err
	}
	if err := wire.ValidateWeights(s.Weights); err != nil {
		return fmt.Errorf("Invalid Weights: %w", err)
	}
	if err := wire.ValidateService(s); err != nil {
		return fmt.Errorf("Validation failed: %w", err)
	}
	if err := cmp.Or(wire.ValidateInstance(s), s.Ports.Validate()); err != nil {
		return err
	}
	if err := PortRange(s); err != nil {
		return err
	}
	return validateTagged(s.TaggedAddresses)
}

// PortRange returns an error if the service names a port that does not exist. DNS would
// answer with another one, because its ports have 16 bits.
func PortRange(s *wire.NodeService) error {
	check := func(field string, port int) error {
		if port < 0 || port > 65535 {
			return fmt.Errorf("%s cannot be %d. Must be from 0 to 65535", field, port)
		}
		return nil
	}
	errs := []error{check("Port", s.Port), check("Proxy.LocalServicePort", s.Proxy.LocalServicePort)}
	for i, p := range s.Ports {
		errs = append(errs, check(fmt.Sprintf("Ports[%d].Port", i), p.Port))
	}
	for _, tag := range slices.Sorted(maps.Keys(s.TaggedAddresses)) {
		errs = append(errs, check(fmt.Sprintf("TaggedAddresses[%s].Port", tag), s.TaggedAddresses[tag].Port))
	}
	for i, u := range s.Proxy.Upstreams {
		errs = append(errs, check(fmt.Sprintf("Proxy.Upstreams[%d].LocalBindPort", i), u.LocalBindPort))
	}
	for i, p := range s.Proxy.Expose.Paths {
		errs = append(errs, check(fmt.Sprintf("Proxy.Expose.Paths[%d].LocalPathPort", i), p.LocalPathPort),
			check(fmt.Sprintf("Proxy.Expose.Paths[%d].ListenerPort", i), p.ListenerPort))
	}
	return cmp.Or(errs...)
}

// validateTagged wants the addresses of a family to be of it.
func validateTagged(tagged map[string]wire.ServiceAddress) error {
	for _, t := range []struct {
		tag, family string
		fits        func(netip.Addr) bool
	}{
		{wire.TaggedAddressLANIPv4, "ipv4", isIPv4},
		{wire.TaggedAddressWANIPv4, "ipv4", isIPv4},
		{wire.TaggedAddressLANIPv6, "ipv6", isIPv6},
		{wire.TaggedAddressWANIPv6, "ipv6", isIPv6},
	} {
		a, there := tagged[t.tag]
		if !there {
			continue
		}
		if addr, err := netip.ParseAddr(a.Address); err != nil || !t.fits(addr) {
			return fmt.Errorf("Service tagged address %q must be a valid %s address", t.tag, t.family)
		}
	}
	return nil
}

func isIPv4(a netip.Addr) bool { return a.Unmap().Is4() }

func isIPv6(a netip.Addr) bool { return a.Is6() && !a.Is4In6() }

// isAny says whether the address is one that means every address of a machine,
// where nobody can connect to.
func isAny(address string) bool {
	addr, err := netip.ParseAddr(strings.Trim(address, "[]"))
	return err == nil && addr.IsUnspecified()
}

func joinHostPort(host string, port int) string {
	if addr, err := netip.ParseAddr(host); err == nil && addr.Is6() {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(port)
}

// NameWarnings returns a warning for the name and for each tag of a service that no DNS query can have, or that
// not every resolver asks for. The service can be registered nevertheless.
func NameWarnings(s *wire.NodeService) (all []string) {
	if odd := oddName(s.Service, strings.Contains(s.Service, ".")); odd != "" {
		all = append(all, fmt.Sprintf("service name %q %s", s.Service, odd))
	}
	for _, tag := range s.Tags {
		if odd := oddName(tag, false); odd != "" {
			all = append(all, fmt.Sprintf("tag %q of service %q %s", tag, s.Service, odd))
		}
	}
	return all
}

// NodeNameWarning returns such a warning for the name of a node. It is empty for a good name, and for none.
func NodeNameWarning(name string) string {
	if odd := oddName(name, false); odd != "" && name != "" {
		return fmt.Sprintf("node name %q %s", name, odd)
	}
	return ""
}

// maxLabel is how long a part of a DNS name may be (RFC 1035).
const maxLabel = 63

// oddName says what is odd about a name, which may be several labels unless it has a
// dot too many. An agent answers what DNS can carry; but names of hosts are made of less,
// and many programs and resolvers refuse others (RFC 1123).
func oddName(name string, dotted bool) string {
	if dotted {
		return "cannot be resolved in DNS: the part before a dot is treated as a tag"
	}
	plain := true
	for label := range strings.SplitSeq(name, ".") {
		switch {
		case label == "":
			return "cannot be resolved in DNS: it has an empty label"
		case len(label) > maxLabel:
			return fmt.Sprintf("cannot be resolved in DNS: it is longer than %d bytes", maxLabel)
		}
		plain = plain && !strings.ContainsFunc(label, func(r rune) bool {
			return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-'
		})
	}
	if !plain {
		return "may not resolve in all DNS clients: hostnames can contain only letters, digits and dashes"
	}
	return ""
}
