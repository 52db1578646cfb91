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

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages"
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
   file. If servers do not respond or are empty, they first wait up to 20 seconds.
   Once there is a leader, each agent renames its file to peers.json.applied-TIME.

The file is not applied while a running server that it omits has a later log. If the
other servers have a working leader, this server rejoins them, and renames the file.

"consul operator raft recover" does the same without a file while the agents run.
`

// recoverAtOpen applies the peer set that a recovery has chosen, or else reads peers.json. The file has to wait until the other servers'
// logs are known.
func (n *node) recoverAtOpen() error {
	if n.cfg.forcedPeers != nil {
		if err := n.forcePeers(n.cfg.forcedPeers); err != nil {
			return err
		}
		return n.retirePeersFile("applied")
	}
	peers, err := n.readPeersFile()
	if peers != nil {
		n.log.Info("found peers.json, recovering the peer set", zap.String("peers", formatServers(peers)))
		n.listed.Store(&peers)
	}
	return err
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
func (n *node) retirePeersFile(outcome string) error {
	path := filepath.Join(n.dir, peersFile)
	retired := path + "." + outcome + "-" + time.Now().UTC().Format("20060102T150405Z")
	err := durable.Rename(path, retired)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("peers.json was %s, but cannot be renamed: %w; delete it, or the next start may apply it", outcome, err)
	}
	n.log.Info("renamed peers.json", zap.String("path", retired))
	return nil
}

// listedPolled holds the log ends for a decision about peers.json.
type listedPolled struct{ logEnds map[string]logEnd }

// advancePeersFile polls the servers while peers.json waits to be applied.
func (a *raftActor) advancePeersFile() {
	n, wait := a.node, &a.monitor.file
	if a.phase != awaitingFile {
		return
	}
	s := a.survey(*n.listed.Load(), nil)
	switch {
	case s.leader != "":
		a.decidePeersFile(s)
	case !wait.polling:
		wait.polling = true
		n.running.Go(func() { n.notify(&listedPolled{n.collectLogEnds(s.servers())}) })
	}
}

func (a *raftActor) listedPolled(msg *listedPolled) {
	a.monitor.file.polling = false
	if a.phase == awaitingFile {
		a.decidePeersFile(a.survey(*a.node.listed.Load(), msg.logEnds))
	}
}

// decidePeersFile applies the file, discards it, or records why it must wait.
func (a *raftActor) decidePeersFile(s survey) {
	wait, now, leader := &a.monitor.file, time.Now(), s.anyLeader()
	proven := wait.ledFor(leader.ID != "", now) > provenLeases*a.monitor.election.lease && s.mayFollow(leader.ID)
	plan := s.filePlan(wait.observe(s.logEnds, now))
	wait.objection = plan.Objection
	switch {
	case proven && !hasPeer(s.listed, leader.ID):
		a.discardPeersFile("ignored", "the other servers have a quorum and a leader", leader.Address)
	case proven, s.leader != "" && s.removesNone():
		a.discardPeersFile("applied", "a listed server already leads", leader.Address)
	case plan.Objection == "":
		a.startRecovery(&messages.RecoverPeers{Confirm: true}, plan) // no caller waits for the reply
	}
}

// discardPeersFile makes this server an ordinary follower. A file that stayed would be applied in the cluster's next outage.
func (a *raftActor) discardPeersFile(outcome, reason, leader string) {
	n := a.node
	n.listed.Store(nil)
	a.monitor.file.objection = ""
	a.resume()
	a.log.Warn("this server does not apply peers.json, because "+reason+"; check the peer set with `consul operator raft list-peers`",
		zap.String("leader", leader), logfield.Reason(reason))
	n.running.Go(func() {
		if err := n.retirePeersFile(outcome); err != nil {
			n.log.Error(err.Error(), logfield.Error(err))
		}
	})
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
