package automation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/lockclaim"
	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// runLock runs lock at a fake agent, and returns the exit status, the output and the requests that change something.
func runLock(t *testing.T, agent *clitest.LockAgent, command string) (status int, stderr string, changes []string) {
	t.Helper()
	agent.Closed = make(chan struct{})
	server := httptest.NewServer(agent)
	defer server.Close()
	defer close(agent.Closed)
	var out, err bytes.Buffer
	status = Commands.Run([]string{"lock", "-http-addr=" + server.URL, "jobs", command}, &out, &err)
	agent.Mu.Lock()
	defer agent.Mu.Unlock()
	return status, err.String(), slices.Clone(agent.Changes)
}

// TestLockSignals ends the command while it waits for the lock, and while its child holds it.
func TestLockSignals(t *testing.T) {
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, cli.EndSignals...) // else those that the caller ignores, as nohup does with HUP, would end nothing
	defer signal.Stop(heard)
	for name, sig := range map[string]syscall.Signal{"HUP": syscall.SIGHUP, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM} {
		t.Run("waiting_"+name, func(t *testing.T) {
			agent := &clitest.LockAgent{Taken: true, Waiting: func() { clitest.SignalSelf(sig) }} //nolint:errcheck // the test would hang
			status, stderr, changes := runLock(t, agent, "true")
			if status != 1 || stderr != "The lock is held by session other on node db (backup)\nShutdown triggered or timeout during lock acquisition\n" {
				t.Errorf("exit status %d, stderr %q", status, stderr)
			}
			if want := []string{"/v1/session/create?", "/v1/session/destroy/s1?"}; !slices.Equal(changes, want) {
				t.Errorf("requests %q, want %q", changes, want)
			}
		})
		t.Run("holding_"+name, func(t *testing.T) {
			status, stderr, changes := runLock(t, &clitest.LockAgent{}, fmt.Sprintf("kill -%s %d; sleep 600; true", name, os.Getpid()))
			if status != 128+int(syscall.SIGTERM) || stderr != "" {
				t.Errorf("exit status %d, stderr %q", status, stderr)
			}
			if changes[len(changes)-1] != "/v1/session/destroy/s1?" {
				t.Errorf("requests %q, want the session destroyed", changes)
			}
		})
	}
}

// scriptedKeys returns a series of states, in which nil is a failed read, and then cancels.
type scriptedKeys struct {
	lockKeys
	states []*lockState
	cancel func()
	log    *commandLog
}

func (k *scriptedKeys) read(*api.QueryOptions) (lockState, error) {
	var next *lockState
	if len(k.states) == 0 {
		k.cancel()
	} else {
		next, k.states = k.states[0], k.states[1:]
	}
	if next == nil {
		return lockState{}, io.EOF
	}
	return *next, nil
}

func (k *scriptedKeys) acquire(_ context.Context, _ lockState, claim lockclaim.Claim) (bool, error) {
	*k.log = append(*k.log, claim.Session+" resumes "+claim.Resumes)
	return true, nil
}

type commandLog []string

func (l *commandLog) Extend(child.Instant) { *l = append(*l, "extend") }
func (l *commandLog) Stop()                { *l = append(*l, "stop") }
func (l *commandLog) Kill()                { *l = append(*l, "kill") }

func TestKeep(t *testing.T) {
	held, resumed := &lockState{active: []string{"a"}}, &lockState{active: []string{"b"}}
	invalidated, taken := &lockState{invalidated: []string{"a"}}, &lockState{active: []string{"other"}}
	for name, tt := range map[string]struct {
		states []*lockState
		want   string
	}{
		"outage":                {[]*lockState{held, nil, held}, "extend, extend"},
		"agent has left":        {[]*lockState{held, nil, invalidated, resumed}, "extend, b resumes a, extend"},
		"destroyed":             {[]*lockState{nil, held, invalidated, nil, invalidated}, "extend, stop"},
		"taken during the stop": {[]*lockState{invalidated, taken}, "stop, kill"},
		"key deleted":           {[]*lockState{held, {}}, "extend, kill"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log commandLog
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				c := &contender{keys: &scriptedKeys{states: tt.states, cancel: cancel, log: &log}, session: lockSession{"a", func() {}}, successor: lockSession{id: "b"}}
				_ = c.keep(ctx, &log)
				if got := strings.Join(log, ", "); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// interruptedKeys is a lock that is held elsewhere for a minute, at an agent that is down during the given periods.
type interruptedKeys struct {
	lockKeys
	start   time.Time
	outages [][2]time.Duration
}

func (k interruptedKeys) read(q *api.QueryOptions) (lockState, error) {
	if q.WaitIndex != 0 {
		synctest.Sleep(time.Second)
	}
	now := time.Since(k.start)
	if slices.ContainsFunc(k.outages, func(o [2]time.Duration) bool { return o[0] <= now && now < o[1] }) {
		return lockState{}, &url.Error{Err: io.EOF}
	}
	if now > time.Minute {
		return lockState{active: []string{"a"}}, nil
	}
	return lockState{index: 1, active: []string{"other"}}, nil
}

// RoundTrip fails the requests for sessions.
func (interruptedKeys) RoundTrip(*http.Request) (*http.Response, error) { return nil, io.EOF }

func TestContenderOutages(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		outages  [][2]time.Duration
		acquires bool
	}{
		{[][2]time.Duration{{2 * s, 7 * s}, {17 * s, 18 * s}}, true},
		{[][2]time.Duration{{2 * s, 17 * s}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			keys := interruptedKeys{start: time.Now(), outages: tt.outages}
			agent, err := api.NewClient(&api.Config{HttpClient: &http.Client{Transport: keys}})
			if err != nil {
				t.Fatal(err)
			}
			c := &contender{agent: agent, keys: keys, limit: 1, tolerance: minTolerance, session: lockSession{id: "a"}}
			if _, err := c.acquire(t.Context(), t.Context(), func() {}); (err == nil) != tt.acquires {
				t.Errorf("outages %v: %v", tt.outages, err)
			}
		})
	}
}
