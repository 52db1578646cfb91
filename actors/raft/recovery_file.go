package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/durable"
	"github.com/actor-consul/consul/messages/lib/textfile"
)

const (
	peersFile = "peers.json"
	peersInfo = "peers.info"
)

// recoveryHelp is the content of peers.info.
const recoveryHelp = `How to force a peer set on this server
======================================

When more than half of the servers are lost for good, the remaining servers cannot
elect a leader. Do the following to give them a new peer set. Data that only the lost
servers had is lost, and entries that were not committed yet count as committed. So do
this only if the lost servers will not come back.

1. Stop the agent on all remaining servers.
2. On each of them, create a file peers.json in this directory. It lists all servers of
   the new peer set and must be the same on all of them:

   [
     {"id": "adf4238a-882b-9ddc-4a9d-5b6758e4159e", "address": "10.1.0.1:8300"},
     {"id": "8b6dda82-3103-11e7-93ae-92361f002671", "address": "10.1.0.2:8300",
      "non_voter": true}
   ]

   "id" is the node ID of the server. The agent logs it at its start, and it is in the
   file node-id in the data directory. "non_voter" is optional.
   The older format, a list of addresses ["10.1.0.1:8300", "10.1.0.2:8300"], works too
   if the log contains the IDs of the servers at these addresses.
3. Start the agents. They compare their logs, and the one with the latest log applies the
   file. If a listed server does not respond or is empty, they first wait 20 seconds.
   Once there is a leader, each agent renames its file to peers.json.applied-TIME.

"consul operator raft recover" does the same without a file while the agents run.
`

// recoverAtOpen applies the peer set that a recovery has chosen, or else reads peers.json. A file that lists other servers has to wait
// until their logs are known.
func (n *node) recoverAtOpen() (err error) {
	peers := peerList(n.cfg.forcedPeers)
	if peers == nil {
		peers, err = n.readPeersFile()
		if err != nil || peers == nil {
			return err
		}
		n.log.Info("found peers.json, recovering the peer set", zap.String("peers", formatServers(peers)))
		if len(peers) > 1 {
			n.listed.Store(&peers)
			return nil
		}
	}
	if err := n.forcePeers(peers); err != nil {
		return err
	}
	return n.retirePeersFile()
}

// readPeersFile returns nil if there is no file. See https://developer.hashicorp.com/consul/docs/manage/disaster-recovery.
func (n *node) readPeersFile() (peerList, error) {
	if n.cfg.DataDir == "" {
		return nil, nil
	}
	info := filepath.Join(n.dir, peersInfo)
	if _, err := os.Stat(info); errors.Is(err, fs.ErrNotExist) {
		if err := durable.WriteFile(info, []byte(recoveryHelp), 0o600); err != nil {
			return nil, err
		}
	}
	path := filepath.Join(n.dir, peersFile)
	data, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var peers raft.Configuration
	if err == nil {
		peers, err = parsePeers(data, n.serverID)
	}
	if err == nil {
		err = n.checkPeers(peers)
	}
	if err != nil {
		return nil, fmt.Errorf("%s exists but is invalid: %w; correct it as described in %s, or delete it", path, err, info)
	}
	if len(n.storedPeers().Servers) == 0 {
		return nil, fmt.Errorf("%s exists, but this server has no data to recover; delete the file here, and keep it on the surviving servers", path)
	}
	return serversOf(peers), nil
}

// retirePeersFile renames peers.json if it exists.
func (n *node) retirePeersFile() error {
	path := filepath.Join(n.dir, peersFile)
	applied := path + ".applied-" + time.Now().UTC().Format("20060102T150405Z")
	err := durable.Rename(path, applied)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the peer set was recovered, but its file cannot be renamed: %w; delete it, or it will be applied again", err)
	}
	n.log.Info("renamed peers.json", zap.String("path", applied))
	return nil
}

// listedPolled holds the log ends of the servers in peers.json and in the old peer set.
type listedPolled struct {
	of      *monitoring
	logEnds map[string]logEnd
}

// advancePeersFile polls the servers while peers.json waits to be applied, and retires the file once one of them leads.
func (a *raftActor) advancePeersFile() {
	m, n, listed := a.monitor, a.node, a.node.listed.Load()
	if listed == nil {
		return
	}
	led := m.file.ledFor(a.role.leaderID != "", time.Now())
	removesNone := len(listed.with(n.peers())) == len(*listed)
	switch {
	case a.role.leaderID != "" && (removesNone || led > provenLeases*m.election.lease):
		n.listed.Store(nil)
		m.file.objection = ""
		a.log.Warn("this server does not apply peers.json, because a listed server already leads; check the peer set with `consul operator raft list-peers`",
			zap.String("leader", a.role.leaderAddr))
		n.running.Go(func() {
			if err := n.retirePeersFile(); err != nil {
				n.log.Error(err.Error())
			}
		})
	case a.role.leaderID == "" && !m.file.polling:
		m.file.polling = true
		n.running.Go(func() { n.notify(&listedPolled{m, n.collectLogEnds(listed.with(n.peers()))}) })
	}
}

func (a *raftActor) listedPolled(msg *listedPolled) {
	wait, listed := &msg.of.file, a.node.listed.Load()
	wait.polling = false
	if msg.of != a.monitor || listed == nil || a.recoveryReq != nil || a.role.leaderID != "" {
		return
	}
	r := fileRecovery{self: a.cfg.NodeID, listed: *listed, old: a.node.peers(), pool: a.cfg.poolView(), logEnds: msg.logEnds}
	plan := r.plan(wait.observe(msg.logEnds, time.Now()))
	wait.objection = plan.Objection
	if plan.Objection == "" {
		a.recoveryReq = &messages.RecoverPeers{Confirm: true} // no caller waits for the reply
		a.node.takeRecoverySnapshot(a.recoveryReq, plan)
	}
}

// checkPeers returns an error if this server is not in the peer set of peers.json.
func (n *node) checkPeers(peers raft.Configuration) error {
	self := raft.ServerID(n.cfg.NodeID)
	if !slices.ContainsFunc(peers.Servers, func(s raft.Server) bool { return s.ID == self }) {
		return fmt.Errorf("this server, %s at %s, is not in the new peer set", self, n.cfg.Advertise)
	}
	return nil
}

// serverID returns the ID of the server at an address. It uses the newest peer set in
// the log or in a snapshot; this server knows its own ID and address.
func (n *node) serverID(address string) (id string, ok bool) {
	if address == n.cfg.Advertise {
		return n.cfg.NodeID, true
	}
	for _, s := range n.storedPeers().Servers {
		if string(s.Address) == address {
			return string(s.ID), true
		}
	}
	return "", false
}

// storedPeers returns the newest peer set on disk, committed or not.
func (n *node) storedPeers() raft.Configuration {
	first, err := n.journal.FirstIndex()
	last, err2 := n.journal.LastIndex()
	if err == nil && err2 == nil && last > 0 {
		for index := last; index >= first; index-- {
			var entry raft.Log
			if n.journal.GetLog(index, &entry) == nil && entry.Type == raft.LogConfiguration {
				return raft.DecodeConfiguration(entry.Data)
			}
		}
	}
	if all, err := n.snapshots.List(); err == nil && len(all) > 0 {
		return all[0].Configuration
	}
	return raft.Configuration{}
}
