package issuer

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// keepRemoved is how long a removed node's record is kept at least. It also stays until the CA of the node's certificates is retired,
// so that a wrong clock cannot end a revocation.
const keepRemoved = 2 * enroll.MaxCertTTL

// remove revokes a node's credentials for an operator.
func (w *worker) remove(cluster *enroll.Cluster, msg *credentialrpc.Remove) (reply credentialrpc.RemoveResponse, err error) {
	node, err := enroll.Nodes.Get(w.View(), msg.Node)
	if err != nil {
		return reply, err
	}
	if node == nil {
		return w.removedEarlier(msg.Node)
	}
	if reply.Server = node.Server; !msg.KeepJoinToken && enroll.Tokens.Has(w.View(), node.JoinTokenID) {
		if err := w.revokeToken(node.JoinTokenID); err != nil {
			return reply, err
		}
		reply.RevokedJoinTokenID = node.JoinTokenID
	}
	return reply, w.revoke(cluster, node, "an operator removed it")
}

// lapseIfGone ends the enrollment of a node that has been absent for long enough, and reports whether it did.
func (w *worker) lapseIfGone(cluster *enroll.Cluster, node *enroll.Node) (bool, error) {
	gone := w.absences.Gone(node, w.View(), w.LAN.Load(), time.Now())
	if !gone {
		return false, nil
	}
	if w.isPeer(node.Name) && w.Status.Load().SilenceOf(node.NodeID) == 0 { // it still replicates
		return false, nil
	}
	node.Lapsed = true
	return true, w.revoke(cluster, node, "it has left or failed")
}

// revoke ends a node's enrollment. Once that is recorded, maintain completes it even if this leader fails.
func (w *worker) revoke(cluster *enroll.Cluster, node *enroll.Node, reason string) error {
	if node.Lapsed && enroll.Removed.Has(w.View(), node.Identity) { // an interrupted removal by an operator must still rotate the keys
		return w.purgeIdentity(cluster, node.Identity)
	}
	if _, registered := w.View().Node(nil, node.Name); registered != nil && !node.Server {
		node.NodeID = registered.ID // which may have changed since it enrolled
	}
	node.Removed, node.LastCA = time.Now(), enroll.Hash(cluster.Settled().Roots[0])
	if err := w.write(enroll.Removed.Put(node.Identity, node)); err != nil {
		return err
	}
	w.log.Info("removed a node and revoked its credentials", zap.String("node", node.Name), zap.String("reason", reason))
	return w.purge(cluster, node)
}

// forget deletes an adopted server's enrollment without revoking it, so that the server stays in the peer set.
func (w *worker) forget(node *enroll.Node) error {
	if err := w.deleteACLTokens(node); err != nil {
		return err
	}
	return w.write(enroll.Nodes.Delete(node.Name))
}

// purgeIdentity is purge for the removal record of an identity, if there is one.
func (w *worker) purgeIdentity(cluster *enroll.Cluster, identity string) error {
	removed, err := enroll.Removed.Get(w.View(), identity)
	if removed == nil {
		return err
	}
	return w.purge(cluster, removed)
}

// removedEarlier lets an operator repeat a removal.
func (w *worker) removedEarlier(name string) (reply credentialrpc.RemoveResponse, err error) {
	removed, err := enroll.Removed.All(w.View())
	if i := slices.IndexFunc(removed, func(n *enroll.Node) bool { return strings.EqualFold(n.Name, name) }); i >= 0 {
		return credentialrpc.RemoveResponse{Server: removed[i].Server}, nil
	}
	return reply, cmp.Or(err, errUnknownNode(name))
}

func errUnknownNode(name string) error {
	return cmp.Or(enroll.CheckName(name), credentialrpc.Rejectf("no node named %s has enrolled; `consul credentials list` shows the names. "+
		"To remove a failed member that has not, run `consul force-leave -prune %[1]s`", name))
}

// purge deletes whatever remains of a removed node, and finally its removal record.
func (w *worker) purge(cluster *enroll.Cluster, removed *enroll.Node) error {
	delete(w.absences, removed.Identity)
	if err := w.deleteACLTokens(removed); err != nil {
		return err
	}
	holder, err := enroll.Nodes.Get(w.View(), removed.Name)
	if err == nil && holder != nil && holder.Identity == removed.Identity {
		holder, err = nil, w.freeName(cluster, removed)
	}
	if err == nil && holder == nil { // otherwise a new machine has the name
		err = w.deregister(removed)
	}
	outdated := time.Since(removed.Removed) > keepRemoved && cluster.Rotation.Step == "" && removed.LastCA != enroll.Hash(cluster.Roots[0])
	if err == nil && (outdated || removed.MayReturn()) {
		err = w.write(enroll.Removed.Delete(removed.Identity))
	}
	return err
}

// freeName deletes a removed node's enrollment. If an operator removed it, that queues a rotation of the keys that it knows.
func (w *worker) freeName(cluster *enroll.Cluster, removed *enroll.Node) error {
	skipped := cluster.Unskip(removed.Name)
	if !removed.Lapsed {
		cluster.Queue(credentialrpc.Keys{CA: removed.Server, GossipKey: true})
	}
	if skipped || !removed.Lapsed {
		if err := w.write(enroll.Clusters.Put("", cluster)); err != nil {
			return err
		}
	}
	return w.write(enroll.Nodes.Delete(removed.Name))
}

// deregister takes a removed node out of gossip and the catalog, where it can reappear until the gossip key is rotated.
func (w *worker) deregister(removed *enroll.Node) error {
	_, n := w.View().Node(nil, removed.Name)
	registered := n != nil && n.ID == removed.NodeID
	switch m, ok := w.LAN.Load().Member(removed.Name); {
	case !ok && registered && !removed.MayReturn(): // it failed before this server started, so others may still list it
		w.Gossip.Tell(&messages.ForceLeave{Node: n.Node, NodeID: removed.NodeID})
	case !ok || m.Tags["id"] != removed.NodeID:
	case removed.MayReturn(): // each member reaps it; a prune could be lost, or arrive late and hit the name's next holder
	case m.Status != messages.MemberAlive:
		w.Gossip.Tell(&messages.ForceLeave{Node: m.Name, Prune: true})
	default: // it would refute a force-leave, and be registered again
		return nil
	}
	if registered {
		return w.propose(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: n.Node})
	}
	return nil
}
