package raft

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// A leader creates the cluster ID, and the other servers learn it from its messages. It is stored beside the log instead of in the
// state, so restores and recoveries keep it.

const (
	clusterFile    = "cluster-id"
	clusterIDBytes = 6 // it takes space in the gossip tags
)

// Messages about the cluster ID.
type (
	clusterLearned struct{}
	clusterChosen  struct {
		term uint64
		id   string // "" if a server has not confirmed it
	}
)

// StoredClusterID returns the cluster ID in a data directory, or "". A server without a valid one learns it again from its leader.
func StoredClusterID(dataDir string) string {
	if dataDir == "" {
		return ""
	}
	text, _ := os.ReadFile(filepath.Join(dataDir, Name, clusterFile))
	id, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(id) != clusterIDBytes {
		return ""
	}
	return hex.EncodeToString(id)
}

// loadClusterID reads the stored ID, which belongs to the log. A server in bootstrap mode creates its ID before it receives any message,
// because the cluster that it was wiped from may still be sending to its node ID.
func (n *node) loadClusterID() error {
	id := StoredClusterID(n.cfg.DataDir)
	if id != "" && n.hadState {
		n.cluster.Store(&id)
		return nil
	}
	if id != "" {
		if err := os.Remove(filepath.Join(n.dir, clusterFile)); err != nil {
			return err
		}
	}
	if n.founder.Load() {
		n.learnCluster(newClusterID())
	}
	return nil
}

func newClusterID() string {
	id := make([]byte, clusterIDBytes)
	rand.Read(id)
	return hex.EncodeToString(id)
}

func (n *node) clusterID() string {
	if id := n.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// clusterName identifies the cluster in its archives. It is "" without a cluster ID.
func (n *node) clusterName() string {
	if n.clusterID() == "" {
		return ""
	}
	return n.cfg.Datacenter + "-" + n.clusterID()
}

// learnCluster sets the ID if this server has none. Any goroutine may call it.
func (n *node) learnCluster(id string) {
	if id != "" && n.clusterID() == "" && n.cluster.CompareAndSwap(nil, new(id)) {
		n.notify(&clusterLearned{})
	}
}

func (a *raftActor) clusterLearned() {
	n := a.node
	a.log.Info("this server belongs to the cluster "+n.clusterID(), logfield.ClusterID(n.clusterID()))
	a.advertiseCluster()
	if n.dir == "" {
		return
	}
	n.running.Go(func() {
		if err := durable.WriteFile(filepath.Join(n.dir, clusterFile), []byte(n.clusterID()+"\n"), 0o600); err != nil {
			n.log.Error("cannot store the cluster ID; after a restart, this server learns it from the leader again", zap.Error(err))
		}
	})
}

// forgetUnsharedCluster deletes the stored ID of a server that leaves, unless another server has it. Consul and earlier releases do not
// learn an ID. After their upgrade they would create a different one, and reject this server.
func (n *node) forgetUnsharedCluster() {
	id, pool := n.clusterID(), n.cfg.Pool.Load()
	if id == "" || n.dir == "" || pool == nil {
		return
	}
	shares := func(m messages.Member) bool {
		return isServer(m) && m.Tags[messages.ClusterTag] == id && m.Tags["id"] != n.cfg.NodeID
	}
	if slices.ContainsFunc(pool.Members, shares) {
		return
	}
	if err := os.Remove(filepath.Join(n.dir, clusterFile)); err != nil {
		n.log.Warn("cannot delete the cluster ID, which no other server has", zap.Error(err))
	}
}

func (a *raftActor) advertiseCluster() {
	tags := &messages.SetTags{Delete: []string{messages.ClusterTag}}
	if id := a.node.clusterID(); id != "" {
		tags = &messages.SetTags{Set: map[string]string{messages.ClusterTag: id}}
	}
	a.cfg.Gossip.Tell(tags)
}

// foreignContact is a Raft message from another cluster, which still has this server's address in its peer set.
type foreignContact struct {
	cluster string
	at      time.Time
}

// foreignExpiry is longer than the library's backoff.
const foreignExpiry = 15 * time.Second

// conditions reports a recent contact. f may be nil.
func (f *foreignContact) conditions() []statusrpc.Condition {
	if f == nil || time.Since(f.at) > foreignExpiry {
		return nil
	}
	detail := fmt.Sprintf("the cluster %q sends Raft messages to this server's address, so this server may have been one of its members", f.cluster)
	return []statusrpc.Condition{{Cause: condition.ForeignCluster, Detail: detail}}
}

// chooseCluster makes a leader without a cluster ID poll its peers for one.
func (a *raftActor) chooseCluster() {
	n, term := a.node, a.role.term
	if !a.role.leads() || n.clusterID() != "" || n.choosingID.Swap(true) {
		return
	}
	n.running.Go(func() { n.notify(&clusterChosen{term, n.pollClusterID(n.stream.ctx)}) })
}

func (a *raftActor) clusterChosen(msg *clusterChosen) {
	if a.role.leads() && a.role.term == msg.term {
		a.node.learnCluster(msg.id)
	}
	a.node.choosingID.Store(false) // last, so that a peer's poll sees either this or the ID
}

// pollClusterID returns a peer's cluster ID. It returns a new one only if every peer has a log and confirms that it has no ID, so that
// a cluster never gets two. Consul and earlier releases cannot confirm that. Nor can a peer that is polling too: it may not have noticed
// yet that it was deposed.
func (n *node) pollClusterID(ctx context.Context) string {
	confirmed := true
	for _, r := range n.poll(ctx, n.otherPeers()) {
		switch {
		case r.err != nil || r.stats.Self == nil || r.stats.LastIndex == 0:
			confirmed = false
		case r.stats.Self.Cluster != "":
			return r.stats.Self.Cluster
		case r.stats.ChoosingID:
			confirmed = false
		}
	}
	if !confirmed {
		return ""
	}
	return newClusterID()
}
