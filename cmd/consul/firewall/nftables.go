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

// nftScript translates the rules into one nft transaction. It replaces the table, so that running it twice does not duplicate rules.
func (f family) nftScript(cfg Config) (string, error) {
	t := f.nft + " " + table
	lines := []string{
		"add table " + t, "delete table " + t, "add table " + t,
		"add chain " + t + " OUTPUT { type nat hook output priority -100; }",
		"add chain " + t + " PREROUTING { type nat hook prerouting priority -100; }",
	}
	for _, r := range f.rules(cfg) {
		var words []string
		protocol := ""
		for pair := range slices.Chunk(r, 2) {
			option, value := pair[0], pair[1]
			if !plainValue.MatchString(value) {
				return "", fmt.Errorf("invalid value %q for %s: use a port, a port range, an address or a user", value, option)
			}
			if option == "-p" {
				protocol = value
			}
			translated, known := f.translate(option, value, protocol)
			if !known {
				return "", errors.New("no nftables translation for the iptables option " + option)
			}
			words = append(words, translated...)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, "\n") + "\n", nil
}

func (f family) translate(option, value, protocol string) (words []string, known bool) {
	switch option {
	case "-m":
		return nil, true
	case "-N":
		return []string{"add chain", f.nft, table, value}, true
	case "-A":
		return []string{"add rule", f.nft, table, value}, true
	case "-I":
		return []string{"insert rule", f.nft, table, value}, true
	case "-p":
		return []string{"meta l4proto", value}, true
	case "-d":
		return []string{f.nft, "daddr", value}, true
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

// runNFT installs the rules with nft, which applies all of them or none.
func (f family) runNFT(cfg Config) error {
	script, err := f.nftScript(cfg)
	if err != nil {
		return err
	}
	nft := command(cfg.NetNS, "nft", "-f", "-")
	nft.Stdin = strings.NewReader(script)
	if output, err := nft.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %s", strings.TrimSpace(err.Error()+" "+string(output)))
	}
	return nil
}
