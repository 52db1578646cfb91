package issuer

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/agentca"
	"github.com/actor-consul/consul/actors/lib/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// keepRemoved is how long a removed node's record is kept at least. It also stays until the CA of the node's certificates is retired,
// so that a wrong clock cannot end a revocation.
const keepRemoved = 2 * enroll.MaxCertTTL

// sync authenticates or enrolls an agent, records its progress, and returns its credentials.
func (w *worker) sync(cluster *enroll.Cluster, msg *credentialrpc.Sync) (reply credentialrpc.SyncResponse, err error) {
	r := &msg.Request
	identity := enroll.Identity(r.Node, r.Secret.Reveal())
	if reply.Removed = enroll.Removed.Has(w.View(), identity); reply.Removed {
		return reply, nil
	}
	node, err := enroll.Nodes.Get(w.View(), r.Node)
	if err == nil && (node == nil || node.Identity != identity) {
		node, err = w.enroll(cluster, *msg)
		w.audit(r, err)
	}
	switch {
	case err != nil:
		return reply, err
	case node.Server != r.Server:
		return reply, credentialrpc.Rejectf("the node %s has joined with a different role; run `consul credentials remove %[1]s`, "+
			"and join with an empty data directory", node.Name)
	case r.Applied == cluster.Version && node.Applied != r.Applied:
		if err := w.confirm(cluster, node); err != nil {
			return reply, err
		}
	}
	b := cluster.Bundle(node.Server)
	if b.AgentToken, b.DNSToken, err = w.aclTokens(node, cluster.Adopted); err != nil {
		return reply, err
	}
	if b.Names, err = w.grantNames(cluster, node, r.Names); err != nil {
		return reply, err
	}
	if own := w.Own.Load(); r.CSR != "" {
		names := agentca.Template{Role: agentca.Client, Datacenter: own.Datacenter, Domain: own.Domain, Identity: identity}
		names.DNSNames, names.IPAddresses = enroll.SplitNames(b.Names)
		if reply.Cert, err = enroll.Sign(cluster.Bundle(true), r.CSR, names, r.CertTTL, time.Now()); err != nil {
			return reply, err
		}
	}
	b.Servers = w.servers()
	reply.Bundle = b
	return reply, nil
}

// confirm records that a node has the current keys. It no longer needs to be skipped then.
func (w *worker) confirm(cluster *enroll.Cluster, node *enroll.Node) error {
	if cluster.Unskip(node.Name) {
		if err := w.write(enroll.Clusters.Put("", cluster)); err != nil {
			return err
		}
	}
	node.Applied = cluster.Version
	return w.write(enroll.Nodes.Put(node.Name, node))
}

func (w *worker) enroll(cluster *enroll.Cluster, msg credentialrpc.Sync) (*enroll.Node, error) {
	if !cluster.Adopted && !w.OtherClients && enroll.IsPlaceholder(w.View(), msg.Request.Node, msg.Request.NodeID) {
		msg.OwnsNode = true
	}
	node, token, err := enroll.Admit(w.View(), &msg, time.Now())
	if err == nil && token != nil {
		err = w.write(enroll.Tokens.Put(token.ID, token))
	}
	if err == nil {
		err = w.write(enroll.Nodes.Put(node.Name, node))
	}
	if err == nil {
		w.log.Info("enrolled a node", zap.String("node", node.Name), zap.Bool("server", node.Server), zap.String("join_token_id", node.JoinTokenID))
	}
	return node, err
}

// audit records a join, or its rejection. It skips unknown tokens, so that unauthenticated peers cannot flood the audit log.
func (w *worker) audit(r *credentialrpc.SyncRequest, err error) {
	status := http.StatusOK
	if err != nil {
		if status = http.StatusForbidden; !credentialrpc.IsRejected(err) || !enroll.Tokens.Has(w.View(), r.JoinTokenID) {
			return
		}
	}
	query := url.Values{"node": {fmt.Sprintf("%.128s", r.Node)}, "server": {fmt.Sprint(r.Server)}}
	w.Audit.Tell(&messages.RecordRequest{
		Received: time.Now(), Accessor: r.JoinTokenID, Method: "JOIN", URL: wire.CredentialsSyncMethod + "?" + query.Encode(),
		From: fmt.Sprintf("%.64s", r.Address), Status: status,
	})
}

// servers lists the peer set's members. Gossip alone would let any agent pose as a server.
func (w *worker) servers() (all []credentialrpc.ServerAddress) {
	if pool := w.LAN.Load(); pool != w.pool {
		w.pool, w.poolServers = pool, nil
		for _, m := range pool.Members {
			if s, ok := m.Server(); ok {
				gossip := netip.AddrPortFrom(m.Addr, m.Port).String()
				w.poolServers = append(w.poolServers, credentialrpc.ServerAddress{Node: m.Name, RPC: s.Addr.String(), Gossip: gossip})
			}
		}
	}
	known := slices.Concat(w.poolServers, w.Own.Load().Servers) // a new leader's pool may be incomplete
	for _, peer := range w.Status.Load().Peers() {
		if i := slices.IndexFunc(known, func(s credentialrpc.ServerAddress) bool { return s.RPC == peer.Address }); i >= 0 {
			all = append(all, known[i])
		}
	}
	slices.SortFunc(all, func(a, b credentialrpc.ServerAddress) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// remove revokes a node's credentials. Once the removal is recorded, maintain completes it even if this leader fails.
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
	node.Removed, node.LastCA = time.Now(), enroll.Hash(cluster.Roots[0])
	if err := w.write(enroll.Removed.Put(node.Identity, node)); err != nil {
		return reply, err
	}
	w.log.Info("removed a node and revoked its credentials", zap.String("node", node.Name))
	return reply, w.purge(cluster, node)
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

// purge deletes whatever remains of a removed node, which can reappear in gossip until the key is rotated.
func (w *worker) purge(cluster *enroll.Cluster, removed *enroll.Node) error {
	if err := w.deleteACLTokens(removed); err != nil {
		return err
	}
	holder, err := enroll.Nodes.Get(w.View(), removed.Name)
	switch {
	case err != nil:
		return err
	case holder != nil && holder.Identity == removed.Identity:
		cluster.Unskip(removed.Name)
		cluster.Queue(credentialrpc.Keys{CA: removed.Server, GossipKey: true})
		if err := w.write(enroll.Clusters.Put("", cluster), enroll.Nodes.Delete(removed.Name)); err != nil {
			return err
		}
	case time.Since(removed.Removed) > keepRemoved && cluster.Rotation.Step == "" && removed.LastCA != enroll.Hash(cluster.Roots[0]):
		return w.write(enroll.Removed.Delete(removed.Identity))
	case holder != nil: // a new machine has the name
		return nil
	}
	if m, ok := w.LAN.Load().Member(removed.Name); ok && m.Tags["id"] == removed.NodeID {
		if m.Status == messages.MemberAlive {
			return nil // it would refute a force-leave, and be registered again
		}
		w.Gossip.Tell(&messages.ForceLeave{Node: m.Name, Prune: true})
	}
	if _, n := w.View().Node(nil, removed.Name); n != nil && n.ID == removed.NodeID {
		return w.propose(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: n.Node})
	}
	return nil
}
