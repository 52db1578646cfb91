package agent

import (
	"bufio"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages/identity"
)

const (
	// addressFile lists the addresses that the agent has advertised, the latest last. The older ones identify the agent's own entries
	// in the Serf snapshot after its name has changed.
	addressFile  = "advertised-addresses"
	maxAddresses = 16
)

// addressHistory holds the addresses that a data directory mentions.
type addressHistory struct {
	own   []netip.Addr // the latest last
	peers []netip.Addr // on other hosts; includes failed members, because this host's network may have gone down first
}

// readAddressHistory skips files that it cannot read: their owners report that. Data directories of Consul and of earlier releases have
// the agent's address only in the Serf snapshot.
func readAddressHistory(dataDir, node string) (h addressHistory) {
	if dataDir == "" {
		return h
	}
	credentials, _ := enroll.Load(dataDir)
	if credentials != nil {
		node = credentials.Node
		for _, s := range credentials.Servers {
			h.add(s.Gossip, identity.Equal(s.Node, node))
		}
	}
	h.addSnapshot(filepath.Join(dataDir, "serf", "local.snapshot"), node)
	h.addSnapshot(filepath.Join(dataDir, "serf", "remote.snapshot"), node)
	h.own = append(h.own, parseAddrs(savedAddresses(dataDir))...)
	h.peers = slices.DeleteFunc(h.peers, func(a netip.Addr) bool { return a.IsLoopback() || slices.Contains(h.own, a) })
	return h
}

// addSnapshot adds the lines "alive: NAME IP:PORT" of a Serf snapshot.
func (h *addressHistory) addSnapshot(path, node string) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		member, alive := strings.CutPrefix(lines.Text(), "alive: ")
		if i := strings.LastIndexByte(member, ' '); alive && i > 0 {
			h.add(member[i+1:], identity.Equal(member[:i], node))
		}
	}
}

func (h *addressHistory) add(addrPort string, own bool) {
	switch at, err := netip.ParseAddrPort(addrPort); {
	case err != nil:
	case own:
		h.own = append(h.own, at.Addr())
	default:
		h.peers = append(h.peers, at.Addr())
	}
}

// last returns the agent's latest address that the host has. A start with a mistyped -bind thus changes nothing.
func (h *addressHistory) last(locals []address.Local) netip.Addr {
	for _, a := range slices.Backward(h.own) {
		if slices.ContainsFunc(locals, func(l address.Local) bool { return l.Addr == a }) {
			return a
		}
	}
	return netip.Addr{}
}

func savedAddresses(dataDir string) []string {
	text, _ := os.ReadFile(filepath.Join(dataDir, addressFile)) // the file is only a hint
	return strings.Fields(string(text))
}

// saveAddress records the advertised address, if it has changed.
func saveAddress(dataDir, addr string) error {
	if dataDir == "" {
		return nil
	}
	saved := savedAddresses(dataDir)
	if len(saved) > 0 && saved[len(saved)-1] == addr {
		return nil
	}
	saved = append(slices.DeleteFunc(saved, func(a string) bool { return a == addr }), addr)
	text := strings.Join(saved[max(0, len(saved)-maxAddresses):], "\n") + "\n"
	return durable.WriteFile(filepath.Join(dataDir, addressFile), []byte(text), 0o600)
}

// parseAddrs skips invalid addresses.
func parseAddrs(texts []string) (addrs []netip.Addr) {
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, a.Unmap())
		}
	}
	return addrs
}
