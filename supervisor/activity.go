package supervisor

import (
	"reflect"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// activity records the messages that one actor and its children are handling. Their guards write it, and the root samples it. An idle
// actor has no entry, so thousands of checks add nothing to the cost of a sample.
type activity struct {
	mu   sync.Mutex // protects busy
	busy map[*guard]handling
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
	for g, h := range a.busy {
		if h.samples++; h.samples == 1 {
			h.since = now
		}
		if a.busy[g] = h; h.samples > longest.samples {
			longest = h
		}
	}
	return longest
}
