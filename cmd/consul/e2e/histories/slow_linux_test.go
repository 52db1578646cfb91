package histories

import (
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

const (
	slowSync = 200 * time.Millisecond

	minPause, maxPause = 300 * time.Millisecond, 2 * time.Second
	betweenPauses      = 1500 * time.Millisecond
)

// resetDisk gives a machine's disk the speed that it has without a fault.
func (r *run) resetDisk(m *machine) {
	if r.story.Shape.SlowDisks && !m.name.IsClient() {
		m.disk.Delay(func(uint32) time.Duration {
			if r.slowness.Err() != nil {
				return 0
			}
			return slowSync
		})
	}
}

// pauseServers pauses the running servers in turn, until the repairs begin. The durations are the same in every run.
func (r *run) pauseServers() {
	random := rand.New(rand.NewPCG(1, 0))
	for turn := 0; r.slowness.Err() == nil; turn++ {
		p := r.writer.pick(turn)
		if p != nil && !story.Name(p.Name).IsClient() {
			pause := minPause + time.Duration(random.Int64N(int64(maxPause-minPause)))
			r.journal.note("%s pauses for %v", p.Name, pause)
			p.Signal(unix.SIGSTOP)
			wallclock.Pause(r.slowness, pause)
			p.Signal(unix.SIGCONT)
		}
		wallclock.Pause(r.slowness, betweenPauses)
	}
}
