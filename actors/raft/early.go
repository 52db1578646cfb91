package raft

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/threads"
)

// earlySender sends new entries to followers while the leader writes them to its own disk, so that a write waits for one sync
// instead of two in a row (Ongaro's dissertation, 10.2.1).
//
// The library replicates an entry only after the leader's sync. It then makes its usual request, and gets the follower's response
// to the early one. Its commit rules are untouched: each server counts only when it has reported the entry on its own disk. If
// the leader's write fails, it steps down, and a sole voter retries the same entries. Either way, no other entry can get the
// same index and term.
//
// Only a follower that has every earlier entry gets an early request. The others are busy, and get larger batches as usual.
type earlySender struct {
	send  appendFunc
	start func(func()) // runs a function on a goroutine

	mu        sync.Mutex // used by the library's goroutines
	followers map[raft.ServerID]*nextAppend
}

// appendFunc is raft.Transport.AppendEntries.
type appendFunc func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// nextAppend is the request that continues a follower's log.
type nextAppend struct {
	target  raft.ServerAddress
	request raft.AppendEntriesRequest // has no entries until it is sent

	done     chan struct{} // nil until it is sent; closed when the fields below are set
	response raft.AppendEntriesResponse
	err      error
}

func newEarlySender(send appendFunc, start func(func())) *earlySender {
	return &earlySender{send: send, start: start, followers: map[raft.ServerID]*nextAppend{}}
}

// offer sends entries that the leader is about to store. It does not wait.
func (s *earlySender) offer(entries []*raft.Log, commitIndex uint64) {
	if !canSendEarly(entries) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, next := range s.followers {
		switch {
		case next.request.Term != entries[0].Term:
			delete(s.followers, id)
		case next.done == nil && next.request.PrevLogEntry+1 == entries[0].Index:
			next.request.Entries, next.request.LeaderCommitIndex = entries, commitIndex
			next.done = make(chan struct{})
			threads.Need() // the sync blocks this thread
			s.start(func() {
				defer close(next.done)
				next.err = s.send(id, next.target, &next.request, &next.response)
			})
		}
	}
}

// canSendEarly reports whether entries fit into one message and are all commands. A follower would act on a new peer set at once.
func canSendEarly(entries []*raft.Log) bool {
	return len(entries) > 0 && batchSize(entries) <= maxAppendBytes &&
		!slices.ContainsFunc(entries, func(entry *raft.Log) bool { return entry.Type != raft.LogCommand })
}

// appendEntries handles a request of the library. If its first entries were sent early, it returns the response to those, and
// shortens the request to them. The library continues with the rest.
func (s *earlySender) appendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	if len(args.Entries) == 0 {
		return s.send(id, target, args, resp)
	}
	if early := s.take(id); early.beginsLike(target, args) {
		<-early.done
		args.Entries = args.Entries[:min(len(args.Entries), len(early.request.Entries))]
		*resp, err = early.response, early.err
	} else {
		err = s.send(id, target, args, resp)
	}
	if err == nil && resp.Success {
		s.prepareNext(id, target, args)
	}
	return err
}

func (s *earlySender) take(id raft.ServerID) *nextAppend {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.followers[id]
	delete(s.followers, id)
	return next
}

// beginsLike reports whether the request was sent, and continues the log at the same place as args. Entries with the same index
// and term are equal. n may be nil.
func (n *nextAppend) beginsLike(target raft.ServerAddress, args *raft.AppendEntriesRequest) bool {
	return n != nil && n.done != nil && n.target == target && n.request.Term == args.Term && n.request.PrevLogEntry == args.PrevLogEntry
}

// prepareNext records that a follower has stored the entries of a request.
func (s *earlySender) prepareNext(id raft.ServerID, target raft.ServerAddress, stored *raft.AppendEntriesRequest) {
	last := stored.Entries[len(stored.Entries)-1]
	if last.Type == raft.LogConfiguration { // it may have removed the follower
		return
	}
	next := &nextAppend{target: target, request: *stored}
	next.request.Entries, next.request.PrevLogEntry, next.request.PrevLogTerm = nil, last.Index, last.Term
	s.mu.Lock()
	defer s.mu.Unlock()
	s.followers[id] = next
}

// sendEarly is called by the journal, on Raft's main goroutine, before it stores entries.
func (n *node) sendEarly(entries []*raft.Log) {
	if n.journal.running.Load() && n.raft.State() == raft.Leader {
		n.transport.early.offer(entries, n.raft.CommitIndex())
	}
}
