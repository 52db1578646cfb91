// Package portclaim defines the claims of services to ports and sockets, which an agent stores and sends to built-in proxies.
//
// An address on a machine belongs to the service that has claimed it for the longest time, and passes to the next one for good when
// that service releases it. The agent records the order, but rejects no claim: it cannot know which sidecars have their own network
// namespace. A built-in proxy enforces the order among the sidecars in its process.
package portclaim

import (
	"path/filepath"
	"strconv"
	"strings"
)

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
	SameToken  bool `json:",omitempty"` // in proxy.Machine: the claim shares a token with one of the receiving proxy's; see SharesToken

	// Token is a hash of the token that registered the instance. EarlierToken is the hash of a replaced token that a different service
	// also used at this address. Neither leaves the agent.
	Token, EarlierToken string `json:",omitempty"`
}

// HiddenOwner replaces a claim's ID and service name in proxy.Machine if the proxy's token cannot read that service.
const HiddenOwner = "(hidden by ACLs)"

// SharesToken reports whether one token registered both claims. For claims to one socket, that outlasts a change of their tokens.
func (c Claim) SharesToken(other Claim) bool {
	has := func(token string) bool { return token != "" && (token == other.Token || token == other.EarlierToken) }
	return c.Token != "" && c.Token == other.Token || c.SameSocket(other.Use) && (has(c.Token) || has(c.EarlierToken))
}
