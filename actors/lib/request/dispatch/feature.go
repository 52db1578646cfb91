package dispatch

import (
	"context"
	"reflect"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// This file is the interface for the operations that other packages declare.

// Feature returns the value of type F in Config.Features. It panics if there is none, because a wiring error must not look like a
// disabled feature.
func Feature[F any](a Access) *F {
	f, ok := a.features[reflect.TypeFor[*F]()]
	if !ok {
		panic("dispatch.Config.Features lacks a " + reflect.TypeFor[*F]().String())
	}
	return f.(*F)
}

// Agent describes the agent that runs an operation. It has no actor addresses: each feature gets its own.
type Agent struct {
	Datacenter string
	Client     bool
	ACL        endpoint.ACLSettings
	View       func() *state.View
	Raft       *messages.Published[messages.RaftStatus]
	LAN        *messages.Published[messages.PoolView] // optional
	Quotas     func() *messages.Quotas
	Meter      *fair.Meter
	Refusals   *limits.Refusals
}

// Agent returns the description of this agent.
func (inv *Invoker) Agent() *Agent { return &inv.agent }

// Servers returns the working and the failed servers of this datacenter.
func (inv *Invoker) Servers() (working, failed []messages.Server) {
	routes := inv.routes()
	return routes.Servers[inv.cfg.Datacenter], routes.Failed[inv.cfg.Datacenter]
}

// Call calls a server of this datacenter once, with the caller's token.
func (a Access) Call(ctx context.Context, address, method string, args wire.Request, reply any) error {
	if err := (&invocation{Access: a, args: args}).identify(); err != nil {
		return err
	}
	return a.call(ctx, a.cfg.Datacenter, address, method, args, reply)
}

// TryServers calls the servers in turn until one responds. Unlike Do, it never holds the request.
func (a Access) TryServers(ctx context.Context, servers []messages.Server, m endpoint.Method, args wire.Request, reply any) error {
	r := &invocation{Access: a, method: m, args: args, reply: reply}
	if err := r.identify(); err != nil {
		return err
	}
	return r.tryServers(ctx, servers)
}

// Commit executes a write on this server, which must be the leader. Unlike Write, it neither forwards nor counts the request.
func (a Access) Commit(ctx context.Context, m endpoint.WriteMethod, args wire.Request, reply any) error {
	return (&invocation{Access: a, method: m, args: args, reply: reply}).write(ctx, m)
}

// CommitExclusively is Commit, but checks and applies the write while no other write with the same key is in flight.
func (a Access) CommitExclusively(ctx context.Context, key string, m endpoint.WriteMethod, args wire.Request, reply any) error {
	s := a.cfg.Status.Load()
	if !s.Leads() || !s.Ready {
		return messages.ErrNotLeader
	}
	r, keys := &invocation{Access: a, method: m, args: args, reply: reply}, []string{key}
	return r.lock(ctx, m, s.Term, func(*state.View) []string { return keys }, a.cfg.View(), keys)
}
