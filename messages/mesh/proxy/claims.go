package proxy

import (
	"cmp"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/extension"
	"github.com/actor-consul/consul/messages/wire"
)

// An address on a machine belongs to the service that has claimed it for the longest time, and passes to the next one for good when
// that service releases it. The agent records the order, but rejects no claim: it cannot know which sidecars have their own network
// namespace. A built-in proxy enforces the order among the sidecars in its process.

// Machine describes the host of a built-in proxy that is registered with an agent.
type Machine struct {
	// Claims holds the claims to each port that this proxy and a different service both use, oldest first, by Use.Key.
	Claims map[string][]Claim
	// ExclusiveTargets forbids forwarding to the TCP port of a different service's application, and listening on its registered port.
	ExclusiveTargets bool

	DataDir    string                // the agent's, as an absolute path; empty if it has none
	AccessLogs wire.AccessLogsConfig // from proxy-defaults alone
}

// Role is what a service does with an address.
type Role string

// The roles. Their values are stored and sent.
const (
	Listens    Role = "listens"    // its proxy binds the address
	Forwards   Role = "forwards"   // its proxy sends inbound traffic there
	Calls      Role = "calls"      // an extension's authorization service or log collector is there
	Advertises Role = "advertises" // it is the instance's address in the catalog
)

// Use is one use of a TCP port or a Unix socket.
type Use struct {
	Role Role
	Host string // an IP address, a host name, or the path of a socket
	Port int    // 0 for a socket
}

// UseOf returns the use of an address in the form that package net accepts.
func UseOf(role Role, network, address string) Use {
	if network == "unix" {
		return Use{Role: role, Host: address}
	}
	colon := strings.LastIndexByte(address, ':')
	port, err := strconv.Atoi(address[colon+1:])
	if colon < 0 || err != nil || port == 0 { // an invalid address fails when it is used
		return Use{Role: role}
	}
	return Use{role, strings.Trim(address[:colon], "[]"), port}
}

// Key is equal for all uses that may overlap. Sockets share one key, because different paths can lead to the same file.
func (u Use) Key() string {
	if u.Port == 0 {
		return "unix"
	}
	return strconv.Itoa(u.Port)
}

// SameSocket reports whether two uses have the same port number, or the same path.
func (u Use) SameSocket(other Use) bool {
	return u.Port == other.Port && (u.Port != 0 || filepath.Clean(u.Host) == filepath.Clean(other.Host))
}

// Claim is a use by an instance that is registered with an agent, or by the agent itself.
type Claim struct {
	Use
	ID      string // of the instance; empty for the agent
	Service string // its name, or for a sidecar its destination's

	FromEntry  bool `json:",omitempty"` // a config entry adds the use
	FromConfig bool `json:",omitempty"` // the use is in the agent's configuration files
	Vacant     bool `json:",omitempty"` // only in the files of 0.5.0: the instance has left, so the claim is ignored
	SameToken  bool `json:",omitempty"` // in Machine: the claim shares a token with one of the receiving proxy's; see SharesToken

	// Token is a hash of the token that registered the instance. EarlierToken is the hash of a replaced token that a different service
	// also used at this address. Neither leaves the agent.
	Token, EarlierToken string `json:",omitempty"`
}

// HiddenOwner replaces a claim's ID and service name in Machine if the proxy's token cannot read that service.
const HiddenOwner = "(hidden by ACLs)"

// SharesToken reports whether one token registered both claims. For claims to one socket, that outlasts a change of their tokens.
func (c Claim) SharesToken(other Claim) bool {
	has := func(token string) bool { return token != "" && (token == other.Token || token == other.EarlierToken) }
	return c.Token != "" && c.Token == other.Token || c.SameSocket(other.Use) && (has(c.Token) || has(c.EarlierToken))
}

// Uses returns the addresses that an instance uses on a node. exposed lists the checks that it exposes.
func Uses(node *wire.Node, s *wire.NodeService, exposed []*wire.CheckType) []Use {
	var all uses
	all.port(Advertises, cmp.Or(s.Address, node.Address), s.Port)
	for _, named := range s.Ports {
		all.port(Advertises, cmp.Or(s.Address, node.Address), named.Port)
	}
	all.socket(Advertises, s.SocketPath)
	if s.Kind == wire.ServiceKindConnectProxy {
		snap := &Snapshot{Node: node, Service: s}
		all.inbound(s, exposed)
		all.outbound(snap)
		all.extensions(snap)
	}
	return all
}

type uses []Use

func (all *uses) port(role Role, host string, port int) {
	if port != 0 {
		*all = append(*all, Use{role, host, port})
	}
}

func (all *uses) socket(role Role, path string) {
	if path != "" {
		*all = append(*all, Use{Role: role, Host: path})
	}
}

func (all *uses) inbound(s *wire.NodeService, exposed []*wire.CheckType) {
	p := &s.Proxy
	own, _ := SidecarOf(p.Config) // invalid settings have no effect
	public, local := cmp.Or(own.BindAddress, s.Address, "0.0.0.0"), cmp.Or(p.LocalServiceAddress, "127.0.0.1")
	all.port(Listens, public, cmp.Or(own.BindPort, s.Port))
	metrics := UseOf(Listens, "tcp", own.PrometheusBindAddr)
	all.port(Listens, metrics.Host, metrics.Port)
	all.port(Forwards, local, p.LocalServicePort)
	all.socket(Forwards, p.LocalServiceSocketPath)
	for _, named := range p.LocalServicePorts {
		all.port(Forwards, local, named.Port)
	}
	expose := func(path wire.ExposePath) {
		all.port(Listens, public, path.ListenerPort)
		all.port(Forwards, local, path.LocalPathPort)
	}
	for _, path := range p.Expose.Paths {
		expose(path)
	}
	for _, check := range exposed {
		if path, err := PathOf(check); err == nil {
			expose(path)
		}
	}
}

func (all *uses) upstream(u *wire.Upstream) {
	all.port(Listens, cmp.Or(u.LocalBindAddress, "127.0.0.1"), u.LocalBindPort)
	all.socket(Listens, u.LocalBindSocketPath)
}

func (all *uses) outbound(snap *Snapshot) {
	for _, u := range snap.Service.Proxy.Upstreams {
		all.upstream(&u)
	}
	if snap.Service.Proxy.Mode == string(api.ProxyModeTransparent) {
		for _, host := range snap.OutboundHosts() {
			all.port(Listens, host, snap.OutboundPort())
		}
	}
}

func (all *uses) extensions(snap *Snapshot) {
	call := func(target *extension.Target) {
		if host, port, ok := target.Address(); ok {
			all.port(Calls, host, port)
		}
	}
	for _, e := range snap.Extensions("") {
		if e.Err != nil {
			continue
		}
		switch args := e.Args.(type) {
		case *extension.ExtAuthz:
			call(args.Config.Target())
		case *extension.OTelAccessLog:
			call(args.Config.GrpcService.Target)
		}
	}
}
