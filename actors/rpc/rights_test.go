package rpc

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// TestEveryCommandAsksForRights checks that without any rights every command is refused before its
// body is read. Only the two commands that are about the connection itself need no right.
func TestEveryCommandAsksForRights(t *testing.T) {
	s := newFixture(t, func(cfg *Config) {
		cfg.Invoker = dispatch.New(dispatch.Config{Datacenter: "dc1", Rights: func(acl.Caller) acl.Rights { return acl.Nothing }})
	})
	actortest.AwaitReady(t, s.parent)
	for _, command := range agentrpc.Commands {
		if command == agentrpc.Handshake || command == agentrpc.Stop {
			continue
		}
		c := s.connectWithHandshake(t)
		c.send(command, nil)
		c.wantHeader(wire.ErrPermissionDenied.Error())
	}
}
