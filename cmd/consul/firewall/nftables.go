package firewall

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// table is the name of the nftables table that holds the rules, as in Consul 2.1.
const table = "consul_tproxy"

// plainValue matches a port, address or user name. Other text could add statements to the script.
var plainValue = regexp.MustCompile(`^[A-Za-z0-9_.:/\[\]-]+$`)

// nftScript is an iptables.Provider that translates the SDK's commands into one nft transaction.
type nftScript struct {
	family string // ip or ip6
	netns  string
	lines  []string
	err    error
}

// ClearAllRules starts a script that replaces the table, so that running it twice does not duplicate rules.
func (s *nftScript) ClearAllRules() {
	t := s.family + " " + table
	s.err, s.lines = nil, []string{
		"add table " + t, "delete table " + t, "add table " + t,
		"add chain " + t + " OUTPUT { type nat hook output priority -100; }",
		"add chain " + t + " PREROUTING { type nat hook prerouting priority -100; }",
	}
}

// AddRule translates one iptables command, which is a list of options that each have a value.
func (s *nftScript) AddRule(_ string, args ...string) {
	var words []string
	protocol := ""
	for pair := range slices.Chunk(args, 2) {
		option, value := pair[0], pair[len(pair)-1]
		if !plainValue.MatchString(value) {
			s.err = fmt.Errorf("invalid value %q for %s: use a port, a port range, an address or a user", value, option)
		}
		if option == "-p" {
			protocol = value
		}
		translated, known := s.translate(option, value, protocol)
		if !known {
			s.err = errors.New("no nftables translation for the iptables option " + option)
		}
		words = append(words, translated...)
	}
	s.lines = append(s.lines, strings.Join(words, " "))
}

func (s *nftScript) translate(option, value, protocol string) (words []string, known bool) {
	switch option {
	case "-t", "-m":
		return nil, true
	case "-N":
		return []string{"add chain", s.family, table, value}, true
	case "-A":
		return []string{"add rule", s.family, table, value}, true
	case "-I":
		return []string{"insert rule", s.family, table, value}, true
	case "-p":
		return []string{"meta l4proto", value}, true
	case "-d":
		return []string{s.family, "daddr", value}, true
	case "--dport":
		return []string{protocol, "dport", portRange(value)}, true
	case "--uid-owner":
		return []string{"meta skuid", user(value)}, true
	case "--to-port":
		return []string{"to", ":" + value}, true
	case "--to-destination":
		return []string{"to", value}, true
	case "-j":
		if value == "RETURN" || value == "REDIRECT" || value == "DNAT" {
			return []string{strings.ToLower(value)}, true
		}
		return []string{"jump", value}, true
	}
	return nil, false
}

// portRange converts the iptables ranges 80:90, :90 and 80: to nft's notation.
func portRange(ports string) string {
	low, high, isRange := strings.Cut(ports, ":")
	switch {
	case !isRange:
		return ports
	case low == "":
		low = "0"
	}
	if high == "" {
		high = "65535"
	}
	return low + "-" + high
}

// user quotes a user name, which may be a keyword of nft. IDs and their ranges stay as they are.
func user(value string) string {
	if strings.Trim(value, "0123456789-") == "" {
		return value
	}
	return `"` + value + `"`
}

// Rules returns the script's lines.
func (s *nftScript) Rules() []string { return s.lines }

// ApplyRules runs the script. nft applies all of it or nothing.
func (s *nftScript) ApplyRules(string) error {
	if s.err != nil {
		return s.err
	}
	nft := command(s.netns, "nft", "-f", "-")
	nft.Stdin = strings.NewReader(strings.Join(s.lines, "\n") + "\n")
	if output, err := nft.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %s", strings.TrimSpace(err.Error()+" "+string(output)))
	}
	return nil
}
