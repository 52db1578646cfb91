package issuer

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// errRestoring keeps client agents from trusting the keys that a restored snapshot has retired.
var errRestoring = errors.New("the servers are switching to the keys of a restored snapshot; `consul credentials list` shows the progress")

// sync authenticates or enrolls an agent, records its progress, and returns its credentials.
func (w *worker) sync(cluster *enroll.Cluster, msg *credentialrpc.Sync) (reply credentialrpc.SyncResponse, err error) {
	r := &msg.Request
	identity := enroll.Identity(r.Node, r.Secret.Reveal())
	if err := w.purgeIdentity(cluster, identity); err != nil { // which deletes the record if the node may return
		return reply, err
	}
	if removed, err := enroll.Removed.Get(w.View(), identity); removed != nil || err != nil {
		reply.Removed = true
		if removed != nil && removed.Lapsed {
			reply.Lapsed = "a new server has taken its name"
		}
		return reply, err
	}
	delete(w.absences, identity)
	if cluster.Restoring && cluster.Rotation.Step != credentialrpc.Retire && !r.Server {
		return reply, errRestoring
	}
	node, err := enroll.Nodes.Get(w.View(), r.Node)
	if err == nil && (node == nil || node.Identity != identity) {
		node, err = w.enroll(cluster, node, *msg)
		w.audit(r, err)
	}
	switch {
	case credentialrpc.IsRejected(err) && r.Cluster == cluster.ID: // it must leave gossip, or it would keep its name there
		return credentialrpc.SyncResponse{Removed: true, Lapsed: "it was absent, and cannot enroll again: " + err.Error()}, nil
	case err != nil:
		return reply, err
	case node.Server != r.Server:
		return reply, credentialrpc.Rejectf("the node %s has joined with a different role; "+
			"run `consul credentials remove -keep-join-token %[1]s`, and join with an empty data directory", node.Name)
	case r.Applied == cluster.Version && node.Applied != r.Applied:
		if err := w.confirm(cluster, node); err != nil {
			return reply, err
		}
	}
	b := cluster.Bundle(node.Server)
	b.FailedTTL = node.FailedTTL
	if b.AgentToken, b.DNSToken, err = w.aclTokens(node, cluster.Adopted); err != nil {
		return reply, err
	}
	if b.Names, err = w.grantNames(cluster, node, r.Names); err != nil {
		return reply, err
	}
	if own := w.Own.Load(); r.CSR != "" {
		names := agentca.Template{Role: agentca.Client, Datacenter: own.Datacenter, Domain: own.Domain, Identity: identity, Lease: node.Lease(w.View())}
		names.DNSNames, names.IPAddresses = enroll.SplitNames(b.Names)
		if reply.Cert, err = enroll.Sign(cluster.Bundle(true), r.CSR, names, r.CertTTL, time.Now()); err != nil {
			return reply, err
		}
	}
	b.Servers = w.servers()
	reply.Unchanged = r.BundleDigest == enroll.BundleDigest(b)
	if !reply.Unchanged {
		reply.Bundle = b
	}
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

// enroll admits an agent. holder is the node that has its name, or nil.
func (w *worker) enroll(cluster *enroll.Cluster, holder *enroll.Node, msg credentialrpc.Sync) (*enroll.Node, error) {
	if cluster.AdoptsAgain(holder, &msg) {
		if err := w.forget(holder); err != nil {
			return nil, err
		}
	}
	r := &msg.Request
	closed, returning := !cluster.Adopted && !w.OtherClients, cluster.Issued(r.Cert, enroll.Identity(r.Node, r.Secret.Reveal()))
	msg.OwnsNode = msg.OwnsNode || enroll.OwnsEntry(w.View(), r.Node, r.NodeID, closed, returning)
	node, token, err := enroll.Admit(w.View(), &msg, time.Now())
	if held, ok := errors.AsType[*enroll.HeldError](err); ok {
		if err = w.replace(cluster, held, r); err == nil {
			node, token, err = enroll.Admit(w.View(), &msg, time.Now())
		}
	}
	if err == nil {
		err = w.arrivals.Add(w.View(), node)
	}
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

// replace frees a name for an agent that may have it, or returns held.
func (w *worker) replace(cluster *enroll.Cluster, held *enroll.HeldError, r *credentialrpc.SyncRequest) error {
	_, registered := w.View().Node(nil, r.Node)
	if held.Holder.Server && registered != nil && registered.ID == r.NodeID && registered.Address == r.Address {
		held.Holder.Lapsed = true // the applicant runs with the cluster's initial keys, so it has already replaced the holder in gossip
		return w.revoke(cluster, held.Holder, "a new server has its address")
	}
	if lapsed, err := w.lapseIfGone(cluster, held.Holder); lapsed {
		return err
	}
	w.Gossip.Tell(&messages.NameRequested{Node: held.Holder.Name})
	return held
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

// peerAddresses returns the RPC addresses of the peer set. After all servers have moved, autopilot needs a moment to update it, so the
// leader supplies its own current address.
func (w *worker) peerAddresses() (all []string) {
	pool := w.LAN.Load()
	member, _ := pool.Member(pool.Local)
	self, known := member.Server()
	for _, peer := range w.Status.Load().Peers() {
		if known && peer.ID == self.ID {
			peer.Address = self.Addr.String()
		}
		all = append(all, peer.Address)
	}
	return all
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
	for _, address := range w.peerAddresses() {
		if i := slices.IndexFunc(known, func(s credentialrpc.ServerAddress) bool { return s.RPC == address }); i >= 0 {
			all = append(all, known[i])
		}
	}
	slices.SortFunc(all, func(a, b credentialrpc.ServerAddress) int { return cmp.Compare(a.Node, b.Node) })
	return all
}
