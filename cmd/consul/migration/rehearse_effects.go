package migration

import (
	"context"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// findBroken adds the stored objects that would stop working, according to the rules of Check.
func (r *rehearsal) findBroken(ctx context.Context, c *cluster) {
	for _, t := range append(slices.Clip(topics), topic{subject: "Vault auth method", ask: checkVaultLogin, isStored: true}) {
		if !t.isStored && !t.isContext {
			continue
		}
		c.findings, c.broken = nil, nil
		err := c.look(ctx, t)
		if err != nil || slices.ContainsFunc(c.findings, func(f Finding) bool { return f.Outcome == Unchecked }) { // its text may quote a response
			r.Unchecked = append(r.Unchecked, t.subject+": cannot be read; use a management token and the address of a server")
		}
		if t.isStored {
			for _, f := range c.broken {
				r.Broken = append(r.Broken, Finding{f.Outcome, withoutIDs(f.Subject), withoutIDs(f.Effect), f.Advice})
			}
		}
	}
}

// findServerBound adds the objects that are restored, but depend on an old server's node or address.
func (r *rehearsal) findServerBound(ctx context.Context) {
	list := func(path, within string) []any {
		objects, _ := r.restored.get(ctx, request{path: path}, within) // compareAll has reported any error
		return objects
	}
	bound, servers, sessions := tally{}, map[string]bool{}, map[string]bool{}
	for _, node := range list("/v1/catalog/service/"+wire.ConsulServiceID, "") {
		name := textAt(node, "Node")
		if textAt(node, "ServiceID") != wire.ConsulServiceID {
			continue
		}
		servers[name] = true
		for _, service := range list("/v1/catalog/node-services/"+name, "Services") {
			if textAt(service, "ID") != wire.ConsulServiceID {
				bound.add("service", "", "deregistered with the server "+withoutIDs(name), service)
			}
		}
	}
	for _, session := range list("/v1/session/list", "") {
		if servers[textAt(session, "Node")] {
			sessions[textAt(session, "ID")] = true
			bound.add("session", "", "invalidated with its server's node", session)
		}
	}
	for _, lock := range r.locks {
		if sessions[lock.Session] {
			bound.add(keyKind, "", "unlocked or deleted with its session", map[string]any{"Key": lock.Key})
		}
	}
	for _, query := range list("/v1/query", "") {
		if sessions[textAt(query, "Session")] {
			bound.add("prepared query", "", "deleted with its session", query)
		}
	}
	for _, peering := range list("/v1/peerings", "") {
		dialed, _ := valueAt(peering, "PeerServerAddresses").([]any)
		if len(dialed) == 0 && textAt(peering, "State") != string(api.PeeringStateTerminated) {
			bound.add("peering", "", "needs a new peering token if the peer dials the servers' own addresses", peering)
		}
	}
	r.ServerBound = bound.sorted()
}
