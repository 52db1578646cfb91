// Package firewall installs the rules that redirect TCP connections to a transparent proxy.
//
// The rules are iptables commands, the same as Consul's. For nftables they are translated, so both backends redirect the
// same connections.
package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"strings"
)

// The backends.
const (
	Auto     = "auto" // iptables if it is installed, otherwise nftables
	IPTables = "iptables"
	NFTables = "nftables"
)

// Options selects how the rules are installed.
type Options struct {
	Backend string
	IPv6    bool // also redirect IPv6
}

// family is an IP version.
type family struct {
	ipv6    bool
	program string // the iptables binary
	nft     string // the name in nftables

	loopback netip.Prefix
}

var (
	ipv4 = family{program: "iptables", nft: "ip", loopback: netip.MustParsePrefix("127.0.0.1/32")}
	ipv6 = family{ipv6: true, program: "ip6tables", nft: "ip6", loopback: netip.MustParsePrefix("::1/128")}
)

// Redirect installs the rules. It fails if the network namespace uses IPv6 and the IPv6 rules cannot be installed.
func Redirect(cfg Config, opts Options) error {
	if !slices.Contains([]string{Auto, IPTables, NFTables}, opts.Backend) {
		return fmt.Errorf("invalid backend %q: use %s, %s or %s", opts.Backend, Auto, IPTables, NFTables)
	}
	if _, err := netip.ParseAddr(cfg.ConsulDNSIP); cfg.ConsulDNSIP != "" && err != nil {
		return fmt.Errorf("invalid DNS address %q: use an IP address", cfg.ConsulDNSIP)
	}
	if !opts.IPv6 && isIPv6(cfg.ConsulDNSIP) {
		return errors.New("an IPv6 DNS address cannot be combined with -ipv6=false")
	}
	if runtime.GOOS != "linux" {
		return errors.New("traffic redirection is supported only on Linux")
	}
	// IPv6 comes first, so that the command can be repeated with -ipv6=false after a failure.
	if opts.IPv6 {
		if err := ipv6.redirect(cfg, opts.Backend); err != nil && mayUseIPv6(cfg.NetNS) {
			return fmt.Errorf("IPv6: %w", err)
		}
	}
	return ipv4.redirect(cfg, opts.Backend)
}

// redirect installs the rules for one IP version.
func (f family) redirect(cfg Config, backend string) error {
	_, err := exec.LookPath(f.program)
	switch {
	case backend == NFTables || backend == Auto && err != nil:
		return f.runNFT(cfg)
	case err != nil:
		return err
	}
	for _, r := range f.rules(cfg) {
		cmd := command(cfg.NetNS, f.program, append(rule{"-t", "nat"}, r...)...)
		output, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("failed to run command: %s, err: %w, output: %s", cmd, err, output)
		}
	}
	return nil
}

// isIPv6 reports whether an address or a CIDR block is IPv6.
func isIPv6(address string) bool { return strings.Contains(address, ":") }

// mayUseIPv6 is false only if the network namespace is known to have no IPv6 address other than loopback.
func mayUseIPv6(netns string) bool {
	// The kernel has no such file if IPv6 is disabled.
	const script = "if test -e /proc/net/if_inet6; then cat /proc/net/if_inet6; else test -e /proc/net/dev; fi"
	addresses, err := command(netns, "sh", "-c", script).Output()
	if err != nil {
		return true
	}
	for line := range strings.Lines(string(addresses)) {
		if !strings.HasPrefix(line, "00000000000000000000000000000001 ") {
			return true
		}
	}
	return false
}

// command returns a command that runs in a network namespace, or in the current one if netns is empty.
func command(netns, program string, args ...string) *exec.Cmd {
	if netns == "" {
		return exec.Command(program, args...)
	}
	return exec.Command("nsenter", append([]string{"--net=" + netns, "--", program}, args...)...)
}
