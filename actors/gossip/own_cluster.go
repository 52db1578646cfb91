package gossip

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Every agent advertises its cluster's ID, and a pool rejects the members of other clusters. A server has the ID from Raft. A client
// agent takes it from the first pool that it meets, stores it, and changes it only in moveTo.

var clusterPattern = lazyregexp.New(`^[[:alnum:]]{1,12}$`)

// clusterFiles names the file for a client agent's ID, by whether the agent has met a server of that cluster.
var clusterFiles = map[bool]string{true: "cluster", false: "cluster-unconfirmed"}

// withStoredCluster adds a client agent's stored ID to its tags. An agent with a damaged file starts like a new one.
func (c Config) withStoredCluster(tags map[string]string) map[string]string {
	if c.DataDir == "" || isServer(messages.Member{Tags: tags}) {
		return tags
	}
	for _, confirmed := range []bool{false, true} {
		if id, _ := os.ReadFile(c.file(clusterFiles[confirmed])); clusterPattern().Match(id) {
			tags, _ = changeTags(tags, clusterTags(string(id), confirmed))
		}
	}
	return tags
}

// self returns this agent with its latest tags.
func (a *gossipActor) self() messages.Member {
	self := a.lib.self
	self.Tags = a.shared.tags
	return self
}

// clientCluster returns "" for a server, which never moves.
func (a *gossipActor) clientCluster() string {
	if isServer(a.lib.self) {
		return ""
	}
	return clusterOf(a.self())
}

// chooseCluster gives a cluster to a client agent that has none, or whose servers have just created their ID.
func (a *gossipActor) chooseCluster(members []messages.Member) {
	switch own := a.clientCluster(); {
	case isServer(a.lib.self):
	case own == "":
		met := a.lib.joinDelegate.adopted.Load().extend(representatives(members))
		a.setCluster(largestCluster(met), slices.ContainsFunc(met, isServer))
	case isUnconfirmed(a.self()) && slices.Contains(clustersOf(liveServers(members)), own):
		a.setCluster(own, true)
	default:
		a.moveTo(a.shared.newServers.update(liveServers(members), own))
	}
}

// moveTo adopts a cluster, unless its ID is empty, or a server of this agent's current cluster has returned meanwhile.
func (a *gossipActor) moveTo(cluster string) {
	own := a.clientCluster()
	if cluster == "" || cluster == own || slices.Contains(clustersOf(liveServers(membersOf(a.lib.serf.Members()))), own) {
		return
	}
	a.log.Warn(fmt.Sprintf("%s no server of the cluster %s is alive; moving to the cluster %s of the servers that this agent has joined",
		a.cfg.logPrefix(), own, cluster), logfield.ClusterID(cluster))
	a.setCluster(cluster, true)
}

func (a *gossipActor) setCluster(id string, confirmed bool) {
	if !clusterPattern().MatchString(id) {
		return
	}
	a.setTags(clusterTags(id, confirmed))
	if a.cfg.DataDir == "" {
		return
	}
	path, other, log := a.cfg.file(clusterFiles[confirmed]), a.cfg.file(clusterFiles[!confirmed]), a.log
	a.work.Latest("saving the cluster ID", func() {
		if err := durable.WriteFile(path, []byte(id), 0o644); err != nil {
			log.Error("cannot store the cluster ID", zap.Error(err))
			return
		}
		_ = os.Remove(other) // it rarely exists
	})
}

// dropForeignMember runs once per probe interval. It suspects a member that now belongs to another cluster, which
// would still respond to probes, and keep the two pools in contact. Its announcement may be an old one, so it is queried first.
func (a *gossipActor) dropForeignMember(members []messages.Member) {
	own, foreign := clusterOf(a.self()), a.lib.joinDelegate.moved.Swap(nil)
	for i, first := 0, rand.N(len(members)); foreign == nil && i < len(members); i++ {
		if m := &members[(first+i)%len(members)]; m.Status == messages.MemberAlive && inOtherCluster(*m, own) && !isServer(*m) {
			foreign = m
		}
	}
	if foreign == nil {
		return
	}
	isNew, grace := a.shared.newServers[foreign.Name], time.Duration(0)
	if isServer(*foreign) && inOtherCluster(*foreign, own) {
		grace = a.searchSpread() + invitationRetry // the agent may be about to move there
	}
	a.checkMember(*foreign, func(l *library, m messages.Member) bool {
		<-time.After(grace)
		known := l.joinDelegate.holders.Load()
		if isNew && l.allSilent(liveServers(known.own())) { // the agent will follow it when its old servers have failed
			return false
		}
		current := l.identify(m)
		return inOtherCluster(current, clusterOf(known.self)) || known.isUnexpected(current, nil)
	})
}
