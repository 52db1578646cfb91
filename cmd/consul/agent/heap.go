package agent

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// headroom is how much a busy agent may at least allocate before the next collection. Without it,
	// the collector runs many times a second for a heap of a few MiB, which takes a fifth of the
	// time of a request. It is less where memory is scarce, see headroomIn.
	headroom = 64 << 20
	// busyInterval is the longest time between two collections of a busy agent.
	busyInterval = 2 * time.Second
	// calmAfter is how long after the last collection a busy agent returns its free memory to the
	// system. Otherwise it would keep as much as its state takes.
	calmAfter = 30 * time.Second
	// settleTime is how long after its start an agent has run the code that it needs only once.
	settleTime = time.Second

	defaultGCPercent = 100
)

// heapTuner adapts the garbage collector to the load. It is no actor: the runtime calls it after
// each collection.
type heapTuner struct {
	headroom uint64
	last     time.Time // of the last collection
	percent  int
	calm     *time.Timer
	live     []metrics.Sample
}

// tuneHeap starts a heapTuner, unless the environment sets the pace of the collector. memory is the result
// of limitMemory.
func tuneHeap(memory int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	t := &heapTuner{headroom: headroomIn(memory), last: time.Now(), percent: defaultGCPercent, live: []metrics.Sample{{Name: "/gc/heap/live:bytes"}}}
	t.calm = time.AfterFunc(calmAfter, func() {
		debug.FreeOSMemory()
		releaseProgram()
	})
	t.calm.Stop()
	t.afterNextCollection()
}

// afterNextCollection has the runtime call t.collected once.
func (t *heapTuner) afterNextCollection() {
	type unreachable struct{ _ [16]byte }
	runtime.AddCleanup(new(unreachable), (*heapTuner).collected, t)
}

func (t *heapTuner) collected() {
	now := time.Now()
	metrics.Read(t.live)
	since := now.Sub(t.last)
	percent := gcPercent(t.live[0].Value.Uint64(), t.headroom, since)
	t.last = now
	if percent > t.percent*5/4 || percent < t.percent*4/5 { // a change stops all goroutines for a moment
		debug.SetGCPercent(percent)
		t.percent = percent
	}
	if t.percent > defaultGCPercent || since <= busyInterval {
		t.calm.Reset(calmAfter)
	}
	t.afterNextCollection()
}

// gcPercent returns by how many percent the heap may grow before the next collection. live is the
// size of what this collection has left, and since the time after the one before.
func gcPercent(live, headroom uint64, since time.Duration) int {
	if since > busyInterval {
		return defaultGCPercent
	}
	return max(defaultGCPercent, int(100*headroom/max(live, headroom/16)))
}
