package enroll

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// Roster decides which servers belong in the peer set. A record that cannot be read neither admits nor revokes a server; the issuer
// logs that error.
type Roster struct {
	View    *state.View
	Adopted bool // applies until the cluster's record exists
}

// Admits reports whether a server has enrolled with this name and node ID. An adopted cluster also admits names that have not enrolled.
func (r Roster) Admits(name, id string) bool {
	if node, err := Nodes.Get(r.View, name); node != nil || err != nil {
		return r.isServer(node, id)
	}
	return r.Unenrolled(name) && !r.Revoked(name, id)
}

// Unenrolled reports whether the cluster is still being adopted, and no node has enrolled with this name.
func (r Roster) Unenrolled(name string) bool {
	adopted := r.Adopted
	if c, err := Clusters.Get(r.View, ""); c != nil || err != nil {
		adopted = err == nil && c.Adopted
	}
	return adopted && !Nodes.Has(r.View, name)
}

// Revoked reports whether the name or the node ID is a removed server's, and has not enrolled again. The name matters because a server's
// node ID can change after it has enrolled.
func (r Roster) Revoked(name, id string) bool {
	holder, _ := Nodes.Get(r.View, name)
	if r.isServer(holder, id) {
		return false
	}
	removed, _ := Removed.All(r.View)
	if !slices.ContainsFunc(removed, func(n *Node) bool {
		sameName := name != "" && identity.Equal(n.Name, name) && (holder == nil || holder.Identity == n.Identity)
		return n.Server && (sameName || identity.Equal(n.NodeID, id))
	}) {
		return false
	}
	nodes, err := Nodes.All(r.View)
	return err == nil && !slices.ContainsFunc(nodes, func(n *Node) bool { return r.isServer(n, id) })
}

// RevokedPeers returns the removed servers that are still in the peer set. pool supplies their names.
func (r Roster) RevokedPeers(peers []messages.RaftServer, pool *messages.PoolView) (revoked []messages.RaftServer) {
	for _, p := range peers {
		var name string
		if i := slices.IndexFunc(pool.Members, func(m messages.Member) bool { return m.Tags["id"] == p.ID }); i >= 0 {
			name = pool.Members[i].Name
		}
		if r.Revoked(name, p.ID) {
			revoked = append(revoked, p)
		}
	}
	return revoked
}

func (r Roster) isServer(n *Node, id string) bool {
	return n != nil && n.Server && identity.Equal(n.NodeID, id) && !Removed.Has(r.View, n.Identity)
}
