package raft

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

const (
	// drainBudget bounds how long a stop waits for the entries in flight.
	// shutdownBudget bounds how long it waits for a restore in progress, and for raft's
	// goroutines. The supervisor allows 10 s for all.
	drainBudget    = time.Second
	shutdownBudget = 3 * time.Second
)

// node is a running raft with its log, and the goroutines that call the library. The
// actor may call its methods: they do not block and send their results through notify.
type node struct {
	cfg    Config
	log    *zap.Logger
	dir    string    // DIR/raft
	notify func(any) // sends a message to the actor; any goroutine may call it

	disk       *disk    // nil when the log is in memory
	reserve    *reserve // likewise
	journal    *journal
	verified   *verified // nil: the log is not compared with the leader's
	logs       libraryLog
	snapshots  raft.SnapshotStore
	fsm        *fsm
	stream     *stream
	transport  *electorate
	addresses  poolAddresses
	restores   restoreGuard
	replay     replay
	replayDone atomic.Bool // the replay after the start has ended
	raft       *raft.Raft
	hadState   bool                  // there was a log or a snapshot when the node was opened
	writeErr   error                 // why the log could not be written while the node was opened
	unwritable atomic.Pointer[error] // why the log cannot be written now; nil: it can

	assessment  atomic.Pointer[assessment]     // the monitor's latest
	heard       atomic.Pointer[leaderMessage]  // see lastContact
	standing    atomic.Bool                    // see standForElection
	probeFailed atomic.Bool                    // the last probe of the disk
	fence       atomic.Pointer[fence]          // nil: no server is fenced off
	announced   atomic.Pointer[role]           // see announce
	cluster     atomic.Pointer[string]         // the cluster ID; nil until it is known
	choosingID  atomic.Bool                    // a clusterChosen will arrive; see pollClusterID
	founder     atomic.Bool                    // it has created its cluster at this start; see yieldTo
	foreign     atomic.Pointer[foreignContact] // the latest; nil if there was none
	catchUp     atomic.Pointer[catchUpTarget]  // the target of lost_log.go; nil if there is none
	targetIndex atomic.Uint64                  // of that target, also once the log has reached it
	listed      atomic.Pointer[peerList]       // by peers.json; nil unless the file waits to be applied
	diverged    atomic.Bool                    // the state has entries that the leader has replaced, until the next snapshot
	leaving     atomic.Bool                    // see announceLeave
	heartbeats  sync.RWMutex                   // held for reading while the library handles a heartbeat, which its shutdown does not wait for

	requests chan any                // *messages.ApplyEntry, *messages.Barrier, *messages.AwaitEntries
	pending  chan *pending           // passed to raft, in this order
	current  atomic.Pointer[pending] // the one that complete is waiting for
	inFlight atomic.Int64
	bytes    atomic.Int64

	awaitsVoters atomic.Bool // the actor wants a changesDue when a follower has stored entries

	configuring sync.Mutex    // the library can only replace all its settings at once
	trailing    atomic.Uint64 // raft_trailing_logs, as last reloaded

	observations  chan raft.Observation
	leaderChanges chan bool
	done          chan struct{}
	running       sync.WaitGroup // all goroutines except the following
	applying      sync.WaitGroup // submit, complete and peer changes; a stopped library may never report their results

	shutdown raft.Future // nil until the library is shut down
	lingers  bool        // close has timed out; see closeLate
}

func newNode(cfg Config, notify func(any)) *node {
	n := &node{
		cfg:           cfg,
		log:           cfg.Logger.Named(Name),
		notify:        notify,
		requests:      make(chan any, maxInFlight),
		pending:       make(chan *pending, maxInFlight),
		observations:  make(chan raft.Observation, 1),
		leaderChanges: make(chan bool, 8),
		done:          make(chan struct{}),
	}
	n.addresses.n = n
	n.trailing.Store(cfg.TrailingLogs)
	silence := timingFor(cfg.RaftMultiplier).silence
	n.assessment.Store(&assessment{leaderTimeout: silence, electionTimeout: silence})
	if cfg.DataDir != "" {
		n.dir = filepath.Join(cfg.DataDir, Name)
	}
	return n
}

// run starts the goroutines of the node. Raft must be running.
func (n *node) run() {
	n.heard.Store(&leaderMessage{at: time.Now()})
	n.journal.running.Store(true)
	n.raft.RegisterObserver(raft.NewObserver(n.observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		default:
			return false
		}
	}))
	n.running.Go(n.watchRole)
	if n.reserve != nil {
		n.running.Go(n.keepReserve)
	}
	n.applying.Go(n.submit)
	n.applying.Go(n.complete)
	if n.soleVoter() { // there is no leader to wait for
		n.transport.awaitMainLoop(n.header()) // it logs its start first
		n.reportTimeout(role{})
		n.standForElection(n.raft.CurrentTerm())
	}
}

// reconfigure changes settings of the running library.
func (n *node) reconfigure(change func(*raft.ReloadableConfig)) {
	n.configuring.Lock()
	defer n.configuring.Unlock()
	conf := n.raft.ReloadableConfig()
	change(&conf)
	if err := n.raft.ReloadConfig(conf); err != nil {
		panic(fmt.Errorf("invalid raft configuration: %w", err))
	}
}

// watchRole notifies the actor whenever the role has changed. The library may drop
// notifications, but only while another one is still queued, and the role is read again
// after each of them.
func (n *node) watchRole() {
	var seen role
	for {
		n.setLibraryTimers()
		if now := n.role(); now != seen {
			seen = now
			n.notify(&roleChanged{now})
		}
		select {
		case <-n.observations:
		case <-n.leaderChanges:
		case <-n.done:
			return
		}
	}
}

// checkRole wakes watchRole, for a change that the library does not notify about, such as a new term alone.
func (n *node) checkRole() {
	select {
	case n.observations <- raft.Observation{}:
	default: // watchRole is about to run
	}
}

// role returns the library's role, without a leader that has timed out. The loser of a split vote has a leader while it is a candidate.
func (n *node) role() role {
	r := n.libraryRole()
	if (r.state == messages.Follower || r.state == messages.Candidate) && n.leaderLost() {
		r.leaderID, r.leaderAddr = "", ""
		if votes(n.peers(), n.cfg.NodeID) {
			r.state = messages.Candidate
		}
	}
	return r
}

// libraryRole reads the role from raft. All its values belong to the same term.
func (n *node) libraryRole() role {
	for {
		term, state := n.raft.CurrentTerm(), n.raft.State()
		addr, id := n.raft.LeaderWithID()
		if n.raft.State() != state || n.raft.CurrentTerm() != term {
			continue
		}
		if later := n.announced.Load(); later != nil && later.term > term {
			return *later
		}
		if state == raft.Leader { // the library sets the leader's ID a moment later
			id, addr = raft.ServerID(n.cfg.NodeID), raft.ServerAddress(n.cfg.Advertise)
		} else if n.heard.Load().term < term { // it keeps the old leader if a heartbeat arrives while it saves a new term
			id, addr = "", ""
		}
		return role{messages.RaftState(state.String()), term, string(id), string(addr)}
	}
}

// peers returns the newest peer set, committed or not. It returns nil before raft has
// started. Raft's goroutines call it, too.
func (n *node) peers() []messages.RaftServer {
	if !n.journal.running.Load() {
		return nil
	}
	return serversOf(n.raft.GetConfiguration().Configuration())
}

func serversOf(conf raft.Configuration) (peers []messages.RaftServer) {
	for _, s := range conf.Servers {
		peers = append(peers, messages.RaftServer{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return peers
}

// soleVoter reports whether this server is the only voter. Each consistent read asks, so this copies nothing.
func (n *node) soleVoter() bool {
	return n.journal.running.Load() && soleVoter(n.raft.GetConfiguration().Configuration().Servers, n.cfg.NodeID)
}

// stop stops the node in order: it drains the entries in flight, shuts raft down and
// closes the log. It takes at most drainBudget plus shutdownBudget, and shutdownBudget once more
// if a snapshot is being restored.
func (n *node) stop() {
	close(n.requests)
	if !within(drainBudget, n.applying.Wait) {
		n.log.Warn("stopping with entries in flight, which may or may not be committed", zap.Int64("entries", n.inFlight.Load()))
	}
	n.close()
}

// close closes the node. It also works for a node that could not be opened completely.
func (n *node) close() {
	if n.journal != nil {
		close(n.journal.giveUp)
	}
	if n.raft != nil {
		n.lingers = !n.shutdownRaft()
		n.failPending()
	}
	n.closeTransport()
	if n.lingers {
		n.log.Warn("raft is slow to stop, so its log is still open")
		return
	}
	n.closeLog()
}

// closeLate completes the close if it has timed out, however long that takes.
func (n *node) closeLate() {
	if !n.lingers {
		return
	}
	for n.shutdown == nil {
		n.beginShutdown()
	}
	n.awaitShutdown()
	n.closeLog()
}

func (n *node) closeLog() {
	if n.verified != nil {
		n.verified.end()
	}
	if n.disk == nil {
		return
	}
	var err error
	if n.raft != nil {
		err = n.disk.saveStopIndex()
	}
	if err := errors.Join(err, n.disk.Close()); err != nil {
		n.log.Warn("could not close the raft log", zap.Error(err))
	}
}

// shutdownRaft stops raft's goroutines and those of the node, and reports whether they have
// ended in time.
func (n *node) shutdownRaft() bool {
	n.beginShutdown()
	n.closeTransport() // otherwise raft waits for its peers
	close(n.done)
	return n.shutdown != nil && within(shutdownBudget, n.awaitShutdown)
}

// beginShutdown shuts the library down, unless a restore still prevents that after shutdownBudget.
func (n *node) beginShutdown() {
	interrupted := n.interruptRestore()
	if interrupted {
		n.shutdown = n.raft.Shutdown()
	}
}

func (n *node) awaitShutdown() {
	_ = n.shutdown.Error()
	n.heartbeats.Lock() // the library ignores later heartbeats
	defer n.heartbeats.Unlock()
	n.running.Wait()
}

// failPending answers the requests for which raft has returned no result. Whether they
// take effect is unknown. There are such requests only if raft did not stop normally, or
// waits for its disk.
func (n *node) failPending() {
	if p := n.current.Load(); p != nil {
		p.settle(messages.ErrLeadershipLost)
	}
	for {
		select {
		case p, ok := <-n.pending:
			if !ok {
				return
			}
			p.settle(messages.ErrLeadershipLost)
			n.release(p.size())
		default:
			return
		}
	}
}

func (n *node) closeTransport() {
	if n.transport != nil {
		_ = n.transport.Close()
	}
	if n.stream != nil {
		_ = n.stream.Close()
	}
}

// within calls wait and reports whether it returned in time.
func within(budget time.Duration, wait func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait()
	}()
	select {
	case <-done:
		return true
	case <-time.After(budget):
		return false
	}
}
