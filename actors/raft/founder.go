package raft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/durable"
)

// Bootstrap mode often stays in the first server's configuration. When that server loses its disk, it must not replace its cluster
// with an empty one. It looks for the cluster before it creates one. Without join addresses it cannot, so it leads immediately, and
// exits if that cluster's leader contacts it.

// supersededFile keeps a service manager from restarting the empty cluster.
const supersededFile = "superseded"

// superseded reports that the agent must exit.
type superseded struct{ err error }

// findsCluster reports whether another server in the LAN pool has a log. Gossip may still list a dead one, so it must respond. It blocks.
func (n *node) findsCluster() bool {
	pool := n.cfg.poolView()
	if pool == nil {
		return false
	}
	found, asked := make(chan bool, len(pool.Members)), 0
	for _, m := range pool.Members {
		s, err := serverOf(m)
		if err != nil || !n.cfg.expecting(1).counts(m) || s.Address == n.cfg.Advertise {
			continue
		}
		asked++
		n.running.Go(func() { found <- n.hasLog(s.Address, m.Tags[messages.ClusterTag] != "") })
	}
	for range asked {
		exists := <-found
		if exists {
			n.log.Warn("the gossip pool already has a cluster, so this server ignores bootstrap mode and waits to be added")
			return true
		}
	}
	return false
}

// hasLog asks a server whether it has a log. One that is still opening its log cannot say, but advertises its stored cluster ID.
func (n *node) hasLog(address string, advertisesID bool) bool {
	ctx, cancel := context.WithTimeout(n.stream.ctx, pollTimeout)
	defer cancel()
	stats, err := n.cfg.Probe(ctx, address)
	return err == nil && (stats.LastIndex > 0 || stats.LastContact == "" && advertisesID)
}

// yieldTo stops the agent if it has created a cluster that is still empty, because another cluster's leader has this server's address
// in its peer set. It deletes nothing. Any goroutine may call it.
func (n *node) yieldTo(leader string) {
	first := n.founder.Swap(false) // a cluster that has had data is never stopped
	if !first || n.cfg.IsEmpty == nil || !n.cfg.IsEmpty() {
		return
	}
	err := supersededError(n.dir, leader)
	if n.dir != "" {
		err = errors.Join(err, durable.WriteFile(filepath.Join(n.dir, supersededFile), []byte(leader), 0o600))
	}
	n.notify(&superseded{err})
}

func checkSuperseded(dir string) error {
	if leader, err := os.ReadFile(filepath.Join(dir, supersededFile)); err == nil {
		return supersededError(dir, string(leader))
	}
	return nil
}

func supersededError(dir, leader string) error {
	join, keep := "start it", "start it again"
	if dir != "" {
		join, keep = "move "+filepath.Dir(dir)+" aside, and start it", "delete "+filepath.Join(dir, supersededFile)
	}
	return fmt.Errorf("raft: this server has created an empty cluster in bootstrap mode, but its address belongs to a server of the running cluster "+
		"whose leader is %q. To join that cluster, %s with -retry-join and the other servers' addresses. "+
		"To run a separate cluster, remove this address there with `consul operator raft remove-peer`, and %s", leader, join, keep)
}
