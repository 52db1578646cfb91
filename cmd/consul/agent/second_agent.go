package agent

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/cmd/consul/cloud/discover"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/datadir"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// The suggested ports of a host's agents are portStep apart.
const portStep, maxAgentsPerHost = 10, 50

// suggestSecondAgent adds a working command line to an error about a port or a data directory that is in use.
func suggestSecondAgent(err error, rt *config.Runtime) error {
	duplicate := errors.Is(err, datadir.ErrInUse)
	if !duplicate && !listener.Taken(err) {
		return err
	}
	second := secondAgent{rt: rt, duplicate: duplicate, isFree: canListen}
	return fmt.Errorf("%w%s", err, second.advice(os.Args))
}

// secondAgent finds the flags that let an agent run beside others on the same host. It changes ports instead of addresses, because
// the first agent may listen on all addresses, and only Linux has a second loopback address.
type secondAgent struct {
	rt        *config.Runtime
	duplicate bool // a running agent has the same data directory, and so probably the same configuration
	isFree    func(hostPort string) bool
}

// override is a new value for a configuration key.
type override struct{ flag, key, value string }

// portUse is a configured port with its listeners.
type portUse struct {
	name      string // in the ports block
	port      int
	listeners []messages.Listener
}

// advice returns the lines to append to the error, or "" if flags alone cannot help.
func (s secondAgent) advice(args []string) string {
	for n := 2; n <= maxAgentsPerHost; n++ {
		ports, portsFree := s.movePorts((n - 1) * portStep)
		names, namesFree := s.rename("-" + strconv.Itoa(n))
		if portsFree && namesFree {
			return s.commandLine(args, slices.Concat(names, ports)) + s.clientFlags(ports)
		}
	}
	return ""
}

func (s secondAgent) ports() []portUse {
	rt := s.rt
	tcp := func(bind string, alsoLoopback bool, alsoBind []netip.Addr) (listeners []messages.Listener) {
		for _, addr := range listener.Addrs(bind, alsoLoopback, alsoBind) {
			listeners = append(listeners, messages.Listener{Network: "tcp", Address: addr})
		}
		return listeners
	}
	all := []portUse{{"serf_lan", rt.Ports.SerfLAN, tcp(rt.LAN.Bind.String(), rt.LAN.AlsoLoopback, rt.LAN.AlsoBind)}}
	if rt.WAN.Bind.IsValid() {
		all = append(all, portUse{"serf_wan", rt.Ports.SerfWAN, tcp(rt.WAN.Bind.String(), rt.WAN.AlsoLoopback, rt.WAN.AlsoBind)})
	}
	if rt.Server {
		all = append(all, portUse{"server", rt.Ports.Server, tcp(rt.ServerBind, rt.ServerLoopback, rt.ServerAlsoBind)})
	}
	if rt.RPCRestricted == "" { // setting the port would lift the restriction, and the agent starts without it
		all = append(all, portUse{"rpc", rt.Ports.RPC, rt.RPCListeners})
	}
	return append(all,
		portUse{"http", rt.Ports.HTTP, rt.HTTPListeners}, portUse{"https", rt.Ports.HTTPS, rt.HTTPSListeners},
		portUse{"grpc", rt.Ports.GRPC, rt.GRPCListeners}, portUse{"grpc_tls", rt.Ports.GRPCTLS, rt.GRPCTLSListeners},
		portUse{"dns", rt.Ports.DNS, rt.DNSListeners})
}

// movePorts adds an offset to the ports that are in use, and reports whether the new ports are free.
func (s secondAgent) movePorts(offset int) (moved []override, ok bool) {
	all := s.ports()
	for _, use := range all {
		if s.canUse(use.listeners, use.port) {
			continue
		}
		port := use.port + offset
		if !s.canUse(use.listeners, port) || slices.ContainsFunc(all, func(u portUse) bool { return u.port == port }) {
			return nil, false
		}
		moved = append(moved, override{strings.ReplaceAll(use.name, "_", "-") + "-port", "ports." + use.name, strconv.Itoa(port)})
	}
	return moved, true
}

func (s secondAgent) canUse(listeners []messages.Listener, port int) bool {
	return !slices.ContainsFunc(listeners, func(l messages.Listener) bool {
		if l.Network == "unix" {
			return pathExists(l.Address)
		}
		return !s.isFree(withPort(l, strconv.Itoa(port)))
	})
}

// rename adds a suffix to the names that the other agent probably uses, and reports whether the new data directory is unused.
func (s secondAgent) rename(suffix string) (names []override, ok bool) {
	rt := s.rt
	if s.duplicate || !rt.Secure { // a secure agent already has credentials for its name
		names = append(names, override{"node", "node_name", rt.NodeName + suffix})
	}
	if rt.PidFile != "" {
		names = append(names, override{"pid-file", "pid_file", rt.PidFile + suffix})
	}
	if !s.duplicate {
		return names, true
	}
	if rt.NodeID != "" {
		names = append(names, override{"node-id", "node_id", ""})
	}
	dir, err := filepath.Abs(rt.DataDir)
	return append(names, override{"data-dir", "data_dir", dir + suffix}), err == nil && !pathExists(dir+suffix)
}

// commandLine applies the overrides to args. If args may contain a secret, it prints only the new flags.
func (s secondAgent) commandLine(args []string, overrides []override) string {
	intro := "To run another agent on this machine:"
	if slices.ContainsFunc(args, mayHoldSecret) {
		intro, args = "To run another agent on this machine, add these flags at the end:", nil
	}
	for _, o := range overrides {
		if strings.HasPrefix(s.rt.Origin(o.key), "-hcl") { // it overrides flags
			args = append(args, "-hcl", o.hcl())
		} else {
			args = append(withoutFlag(args, o.flag), "-"+o.flag, o.value)
		}
		switch o.key {
		case "ports.serf_lan":
			args = withJoinPort(args, "-retry-join", slices.Concat(s.rt.RetryJoin, s.rt.LAN.Join), s.rt.Ports.SerfLAN)
		case "ports.serf_wan":
			args = withJoinPort(args, "-retry-join-wan", slices.Concat(s.rt.RetryJoinWAN, s.rt.WAN.Join), s.rt.Ports.SerfWAN)
		}
	}
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = statusrpc.ShellWord(arg)
	}
	return "\n    " + intro + "\n      " + strings.Join(words, " ")
}

// clientFlags says how commands reach the agent on its new HTTP port.
func (s secondAgent) clientFlags(ports []override) string {
	i := slices.IndexFunc(ports, func(o override) bool { return o.key == "ports.http" })
	if i < 0 || s.rt.HTTPListeners[0].Network != "tcp" {
		return ""
	}
	return "\n    Commands then reach it with -http-addr " + statusrpc.ShellWord(withPort(s.rt.HTTPListeners[0], ports[i].value))
}

func (o override) hcl() string {
	if name, isPort := strings.CutPrefix(o.key, "ports."); isPort {
		return fmt.Sprintf("ports { %s = %s }", name, o.value)
	}
	return fmt.Sprintf("%s = %q", o.key, o.value)
}

// withJoinPort adds the old gossip port to join addresses without one, which would otherwise default to the agent's new port.
func withJoinPort(args []string, flag string, joins []string, port int) []string {
	for _, host := range discover.Agents(joins).Addresses {
		if _, _, err := net.SplitHostPort(host); err == nil {
			continue
		}
		addr := net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port))
		if i := slices.Index(args, host); i > 0 && (args[i-1] == flag || "-retry"+args[i-1] == flag) {
			args[i] = addr
		} else {
			args = append(args, flag, addr)
		}
	}
	return args
}

func mayHoldSecret(arg string) bool {
	return isFlag(arg, "encrypt") || isFlag(arg, "hcl") || strings.Contains(arg, "provider=")
}

func isFlag(arg, name string) bool {
	flag, _, _ := strings.Cut(arg, "=")
	return flag == "-"+name || flag == "--"+name
}

// withoutFlag returns a copy of args without a flag and its value.
func withoutFlag(args []string, name string) (kept []string) {
	for i := 0; i < len(args); i++ {
		if !isFlag(args[i], name) {
			kept = append(kept, args[i])
		} else if !strings.Contains(args[i], "=") {
			i++
		}
	}
	return kept
}

func withPort(l messages.Listener, port string) string {
	host, _, _ := net.SplitHostPort(l.Address) // validated with the configuration
	return net.JoinHostPort(host, port)
}

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// canListen reports whether an address is free for both TCP and UDP.
func canListen(hostPort string) bool {
	tcp, err := net.Listen("tcp", hostPort)
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", hostPort)
	if err != nil {
		return false
	}
	defer udp.Close()
	return true
}
