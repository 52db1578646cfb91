package gossip

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

// A leave makes Serf discard its saved peers, which keeps a retired agent out of the pool. A server that is only interrupted saves them in
// Config.ReturnFile instead, until it is back in its cluster.

// prepareReturn runs before the agent leaves the pool. It returns how long the leave must wait for the broadcast of ReturnsTag, because
// members ignore the tags of an agent that has left.
func (a *gossipActor) prepareReturn() time.Duration {
	if stop := a.cfg.Stopping.Load(); !isServer(a.self()) || stop == nil || !stop.Begin.Returns {
		a.saveReturnPeers(nil)
		return 0
	}
	members := a.cfg.View.Load().Members
	a.saveReturnPeers(a.snapshotPeers.with(members, a.cfg.NodeName))
	mixed := len(a.cfg.View.Load().ConsulVersions()) > 0 // after any change of the tags, Consul's leader adds the server again
	if a.cfg.Pool == messages.WAN || mixed || !hasOtherServer(members, a.cfg.NodeName) {
		return 0
	}
	a.setTags(&messages.SetTags{Set: map[string]string{messages.ReturnsTag: "1"}})
	return min(2*a.lib.config.GossipInterval, time.Second)
}

// finishReturn deletes the file when Serf's snapshot leads to the cluster again.
func (a *gossipActor) finishReturn(members []messages.Member) {
	if !a.lib.returning || a.shared.leaving {
		return
	}
	if len(a.snapshotPeers) == 0 || len(a.cfg.Raft.Load().PeersWithLeader()) > 0 && hasOtherServer(members, a.cfg.NodeName) {
		a.lib.returning = false
		a.saveReturnPeers(nil)
	}
}

// saveReturnPeers deletes the file if there are no peers.
func (a *gossipActor) saveReturnPeers(peers snapshotPeers) {
	path, log := a.cfg.ReturnFile, a.log
	if path == "" {
		return
	}
	a.work.Latest("saving the peers for a return", func() {
		var err error
		if len(peers) == 0 {
			err = os.Remove(path)
		} else {
			err = durable.WriteFile(path, peers.encode(), 0o600)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Error("cannot update the peers for the next start; check `consul members` then", zap.Error(err))
		}
	})
}

// loadReturnPeers returns the valid lines of the file.
func (l *library) loadReturnPeers(cfg Config) []byte {
	data, err := os.ReadFile(cfg.ReturnFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lines, invalid := readableLines(data)
	if err != nil || invalid > 0 {
		l.warn(cfg.ReturnFile + " is unreadable or damaged; if this server stays alone, run `consul join`")
	}
	l.returning = true
	return lines
}
