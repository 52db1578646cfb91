package enroll

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/messages/credentialrpc"
)

// Inherited describes what a cluster has taken from its Initial secrets, and from the snapshots of other clusters with those secrets. It is
// the base of a three-way merge: a credential that was inherited, and that either side now lacks, has been revoked.
type Inherited struct {
	Index      uint64             // of the latest such snapshot. A restore continues above it, so indexes also order successive clusters
	JoinTokens []string           // their IDs
	Rotated    credentialrpc.Keys // the keys that this cluster has replaced by itself
}

var errRotating = errors.New("the snapshot has newer keys, and a rotation is running; " +
	"repeat the restore when `consul credentials list` shows that it has finished")

// Continues reports whether the cluster was rebuilt from the Initial secrets of another one.
func (c *Cluster) Continues(saved *Cluster) bool {
	return saved != nil && saved.ID != c.ID && c.Inherited != nil && c.firstCA() == saved.firstCA()
}

// inherit merges the credentials of a cluster that the running one continues. It updates cluster.
func (r *restore) inherit(cluster, origin *Cluster) error {
	current, old := r.running.ACLTokenByAccessor(nil, cluster.ManagementAccessor()), r.saved.ACLTokenByAccessor(nil, origin.ManagementAccessor())
	if current == nil {
		r.keepTokens(origin.ManagementAccessor())
	}
	if r.saved.LastIndex() <= cluster.Inherited.Index {
		return nil
	}
	r.seen[cluster.ManagementAccessor()] = true
	if current != nil && old != nil { // both have the same secret
		token := *old
		token.AccessorID = current.AccessorID
		r.Tokens = append(r.Tokens, token)
	}
	err := errors.Join(r.inheritKeys(cluster, origin.Settled()), r.inheritJoinTokens(cluster.Inherited), r.inheritRemovals(cluster))
	cluster.Inherited.Index = r.saved.LastIndex()
	r.values[Clusters.Key("")] = toJSON(cluster)
	return err
}

// inheritKeys starts a rotation to the saved keys. Without its steps, servers would reject each other while they receive the snapshot.
func (r *restore) inheritKeys(cluster, origin *Cluster) error {
	own, rotated := cluster.Settled(), cluster.Inherited.Rotated
	cluster.Queue(origin.Rotation.Queued)
	age := chainIndex(own.Chain, pinOf(origin.Roots[0]))
	keys := credentialrpc.Keys{CA: age < 0 && !rotated.CA, GossipKey: age <= 0 && !rotated.GossipKey && own.GossipKeys[0] != origin.GossipKeys[0]}
	if keys == (credentialrpc.Keys{}) {
		return nil
	}
	if cluster.Rotation.Step != "" {
		return errRotating
	}
	if keys.CA {
		cluster.Next = NewKeys{CACert: origin.Roots[0], CAKey: origin.CAKey, CrossSigned: origin.Chain[0], Chain: origin.Chain}
	}
	if keys.GossipKey {
		cluster.Next.GossipKey, cluster.GossipKeyCreated = origin.GossipKeys[0], origin.GossipKeyCreated
	}
	cluster.Restoring, cluster.Version = true, derivedID(cluster.Version, "restore")
	cluster.Rotation.Step, cluster.Rotation.Keys, cluster.Rotation.Since = credentialrpc.Distribute, keys, r.now
	return nil
}

func (r *restore) inheritJoinTokens(base *Inherited) error {
	for _, id := range base.JoinTokens {
		if !Tokens.Has(r.saved, id) {
			r.values[Tokens.Key(id)] = ""
		}
	}
	saved, err := Tokens.All(r.saved)
	for _, t := range saved {
		current, err := Tokens.Get(r.running, t.ID)
		if err != nil {
			return err
		}
		known := slices.Contains(base.JoinTokens, t.ID)
		if !known {
			base.JoinTokens = append(base.JoinTokens, t.ID)
		}
		if current == nil && !known || current != nil && current.Uses < t.Uses {
			r.values[Tokens.Key(t.ID)] = toJSON(t)
		}
	}
	return err
}

// inheritRemovals removes the running client agents that the saved cluster has removed, or would not have admitted. The leader completes
// each removal.
func (r *restore) inheritRemovals(cluster *Cluster) error {
	nodes, err := Nodes.All(r.running)
	for _, n := range nodes {
		holder, errHolder := Nodes.Get(r.saved, n.Name)
		removal, errRemoval := Removed.Get(r.saved, n.Identity)
		if err := errors.Join(errHolder, errRemoval); err != nil {
			return err
		}
		removed, unknown := removal != nil && !removal.MayReturn(), holder == nil || holder.Identity != n.Identity
		revokedToken := slices.Contains(cluster.Inherited.JoinTokens, n.JoinTokenID) && !Tokens.Has(r.saved, n.JoinTokenID)
		if !n.Server && !Removed.Has(r.running, n.Identity) && (removed || unknown && revokedToken) {
			n.Removed, n.LastCA, n.Lapsed = r.now, Hash(cluster.Settled().Roots[0]), n.Ephemeral() && !removed
			r.values[Removed.Key(n.Identity)] = toJSON(n)
			agent, dns := n.Accessors()
			r.seen[agent], r.seen[dns] = true, true
		}
	}
	return err
}
