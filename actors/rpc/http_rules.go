package rpc

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/agentrpc"
)

// HTTPRules holds the restrictions of the HTTP API that also apply to this port. The zero value restricts nothing.
type HTTPRules struct {
	BlockEndpoints []string       // http_config.block_endpoints
	AllowWriteFrom []netip.Prefix // http_config.allow_write_http_from; empty: all clients
}

// The errors start with the texts of the HTTP API.
var (
	errBlocked    = errors.New("Endpoint is blocked by agent configuration: see http_config.block_endpoints")
	errRestricted = errors.New("Access is restricted: see http_config.allow_write_http_from")
)

// route is the HTTP request that does the same as a command.
type route struct {
	path   string // ends in a slash if an argument follows
	writes bool
}

// routes maps each command to its HTTP request. The handshake and the end of a monitor have none.
var routes = map[agentrpc.Command]route{
	agentrpc.MembersLAN:    {"/v1/agent/members", false},
	agentrpc.MembersWAN:    {"/v1/agent/members", false},
	agentrpc.Stats:         {"/v1/agent/self", false},
	agentrpc.ActorTree:     {"/v1/agent/actors", false},
	agentrpc.Actors:        {"/v1/agent/actors", false},
	agentrpc.ActorTrace:    {"/v1/agent/actors/trace", false},
	agentrpc.ActorRestart:  {"/v1/agent/actors/restart/", true},
	agentrpc.Monitor:       {"/v1/agent/monitor", false},
	agentrpc.Join:          {"/v1/agent/join/", true},
	agentrpc.ForceLeave:    {"/v1/agent/force-leave/", true},
	agentrpc.Reload:        {"/v1/agent/reload", true},
	agentrpc.ReloadReport:  {"/v1/agent/reload", true},
	agentrpc.Leave:         {"/v1/agent/leave", true},
	agentrpc.LeaveProgress: {"/v1/agent/leave", true},
	agentrpc.ListKeys:      {"/v1/operator/keyring", false},
	agentrpc.InstallKey:    {"/v1/operator/keyring", true},
	agentrpc.UseKey:        {"/v1/operator/keyring", true},
	agentrpc.RemoveKey:     {"/v1/operator/keyring", true},
}

// check returns an error if the HTTP API would reject the same request from this client. It runs before the arguments are read, so
// a prefix that blocks only some arguments, such as /v1/agent/join/10., blocks the whole command.
func (h HTTPRules) check(command agentrpc.Command, client netip.Addr) error {
	r, ok := routes[command]
	if !ok {
		return nil
	}
	if slices.ContainsFunc(h.BlockEndpoints, func(prefix string) bool {
		return strings.HasPrefix(r.path, prefix) || strings.HasSuffix(r.path, "/") && strings.HasPrefix(prefix, r.path)
	}) {
		return errBlocked
	}
	if r.writes && len(h.AllowWriteFrom) > 0 && !slices.ContainsFunc(h.AllowWriteFrom, func(n netip.Prefix) bool { return n.Contains(client) }) {
		return errRestricted
	}
	return nil
}

// servesHTTP reports whether this agent serves plain HTTP at an ip:port.
func (c *Config) servesHTTP(address string) bool {
	wanted, err := netip.ParseAddrPort(address)
	return err == nil && slices.ContainsFunc(c.HTTPAddrs, func(own string) bool {
		at, err := netip.ParseAddrPort(own)
		return err == nil && at.Port() == wanted.Port() && (at.Addr().IsUnspecified() || at.Addr().Unmap() == wanted.Addr())
	})
}
