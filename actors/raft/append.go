package raft

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
)

// maxAppendBytes is how many bytes of entries a message to a follower has, unless a single entry is larger. The follower has
// to store them and answer within transportTimeout.
const maxAppendBytes = 1 << 20

// retryInterval is the time between two requests to a server that is down.
const retryInterval = 200 * time.Millisecond

// AppendEntries implements raft.Transport. The library repeats its commit index 13 times a second, and most repetitions are not sent.
func (e *electorate) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if e.contacts.isRepetition(string(id), args) {
		*resp = raft.AppendEntriesResponse{Term: args.Term, LastLog: args.PrevLogEntry, Success: true}
		return nil
	}
	err := e.early.appendEntries(id, target, args, resp)
	if len(args.Entries) == 0 && args.PrevLogEntry == 0 { // a heartbeat
		return err
	}
	var stored, committed uint64
	if err == nil && resp.Success {
		stored = args.PrevLogEntry + uint64(len(args.Entries))
		if len(args.Entries) == 0 { // entries may have been sent early, with an older commit index
			committed = args.LeaderCommitIndex
		}
	}
	e.contacts.setStored(string(id), stored, committed)
	if stored > 0 && e.node.awaitsVoters.CompareAndSwap(true, false) {
		e.node.notify(&changesDue{})
	}
	switch {
	case err != nil:
		e.awaitReturn(id, target, args.Term)
	case rejectsFirstEntry(args, resp):
		e.node.snapshotFor(id)
	case !resp.Success && resp.LastLog == 0 && resp.Term <= args.Term:
		return e.node.preventReplay(messages.RaftServer{ID: string(id), Address: string(target)})
	}
	return err
}

// preventReplay makes an empty follower that may run Consul start from a current snapshot. If it replayed the log, it would drop the config
// entries that only our rules accept. The library sends the snapshot once the log's first entry is gone. It blocks.
func (n *node) preventReplay(follower messages.RaftServer) error {
	r := n.ask(n.stream.ctx, follower) // gossip may still describe its predecessor
	if r.err == nil && r.stats.Self != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(n.stream.ctx, pollTimeout)
	defer cancel()
	_ = n.fsm.progress.await(ctx, n.raft.LastIndex(), n.applied) // times out if the quorum needs this follower
	if err := n.shortenLog(n.raft.LastIndex() - 1); err != nil {
		return fmt.Errorf("take a snapshot for a Consul server: %w", err)
	}
	return nil
}

// awaitReturn suspends replication to a server that is down, until it responds to a heartbeat. The library would double its pause after
// each failure, up to ten seconds, and a server that has returned would not count towards the quorum for that long.
func (e *electorate) awaitReturn(id raft.ServerID, target raft.ServerAddress, term uint64) {
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: e.node.header(), Term: term}
	replaced := false
	for e.contacts.down(string(id)) {
		running := wallclock.Pause(e.node.stream.ctx, retryInterval)
		if !running || !e.node.replicatesTo(string(id), term) {
			return
		}
		err := e.appendInParts(id, target, heartbeat, &raft.AppendEntriesResponse{}) // contacts records the result
		if !replaced && err != nil && isWrongServer(err) {
			replaced = true
			e.node.joinRebuilt(string(id))
		}
	}
}

// joinRebuilt makes gossip sync with an empty server at a peer's address. One that was rebuilt within seconds responds to its predecessor's
// probes, so gossip misses no server, and only a random full sync would reach it. It blocks.
func (n *node) joinRebuilt(id string) {
	for _, m := range n.membersWithID(id, messages.MemberAlive) {
		s, _ := m.Server()
		r := n.ask(n.stream.ctx, messages.RaftServer{Address: s.Addr.String()})
		if r.err == nil && r.stats.LastIndex == 0 && r.stats.Self != nil && r.stats.Self.Name == m.Name {
			n.join(m)
		}
	}
}

// membersWithID returns the servers in the LAN pool that have a node ID and a status.
func (n *node) membersWithID(id string, status messages.MemberStatus) []messages.Member {
	servers := slices.Clone(cmp.Or(n.addresses.servers(), new(messages.PoolView)).Members)
	return slices.DeleteFunc(servers, func(m messages.Member) bool { return m.Tags["id"] != id || m.Status != status })
}

func (n *node) join(m messages.Member) {
	n.cfg.Gossip.Tell(&messages.JoinPool{Addresses: []string{netip.AddrPortFrom(m.Addr, m.Port).String()}, Automatic: true})
}

// replicatesTo reports whether this server leads in a term, and has a peer with the ID.
func (n *node) replicatesTo(id string, term uint64) bool {
	return hasPeer(n.peers(), id) && n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// appendInParts sends a request. The library limits a message by the number of its entries. 256 entries with
// large values are more than a slow link carries within the timeout, and a follower that is behind would never catch up.
// So the entries are sent in several messages. If one of them fails, or all take longer than the timeout, the request is
// shortened to the entries that the follower has stored. The library continues behind them.
func (e *electorate) appendInParts(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	begin := time.Now()
	rest := *args
	rest.Leader = e.node.addressee(id) //nolint:staticcheck // see addressee.go
	for stored := 0; ; {
		part := nextPart(&rest)
		var answer raft.AppendEntriesResponse
		err := e.call(id, target, args.Term, &answer, func(route raft.ServerAddress) error {
			return e.NetworkTransport.AppendEntries(id, route, part, &answer)
		})
		refused := err != nil || !answer.Success
		if refused && stored > 0 && answer.Term <= args.Term {
			args.Entries = args.Entries[:stored]
			return nil // resp is the answer to the part before
		}
		*resp = answer
		stored += len(part.Entries)
		if refused || len(rest.Entries) == 0 {
			return err
		}
		if time.Since(begin) > transportTimeout {
			args.Entries = args.Entries[:stored]
			return nil
		}
	}
}

// payloadSize is what an entry counts toward maxAppendBytes.
func payloadSize(entry *raft.Log) int { return len(entry.Data) + len(entry.Extensions) }

func batchSize(entries []*raft.Log) (size int) {
	for _, entry := range entries {
		size += payloadSize(entry)
	}
	return size
}

// nextPart takes the entries for one message from the beginning of a request.
func nextPart(rest *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	count, size := 0, 0
	for _, entry := range rest.Entries {
		size += payloadSize(entry)
		if count > 0 && size > maxAppendBytes {
			break
		}
		count++
	}
	part := *rest
	if count == len(rest.Entries) {
		rest.Entries = nil
		return &part
	}
	part.Entries, rest.Entries = rest.Entries[:count], rest.Entries[count:]
	last := part.Entries[count-1]
	rest.PrevLogEntry, rest.PrevLogTerm = last.Index, last.Term
	// A follower takes all entries up to this index as committed. Those that follow this part may be old ones, which
	// the next part replaces.
	part.LeaderCommitIndex = min(part.LeaderCommitIndex, last.Index)
	return &part
}
