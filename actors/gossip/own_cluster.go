package gossip

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/durable"
)

// Every agent advertises its cluster's ID, and a pool rejects the members of other clusters. A server has the ID from Raft. A client
// agent takes it from the first servers that it meets, stores it, and changes it only in moveTo.

var clusterPattern = regexp.MustCompile(`^[[:alnum:]]{1,12}$`)

// withStoredCluster adds a client agent's stored ID to its tags. An agent with a damaged file starts like a new one.
func (c Config) withStoredCluster(tags map[string]string) map[string]string {
	if c.DataDir == "" || isServer(messages.Member{Tags: tags}) {
		return tags
	}
	if id, _ := os.ReadFile(c.file("cluster")); clusterPattern.Match(id) {
		tags, _ = changeTags(tags, &messages.SetTags{Set: map[string]string{messages.ClusterTag: string(id)}})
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

// chooseFirstCluster gives a cluster to a client agent that has none.
func (a *gossipActor) chooseFirstCluster(members []messages.Member) {
	if !isServer(a.lib.self) && a.clientCluster() == "" {
		a.setCluster(largestCluster(a.lib.joinDelegate.adopted.Load().extend(newHolders(a.lib.self, members).servers)))
	}
}

// moveTo adopts the cluster that a join list or `consul join` has led to, unless one of this agent's servers has returned meanwhile.
func (a *gossipActor) moveTo(cluster string) {
	if self := a.self(); cluster != clusterOf(self) && !hasOwnServer(membersOf(a.lib.serf.Members()), self) {
		a.log.Warn(a.cfg.logPrefix()+" no server of the cluster "+clusterOf(self)+" is alive, so this agent moves to the cluster "+cluster+
			", to which its join address leads", logfield.ClusterID(cluster))
		a.setCluster(cluster)
	}
}

func (a *gossipActor) setCluster(id string) {
	if !clusterPattern.MatchString(id) {
		return
	}
	a.setTags(&messages.SetTags{Set: map[string]string{messages.ClusterTag: id}})
	if a.cfg.DataDir == "" {
		return
	}
	path, log := a.cfg.file("cluster"), a.log
	a.work.Latest("saving the cluster ID", func() {
		if err := durable.WriteFile(path, []byte(id), 0o644); err != nil {
			log.Error("cannot store the cluster ID", zap.Error(err))
		}
	})
}

// dropStranger runs once per probe interval, and suspects a member that belongs to another cluster since it or this agent has moved. It
// would still respond to probes, and keep the two pools in contact. Its announcement may be an old one, so it is queried first.
func (a *gossipActor) dropStranger(members []messages.Member) {
	own, stranger := clusterOf(a.self()), a.lib.joinDelegate.moved.Swap(nil)
	for i, first := 0, rand.N(len(members)); stranger == nil && i < len(members); i++ {
		if m := &members[(first+i)%len(members)]; m.Status == messages.MemberAlive && inOtherCluster(*m, own) && !isServer(*m) {
			stranger = m
		}
	}
	if stranger != nil {
		a.checkMember(*stranger, func(l *library, m messages.Member) bool {
			pool, _ := l.readPool(address(m))
			return slices.ContainsFunc(pool, func(n messages.Member) bool { return n.Name == m.Name && inOtherCluster(n, own) })
		})
	}
}
