// Package work runs an actor's background tasks that have lasting effects, such as writing a file or running a program.
//
// The supervisor counts an actor as stopped only when its tasks have ended, and names the unfinished ones after the stop timeout. The
// actor itself never waits. A goroutine that only reads, or that is harmless once canceled, does not need this package.
package work

import (
	"maps"
	"slices"
	"sync"
)

// A Group holds the tasks of one actor, including its earlier instances and its children. Its methods never block, and any goroutine
// may call them.
//
// A task's name tells an operator what is unfinished, as in "saving the ACL tokens". Queue and Latest also order tasks by it, so all
// writes of one file must use one name.
type Group struct {
	mu      sync.Mutex
	running map[string]int      // the number of goroutines by name
	queues  map[string][]func() // the tasks behind the running one; a name is present while its goroutine runs
	closing bool
	ended   chan struct{}
}

func newGroup() *Group {
	return &Group{running: map[string]int{}, queues: map[string][]func(){}, ended: make(chan struct{})}
}

// Go runs a task immediately, concurrently with all others.
func (g *Group) Go(name string, task func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.start(name, task)
}

// Queue runs a task after the tasks that were queued under the same name.
func (g *Group) Queue(name string, task func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setQueue(name, append(g.queues[name], task))
}

// Latest is like Queue, but replaces the queued tasks that have not started. Writes of a whole file then cannot pile up behind a hung disk.
func (g *Group) Latest(name string, task func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setQueue(name, []func(){task})
}

// Close is for the supervisor, after the actor's last message. The channel is closed when all tasks have ended. From then on, the group
// drops new tasks, so that a canceled goroutine cannot write after the stop.
func (g *Group) Close() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closing && len(g.running) == 0 {
		close(g.ended)
	}
	g.closing = true
	return g.ended
}

// Unfinished returns the sorted names of the tasks that have not ended.
func (g *Group) Unfinished() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.running))
}

func (g *Group) hasEnded() bool { return g.closing && len(g.running) == 0 }

func (g *Group) start(name string, task func()) {
	if g.hasEnded() {
		return
	}
	g.running[name]++
	go func() {
		defer g.finish(name)
		task()
	}()
}

func (g *Group) finish(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running[name]--
	if g.running[name] == 0 {
		delete(g.running, name)
	}
	if g.hasEnded() {
		close(g.ended)
	}
}

func (g *Group) setQueue(name string, tasks []func()) {
	_, active := g.queues[name]
	g.queues[name] = tasks
	if active {
		return
	}
	g.start(name, func() {
		for task := g.dequeue(name); task != nil; task = g.dequeue(name) {
			task()
		}
	})
}

// dequeue returns nil, and removes the queue, if it is empty.
func (g *Group) dequeue(name string) func() {
	g.mu.Lock()
	defer g.mu.Unlock()
	tasks := g.queues[name]
	if len(tasks) == 0 {
		delete(g.queues, name)
		return nil
	}
	g.queues[name] = tasks[1:]
	return tasks[0]
}
