package gossip

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/messages"
)

const (
	// eventBuffer is how many events of Serf can wait for the bridge. When the buffer is
	// full, Serf drops events if it also writes a snapshot, and blocks otherwise.
	eventBuffer = 2048

	// peerSample is how many members to contact when each of them passes the information
	// on to the rest of the pool.
	peerSample = 3

	// recordTimeout is how long a stop waits until the snapshot has received all events.
	recordTimeout = 250 * time.Millisecond
)

// bridge connects Serf's goroutines to the mailbox of one instance of the actor. Its
// methods run on goroutines of their own. They wait, copy and send, and never use the
// actor's fields.
type bridge struct {
	actor *actor.PID
	root  *actor.RootContext
	calls *sync.WaitGroup // see Config.Calls

	events chan serf.Event
	acked  chan struct{} // signals that the actor has handled the last message of forwardEvents
	stop   chan struct{} // closed by the actor
}

// The messages that the bridge sends to the actor. They never leave this package.
type (
	// opened reports that the pool is open.
	opened struct {
		*bridge
		lib *library
	}

	// openFailed reports why the pool could not be opened. The error is errPortInUse when
	// a retry may help.
	openFailed struct {
		*bridge
		err error
	}

	// poolEvents has events of the pool in their order: *messages.MembersChanged and
	// *messages.UserEventReceived. The actor calls ack when it has handled them.
	poolEvents struct {
		*bridge
		events []any
	}

	// serfStopped reports that Serf has shut itself down.
	serfStopped struct{ *bridge }

	// leaveIntentSent reports that a member was asked to refute its leave.
	leaveIntentSent struct{ *bridge }

	// joinAttempt describes an attempt to join and, when it is sent to the actor, its
	// result.
	joinAttempt struct {
		*bridge
		reason      joinReason
		req         *messages.JoinPool // only with requestedJoin
		addrs       []string
		self        messages.Member // with its tags at the start of the attempt
		peers       []string        // if mayMove: more addresses that may lead to the agent's cluster
		other       string          // if mayMove: the cluster at addrs, if no address leads to the agent's own
		reached     int             // how many addresses
		refused     bool            // an agent has answered, and the two cannot be in one pool
		err         error
		lookupErr   error             // only with searchJoin: why addrs is incomplete
		switchedKey bool              // the join succeeded only with another key of the keyring
		repeatUntil time.Time         // only for an operator's join
		premature   bool              // it was rejected, but all servers of one cluster are silent
		orphans     []messages.Member // if premature: the other pool's members, if its servers are the silent ones
		invited     bool              // an earlier attempt has invited them
	}

	// tagsSent reports that Serf has sent the tags to the pool.
	tagsSent struct {
		*bridge
		err error
	}

	// refutationRequested reports whether a member that seems to leave could be asked
	// to refute that. With an error it was unreachable: it is probably gone, and is
	// asked again.
	refutationRequested struct {
		*bridge
		member     messages.Member
		forceLeave *messages.ForceLeave // the request of an operator that caused this; may be nil
		err        error
	}

	// addressClaimed reports that a member may have moved to another address. The actor
	// calls ack when it has handled it.
	addressClaimed struct {
		*bridge
		claim addressClaim
	}

	// leavesReported has the names of members that have left according to other members.
	// The actor calls ack when it has handled them.
	leavesReported struct {
		*bridge
		names []string
	}

	// addressChecked has the result of the check of a claim. With the result moved, err
	// says why memberlist still has the member at its old address.
	addressChecked struct {
		*bridge
		claim  addressClaim
		result addressResult
		err    error
	}

	// crashChecked says whether memberlist now suspects a member that was checked.
	// With an error the member seems to be down, but memberlist does not suspect it.
	crashChecked struct {
		*bridge
		member  messages.Member
		suspect bool
		err     error
	}

	// leaveFinished reports that the agent has left the pool, or why it could not.
	leaveFinished struct {
		*bridge
		note string
		err  error
	}

	// result is the answer to a request. The actor publishes the view before it answers.
	result[R any] struct {
		req   askedMessage[R]
		value R
		err   error
	}
)

// askedMessage is any message that embeds messages.Asked[R].
type askedMessage[R any] interface {
	messages.Refuser
	Settle(R, error)
}

// anyResult is a result of any type.
type anyResult interface{ settle() }

func (r *result[R]) settle() { r.req.Settle(r.value, r.err) }

// Refuse reports to the requester that the actor has stopped or failed.
func (r *result[R]) Refuse(err error) { r.req.Refuse(err) }

// Refuse reports to the requester of a join that the actor has stopped or failed.
func (j *joinAttempt) Refuse(err error) {
	if j.req != nil {
		j.req.Refuse(err)
	}
}

func newBridge(ctx actor.Context, calls *sync.WaitGroup) *bridge {
	return &bridge{
		calls:  calls,
		actor:  ctx.Self(),
		root:   ctx.ActorSystem().Root,
		events: make(chan serf.Event, eventBuffer),
		acked:  make(chan struct{}, 1),
		stop:   make(chan struct{}),
	}
}

// source returns the bridge that sent a message. The actor ignores messages from the
// bridge of a previous instance.
func (b *bridge) source() *bridge { return b }

func (b *bridge) send(msg any) { b.root.Send(b.actor, msg) }

// untilStop returns a context that is also cancelled when the actor stops the bridge.
func (b *bridge) untilStop() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		select {
		case <-b.stop:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// run opens the pool, and forwards events until the actor closes stop. Only this goroutine
// shuts Serf down.
func (b *bridge) run(p openOptions) {
	lib, err := open(p, b.events)
	if err != nil {
		b.send(&openFailed{b, err})
		return
	}
	b.send(&opened{b, lib})
	b.forwardEvents(lib)
	b.awaitRecorded(lib)
	b.shutdown(lib.serf)
	lib.keyringFile.close()
}

// forwardEvents sends Serf's events to the actor until the actor stops the bridge. It
// receives each event at once, because Serf holds its locks until then. The actor gets
// one message at a time: events that arrive while it is busy are sent together in the
// next. Address claims and reported leaves wait in their own short channels.
func (b *bridge) forwardEvents(lib *library) {
	var events []any
	var flush <-chan time.Time   // fires when the snapshot has had no new line for flushDelay
	var batched <-chan time.Time // fires after batchDelay
	idle := true                 // the actor has handled the last message, and batchDelay has passed
	for {
		var claims <-chan addressClaim
		var left <-chan []string
		if idle {
			claims, left = lib.addressClaims, lib.reportedLeaves
		}
		select {
		case c := <-claims:
			b.send(&addressClaimed{b, c})
			idle = false
		case names := <-left:
			b.send(&leavesReported{b, names})
			idle = false
		case e := <-b.events:
			if lib.flusher.isMarker(e) {
				continue
			}
			if event := messageOf(e); event != nil {
				events = append(events, event)
			}
			if lib.flusher.isRecorded(e) {
				flush = time.After(flushDelay)
			}
		case <-flush:
			lib.flusher.flush()
		case <-b.acked:
			delay := batchDelay(len(lib.joinDelegate.holders.Load().names))
			if idle = delay == 0; !idle {
				batched = time.After(delay)
			}
		case <-batched:
			idle = true
		case <-lib.serf.ShutdownCh():
			b.send(&serfStopped{b})
			return
		case <-b.stop:
			return
		}
		if idle && len(events) > 0 {
			b.send(&poolEvents{b, events})
			events, idle = nil, false
		}
	}
}

// ack lets forwardEvents send the next message. The actor calls it.
func (b *bridge) ack() {
	select {
	case b.acked <- struct{}{}:
	default:
	}
}

// messageOf returns the message for an event, or nil when the actor does not need it.
func messageOf(e serf.Event) any {
	switch e := e.(type) {
	case serf.MemberEvent:
		if change, ok := changeOf(e.Type); ok {
			return &messages.MembersChanged{Change: change, Members: membersOf(e.Members)}
		}
	case serf.UserEvent:
		return &messages.UserEventReceived{LTime: uint64(e.LTime), Name: e.Name, Payload: e.Payload, Coalesce: e.Coalesce}
	}
	return nil
}

// batchDelay returns how long further events are collected after the actor has handled a message. Each message makes it read all
// members, so a burst of changes in a large pool would otherwise take quadratic time.
func batchDelay(members int) time.Duration {
	return time.Duration(members/100) * 2 * time.Millisecond
}

// awaitRecorded waits until Serf's snapshot has received all events so far. Serf writes them when
// it is shut down, but loses those that are still on their way to the snapshot, and with them the
// members that this agent met last.
func (b *bridge) awaitRecorded(lib *library) {
	if lib.flusher == nil {
		return
	}
	last := lib.flusher.withNewMarker() // an earlier marker may still be on its way
	last.flush()
	timeout := time.After(recordTimeout)
	for {
		select {
		case e := <-b.events:
			if last.isMarker(e) {
				return
			}
		case <-lib.serf.ShutdownCh():
			return
		case <-timeout:
			return
		}
	}
}

// shutdown frees port and files. It drops the events that arrive meanwhile, because Serf
// could otherwise block on them.
func (b *bridge) shutdown(s *serf.Serf) {
	done := make(chan struct{})
	go func() {
		s.Shutdown() //nolint:errcheck // there is no way to handle the error here
		close(done)
	}()
	for {
		select {
		case <-b.events:
		case <-done:
			return
		}
	}
}

// runAsync runs work, which may wait for the network, on a goroutine and sends its result
// to the actor.
func runAsync[R any](b *bridge, req askedMessage[R], work func() (R, error)) {
	b.calls.Go(func() {
		value, err := work()
		b.send(&result[R]{req, value, err})
	})
}

// join joins the pool through the attempt's addresses.
func (b *bridge) join(lib *library, j joinAttempt) {
	lib.joins.Add(1)
	go func() {
		defer lib.joins.Done()
		lib.joinDelegate.joining.Add(1)
		refusals := lib.joinDelegate.refusals.Load()
		n, err := b.joinPreferring(lib, &j)
		if n == 0 && lib.isKeyOutdated(err) {
			n, err = lib.joinWithOtherKeys(err, func() (int, error) { return b.joinPreferring(lib, &j) })
			j.switchedKey = n > 0
		}
		lib.joinDelegate.joining.Add(-1)
		if n == 0 && err == nil { // the addresses were names that resolve to nothing
			err = fmt.Errorf("no address found")
		}
		j.bridge, j.reached, j.err = b, n, flatten(err)
		j.refused = lib.joinDelegate.refusals.Load() > refusals
		if pools := lib.joinDelegate.disputed.Load(); pools != nil && isForeign(err) {
			j.premature, j.orphans = false, nil
			if time.Now().Before(j.repeatUntil) {
				j.premature, j.orphans = lib.isPremature(pools)
			}
		}
		b.send(&j)
	}()
}

// isPremature reports whether one of two clusters has a server that responds, and the other has none. It blocks.
func (l *library) isPremature(d *dispute) (premature bool, orphans []messages.Member) {
	pause := time.After(l.config.ProbeTimeout) // the join repeats without a delay of its own
	ours, theirs := !isServer(l.self) && l.allSilent(d.ours), l.allSilent(liveServers(d.theirs))
	if ours == theirs || theirs && !isServer(l.self) && len(liveServers(d.theirs)) == 0 { // only a server invites
		return false, nil
	}
	if <-pause; theirs && isServer(l.self) {
		return true, d.theirs
	}
	return true, nil
}

// allSilent reports whether none of the servers responds. It blocks.
func (l *library) allSilent(servers []messages.Member) bool {
	results := make(chan bool, len(servers))
	for _, m := range servers {
		go func() { results <- l.isSilentOverTCP(m) }()
	}
	all := true
	for range servers {
		all = <-results && all
	}
	return all
}

// isSilentOverTCP is isSilent for a server that may be in another cluster. A UDP ping and its response carry gossip, which would mix
// the clusters' members.
func (l *library) isSilentOverTCP(m messages.Member) bool {
	for range goneRounds {
		roundEnd := time.After(l.config.ProbeTimeout)
		if l.pingStream(m, l.isAck) {
			return false
		}
		<-roundEnd // a refusal is immediate
	}
	return true
}

// prune makes Serf forget members that have left.
func (b *bridge) prune(s *serf.Serf, names []string) {
	b.calls.Go(func() {
		for _, name := range names {
			s.RemoveFailedNodePrune(name) //nolint:errcheck // retried with each view while Serf still has the member
		}
	})
}

func (b *bridge) setTags(s *serf.Serf, tags map[string]string) {
	b.calls.Go(func() { b.send(&tagsSent{b, s.SetTags(tags)}) })
}
