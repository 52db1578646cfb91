package enroll

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxChain limits the CA certificates in a handshake, and thus the rotations that an agent may miss.
	maxChain = 5
	// joinGrace is how long a rotation waits for a new node that is not in the catalog yet.
	joinGrace = 20 * time.Second
)

// Cluster holds the keys that all agents should have.
type Cluster struct {
	ID      string
	Version string // see credentialrpc.Bundle
	Adopted bool   // it was secured by hand, so its first rotation also waits for members that have not enrolled

	Roots            []string // the first one signs
	Chain            []string
	CAKey            string   `secret:"text"`
	GossipKeys       []string `secret:"text"` // the first one encrypts
	GossipKeyCreated time.Time

	Rotation credentialrpc.Rotation
	Next     NewKeys `json:",omitzero"` // during the first step
	// Restoring means that the rotation returns the servers to a snapshot's keys. Client agents already have those, and take no part.
	Restoring bool `json:",omitempty"`

	FirstCA   string     `json:",omitempty"` // see firstCA
	Inherited *Inherited `json:",omitempty"` // nil unless a release after 0.6.0 created the cluster from Initial secrets
}

// NewKeys are the keys that a rotation introduces. The fields of a key that is not rotated are empty.
type NewKeys struct {
	CACert, CrossSigned string
	CAKey, GossipKey    string   `secret:"text"`
	Chain               []string `json:",omitempty"` // of a CA from a snapshot
}

// pinOf returns the pin of a CA certificate, or "" if it is invalid.
func pinOf(pem string) string {
	ca, err := agentca.Parse(pem)
	if err != nil {
		return ""
	}
	return agentca.Pin(ca)
}

// chainIndex returns the position of the CA with a pin, or -1.
func chainIndex(chain []string, pin string) int {
	return slices.IndexFunc(chain, func(pem string) bool { return pinOf(pem) == pin })
}

// firstCA returns the pin of the oldest CA that the cluster is known to have had.
func (c *Cluster) firstCA() string {
	if c.FirstCA != "" || len(c.Chain) == 0 {
		return c.FirstCA
	}
	return pinOf(c.Chain[len(c.Chain)-1])
}

// Settled returns the record as it will be after the running rotation.
func (c *Cluster) Settled() *Cluster {
	settled := *c
	for range 3 { // the steps of a rotation
		settled.Advance(c.Version, c.Rotation.Since)
	}
	return &settled
}

// ManagementAccessor returns the accessor ID of the management token that the first server created.
func (c *Cluster) ManagementAccessor() string { return derivedID(c.ID, "management") }

// Bundle returns the keys for an agent, without its tokens and the servers.
func (c *Cluster) Bundle(server bool) credentialrpc.Bundle {
	b := credentialrpc.Bundle{
		Cluster: c.ID, Version: c.Version, Rotating: c.Rotation.Step != "", Roots: c.Roots, Chain: c.Chain, GossipKeys: c.GossipKeys,
	}
	if c.Next.CACert != "" {
		b.Roots = append(slices.Clone(b.Roots), c.Next.CACert)
	}
	if c.Next.GossipKey != "" {
		b.GossipKeys = append(slices.Clone(b.GossipKeys), c.Next.GossipKey)
	}
	if server {
		b.CAKey = c.CAKey
	}
	return b
}

// Issued reports whether one of the cluster's recent CAs has signed a certificate for an identity. The certificate may have expired.
func (c *Cluster) Issued(cert, identity string) bool {
	leaf, err := agentca.Parse(cert)
	return err == nil && leaf.Subject.SerialNumber == identity && slices.ContainsFunc(c.Chain, func(pem string) bool {
		ca, err := agentca.Parse(pem)
		return err == nil && leaf.CheckSignatureFrom(ca) == nil
	})
}

// Listed returns a join token as users see it. c may be nil.
func (c *Cluster) Listed(t *StoredToken) credentialrpc.JoinToken {
	listed := t.JoinToken
	listed.Outdated = c != nil && !c.Restoring && t.Pin != "" && chainIndex(c.Chain, t.Pin) < 0
	return listed
}

// Outdated returns why machines that depend on a join token will soon be unable to join, or "".
func (c *Cluster) Outdated(t *StoredToken, nodes []*Node, now time.Time) string {
	expiring := t.FailedTTL > 0 && t.Expires.Sub(now) < t.Expires.Sub(t.Created)/10
	if expiring && slices.ContainsFunc(nodes, func(n *Node) bool { return n.JoinTokenID == t.ID }) {
		return "ephemeral nodes need it to return, and its expiry time is " + t.Expires.UTC().Format(time.RFC3339)
	}
	if t.Pin == "" || c.Restoring || !now.Before(t.Expires) || t.MaxUses > 0 && t.Uses >= t.MaxUses {
		return ""
	}
	switch chainIndex(c.Chain, t.Pin) {
	case -1:
		return "it has missed too many CA rotations, so no machine can join with it"
	case maxChain - 1:
		return "no machine can join with it after the next CA rotation"
	}
	return ""
}

// PinnedCA returns the latest CA that is in every server's chain, unless a restored snapshot has retired it.
func (c *Cluster) PinnedCA() string {
	if c.Restoring {
		return c.Settled().Roots[0]
	}
	if c.Rotation.Keys.CA && c.Rotation.Step == credentialrpc.Activate {
		return c.Roots[1]
	}
	return c.Roots[0]
}

// Queue schedules a rotation after the running one.
func (c *Cluster) Queue(keys credentialrpc.Keys) {
	q := &c.Rotation.Queued
	q.CA, q.GossipKey = q.CA || keys.CA, q.GossipKey || keys.GossipKey
}

// Unskip makes rotations wait for a node again, and reports whether it was skipped.
func (c *Cluster) Unskip(node string) bool {
	before := len(c.Rotation.Skip)
	c.Rotation.Skip = slices.DeleteFunc(c.Rotation.Skip, func(s string) bool { return identity.Equal(s, node) })
	return len(c.Rotation.Skip) < before
}

// Begin starts the queued rotation.
func (c *Cluster) Begin(next NewKeys, version string, now time.Time) {
	c.Next, c.Version = next, version
	c.Rotation = credentialrpc.Rotation{Step: credentialrpc.Distribute, Keys: c.Rotation.Queued, Since: now, Skip: c.Rotation.Skip}
	if c.Inherited != nil {
		r := &c.Inherited.Rotated
		r.CA, r.GossipKey = r.CA || c.Rotation.Keys.CA, r.GossipKey || c.Rotation.Keys.GossipKey
	}
}

// Advance completes the current step of the rotation. Agents that are one step apart still accept each other.
func (c *Cluster) Advance(version string, now time.Time) {
	r := &c.Rotation
	switch r.Step {
	case credentialrpc.Distribute:
		if r.Keys.CA {
			c.FirstCA = c.firstCA()
			c.Roots, c.CAKey = append([]string{c.Next.CACert}, c.Roots...), c.Next.CAKey
			c.Chain = append([]string{c.Next.CrossSigned}, c.Chain[:min(len(c.Chain), maxChain-1)]...)
		}
		if c.Next.Chain != nil {
			c.Chain = c.Next.Chain
		}
		if r.Keys.GossipKey {
			c.GossipKeys = append([]string{c.Next.GossipKey}, c.GossipKeys...)
		}
		if r.Keys.GossipKey && !c.Restoring {
			c.GossipKeyCreated = now
		}
		r.Step, r.Since, c.Version, c.Next = credentialrpc.Activate, now, version, NewKeys{}
	case credentialrpc.Activate:
		if r.Keys.CA {
			c.Roots = c.Roots[:1]
		}
		if r.Keys.GossipKey {
			c.GossipKeys = c.GossipKeys[:1]
		}
		r.Step, r.Since, c.Version = credentialrpc.Retire, now, version
	case credentialrpc.Retire:
		if r.Queued == (credentialrpc.Keys{}) {
			r.Skip = nil
		}
		*r, c.Adopted, c.Restoring = credentialrpc.Rotation{Queued: r.Queued, Skip: r.Skip}, false, false
	}
}

// Progress lists the enrolled nodes, and the members that have not enrolled. A rotation waits for the latter only in an adopted
// cluster or with others set, because a removed node could invent members to stall the rotation that shuts it out.
func (c *Cluster) Progress(view *state.View, others bool, now time.Time) ([]credentialrpc.NodeStatus, error) {
	nodes, err := Nodes.All(view)
	if err != nil {
		return nil, err
	}
	skipped := map[string]bool{}
	for _, node := range c.Rotation.Skip {
		skipped[identity.Fold(node)] = true
	}
	awaits := func(node string) bool { return c.Rotation.Step != "" && !c.Restoring && !skipped[identity.Fold(node)] }
	var all []credentialrpc.NodeStatus
	for _, n := range nodes {
		s := credentialrpc.NodeStatus{
			Node: n.Name, Server: n.Server, Ephemeral: n.Ephemeral(), Enrolled: n.Enrolled, JoinTokenID: n.JoinTokenID,
			Member: memberStatus(view, n.Name), Current: n.Applied == c.Version,
		}
		s.Awaited = !s.Current && awaits(n.Name) && (s.Member != left || n.Applied == "" && now.Sub(n.Enrolled).Abs() < joinGrace)
		if s.Ephemeral && (s.Member == failed || n.Enrolled.After(c.Rotation.Since)) { // the latter has started with this step's keys
			s.Awaited = false
		}
		all = append(all, s)
	}
	_, registered := view.Nodes(nil, nil)
	for _, n := range registered {
		if member := memberStatus(view, n.Node); member != left && !Nodes.Has(view, n.Node) {
			all = append(all, credentialrpc.NodeStatus{Node: n.Node, Member: member, Awaited: (c.Adopted || others) && awaits(n.Node)})
		}
	}
	return all, nil
}

const alive, failed, left = "alive", "failed", "left"

// memberStatus reads a node's status from the catalog, which is complete even while a new leader's gossip pool is not.
func memberStatus(view *state.View, node string) string {
	switch _, check := view.NodeCheck(nil, node, wire.SerfCheckID); {
	case check == nil && view.AwaitsRestore(): // the leader registers no members yet
		return "unknown"
	case check == nil:
		return left
	case check.Status == wire.HealthCritical:
		return failed
	default:
		return alive
	}
}
