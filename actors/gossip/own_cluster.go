package gossip

import (
	"os"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/durable"
)

// A client agent stores its cluster's ID, so that it chooses the same cluster after a restart if it can reach two.

// storedCluster returns "" if there is no file. An ID without a live server has no effect, so the content needs no check.
func (c Config) storedCluster() string {
	id, _ := os.ReadFile(c.file("cluster"))
	return string(id)
}

// preferredCluster returns "" for a server, which rejects other clusters even while it is alone.
func (a *gossipActor) preferredCluster() string {
	if isServer(a.lib.self) {
		return ""
	}
	return a.shared.cluster
}

// chooseCluster updates this agent's cluster. A server has it in its own tag, and a client agent chooses among the live servers.
func (a *gossipActor) chooseCluster(self messages.Member, live []messages.Member) {
	if isServer(self) {
		a.shared.cluster = clusterOf(self)
		return
	}
	a.setCluster(ownCluster(a.shared.cluster, live))
}

func (a *gossipActor) setCluster(id string) {
	if id == a.shared.cluster {
		return
	}
	a.shared.cluster = id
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
