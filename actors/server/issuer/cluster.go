package issuer

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// A step of a rotation is reported as stalled after stallTime, plus stallTimePerNode because agents poll less often in large clusters.
	stallTime        = 30 * time.Second
	stallTimePerNode = 100 * time.Millisecond
	// leaveGrace is how long a rotation's first step waits for a removed agent to learn of its removal and leave.
	leaveGrace = 15 * time.Second
	// startInterval is how often a new cluster's leader checks whether the built-in ACL policies exist.
	startInterval = 20 * time.Millisecond
	// intervalPerRecord extends the time between runs of maintain, which reads the record of every enrolled and removed node.
	intervalPerRecord = 500 * time.Microsecond

	clusterIDLength = 16
)

// cluster returns the cluster's record. If there is none, or only an abandoned one, it creates one from this server's keys.
func (w *worker) cluster() (*enroll.Cluster, error) {
	own := w.Own.Load()
	if c, err := enroll.Clusters.Get(w.View(), ""); err != nil || c != nil && !c.Abandoned(own) {
		return c, err
	}
	if w.View().ACLPolicy(nil, acl.GlobalManagement.ID) == nil {
		return nil, messages.ErrNotLeader // the leader actor creates the policy in a moment
	}
	c := &enroll.Cluster{
		ID: cmp.Or(own.Cluster, enroll.Identity(own.Node, own.Secret)[:clusterIDLength]), Version: rand.Text(), Adopted: own.Adopted,
		Roots: own.Roots, Chain: own.Chain, CAKey: own.CAKey, GossipKeys: own.GossipKeys, GossipKeyCreated: time.Now(),
	}
	if err := w.createManagementToken(c); err != nil {
		return nil, err
	}
	var changes []*wire.SystemMetadataRequest
	if own.Founding != nil {
		c.Inherited = new(enroll.Inherited)
		for _, t := range own.Founding.Initial.JoinTokens {
			c.Inherited.JoinTokens = append(c.Inherited.JoinTokens, t.ID)
			changes = append(changes, enroll.Tokens.Put(t.ID, t))
		}
	}
	return c, w.write(append(changes, enroll.Clusters.Put("", c))...)
}

// maintain does the work that no request waits for, and returns the time until its next run.
func (w *worker) maintain() time.Duration {
	interval := busyInterval
	err := w.withCluster(func(c *enroll.Cluster) error {
		nodes, errNodes := enroll.Nodes.All(w.View())
		removed, errRemoved := enroll.Removed.All(w.View())
		err := cmp.Or(errNodes, errRemoved)
		if err == nil {
			err = w.maintainCluster(c, nodes, removed)
		}
		if err == nil && c.Rotation.Step == "" && !c.Rotation.Queued.CA && !slices.ContainsFunc(nodes, (*enroll.Node).Ephemeral) {
			interval = idleInterval
		}
		interval += time.Duration(len(nodes)+len(removed)) * intervalPerRecord
		return err
	})
	w.Conditions.Attempted(w.term.Context(), "maintain the cluster's credentials", err)
	switch {
	case errors.Is(err, messages.ErrNotLeader), errors.Is(err, messages.ErrLeadershipLost):
		return startInterval
	case err == nil:
		w.failure = ""
	case err.Error() != w.failure:
		w.failure = err.Error()
		w.log.Warn("cannot maintain the cluster's credentials; retrying", zap.Error(err))
	}
	return interval
}

func (w *worker) maintainCluster(c *enroll.Cluster, nodes, removed []*enroll.Node) (err error) {
	for _, node := range removed {
		if err := w.purge(c, node); err != nil {
			return err
		}
	}
	for _, node := range nodes {
		if !node.Ephemeral() || c.Restoring { // it may be unable to reach the servers
			continue
		}
		if _, err := w.lapseIfGone(c, node); err != nil {
			return err
		}
	}
	if c.Rotation.Step != "" && !w.awaitsLeave(c.Rotation, removed) {
		err = w.advance(c)
	}
	if err == nil && c.Rotation.Step == "" {
		err = w.begin(c)
	}
	return errors.Join(err, w.maintainTokens(c, nodes))
}

// awaitsLeave reports whether a removed agent still needs the old gossip key to leave. Without it, the agent would be marked as failed.
func (w *worker) awaitsLeave(r credentialrpc.Rotation, removed []*enroll.Node) bool {
	return r.Step == credentialrpc.Distribute && time.Since(r.Since).Abs() < leaveGrace && slices.ContainsFunc(removed, func(n *enroll.Node) bool {
		m, ok := w.LAN.Load().Member(n.Name)
		return ok && !n.Lapsed && m.Tags["id"] == n.NodeID && m.Status == messages.MemberAlive
	})
}

func (w *worker) rotate(c *enroll.Cluster, msg *credentialrpc.Rotate) error {
	if msg.Keys == (credentialrpc.Keys{}) {
		return credentialrpc.Rejectf("select the CA, the gossip key, or both")
	}
	for _, name := range msg.Skip {
		if _, n := w.View().Node(nil, name); n == nil && !enroll.Nodes.Has(w.View(), name) {
			return errUnknownNode(name)
		}
		if (msg.Keys.CA || c.Rotation.Keys.CA) && w.isPeer(name) {
			return credentialrpc.Rejectf("a CA rotation cannot skip the server %s, because it could not vote afterwards; start it, "+
				"or remove it with `consul credentials remove -keep-join-token %[1]s`", name)
		}
	}
	r := &c.Rotation
	r.Skip = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Skip, msg.Skip))))
	c.Queue(credentialrpc.Keys{CA: msg.Keys.CA && !r.Keys.CA, GossipKey: msg.Keys.GossipKey && !r.Keys.GossipKey})
	if c.Restoring { // that rotation creates no new key
		c.Queue(msg.Keys)
	}
	return w.write(enroll.Clusters.Put("", c))
}

// begin starts a rotation if one is queued, or if the CA is in the last third of its lifetime.
func (w *worker) begin(c *enroll.Cluster) error {
	ca, err := agentca.Parse(c.Roots[0])
	if err != nil {
		return err
	}
	now := time.Now()
	c.Queue(credentialrpc.Keys{CA: enroll.RotationDue(ca, now)})
	if c.Rotation.Queued == (credentialrpc.Keys{}) {
		return nil
	}
	if c.Rotation.Queued.CA && len(enroll.Roster{View: w.View()}.RevokedPeers(w.Status.Load().Peers(), w.LAN.Load())) > 0 {
		return nil // until autopilot has removed that peer, a new leader could send it the key before applying the revocation
	}
	next, err := c.Generate(now)
	if err != nil {
		return err
	}
	c.Begin(next, rand.Text(), now)
	w.log.Info("starting a rotation", zap.Bool("agent_ca", c.Rotation.Keys.CA), zap.Bool("gossip_key", c.Rotation.Keys.GossipKey))
	return w.write(enroll.Clusters.Put("", c))
}

// progress lists the nodes. A CA rotation waits for all Raft peers, even skipped ones: a server that missed it needs a leader to catch
// up, and electing one may need that server's vote. The rotation after a restore waits only for them.
func (w *worker) progress(c *enroll.Cluster) ([]credentialrpc.NodeStatus, error) {
	nodes, err := c.Progress(w.View(), w.OtherClients, time.Now())
	for i, n := range nodes {
		nodes[i].Awaited = n.Awaited || (c.Rotation.Keys.CA || c.Restoring) && !n.Current && w.isPeer(n.Node)
	}
	return nodes, err
}

func (w *worker) isPeer(name string) bool {
	has := func(id string) bool {
		return slices.ContainsFunc(w.Status.Load().Peers(), func(p messages.RaftServer) bool { return p.ID == id })
	}
	if n, err := enroll.Nodes.Get(w.View(), name); err == nil && n != nil {
		return n.Server && has(n.NodeID)
	}
	_, n := w.View().Node(nil, name)
	return n != nil && has(n.ID)
}

// advance completes the rotation's step if no node is behind.
func (w *worker) advance(c *enroll.Cluster) error {
	now := time.Now()
	nodes, err := w.progress(c)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(nodes, func(n credentialrpc.NodeStatus) bool { return n.Awaited }); i >= 0 {
		if now.Sub(c.Rotation.Since).Abs() > stallTime+time.Duration(len(nodes))*stallTimePerNode {
			w.Conditions.Set("rotation", stalled(c.Rotation, nodes[i]))
		}
		return nil
	}
	w.Conditions.Set("rotation")
	w.log.Info("completed a step of the rotation", zap.String("step", string(c.Rotation.Step)))
	c.Advance(rand.Text(), now)
	return w.write(enroll.Clusters.Put("", c))
}

func stalled(r credentialrpc.Rotation, node credentialrpc.NodeStatus) statusrpc.Condition {
	c := statusrpc.Condition{
		Cause: condition.GossipRotationStalled, Subject: node.Node, Since: r.Since,
		Detail: fmt.Sprintf("the step %q waits for %s, which is %s", r.Step, node.Node, node.Member),
	}
	if node.Enrolled.IsZero() {
		c.Detail += " and has not joined with a join token"
	}
	if r.Keys.CA {
		c.Cause = condition.CARotationStalled
	}
	return c
}

func (w *worker) status(c *enroll.Cluster) (s credentialrpc.Status, err error) {
	ca, err := agentca.Parse(c.Roots[0])
	if err != nil {
		return s, err
	}
	s = credentialrpc.Status{CAPin: agentca.Pin(ca), CAExpires: ca.NotAfter, GossipKeyCreated: c.GossipKeyCreated, Rotation: c.Rotation}
	s.CAStarts = ca.NotBefore
	s.Nodes, err = w.progress(c)
	return s, err
}
