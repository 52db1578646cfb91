package agent

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// collectorShare is how much of a processor the garbage collector should take. It marks the whole state each time, so
	// a busy agent lets its heap grow further than Go would. With Go's pace, it takes a fifth of the time of a request.
	collectorShare = 0.03
	// maxHeadroom is by how much more than its own size the heap may grow for that. It is less where memory is scarce.
	maxHeadroom = 256 << 20
	// minGrowth is how much a small heap may grow. Memberlist allocates 64 KiB for each packet that it sends or receives, so with Go's
	// pace, collections take a seventh of an idle agent's CPU time.
	minGrowth = 12 << 20
	// Above largeHeap, doubling the heap costs more than collecting it. The collector may then take largeHeapShare of a processor, to
	// keep the growth as low as minGCPercent.
	largeHeap      = 256 << 20
	largeHeapShare = 0.1
	// calmAfter is how long the next collection of a busy agent may be overdue. Then the load has ended, and the agent
	// returns its free memory to the system.
	calmAfter = 30 * time.Second
	// settleTime is how long after its start an agent has run the code that it needs only once.
	settleTime = time.Second

	minHeap          = 4 << 20 // Go applies the percentage to at least this size
	minGCPercent     = 20
	defaultGCPercent = 100
	maxGCPercent     = 1600
)

// heapTuner adapts the garbage collector to the load. It is no actor: the runtime calls it after
// each collection.
type heapTuner struct {
	headroom uint64
	last     collection
	percent  int
	calm     *time.Timer
}

// collection describes the process after a collection.
type collection struct {
	at        time.Time
	live      uint64  // bytes that the collector has marked, stacks and global variables included
	allocated uint64  // bytes since the start
	spent     float64 // seconds of processor time that the collector has taken since the start
}

func lastCollection() collection {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/cpu/classes/gc/total:cpu-seconds"},
	}
	metrics.Read(s)
	return collection{time.Now(), s[0].Value.Uint64() + s[1].Value.Uint64() + s[2].Value.Uint64(), s[3].Value.Uint64(), s[4].Value.Float64()}
}

// tuneHeap starts a heapTuner, unless the environment sets the pace of the collector. memory is the result
// of limitMemory.
func tuneHeap(memory int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	t := &heapTuner{headroom: headroomIn(memory), last: lastCollection(), percent: defaultGCPercent}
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
	now := lastCollection()
	p := paceAfter(t.last, now, t.headroom)
	t.last = now
	if p.percent > t.percent*5/4 || p.percent < t.percent*4/5 { // a change stops all goroutines for a moment
		debug.SetGCPercent(p.percent)
		t.percent = p.percent
	}
	if p.next > 0 {
		t.calm.Reset(p.next + calmAfter)
	}
	t.afterNextCollection()
}

// pace says when the next collection begins.
type pace struct {
	percent int           // by which the heap may grow until then
	next    time.Duration // how long that takes a busy agent; 0: the agent is not busy
}

// paceAfter returns the pace at which the collector takes its collectorShare, if the agent goes on as between two collections.
func paceAfter(before, now collection, headroom uint64) pace {
	rate := float64(now.allocated-before.allocated) / max(now.at.Sub(before.at), time.Millisecond).Seconds()
	live, wanted := float64(max(now.live, 1)), rate*(now.spent-before.spent)/collectorShare
	if now.live > largeHeap {
		wanted *= collectorShare / largeHeapShare
		if wanted <= live {
			return pace{percent: max(int(math.Round(100*wanted/live)), minGCPercent)}
		}
	}
	if wanted <= live {
		growth := float64(min(minGrowth, headroom))
		return pace{percent: max(defaultGCPercent, int(100*growth/max(live, minHeap)))}
	}
	growth := min(wanted, live+float64(headroom), live*maxGCPercent/100)
	return pace{int(math.Round(100 * growth / live)), time.Duration(growth / rate * float64(time.Second))}
}
