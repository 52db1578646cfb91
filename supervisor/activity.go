package supervisor

import (
	"cmp"
	"fmt"
	"math/bits"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/messages"
)

// activity records the messages that one actor and its children are handling. Their guards write it, and the root samples it. An idle
// actor is not in busy, so thousands of checks add nothing to the cost of a sample.
type activity struct {
	tracer *msgtrace.Tracer // set before the actor starts

	mu      sync.Mutex // protects the fields below
	busy    map[*guard]handling
	members map[string]*member // by the ID of their PID
	samples int
}

// busyWindow is the number of samples over which an actor's busy time is estimated.
const busyWindow = 60

// member is an actor that has started and not stopped.
type member struct {
	state    messages.ActorState
	since    time.Time
	restarts int
	history  uint64 // bit n is set if it was busy n samples before lastBusy
	lastBusy int    // the number of that sample
}

// handling is one call of Receive.
type handling struct {
	actor   *actor.PID
	message reflect.Type // not the message itself, which may contain secrets
	since   time.Time    // of the first sample that saw the call
	samples int          // how many samples have seen it
}

func (a *activity) begin(g *guard, ctx actor.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.busy == nil {
		a.busy = map[*guard]handling{}
	}
	a.busy[g] = handling{actor: ctx.Self(), message: reflect.TypeOf(ctx.Message())}
}

func (a *activity) end(g *guard) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.busy, g)
}

// sample returns the call that has been running for the longest time, or the zero value.
func (a *activity) sample(now time.Time) (longest handling) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.samples++
	for g, h := range a.busy {
		if m := a.members[h.actor.Id]; m != nil {
			m.history, m.lastBusy = m.history<<(a.samples-m.lastBusy)|1, a.samples
		}
		if h.samples++; h.samples == 1 {
			h.since = now
		}
		if a.busy[g] = h; h.samples > longest.samples {
			longest = h
		}
	}
	return longest
}

func (a *activity) started(pid *actor.PID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.members == nil {
		a.members = map[string]*member{}
	}
	m := cmp.Or(a.members[pid.Id], new(member))
	m.state, m.since = messages.ActorRunning, time.Now()
	a.members[pid.Id] = m
}

func (a *activity) failed(pid *actor.PID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m := a.members[pid.Id]; m != nil {
		m.state = messages.ActorRestarting
		m.restarts++
	}
}

func (a *activity) stopped(pid *actor.PID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.members, pid.Id)
}

// describe returns the members by the ID of their PID, without names and parents.
func (a *activity) describe() map[string]*messages.ActorInfo {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := make(map[string]*messages.ActorInfo, len(a.members))
	window := min(max(a.samples, 1), busyWindow)
	for id, m := range a.members {
		busy := bits.OnesCount64(m.history << (a.samples - m.lastBusy) & (1<<busyWindow - 1))
		all[id] = &messages.ActorInfo{State: m.state, Restarts: m.restarts, Since: m.since, Busy: float64(busy) / float64(window)}
	}
	for _, h := range a.busy {
		if info := all[h.actor.Id]; info != nil {
			info.Message = strings.TrimPrefix(fmt.Sprint(h.message), "*")
			if h.samples > hungAfter {
				info.State = messages.ActorHung
			}
		}
	}
	return all
}
