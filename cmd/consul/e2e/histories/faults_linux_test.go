package histories

import (
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var blockedPorts = map[story.Verb]int{story.BlockRPC: 8300, story.BlockGossip: 8301}

// inject starts a fault of a running agent, and returns the function that ends it. The faults match the gray matrix.
func (r *run) inject(fault story.Verb, m *machine) (end func()) {
	switch fault {
	case story.Pause:
		m.process.Signal(unix.SIGSTOP)
		return func() { m.process.Signal(unix.SIGCONT) }
	case story.HangDisk:
		return r.delaySyncs(m, func() time.Duration { return time.Hour })
	case story.SlowDisk:
		return r.delaySyncs(m, func() time.Duration { return 200*time.Millisecond + rand.N(2800*time.Millisecond) })
	case story.FillDisk:
		return m.process.exhaust(unix.RLIMIT_FSIZE)
	case story.ExhaustFiles:
		return m.process.exhaust(unix.RLIMIT_NOFILE)
	}
	return nil // see filterPackets
}

func (r *run) delaySyncs(m *machine, delay func() time.Duration) (end func()) {
	release := m.disk.Delay(func(uint32) time.Duration { return delay() })
	return func() {
		release()
		r.resetDisk(m)
	}
}

// exhaust lowers a resource limit to 1. The calls fail only if the process has exited, which the next check reports.
func (p *process) exhaust(resource int) (end func()) {
	var old unix.Rlimit
	set := func(limit, replaced *unix.Rlimit) {
		if !p.Ended() { // its ID may have been reused
			_ = unix.Prlimit(p.Pid(), resource, limit, replaced)
		}
	}
	set(nil, &old)
	set(&unix.Rlimit{Cur: 1, Max: old.Max}, nil)
	return func() { set(&old, nil) }
}

// filterPackets makes the network match the model's blocks and faults.
func (r *run) filterPackets() {
	names, faults := map[int]story.Name{}, map[int]story.Verb{}
	for _, n := range r.model.Nodes {
		host := r.machines[n.Name].host
		names[host], faults[host] = n.Name, n.Fault
	}
	blocks, off := slices.Clone(r.model.Blocks), slices.Clone(r.off)
	r.network.Filter(func(p network.Packet) bool {
		has := func(fault story.Verb) bool { return faults[p.From] == fault || faults[p.To] == fault }
		blocked := slices.ContainsFunc(blocks, func(e story.Event) bool {
			return (e.Verb == story.Partition || blockedPorts[e.Verb] == p.Port) && e.Covers(names[p.From], names[p.To])
		})
		blocked = blocked || slices.Contains(off, p.From) || slices.Contains(off, p.To)
		return blocked || has(story.DropLargePackets) && p.Size > 1000 || has(story.LosePackets) && rand.Float64() < 0.2
	})
}
