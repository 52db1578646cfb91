package enroll

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// OwnedTokens returns the accessors of the ACL tokens that belong to an entry of the system metadata.
func OwnedTokens(key, value string) []string {
	switch {
	case key == Clusters.prefix:
		if c, _ := Clusters.decode(key, value); c != nil {
			return []string{c.ManagementAccessor()}
		}
	case strings.HasPrefix(key, Nodes.prefix), strings.HasPrefix(key, Removed.prefix):
		if n, _ := Nodes.decode(key, value); n != nil {
			agent, dns := n.Accessors()
			return []string{agent, dns}
		}
	}
	return nil
}

// Restore returns the changes to a saved state that keep the running cluster's credentials, merged with the saved ones if it
// continues the saved cluster. If it is not secure, they only drop the saved records.
func Restore(running, saved *state.View, now time.Time) (*state.Amendment, error) {
	cluster, err := Clusters.Get(running, "")
	if err != nil {
		return nil, err
	}
	r := restore{running: running, saved: saved, now: now, values: map[string]string{}, seen: map[string]bool{}}
	for _, e := range saved.SystemMetadataWithPrefix(nil, Prefix) {
		r.values[e.Key] = ""
	}
	if cluster != nil {
		if err := r.keep(cluster); err != nil {
			return nil, err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.values)) {
		if value := r.values[key]; value != saved.SystemMetadata(nil, key) {
			r.Metadata = append(r.Metadata, wire.SystemMetadataEntry{Key: key, Value: value})
		}
	}
	return &r.Amendment, nil
}

type restore struct {
	state.Amendment
	running, saved *state.View
	now            time.Time
	values         map[string]string // the system metadata after the restore
	seen           map[string]bool   // the accessors of the tokens that are decided
}

func (r *restore) keep(cluster *Cluster) error {
	origin, err := Clusters.Get(r.saved, "")
	if err != nil {
		return err
	}
	foreign := origin == nil || origin.ID != cluster.ID
	records := r.running.SystemMetadataWithPrefix(nil, Prefix)
	if !foreign {
		records = slices.DeleteFunc(slices.Clone(records), func(e *wire.SystemMetadataEntry) bool { return r.undoes(e.Key, e.Value) })
	}
	for _, e := range records {
		r.values[e.Key] = e.Value
	}
	if cluster.Continues(origin) {
		if err := r.inherit(cluster, origin); err != nil {
			return err
		}
	}
	for _, e := range records {
		r.keepTokens(OwnedTokens(e.Key, e.Value)...)
	}
	r.keepMembers()
	r.values[wire.SystemMetadataServerToken] = r.running.SystemMetadata(nil, wire.SystemMetadataServerToken)
	if r.saved.ACLBootstrapIndex() == 0 {
		r.BootstrapIndex = r.running.ACLBootstrapIndex()
	}
	r.keepPolicy(r.running.ACLPolicy(nil, acl.GlobalManagement.ID), false)
	if dns := r.running.ACLPolicy(nil, DNSPolicy.ID); dns != nil {
		r.keepPolicy(dns, !foreign || dns.Rules != DNSPolicy.Rules) // a new cluster's default must not widen an edited policy
	}
	return r.settleNodes(cluster, origin, foreign)
}

// importedVersion is the Node.Applied of a client that came with an unrelated cluster's snapshot, until it confirms this cluster's keys.
const importedVersion = "imported"

// undoes reports whether a record enrolls an imported client that the saved state lacks. Undoing a wrong restore must not keep it.
func (r *restore) undoes(key, value string) bool {
	if !strings.HasPrefix(key, Nodes.prefix) {
		return false
	}
	n, _ := Nodes.decode(key, value)
	return n != nil && n.Applied == importedVersion && !Nodes.Has(r.saved, n.Name)
}

// keepMembers keeps the catalog entries of enrolled nodes that are newer than the snapshot. A rotation would take a missing node for
// one that has left, and the leader does not register a member that has failed.
func (r *restore) keepMembers() {
	_, nodes := r.running.Nodes(nil, nil)
	for _, n := range nodes {
		_, check := r.running.NodeCheck(nil, n.Node, wire.SerfCheckID)
		_, byName := r.saved.Node(nil, n.Node)
		_, byID := r.saved.NodeByID(nil, n.ID)
		if check != nil && byName == nil && byID == nil && r.values[Nodes.Key(n.Node)] != "" {
			r.Members = append(r.Members, state.Member{Node: n, Check: check})
		}
	}
}

// settleNodes decides about the saved nodes that the running cluster does not know. Only a different cluster's clients stay enrolled.
func (r *restore) settleNodes(cluster, origin *Cluster, foreign bool) error {
	enrolled, errEnrolled := Nodes.All(r.saved)
	removed, errRemoved := Removed.All(r.saved)
	if err := errors.Join(errEnrolled, errRemoved); err != nil {
		return err
	}
	for _, n := range slices.Concat(enrolled, removed) {
		holder, err := Nodes.Get(r.running, n.Name)
		if err != nil {
			return err
		}
		_, byName := r.running.Node(nil, n.Name)
		_, byID := r.running.NodeByID(nil, n.NodeID)
		switch {
		case holder != nil && holder.Identity == n.Identity, Removed.Has(r.running, n.Identity):
		case !foreign || n.Server || Removed.Has(r.saved, n.Identity):
			if n.Removed.IsZero() {
				n.Removed, n.LastCA, n.Lapsed = r.now, Hash(cluster.Settled().Roots[0]), n.Ephemeral()
			}
			if byID != nil || holder != nil && holder.NodeID == n.NodeID {
				n.NodeID = "" // a current member has that ID, and must not be purged with the removed node
			}
			if byName != nil && holder == nil && cluster.Adopted {
				n.Name = "" // likewise for a member that has not enrolled yet
			}
			r.values[Removed.Key(n.Identity)] = toJSON(n)
			r.keepTokens(n.Accessors())
		case holder != nil || byName != byID: // a different machine has its name or ID, as the client learns when it tries to join
			r.keepTokens(n.Accessors())
		default:
			if !cluster.Continues(origin) {
				n.Applied = importedVersion
			}
			r.values[Nodes.Key(n.Name)] = toJSON(n)
		}
	}
	return nil
}

// keepTokens keeps ACL tokens as they are in the running cluster, including their absence.
func (r *restore) keepTokens(accessors ...string) {
	for _, accessor := range accessors {
		if r.seen[accessor] {
			continue
		}
		r.seen[accessor] = true
		current, old := r.running.ACLTokenByAccessor(nil, accessor), r.saved.ACLTokenByAccessor(nil, accessor)
		sameSecret := current != nil && old != nil && current.SecretID == old.SecretID
		if old != nil && !sameSecret {
			r.Tokens = append(r.Tokens, revoked(old))
		}
		if current != nil && (!sameSecret || !slices.Equal(current.Hash, old.Hash)) {
			r.Tokens = append(r.Tokens, *current)
		}
	}
}

// revoked returns an expired token that replaces t, because a snapshot record cannot delete. It has t's secret, by which Consul identifies
// a token, and frees t's accessor. The leader then deletes it.
func revoked(t *wire.ACLToken) wire.ACLToken {
	expired := wire.ACLToken{
		AccessorID: derivedID(t.SecretID, "revoked"), SecretID: t.SecretID, Description: "Revoked by a snapshot restore",
		Local: true, CreateTime: t.CreateTime, ExpirationTime: new(time.Unix(1, 0)),
	}
	expired.SetHash()
	return expired
}

// keepPolicy adds a policy that the saved state lacks. With replace, it also overwrites a saved version.
func (r *restore) keepPolicy(current *wire.ACLPolicy, replace bool) {
	if current == nil {
		return
	}
	if old := r.saved.ACLPolicy(nil, current.ID); old != nil && (!replace || slices.Equal(old.Hash, current.Hash)) {
		return
	}
	p := *current
	if other := r.saved.ACLPolicyByName(nil, p.Name); other != nil && other.ID != p.ID {
		p.Name += "-" + p.ID
		p.SetHash()
	}
	r.Policies = append(r.Policies, p)
}
