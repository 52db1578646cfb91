package histories

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	probeInterval = time.Second
	// outageTime is how long an agent must serve no consistent read for its application to be excused. It is below rpc_hold_timeout.
	outageTime = 5 * time.Second
	// setupTime limits the wait for an application's lock. If it takes longer, a later check tries again.
	setupTime = 10 * time.Second
	// lastValue is written to each application's key at the end of the history.
	lastValue = "last"
)

// application uses one agent without retries. It holds the Go client's lock, watches the lock's key, and sends DNS queries.
type application struct {
	agent *process
	key   string
	ctx   context.Context
	stop  context.CancelFunc

	mu       sync.Mutex
	served   time.Time // when a probe last succeeded
	failures error
	pending  error  // see failUnlessOutage
	value    string // the last one that the watch returned
}

// startApplication returns once the application holds its lock.
func startApplication(p *process, usesDNS bool) (*application, error) {
	session, err := call[api.SessionEntry](p, http.MethodPut, "session/create", `{"TTL": "`+api.DefaultLockSessionTTL+`", "NodeChecks": []}`)
	if err != nil {
		return nil, err
	}
	a := &application{agent: p, key: "applications/" + session.ID}
	client, err := api.NewClient(&api.Config{Address: p.HTTPAddr, Token: *p.token.Load(), HttpClient: &http.Client{Transport: a}})
	if err != nil {
		return nil, err
	}
	lock, err := client.LockOpts(&api.LockOptions{Key: a.key, Session: session.ID})
	if err != nil {
		return nil, err
	}
	a.ctx, a.stop = context.WithCancel(p.ctx)
	defer time.AfterFunc(setupTime, a.stop).Stop()
	lost, err := lock.Lock(nil)
	if err != nil {
		a.stop()
		return nil, err
	}
	a.served = time.Now()
	go a.probe(usesDNS)
	go func() { a.failUnlessOutage(fmt.Errorf("a blocking read failed: %w", a.watch(client.KV()))) }()
	go func() {
		a.fail(client.Session().RenewPeriodic(api.DefaultLockSessionTTL, session.ID, nil, a.ctx.Done()))
	}()
	go func() {
		<-lost
		a.failUnlessOutage(errors.New("the Go client gave up its lock"))
	}()
	return a, nil
}

// RoundTrip cancels the Go client's requests when the application stops.
func (a *application) RoundTrip(req *http.Request) (*http.Response, error) {
	return a.agent.http.Transport.RoundTrip(req.WithContext(a.ctx))
}

// record applies a change, unless the application has stopped. An outage stops it, because its requests may then fail.
func (a *application) record(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.served) >= outageTime {
		a.stop()
	}
	if a.ctx.Err() == nil {
		change()
	}
}

func (a *application) fail(err error) {
	a.record(func() { a.failures = errors.Join(a.failures, err) })
}

// failUnlessOutage counts a blocking read's error once a probe succeeds. Such a read retries only about once a second, so it can miss a
// brief return of the servers, and fail early in an outage that would have ended it anyway.
func (a *application) failUnlessOutage(err error) {
	a.record(func() { a.pending = errors.Join(a.pending, err) })
}

func (a *application) result() (value string, failures error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.value, a.failures
}

// probe measures outages, which also depend on the test machine's load, and sends the DNS queries.
func (a *application) probe(usesDNS bool) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for ; a.ctx.Err() == nil; <-ticker.C {
		_, err := get[[]api.KVPair](a.agent, "kv/"+a.key+"?consistent")
		a.record(func() {
			if err == nil {
				a.served, a.failures, a.pending = time.Now(), errors.Join(a.failures, a.pending), nil
			}
		})
		if usesDNS {
			err = a.agent.resolvesItself()
		}
		if errors.Is(err, errWrongResponse) {
			a.fail(err)
		}
	}
}

// watch repeats a blocking read until it fails. The key changes only at the end, so one read spans many steps.
func (a *application) watch(kv *api.KV) error {
	for index := uint64(0); ; {
		pair, meta, err := kv.Get(a.key, &api.QueryOptions{WaitIndex: index})
		if err != nil {
			return err
		}
		if pair == nil || meta.LastIndex < index {
			return fmt.Errorf("it returned %v at index %d, after index %d", pair, meta.LastIndex, index)
		}
		index = meta.LastIndex
		a.record(func() { a.value = string(pair.Value) })
	}
}

// dropApplications stops the applications to which the model no longer promises anything.
func (r *run) dropApplications(all bool) {
	for name, m := range r.machines {
		if m.application != nil && (all || !r.model.MustKeepReads(name)) {
			m.application.stop()
			m.application = nil
		}
	}
}

func (r *run) checkApplications() *violation {
	r.dropApplications(false)
	for name, m := range r.machines {
		if m.application == nil {
			continue
		}
		stopped := m.application.ctx.Err() != nil
		_, err := m.application.result()
		if err != nil {
			return violated(keepsReads, fmt.Errorf("at %s: %w", name, err))
		}
		if stopped {
			r.journal.note("excused by an outage: the application at %s", name)
			m.application = nil
		}
	}
	return nil
}

// startApplications gives an application to each agent that must serve one and has none.
func (r *run) startApplications() {
	var starting sync.WaitGroup
	defer starting.Wait()
	for _, name := range r.model.MustServe() {
		m := r.machines[name]
		if m.application == nil && r.model.MustKeepReads(name) {
			starting.Go(func() {
				var err error
				m.application, err = startApplication(m.process, m.process.resolved)
				r.journal.note("application at %s: DNS: %t; error: %v", name, m.process.resolved, err)
			})
		}
	}
}

// checkWatches changes each application's key. Its blocking read must notice that, wherever it waits by now.
func (r *run) checkWatches() *violation {
	err := eventually(agenttest.Patience, func() (pending error) {
		for name, m := range r.machines {
			a := m.application
			if a == nil || a.ctx.Err() != nil {
				continue
			}
			value, failures := a.result()
			if value != lastValue && failures == nil {
				_, err := call[bool](a.agent, http.MethodPut, "kv/"+a.key, lastValue)
				pending = errors.Join(pending, err, fmt.Errorf("the blocking read at %s has missed a write", name))
			}
		}
		return pending
	})
	return violated(keepsReads, err)
}
