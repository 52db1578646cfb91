package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// lockDelay is the lock delay in these tests. It gives a holder that loses its session enough
// time to notice that before another client gets the lock, even on a busy machine.
const lockDelay = 5 * time.Second

// slots is the number of clients that may hold the semaphore at once.
const slots = 2

// TestClusterLocks has clients compete for a lock and for a semaphore while servers, mostly
// leaders, are killed and leave. By the clients' own records, at most one may hold the lock at
// any time, and at most two the semaphore. After the end of a session, the lock delay must pass
// before another client gets the lock, even if the leader changes.
func TestClusterLocks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 161)
	lock, semaphore := &holdLog{}, &holdLog{}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i, a := range append(slices.Clone(c.Servers), c.client, c.client) {
		acquire := acquireLock(a.Client())
		clients.Go(func() { lock.compete(ctx, fmt.Sprintf("%d at %s", i, a.Name), acquire) })
	}
	for i := range slots + 2 {
		acquire := acquireSemaphore(c.client.Client())
		clients.Go(func() { semaphore.compete(ctx, fmt.Sprint(i), acquire) })
	}
	progress := func() {
		t.Helper()
		locks, semaphores := lock.count()+3, semaphore.count()+3
		c.client.Await("see locks change hands", func() bool { return lock.count() >= locks && semaphore.count() >= semaphores })
	}
	progress()
	c.checkLockDelay((*cluster).killLeader)
	progress()
	if *clusters {
		for range 4 {
			c.killLeader()
			progress()
			c.leaveLeader()
			progress()
			c.checkLockDelay((*cluster).leaveLeader)
			c.checkLockDelay((*cluster).killAll)
			progress()
		}
	}
	cancel()
	clients.Wait()
	lock.check(t, "the lock", 1)
	semaphore.check(t, "the semaphore", slots)
}

// killLeader kills the leader, and restarts it when there is a new one.
func (c *cluster) killLeader() {
	leader := c.Leader()
	leader.Kill()
	agenttest.AwaitLeader(c.Others(leader)...)
	leader.Restart()
	c.Leader()
}

// leaveLeader makes the leader leave, and restarts it.
func (c *cluster) leaveLeader() {
	leader := c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	leader.Interrupt()
	if status := leader.Wait(); status != 0 {
		c.t.Errorf("%s: exit status after Ctrl-C = %d", leader.Name, status)
	}
	agenttest.AwaitLeader(c.Others(leader)...)
	leader.Restart()
	c.Leader()
	agenttest.AwaitVoters(c.Servers...)
}

// killAll kills all servers and restarts them, so that all state in memory is lost.
func (c *cluster) killAll() {
	for _, s := range c.Servers {
		s.Kill()
	}
	for _, s := range c.Servers {
		s.Restart()
	}
	c.Leader()
}

// checkLockDelay ends the session of a client that holds a lock. While fault happens to the
// servers, another client tries to get the lock. It must not succeed before the end of the delay.
func (c *cluster) checkLockDelay(fault func(*cluster)) {
	c.t.Helper()
	client := c.client.Client()
	key := fmt.Sprintf("delayed/%d", rand.Uint64())
	session := func() (id string) {
		c.client.Await("create a session", func() bool {
			var err error
			id, _, err = client.Session().CreateNoChecks(&api.SessionEntry{LockDelay: 2 * lockDelay}, nil)
			return err == nil
		})
		return id
	}
	holder, other := session(), session()
	acquire := func(id string) bool {
		ok, _, err := client.KV().Acquire(&api.KVPair{Key: key, Session: id}, nil)
		return ok && err == nil
	}
	if !acquire(holder) {
		c.t.Fatal("a free lock cannot be acquired")
	}
	ended := time.Now()
	if _, err := client.Session().Destroy(holder, nil); err != nil {
		c.t.Fatalf("end the session of the holder: %v", err)
	}
	acquired := make(chan time.Duration, 1)
	go func() {
		realtime.Poll(20*time.Millisecond, agenttest.Patience, func() bool { return acquire(other) })
		acquired <- time.Since(ended)
	}()
	fault(c)
	after := <-acquired
	if after < 2*lockDelay {
		c.t.Errorf("the other client got the lock after %v, want no sooner than %v", after, 2*lockDelay)
	}
	c.t.Logf("the other client got a lock with a delay of %v after %v", 2*lockDelay, rounded(after))
}

// errSessionGone is the error if a session has ended before the semaphore was acquired.
var errSessionGone = errors.New("the session is gone")

// acquireFunc waits until a client has a lock or a slot of the semaphore. It returns a channel that
// is closed when the client loses that, and a function that releases it.
type acquireFunc func(stop <-chan struct{}) (lost <-chan struct{}, release func(), err error)

// acquireLock acquires the lock. Its session also ends with the agent that created it.
func acquireLock(client *api.Client) acquireFunc {
	return func(stop <-chan struct{}) (<-chan struct{}, func(), error) {
		l, err := client.LockOpts(&api.LockOptions{Key: "locks/one", SessionTTL: "10s", LockDelay: lockDelay, LockWaitTime: 5 * time.Second})
		if err != nil {
			return nil, nil, err
		}
		lost, err := l.Lock(stop)
		return lost, func() { _ = l.Unlock() }, err
	}
}

// acquireSemaphore acquires a slot of the semaphore. Its session ends only by its TTL: a semaphore
// has no lock delay, so the client must know about the end of its session before the servers act
// on it.
func acquireSemaphore(client *api.Client) acquireFunc {
	return func(stop <-chan struct{}) (<-chan struct{}, func(), error) {
		id, _, err := client.Session().CreateNoChecks(&api.SessionEntry{TTL: "10s", Behavior: api.SessionBehaviorDelete}, nil)
		if err != nil {
			return nil, nil, err
		}
		done, gone := make(chan struct{}), make(chan struct{})
		go func() {
			_ = client.Session().RenewPeriodic("10s", id, nil, done) // ends the session when done is closed
			close(gone)
		}()
		s, err := client.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "locks/some", Limit: slots, Session: id, SemaphoreWaitTime: 5 * time.Second})
		if err != nil {
			close(done)
			return nil, nil, err
		}
		lost, err := s.Acquire(stop)
		if err != nil || lost == nil {
			close(done)
			return nil, nil, errors.Join(errSessionGone, err)
		}
		return closedFirst(lost, gone), func() { _ = s.Release(); close(done) }, nil
	}
}

// closedFirst returns a channel that is closed when a or b is closed.
func closedFirst(a, b <-chan struct{}) <-chan struct{} {
	c := make(chan struct{})
	go func() {
		defer close(c)
		select {
		case <-a:
		case <-b:
		}
	}()
	return c
}

// hold is a period in which a client considered itself the holder of a lock or semaphore.
type hold struct {
	client   string
	from, to time.Time
}

// holdLog has all holds of a lock or semaphore.
type holdLog struct {
	mu    sync.Mutex
	holds []hold
}

func (h *holdLog) add(added hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holds = append(h.holds, added)
}

func (h *holdLog) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.holds)
}

// compete acquires and releases a lock or semaphore repeatedly until ctx ends. A hold ends just
// before the release, or when the client has noticed the loss.
func (h *holdLog) compete(ctx context.Context, client string, acquire acquireFunc) {
	for ctx.Err() == nil {
		lost, release, err := acquire(ctx.Done())
		if err != nil || lost == nil {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
			continue
		}
		held := hold{client: client, from: time.Now()}
		select {
		case <-lost:
		case <-time.After(20*time.Millisecond + rand.N(100*time.Millisecond)):
		case <-ctx.Done():
		}
		held.to = time.Now()
		h.add(held)
		release()
	}
}

// check fails the test if more than limit clients were holders at the same time, or none ever.
func (h *holdLog) check(t *testing.T, what string, limit int) {
	t.Helper()
	if overlap := h.maxOverlap(); len(overlap) > limit {
		t.Errorf("%s was held by %d clients at once: %v", what, len(overlap), overlap)
	}
	if h.count() == 0 {
		t.Errorf("no client ever held %s, so the test shows nothing", what)
	}
	t.Logf("%s was held %d times, by at most %d clients at once", what, h.count(), len(h.maxOverlap()))
}

// maxOverlap returns the largest set of holds that were active at the same time.
func (h *holdLog) maxOverlap() (most []hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	slices.SortFunc(h.holds, func(a, b hold) int { return a.from.Compare(b.from) })
	var held []hold
	for _, next := range h.holds {
		held = append(slices.DeleteFunc(held, func(o hold) bool { return !o.to.After(next.from) }), next)
		if len(held) > len(most) {
			most = slices.Clone(held)
		}
	}
	return most
}

// TestMaxOverlap tests the check itself.
func TestMaxOverlap(t *testing.T) {
	at := func(ms int) time.Time { return time.Unix(0, 0).Add(time.Duration(ms) * time.Millisecond) }
	one, two, three := hold{"a", at(0), at(10)}, hold{"b", at(10), at(20)}, hold{"c", at(19), at(30)}
	for _, tt := range []struct {
		name  string
		holds []hold
		want  int
	}{
		{"none", nil, 0},
		{"one_after_the_other", []hold{two, one}, 1},
		{"one_too_early", []hold{three, one, two}, 2},
		{"all_at_once", []hold{three, one, two, {"d", at(5), at(25)}}, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := (&holdLog{holds: tt.holds}).maxOverlap(); len(got) != tt.want {
				t.Errorf("%d at once: %v, want %d", len(got), got, tt.want)
			}
		})
	}
}
