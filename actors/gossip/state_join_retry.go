package gossip

import "time"

// joinPhase is how far the agent is with -join and retry_join.
//
//	opening -> [starting] -> [tryingFirst] -> trying | settled
//	trying -> waiting -> trying;  trying -> settled | failed;  settled <-> searching
//	reload:         trying -> outdated -> trying;  waiting, settled, searching, failed -> trying
//	actor restart:  starting -> opening;  later phases -> reopening -> trying | settled
//	await_restore:  opening -> reopening
type joinPhase int

const (
	joinOpening     joinPhase = iota // the pool is not open yet
	joinStarting                     // the agent's start waits for -join
	joinTryingFirst                  // the agent's start waits for the first attempt; see Config.JoinFirst
	joinTrying                       // an attempt is in flight
	joinOutdated                     // its addresses have changed, so the next attempt follows without a delay
	joinWaiting                      // the next attempt is scheduled
	joinSettled                      // no attempt is needed
	joinSearching                    // servers are missing; retry_max does not apply
	joinFailed                       // retry_max is reached, and the agent stops
	joinReopening                    // the actor has restarted or waits for a restore, and the pool is not open yet
)

// joinEvent is an input of joinRetry.
type joinEvent int

const (
	actorStarted   joinEvent = iota
	poolOpened               // or it stays closed, because the agent is leaving
	poolPostponed            // it stays closed until a restore
	startJoinEnded           // the attempt of -join has a result
	startJoinSlow            // startJoinWait has passed
	joinFirstSlow            // joinFirstWait has passed
	attemptDue               // the delay of joinLater or searchLater has passed
	attemptEnded             // an attempt of retry_join has a result
	searchEnded              // an attempt of the search has a result
	viewPublished
	listReloaded // retry_join has changed
	keysChanged  // earlier attempts may have failed because of outdated keys
	foreignMet   // another cluster has responded to a join
)

// joinInput is the agent's situation at an event. An agent that is leaving has no lists and lacks no servers.
type joinInput struct {
	startList, retryList bool // -join and retry_join are set
	joinFirst            bool // see Config.JoinFirst
	lacksServers         bool
	mayMove              bool // it is a client agent with a cluster, so only a join list leads it to rebuilt servers
	known, alive         int  // other members
	asked, reached       int  // addresses of the attempt that has ended
}

// joinAction is what the actor must do after an event.
type joinAction int

const (
	noJoin        joinAction = iota
	joinStartList            // join the addresses of -join, and report startJoinSlow
	joinFirst                // as joinNow, and report joinFirstSlow
	joinNow
	joinLater
	searchNow
	searchLater
	stayInPool // retry_max is reached, but the agent has joined in another way
	stopAgent
)

// joinStep is the output of a transition.
type joinStep struct {
	ready  bool // first report Ready to the parent
	action joinAction
	wait   time.Duration // for joinLater and searchLater
}

// joinRetry holds the phase. It survives a restart of the actor.
type joinRetry struct {
	phase       joinPhase
	configured  retryPlan // never advanced
	plan        retryPlan
	unjoined    bool // -join has reached no agent, so the attempts include its addresses
	established bool // the agent has met a pool, or was reloaded; retry_max no longer stops it
}

// on applies an event. It ignores one that does not belong to the phase, such as a late timer.
func (r *joinRetry) on(event joinEvent, in joinInput) joinStep {
	r.established = r.established || in.known > 0 || event == foreignMet || event == listReloaded
	r.unjoined = r.unjoined || event == startJoinEnded && in.reached == 0
	if event == actorStarted || event == listReloaded || event == keysChanged && r.phase != joinSearching {
		r.plan = r.configured
	}
	switch {
	case event == poolPostponed: // a failed join must not stop the restored server
		r.phase, r.unjoined, r.established = joinReopening, true, true
		return joinStep{ready: true}
	case r.phase == joinOpening, r.phase == joinStarting:
		return r.whileStarting(event, in)
	case event == actorStarted:
		r.phase = joinReopening
	case r.phase == joinReopening:
		if event == poolOpened {
			return r.try(in).withReady()
		}
	case r.phase == joinTryingFirst:
		if event == joinFirstSlow || event == attemptEnded || changesAddresses(event, in) {
			r.phase = joinTrying
			return r.whileTrying(event, in).withReady()
		}
	case r.phase == joinTrying, r.phase == joinOutdated:
		return r.whileTrying(event, in)
	default:
		return r.betweenAttempts(event, in)
	}
	return joinStep{}
}

// changesAddresses reports whether the next attempt has different addresses because of an event.
func changesAddresses(event joinEvent, in joinInput) bool {
	return event == listReloaded || event == startJoinEnded && in.reached == 0
}

func (s joinStep) withReady() joinStep {
	s.ready = true
	return s
}

func (r *joinRetry) whileStarting(event joinEvent, in joinInput) joinStep {
	switch {
	case event == actorStarted:
		r.phase = joinOpening
	case event == poolOpened && in.startList:
		r.phase = joinStarting
		return joinStep{action: joinStartList}
	case event == poolOpened, event == startJoinEnded, event == startJoinSlow:
		if in.joinFirst && in.retryList {
			r.phase = joinTryingFirst
			return joinStep{action: joinFirst}
		}
		return r.try(in).withReady()
	}
	return joinStep{}
}

func (r *joinRetry) whileTrying(event joinEvent, in joinInput) joinStep {
	switch {
	case changesAddresses(event, in):
		r.phase = joinOutdated
	case event == attemptEnded && r.phase == joinOutdated:
		return r.try(in)
	case event == attemptEnded:
		return r.evaluate(in)
	}
	return joinStep{}
}

func (r *joinRetry) betweenAttempts(event joinEvent, in joinInput) joinStep {
	missing := in.lacksServers && (in.retryList || in.startList && in.mayMove)
	switch {
	case event == listReloaded, event == attemptDue && r.phase == joinWaiting:
		return r.try(in)
	case event == startJoinEnded && in.reached == 0 && r.phase != joinFailed:
		if r.phase == joinSearching {
			r.plan = r.configured
		}
		return r.evaluate(in)
	case r.phase == joinSettled && event == viewPublished && missing:
		r.phase, r.plan = joinSearching, newRetryPlan(r.configured.interval, 0)
		return r.searchLater()
	case r.phase != joinSearching, event != attemptDue && event != searchEnded:
	case !missing:
		r.phase, r.plan = joinSettled, r.configured
	case event == attemptDue:
		return joinStep{action: searchNow}
	default:
		return r.searchLater()
	}
	return joinStep{}
}

// try starts an attempt, if there is anything to join.
func (r *joinRetry) try(in joinInput) joinStep {
	if in.retryList || in.startList && r.unjoined {
		r.phase = joinTrying
		return joinStep{action: joinNow}
	}
	r.phase = joinSettled
	return joinStep{}
}

// evaluate decides what follows an attempt.
func (r *joinRetry) evaluate(in joinInput) (step joinStep) {
	if !joinedEnough(in.reached, in.asked, in.alive) {
		wait, more := r.plan.next()
		switch {
		case more:
			r.phase = joinWaiting
			return joinStep{action: joinLater, wait: wait}
		case in.alive > 0:
			step.action = stayInPool
		case in.reached == 0 && !r.established:
			r.phase = joinFailed
			return joinStep{action: stopAgent}
		}
	}
	r.phase, r.established = joinSettled, true
	return step
}

func (r *joinRetry) searchLater() joinStep {
	wait, _ := r.plan.next()
	return joinStep{action: searchLater, wait: wait}
}

// retryPlan says when to retry a join that has failed.
//
// Agents that start at the same time miss each other at their first attempt. Consul's
// next attempt is a whole interval later, half a minute by default, and so its clusters
// often take that long to form. Therefore a retryPlan has extra attempts in the first
// interval, after 1, 2, 4... seconds. They do not count towards the limit on attempts.
type retryPlan struct {
	interval time.Duration
	max      int // attempts; 0 is no limit

	counted    int           // attempts so far, without the extra ones
	extraDelay time.Duration // from one extra attempt to the next
	waited     time.Duration // since the last counted attempt
}

// firstExtraDelay is the time from the first attempt to the first extra one.
const firstExtraDelay = time.Second

func newRetryPlan(interval time.Duration, limit int) retryPlan {
	return retryPlan{interval: interval, max: limit, counted: 1, extraDelay: firstExtraDelay}
}

// next returns how long to wait before the next attempt, or false when the limit is
// reached.
func (p *retryPlan) next() (time.Duration, bool) {
	if p.max > 0 && p.counted >= p.max {
		return 0, false
	}
	if p.waited+p.extraDelay < p.interval {
		wait := p.extraDelay
		p.waited += wait
		p.extraDelay *= 2
		return wait, true
	}
	wait := p.interval - p.waited
	p.counted++
	p.waited, p.extraDelay = 0, p.interval // no more extra attempts
	return wait, true
}

// joinedEnough reports whether a join needs no retry. The list of addresses is often the
// same for all agents, so an agent may have reached only itself. One reached address is
// therefore enough only if the agent knows another member. Without one, the agent has to
// reach every address of the list.
func joinedEnough(reached, asked, others int) bool {
	return reached > 0 && (others > 0 || reached >= asked)
}
