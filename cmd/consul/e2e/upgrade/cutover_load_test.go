package upgrade

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// cutoverLoad writes, reads, holds locks and calls db. A request may fail during a cutover, but no response may be wrong, and no mesh
// request may fail.
type cutoverLoad struct {
	*load
	mu      sync.Mutex
	written []string
	streams map[string]*stream
}

// stream counts one kind of request through one agent.
type stream struct {
	succeeded, failed int
	last              time.Time
	pause             time.Duration // the longest time between two successes
}

// errWrongResponse fails the test, unlike a request that a client would retry.
var errWrongResponse = errors.New("wrong response")

func startCutoverLoad(c *cutover) *cutoverLoad {
	l := &cutoverLoad{load: &load{d: c.deployment, ctx: c.Context()}, streams: map[string]*stream{}}
	c.Cleanup(l.running.Wait)
	for _, a := range c.clients {
		c.await("DNS at "+a.Name, func() error { return resolveShop(a.DNSAddr) })
		l.read(a)
		l.holdLock(a)
		l.run("writes at "+a.Name, func(n int) error {
			key := fmt.Sprint(loadPrefix, a.Name, "/", n)
			if _, err := a.Client().KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, nil); err != nil {
				return err
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.written = append(l.written, key)
			return nil
		})
	}
	l.run("mesh requests", func(int) error {
		if err := c.callDatabase(allowed); err != nil {
			return fmt.Errorf("%w: %w", errWrongResponse, err)
		}
		return nil
	})
	l.awaitProgress()
	return l
}

func (l *cutoverLoad) run(name string, request func(n int) error) {
	s := &stream{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams[name] = s
	l.repeat(func(n int) error {
		err := request(n)
		if errors.Is(err, errWrongResponse) || errors.Is(err, errWrongAnswer) {
			return fmt.Errorf("%s: %w", name, err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if err != nil {
			s.failed++
			return nil
		}
		if !s.last.IsZero() {
			s.pause = max(s.pause, time.Since(s.last))
		}
		s.succeeded, s.last = s.succeeded+1, time.Now()
		return nil
	})
}

// read looks up the service shop through an agent.
func (l *cutoverLoad) read(a *agenttest.Agent) {
	l.run("DNS at "+a.Name, func(int) error { return resolveShop(a.DNSAddr) })
	l.run("health at "+a.Name, func(n int) error {
		found, _, err := a.Client().Health().Service("shop", "", true, &api.QueryOptions{Token: appToken, AllowStale: n%2 == 0})
		return wrongUnless(len(found) == 1, err)
	})
}

// holdLock acquires a lock with a session that depends on its TTL and on the node's health.
func (l *cutoverLoad) holdLock(a *agenttest.Agent) {
	var session string
	client, key := a.Client(), "lock/"+a.Name
	l.d.await("create a session at "+a.Name, func() (err error) {
		session, _, err = client.Session().Create(&api.SessionEntry{TTL: "30s"}, nil)
		return err
	})
	if ok, _, err := client.KV().Acquire(&api.KVPair{Key: key, Session: session}, nil); !ok {
		l.d.Fatalf("acquire %s: %v", key, err)
	}
	l.run("lock at "+a.Name, func(int) error {
		renewed, _, err := client.Session().Renew(session, nil)
		if err := wrongUnless(renewed != nil, err); err != nil {
			return err
		}
		pair, _, err := client.KV().Get(key, nil)
		return wrongUnless(pair != nil && pair.Session == session, err)
	})
}

// wrongUnless also counts a denial as wrong, because a client does not retry it.
func wrongUnless(right bool, err error) error {
	var status api.StatusError
	if err == nil && !right || errors.As(err, &status) && status.Code == 403 {
		return errors.Join(errWrongResponse, err)
	}
	return err
}

func (l *cutoverLoad) acknowledged() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.written)
}

// awaitProgress waits until each stream through a client agent has succeeded another 20 times.
func (l *cutoverLoad) awaitProgress() {
	before := map[string]int{}
	l.d.await("the load", func() error {
		if l.d.Failed() {
			l.d.FailNow()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		var stalled error
		for name, s := range l.streams {
			if _, known := before[name]; !known {
				before[name] = s.succeeded
			}
			if s.succeeded < before[name]+20 && strings.Contains(name, "client") {
				stalled = errors.Join(stalled, fmt.Errorf("%s: no progress", name))
			}
		}
		return stalled
	})
}

// report logs and resets the counts.
func (l *cutoverLoad) report(stage string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.streams)) {
		s := l.streams[name]
		l.d.Logf("%s: %s: %d right, %d errors, longest pause %v", stage, name, s.succeeded, s.failed, s.pause.Round(10*time.Millisecond))
		*s = stream{last: s.last}
	}
}
