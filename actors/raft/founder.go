package raft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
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
	pool := n.cfg.Pool.Load()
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

// youngCluster is the age up to which a new cluster yields even if it has data. The old leader's message races with the first writes. An
// older cluster with data never yields, because a reused address would cause an outage.
const youngCluster = 30 * time.Second

// writesMark follows the leader's address in supersededFile if the new cluster has data.
const writesMark = " with writes"

// yieldTo stops the agent if it has created a cluster that is still young or empty, because another cluster's leader has this server's
// address in its peer set. It deletes nothing. Any goroutine may call it.
func (n *node) yieldTo(leader string) {
	first := n.founder.Swap(false)
	if !first {
		return
	}
	record := leader
	if n.cfg.IsEmpty == nil || !n.cfg.IsEmpty() {
		if time.Since(n.replay.start) > youngCluster {
			return
		}
		record += writesMark
	}
	err := supersededError(n.dir, record)
	if n.dir != "" {
		err = errors.Join(err, durable.WriteFile(filepath.Join(n.dir, supersededFile), []byte(record), 0o600))
	}
	n.notify(&superseded{err})
}

func checkSuperseded(dir string) error {
	if record, err := os.ReadFile(filepath.Join(dir, supersededFile)); err == nil {
		return supersededError(dir, string(record))
	}
	return nil
}

func supersededError(dir, record string) error {
	join, keep := "start it", "start it again"
	if dir != "" {
		join, keep = "move "+filepath.Dir(dir)+" aside, and start it", "delete "+filepath.Join(dir, supersededFile)
	}
	leader, hasWrites := strings.CutSuffix(record, writesMark)
	var writes string
	if hasWrites {
		writes = "This server has since accepted writes that the running cluster lacks; repeat them there. "
	}
	return fmt.Errorf("raft: this server has created an empty cluster in bootstrap mode, but its address belongs to a server of the running cluster "+
		"whose leader is %q. %sTo join that cluster, %s with -retry-join and the other servers' addresses. "+
		"To run a separate cluster, remove this address there with `consul operator raft remove-peer`, and %s", leader, writes, join, keep)
}
