package supervisor

import (
	"context"
	"runtime/pprof"

	"github.com/asynkron/protoactor-go/actor"
)

// pinnedDispatcher runs one actor on one goroutine, from the actor's start to its stop.
//
// The framework's dispatcher starts a goroutine each time a mailbox wakes up. A third to
// a half of the cost of a request to an actor is then the growth of that goroutine's
// stack (BenchmarkDispatchers measures both). There are few long-lived actors, so this
// needs few goroutines. In a CPU profile, they have the names of their actors.
type pinnedDispatcher struct {
	scheduled chan func()
	stopped   chan struct{}
}

var _ actor.Dispatcher = (*pinnedDispatcher)(nil)

// newPinnedDispatcher starts the goroutine.
func newPinnedDispatcher(name string) *pinnedDispatcher {
	// A mailbox schedules a function again only after the last one has begun its final
	// pass over the mailbox. With a buffer of one, Schedule therefore never blocks.
	p := &pinnedDispatcher{scheduled: make(chan func(), 1), stopped: make(chan struct{})}
	go pprof.Do(context.Background(), pprof.Labels("actor", name), func(context.Context) { p.run() })
	return p
}

func (p *pinnedDispatcher) run() {
	for {
		select {
		case fn := <-p.scheduled:
			fn()
		case <-p.stopped:
			p.runLate()
			return
		}
	}
}

// Schedule implements actor.Dispatcher. If the actor has just stopped, the function runs
// on its own goroutine.
func (p *pinnedDispatcher) Schedule(fn func()) {
	p.scheduled <- fn
	select {
	case <-p.stopped:
		p.runLate()
	default:
	}
}

// runLate runs a function that was scheduled around the stop, so that no request stays in the mailbox.
func (p *pinnedDispatcher) runLate() {
	select {
	case fn := <-p.scheduled:
		go fn()
	default:
	}
}

// Throughput implements actor.Dispatcher: it is the number of messages to handle before
// other actors get a turn. It has no effect here, because no other actor uses the
// goroutine.
func (p *pinnedDispatcher) Throughput() int { return 300 }

// stop ends the goroutine. The actor must have stopped before.
func (p *pinnedDispatcher) stop() { close(p.stopped) }
