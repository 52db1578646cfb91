package raft

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/messages"
)

const (
	// askPeersTimeout bounds one request for the peer set of another server.
	askPeersTimeout = 5 * time.Second
	// bootstrapRetryInterval is the time until all servers are asked again after one of
	// them gave no answer.
	bootstrapRetryInterval = time.Second
)

// Messages about bootstrap_expect.
type (
	retryBootstrap struct{}
	peersAnswered  struct {
		servers  []messages.RaftServer // the first peer set, if none of them has one
		hasPeers string                // address of a server that already has a peer set
		err      error                 // from a server that gave no answer
	}
)

// maybeBootstrap creates the peer set when all expected servers are in the pool and
// each of them has answered that it has no peer set. It is called whenever the pool has
// changed.
func (a *raftActor) maybeBootstrap() {
	if a.bootstrapExpect == 0 || a.askingPeers || a.cfg.Pool == nil || a.cfg.AskPeers == nil {
		return
	}
	v := a.cfg.expecting(a.bootstrapExpect).plan(a.cfg.Pool.Load())
	if v.problem != a.bootstrapProblem {
		if a.bootstrapProblem = v.problem; v.problem != "" {
			a.log.Error("bootstrap_expect is waiting: "+v.problem, logfield.Reason(v.problem))
		}
	}
	if len(v.peers) == 0 {
		return
	}
	a.askingPeers = true
	a.node.askPeers(v.peers)
}

func (a *raftActor) peersAnswered(msg *peersAnswered) {
	a.askingPeers = false
	switch {
	case a.bootstrapExpect == 0:
	case msg.err != nil:
		a.log.Info("bootstrap_expect is waiting for a response", zap.Error(msg.err))
		a.setTimer(bootstrapTimer, bootstrapRetryInterval, &retryBootstrap{})
	case msg.hasPeers != "":
		a.log.Info("server "+msg.hasPeers+" already has a peer set, waiting to be added to it", logfield.Address(msg.hasPeers))
		a.bootstrapExpect = 0
		a.publish()
	case duplicate(msg.servers) != "": // the reason for the missing leader reports it
		a.setTimer(bootstrapTimer, bootstrapRetryInterval, &retryBootstrap{})
	default:
		a.bootstrapExpect = 0
		a.log.Info("found the expected number of servers, creating the peer set", zap.String("servers", formatServers(msg.servers)))
		a.node.bootstrap(msg.servers)
	}
}

func formatServers(servers []messages.RaftServer) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.ID+"="+s.Address)
	}
	return strings.Join(all, ", ")
}

// askPeers asks the other servers whether they have a peer set. A server that has one
// will add this server to it. Two separate peer sets could not be merged later.
func (n *node) askPeers(servers []messages.RaftServer) {
	n.running.Go(func() {
		msg := &peersAnswered{servers: servers}
		for _, s := range servers {
			if s.ID == n.cfg.NodeID {
				continue
			}
			ctx, cancel := context.WithTimeout(n.stream.ctx, askPeersTimeout)
			peers, err := n.cfg.AskPeers(ctx, s.Address)
			if err == nil && len(peers) == 0 {
				err = n.checkSuccessor(ctx, s)
			}
			cancel()
			if err != nil {
				msg.err = fmt.Errorf("server %s: %w", s.Address, err)
				break
			}
			if len(peers) > 0 {
				msg.hasPeers = s.Address
				break
			}
		}
		n.notify(msg)
	})
}

// checkSuccessor returns an error if a different server responds at the address of s. Gossip lists a dead server as alive for a few
// seconds, and its successor cannot vote in its place. A server that does not identify itself passes. It blocks.
func (n *node) checkSuccessor(ctx context.Context, s messages.RaftServer) error {
	stats, _ := n.cfg.Probe(ctx, s.Address)
	if stats == nil || stats.Self == nil {
		return nil
	}
	return serverid.Server{ID: s.ID}.Check(serverid.Server{ID: stats.Self.ID})
}

// bootstrap creates the peer set. All its servers do the same.
func (n *node) bootstrap(servers []messages.RaftServer) {
	n.running.Go(func() {
		err := n.raft.BootstrapCluster(configuration(servers)).Error()
		if err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // another server was faster, and this one is in its peer set
			n.log.Error("could not create the peer set", zap.Error(err))
		}
	})
}

// configuration converts a peer set to the type of the library.
func configuration(servers []messages.RaftServer) (conf raft.Configuration) {
	for _, s := range servers {
		suffrage := raft.Voter
		if !s.Voter {
			suffrage = raft.Nonvoter
		}
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: suffrage})
	}
	return conf
}
