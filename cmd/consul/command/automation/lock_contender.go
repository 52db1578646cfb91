package automation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/lockclaim"
	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// If the leader confirms a lock in response to a request, no other contender can acquire it until a lock delay after that request was
// sent. The delay is therefore divided into the tolerance for missing confirmations, killGrace and killMargin.
const (
	killMargin   = 2 * time.Second
	minTolerance = 13 * time.Second
	maxTolerance = wire.MaxLockDelay - killGrace - killMargin
)

const (
	// confirmInterval is the wait time of a holder's blocking queries, and of a contender's during a lock delay.
	confirmInterval = time.Second
	// requestTimeout abandons a request to an agent or a leader that hangs, so that another attempt fits into the tolerance.
	requestTimeout = 5 * time.Second
	// retryInterval is the delay after a failed request.
	retryInterval = 250 * time.Millisecond
)

var (
	errNotAcquired = errors.New("the lock was not acquired in time")
	errTaken       = errors.New("its key was deleted, or another client has taken it")
	errDestroyed   = errors.New("its session was destroyed")
)

// contender acquires a lock, keeps it and releases it.
type contender struct {
	agent     *api.Client
	keys      lockKeys
	limit     int           // of holders
	name      string        // of its sessions
	tolerance time.Duration // how long the command may run after the last confirmation

	session   lockSession
	successor lockSession // replaces an invalidated session
	seen      lockState   // the latest state while waiting
	delayed   bool        // the lock was free, but could not be acquired
	outage    time.Time   // when the current series of failures began while waiting
}

// lockSession is a session that is renewed until stop is called. The zero value is no session.
type lockSession struct {
	id   string
	stop func()
}

func newContender(agent *api.Client, prefix string, limit int, name string, tolerance time.Duration) *contender {
	key := path.Join(prefix, api.DefaultSemaphoreKey)
	c := &contender{agent: agent, keys: mutex{agent.KV(), key}, limit: limit, name: name, tolerance: min(max(tolerance, minTolerance), maxTolerance)}
	if limit > 1 {
		c.keys = semaphore{agent.KV(), strings.TrimSuffix(key, api.DefaultSemaphoreKey), limit}
	}
	return c
}

func (c *contender) lockDelay() time.Duration { return c.tolerance + killGrace + killMargin }

// newSession creates a session that outlasts the tolerance.
func (c *contender) newSession(ctx context.Context) (lockSession, error) {
	sessions, ttl := c.agent.Session(), c.tolerance+killMargin
	create, entry := sessions.Create, &api.SessionEntry{Name: c.name, TTL: ttl.String(), LockDelay: c.lockDelay()}
	if c.limit > 1 { // Consul's contenders take a slot without a delay, so a failed node must not invalidate the session early
		create, entry.Behavior = sessions.CreateNoChecks, api.SessionBehaviorDelete
	}
	id, _, err := create(entry, writing(ctx))
	if err != nil {
		return lockSession{}, err
	}
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		for delay := ttl / 3; wallclock.Pause(renewing, delay); {
			attempt, cancel := context.WithTimeout(renewing, requestTimeout)
			_, _, err := sessions.Renew(id, writing(attempt))
			cancel()
			if delay = ttl / 3; err != nil {
				delay = time.Second
			}
		}
	}()
	return lockSession{id, stop}, nil
}

// acquire waits for the lock, and returns the command's first deadline. It makes one attempt even if giveUp is canceled, and calls
// blocked whenever the lock is held elsewhere. Like a holder, it survives an outage that is shorter than the tolerance.
func (c *contender) acquire(ctx, giveUp context.Context, blocked func()) (child.Instant, error) {
	for {
		deadline, err := c.await(ctx, giveUp, blocked)
		if !isOutage(err) {
			return deadline, err
		}
		if c.outage.IsZero() {
			c.outage = time.Now()
		}
		if time.Since(c.outage) > c.tolerance || !wallclock.Pause(giveUp, retryInterval) {
			return 0, err
		}
		c.replaceLostSession(ctx)
	}
}

// isOutage reports whether an error comes from the connection or the cluster, and not from the request.
func isOutage(err error) bool {
	status, responded := errors.AsType[api.StatusError](err)
	_, disconnected := errors.AsType[*url.Error](err)
	return disconnected || responded && status.Code >= http.StatusInternalServerError
}

// replaceLostSession creates a new session if the servers have invalidated the current one, as they do when its agent leaves. After an
// error, the next attempt fails and calls it again.
func (c *contender) replaceLostSession(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if session, _, err := c.agent.Session().Renew(c.session.id, writing(ctx)); err != nil || session != nil {
		return
	}
	if next, err := c.newSession(ctx); err == nil {
		c.session.stop()
		c.session = next
	}
}

// await is acquire until the first error.
func (c *contender) await(ctx, giveUp context.Context, blocked func()) (child.Instant, error) {
	q := (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
	for {
		sent := child.Now()
		s, err := c.keys.read(q)
		if err == nil && slices.Contains(s.active, c.session.id) { // the response to an earlier attempt was lost
			if q.WaitIndex == 0 {
				return sent.Add(c.tolerance), nil
			}
			q.WaitIndex = 0 // a blocking query may have been sent long ago
			continue
		}
		if err = cmp.Or(err, s.conflict); err == nil {
			err = c.awaitFormerHolders(giveUp, s)
		}
		if err != nil {
			return 0, cmp.Or(timedOut(giveUp), err)
		}
		c.seen = s
		q = (&api.QueryOptions{RequireConsistent: true, WaitIndex: s.index, WaitTime: api.DefaultLockWaitTime}).WithContext(giveUp)
		if len(s.active) >= c.limit {
			c.outage = time.Time{}
			blocked()
			continue
		}
		sent = child.Now()
		if ok, err := c.keys.acquire(ctx, s, lockclaim.Claim{Session: c.session.id}); ok || err != nil {
			return sent.Add(c.tolerance), err
		}
		c.outage = time.Time{}
		c.delayed, q.WaitTime = true, confirmInterval // the end of a lock delay changes no index
	}
}

func timedOut(ctx context.Context) error {
	if ctx.Err() != nil {
		return errNotAcquired
	}
	return nil
}

// awaitFormerHolders waits until the holders that have disappeared from the state have destroyed their sessions, but at most for a lock
// delay. If an operator has deleted their keys, they are still stopping their commands, and the servers enforce no delay.
func (c *contender) awaitFormerHolders(ctx context.Context, s lockState) error {
	for _, id := range c.seen.claimed {
		q := (&api.QueryOptions{WaitTime: confirmInterval}).WithContext(ctx)
		for began := time.Now(); !slices.Contains(s.active, id); {
			session, meta, err := c.agent.Session().Info(id, q)
			if err != nil {
				return err
			}
			if session == nil || time.Since(began) > session.LockDelay {
				break
			}
			c.outage, q.WaitIndex = time.Time{}, meta.LastIndex
		}
	}
	return nil
}

// guarded is the running command, as keep controls it.
type guarded interface {
	Extend(deadline child.Instant)
	Stop()
	Kill()
}

// keep extends the command's deadline whenever the leader confirms the lock, until ctx is canceled. It returns the reason why the lock
// is no longer confirmed, if that is so.
func (c *contender) keep(ctx context.Context, command guarded) error {
	var index uint64
	var failure, lost error // since the last confirmation
	for ctx.Err() == nil {
		sent := child.Now()
		s, err := c.confirm(ctx, index)
		index = s.index
		switch {
		case err != nil:
		case slices.Contains(s.active, c.session.id):
			command.Extend(sent.Add(c.tolerance))
			failure = nil
		case !s.lists(c.session.id):
			command.Kill() // no lock delay covers a grace period
			return cmp.Or(lost, errTaken)
		case lost == nil:
			if err = c.resume(ctx, s, failure != nil); errors.Is(err, errDestroyed) {
				command.Stop()
				lost = err
			}
		}
		if err != nil && ctx.Err() == nil {
			failure, index = err, 0
			wallclock.Pause(ctx, retryInterval)
		}
	}
	return cmp.Or(lost, failure)
}

// confirm reads the state in a mode that a deposed leader cannot serve. It switches to the successor once that holds the lock, which
// also covers a lost response to resume.
func (c *contender) confirm(ctx context.Context, index uint64) (lockState, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := c.keys.read((&api.QueryOptions{RequireConsistent: true, WaitIndex: index, WaitTime: confirmInterval}).WithContext(ctx))
	if c.successor.id != "" && s.lists(c.successor.id) {
		c.session.stop()
		c.session, c.successor = c.successor, lockSession{}
	}
	return s, err
}

// resume acquires the lock with a new session, while the invalidated session's lock delay keeps other contenders out. It does so only
// after an outage. If the agent has worked throughout and its node is healthy, an operator has destroyed the session on purpose.
func (c *contender) resume(ctx context.Context, s lockState, outage bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if c.successor.id == "" {
		if c.successor, err = c.newSession(ctx); err != nil {
			return fmt.Errorf("replace the invalidated session: %w", err)
		}
	}
	if !outage {
		return errDestroyed
	}
	ok, err := c.keys.acquire(ctx, s, lockclaim.Claim{Session: c.successor.id, Resumes: c.session.id})
	if !ok && err == nil {
		err = errors.New("its session was invalidated, and the leader did not let it resume the lock")
	}
	return err
}

// release releases the lock if it is held, and destroys the sessions. If that fails, they expire.
func (c *contender) release() error {
	ctx, cancel := context.WithTimeout(context.Background(), cli.CleanupTimeout)
	defer cancel()
	var failure error
	for {
		done, err := c.tryRelease(ctx)
		if done {
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(failure, err, ctx.Err())
		}
		if err != nil {
			failure = err
			wallclock.Pause(ctx, retryInterval)
		}
	}
}

func (c *contender) tryRelease(ctx context.Context) (bool, error) {
	s, err := c.confirm(ctx, 0)
	if denied := (api.StatusError{}); errors.As(err, &denied) && denied.Code == http.StatusForbidden {
		err = nil // only the sessions remain to be destroyed
	}
	if err != nil {
		return false, err
	}
	if ok, err := c.keys.release(ctx, s, c.session.id); !ok {
		return false, err
	}
	for _, session := range []lockSession{c.session, c.successor} {
		if session.id == "" {
			continue
		}
		session.stop()
		if _, err := c.agent.Session().Destroy(session.id, writing(ctx)); err != nil {
			return false, err
		}
	}
	return true, nil
}

// describeHolders returns a line for each session that kept the contender waiting.
func (c *contender) describeHolders() (lines []string) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	for _, id := range c.seen.active {
		line := "The lock is held by session " + id
		if s, _, _ := c.agent.Session().Info(id, new(api.QueryOptions).WithContext(ctx)); s != nil { // that needs session:read
			line += fmt.Sprintf(" on node %s (%s)", s.Node, s.Name)
		}
		lines = append(lines, cli.Printable(line))
	}
	for _, id := range c.seen.invalidated {
		lines = append(lines, cli.Printable("The lock was held by session "+id+", and is unavailable until its lock delay has passed"))
	}
	if len(lines) == 0 && c.delayed {
		return []string{"The lock is unavailable until a former holder's lock delay has passed"}
	}
	return lines
}
