package raft

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

const (
	// downAfter is the number of requests without a response after which a server is down. The first ones may have used old connections.
	downAfter = transportPool + 1
	// contactInterval is how often a goroutine that waits for a server reads its contact.
	contactInterval = 20 * time.Millisecond
	// idleInterval keeps the gaps between messages to a follower within 400 ms. Releases up to 0.6.0 start an election after 500 ms.
	idleInterval = 300 * time.Millisecond
)

var errSilent = errors.New("the server does not respond to Raft messages")

// contacts records which servers respond to this server's Raft messages, and at which address. It is the evidence that overrules
// gossip: a member can claim that a server has moved or left, but cannot respond in its place.
type contacts struct {
	timeout time.Duration          // a server that takes longer to respond is silent
	suggest func(id string) string // returns a server's address according to gossip, or ""

	mu   sync.Mutex // used by the library's goroutines
	byID map[string]contact
}

type contact struct {
	address string    // of the last response
	heard   time.Time // of the last response

	term      uint64    // of the last request
	stored    uint64    // the index up to which the server has confirmed that term's log; 0 after a failure
	committed uint64    // the commit index that it has confirmed with stored; 0 if that is unknown
	waiting   time.Time // of that term's first request since the last response; zero if there is none
	tries     int       // requests since the last response
	err       error     // of the last of them that failed
}

// begin records a request, and returns the address for it. While a server responds, its address stays. Otherwise the requests alternate
// between gossip's address, which is newer after a move, and the peer set's.
func (all *contacts) begin(id, inPeerSet string, term uint64) (address string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c, now := all.byID[id], time.Now()
	if c.term != term {
		c.stored, c.committed = 0, 0
	}
	if c.waiting.IsZero() || c.term != term {
		c.waiting, c.term = now, term
	}
	c.tries++
	all.byID[id] = c
	switch {
	case now.Sub(c.heard) < all.timeout:
		return c.address
	case c.tries%2 == 1:
		return cmp.Or(all.suggest(id), inPeerSet)
	default:
		return inPeerSet
	}
}

// finish records the result of a request.
func (all *contacts) finish(id, address string, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byID[id]
	c.err = err
	if err == nil {
		c = contact{address: address, heard: time.Now(), term: c.term, stored: c.stored, committed: c.committed}
	} else {
		c.committed = 0 // a server forgets it in a restart
	}
	all.byID[id] = c
}

// silence returns how long a server has not responded in a term or a later one, or 0 within the timeout. It also returns why the
// last request failed.
func (all *contacts) silence(id string, term uint64) (time.Duration, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byID[id]
	if c.term < term || c.waiting.IsZero() || time.Since(c.waiting) < all.timeout {
		return 0, c.err
	}
	return time.Since(c.waiting), cmp.Or(c.err, errSilent)
}

// movedFrom reports whether a server has responded at a different address since a time.
func (all *contacts) movedFrom(id, address string, since time.Time) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byID[id]
	return c.address != address && !c.heard.Before(since)
}

func (all *contacts) down(id string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byID[id].tries >= downAfter
}

// refused reports whether the last request found a server's port closed.
func (all *contacts) refused(id string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return errors.Is(all.byID[id].err, platform.ErrConnRefused)
}

func (all *contacts) setStored(id string, index, committed uint64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byID[id]
	c.stored, c.committed = index, committed
	all.byID[id] = c
}

// isRepetition reports whether a request has nothing new for a server that has responded within idleInterval.
func (all *contacts) isRepetition(id string, req *raft.AppendEntriesRequest) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byID[id]
	return len(req.Entries) == 0 && c.committed > 0 && time.Since(c.heard) < idleInterval &&
		req.Term == c.term && req.PrevLogEntry == c.stored && req.LeaderCommitIndex == c.committed
}

// stored returns the index up to which a server has confirmed the log in a term.
func (all *contacts) stored(id string, term uint64) uint64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	if c := all.byID[id]; c.term == term {
		return c.stored
	}
	return 0
}

// forget drops a server's record, so that the silence of an earlier membership does not count.
func (all *contacts) forget(id string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byID, id)
}
