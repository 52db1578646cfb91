package gossip

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// joinReason says why the agent tries to join.
type joinReason int

const (
	requestedJoin joinReason = iota // for a JoinPool
	startJoin                       // for -join
	retryJoin                       // for -retry-join
	restartJoin                     // of members from before a restart of the actor
	snapshotJoin                    // of peers of the previous process
	searchJoin                      // for the join lists, while servers are missing
	invitedJoin                     // for an invitation
)

// byOperator reports whether the attempt is for `consul join`.
func (j *joinAttempt) byOperator() bool { return j.req != nil && !j.req.Automatic }

// mayMove reports whether the attempt may take a client agent to another cluster: its addresses are from a join list or from
// `consul join`. No reconnect, ping or saved peer does that.
func (j *joinAttempt) mayMove() bool {
	told := j.byOperator() || slices.Contains([]joinReason{startJoin, retryJoin, searchJoin, invitedJoin}, j.reason)
	return told && !isServer(j.self) && clusterOf(j.self) != ""
}

// failureWait is how long an operator's join waits for gossip to notice that a cluster's servers have stopped.
const failureWait = time.Minute

// join joins the addresses that another actor asks for. Serf does that on a goroutine, and the requester gets the result.
func (a *gossipActor) join(msg *messages.JoinPool) {
	if !a.inPool(msg) {
		return
	}
	if a.cfg.Gateways != nil && slices.ContainsFunc(msg.Addresses, func(address string) bool { return !strings.Contains(address, "/") }) {
		msg.Refuse(errNoName)
		return
	}
	// Serf runs one join at a time. The router repeats its request faster than unreachable servers time out, so a growing queue
	// would block all other joins.
	key := joinKey(msg)
	if sharing, running := a.requestedJoins[key]; running {
		a.requestedJoins[key] = append(sharing, msg)
		return
	}
	a.requestedJoins[key] = nil
	level := zap.InfoLevel
	if slices.Equal(a.unreached, msg.Addresses) {
		level = zap.DebugLevel // the router repeats the request every five seconds while all servers are down
	}
	a.log.Log(level, fmt.Sprintf("%s joining: %v", a.cfg.logPrefix(), msg.Addresses), logfield.Addresses(msg.Addresses))
	attempt := joinAttempt{reason: requestedJoin, req: msg, addrs: msg.Addresses}
	if !msg.Automatic {
		attempt.repeatUntil = time.Now().Add(failureWait)
	}
	a.beginJoin(attempt)
}

func (a *gossipActor) beginJoin(j joinAttempt) {
	if j.self, j.other = a.self(), ""; j.mayMove() {
		j.peers = a.snapshotPeers.sample()
		for _, m := range a.cfg.View.Load().Members {
			if isServer(m) && clusterOf(m) == clusterOf(j.self) && m.Status != messages.MemberLeft {
				j.peers = append(j.peers, address(m))
			}
		}
	}
	a.bridge.join(a.lib, j)
}

// joinKey is the same for requests that can share one attempt.
func joinKey(msg *messages.JoinPool) string {
	return fmt.Sprintf("%q %t %t", msg.Addresses, msg.Replay, msg.Automatic)
}

func (a *gossipActor) settleSharedJoins(key string, reached int, err error) {
	for _, req := range a.requestedJoins[key] {
		req.Settle(reached, err)
	}
	delete(a.requestedJoins, key)
}

// contact joins addrs for a reason other than a JoinPool.
func (a *gossipActor) contact(reason joinReason, addrs []string) {
	if a.shared.leaving || a.lib == nil {
		return
	}
	a.log.Info(fmt.Sprintf("%s joining: %v", a.cfg.logPrefix(), addrs), logfield.Addresses(addrs))
	a.beginJoin(joinAttempt{reason: reason, addrs: addrs})
}

// rejoinAfterRestart joins members from before a restart that Serf does not know yet.
// It is retried until Serf knows them or forgetTimer fires. Serf also joins the peers
// of its snapshot, but only once and without a result.
func (a *gossipActor) rejoinAfterRestart() {
	peers := a.beforeRestart.toContact()
	var addrs []string
	for _, m := range peers[:min(len(peers), peerSample)] {
		addrs = append(addrs, a.cfg.joinAddress(m.Name, address(m)))
	}
	if len(addrs) > 0 {
		a.contact(restartJoin, addrs)
	}
}

// rejoined handles the result of rejoinAfterRestart. It marks members as failed if the
// contacted peers do not know them either, or if they could not be reached for a while.
func (a *gossipActor) rejoined(ctx actor.Context, msg *joinAttempt) {
	if msg.reached > 0 || a.restartRetry.counted > 1 {
		a.beforeRestart.markFailed()
		a.refresh(ctx, nil)
	}
	if len(a.beforeRestart.toContact()) > 0 {
		wait, _ := a.restartRetry.next()
		a.startTimer(rejoinTimer, wait)
	}
	a.resumeLeave(ctx)
}

// scheduleSnapshotJoin starts the timer for joinSnapshotPeers, if Serf does not know
// all peers yet. Serf itself makes the first attempt.
func (a *gossipActor) scheduleSnapshotJoin() {
	if len(a.snapshotPeers) > 0 {
		wait, _ := a.snapshotRetry.next()
		a.startTimer(snapshotJoinTimer, wait)
	}
}

// joinSnapshotPeers joins a few peers of the previous process. It joins each of them
// separately, because a silent peer takes long. Most failures are of peers that have
// left, so they are not logged.
func (a *gossipActor) joinSnapshotPeers() {
	if a.shared.leaving {
		return
	}
	if !a.loggedAlone && len(a.snapshotPeers) > 0 && len(othersAlive(a.cfg.View.Load().Members, a.cfg.NodeName)) == 0 {
		a.loggedAlone = true
		a.log.Info(fmt.Sprintf("%s none of the %d peers from the last run is reachable yet, retrying", a.cfg.logPrefix(), len(a.snapshotPeers)),
			logfield.Count(len(a.snapshotPeers)))
	}
	for _, addr := range a.snapshotPeers.sample() {
		a.beginJoin(joinAttempt{reason: snapshotJoin, addrs: []string{addr}})
	}
	a.scheduleSnapshotJoin()
}

// repeatJoin publishes the members, and handles an attempt that has met another cluster. It reports whether the attempt runs again.
func (a *gossipActor) repeatJoin(ctx actor.Context, msg *joinAttempt) bool {
	moves := msg.other != "" && !a.shared.leaving
	if moves {
		a.moveTo(msg.other)
	}
	a.refresh(ctx, nil)
	switch foreign := isForeign(msg.err); {
	case moves:
		if a.awaitingTags = append(a.awaitingTags, *msg); !a.sendingTags {
			a.resumeJoins()
		}
		return true
	case msg.premature && foreign && !a.shared.leaving:
		if !msg.invited && len(msg.orphans) > 0 {
			msg.invited = true
			go a.lib.invite(msg.orphans, msg.addrs, clusterOf(a.self()))
		}
		a.beginJoin(*msg)
		return true
	case msg.premature: // the earlier attempts need no warning
		a.clearRejections()
	case foreign:
		a.advanceJoin(ctx, foreignMet)
	}
	return false
}

// resumeJoins repeats the attempts that have waited until memberlist advertises the agent's new cluster.
func (a *gossipActor) resumeJoins() {
	for _, j := range a.awaitingTags {
		a.beginJoin(j)
	}
	a.awaitingTags = nil
}

// joinFinished handles the result of an attempt to join.
func (a *gossipActor) joinFinished(ctx actor.Context, msg *joinAttempt) {
	repeated := a.repeatJoin(ctx, msg)
	if repeated {
		return
	}
	a.lib.transport.release()
	msg.err = a.cfg.explainJoinError(msg.err, a.shared.keys != nil)
	a.recordJoin(msg)
	if msg.switchedKey {
		a.log.Warn(a.cfg.logPrefix() + " the pool no longer accepts the key that this agent encrypted with; the agent now uses another key of its keyring, which the pool accepts")
	}
	if msg.reached > 0 && msg.reason != searchJoin {
		a.log.Info(fmt.Sprintf("%s joined: %d", a.cfg.logPrefix(), msg.reached), logfield.Count(msg.reached))
	}
	if msg.reached > 0 {
		a.syncWithClients()
	}
	switch msg.reason {
	case requestedJoin:
		a.unreached = msg.addrs
		if msg.reached > 0 {
			a.unreached, msg.err = nil, nil // some were reached, so the answer is their number without an error
		}
		if msg.reached > 0 && msg.byOperator() && a.cfg.Pool == messages.LAN {
			a.inviteIfEmpty(msg.addrs)
		}
		msg.req.Settle(msg.reached, msg.err)
		a.settleSharedJoins(joinKey(msg.req), msg.reached, msg.err)
	case searchJoin:
		a.searchJoined(ctx, msg)
	case startJoin:
		a.startJoinFinished(ctx, msg)
	case retryJoin:
		a.advanceJoinAfter(ctx, attemptEnded, msg)
	case restartJoin:
		a.rejoined(ctx, msg)
	case snapshotJoin:
		if msg.reached > 0 {
			a.snapshotPeers.removeAddress(msg.addrs[0])
		}
	}
}
