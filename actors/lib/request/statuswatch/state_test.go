package statuswatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// statusOf returns the result of a read from words such as "web+no-leader". A word that is not listed here is a service with too few
// instances.
func statusOf(words string) (statusrpc.Status, error) {
	snapshot := &statusrpc.Snapshot{Status: statusrpc.Status{Datacenter: "dc1", Source: "s1", Leader: "s1"}}
	add := func(node string, c statusrpc.Condition) {
		snapshot.Conditions = append(snapshot.Conditions, statusrpc.NodeCondition{Node: node, Condition: c})
	}
	for word := range strings.SplitSeq(words, "+") {
		switch cause := statusrpc.Cause(word); cause {
		case "ok":
		case "error":
			return statusrpc.Status{}, errors.New("ACL not found")
		case "team-a", "team-b":
			snapshot.Status.Scope = word
		case "unchecked":
			snapshot.Status.TokenUnchecked = true
		case "follower":
			snapshot.Status.Source = "s2"
		case "crowd":
			for i := range statusrpc.MaxEntries + 1 {
				add("", statusrpc.Condition{Cause: condition.TooFewInstances, Service: fmt.Sprint("crowd", i)})
			}
		case condition.NoLeader:
			snapshot.Status.Leader = ""
			fallthrough
		case condition.Incomplete, condition.NoFailureTolerance, condition.AwaitingRestore:
			add("", statusrpc.Condition{Cause: cause})
		case condition.ServerFailed:
			add("s3", statusrpc.Condition{Cause: cause})
		default:
			add("", statusrpc.Condition{Cause: condition.TooFewInstances, Service: word, Detail: time.Now().String()})
		}
	}
	return condition.Group(snapshot, func(c statusrpc.NodeCondition) bool { return c.Service != "secret" }, nil), nil
}

// play runs a watch through phases such as "30s web", and returns what its handler has accepted, with the time. The handler fails
// during a phase that ends in "!".
func play(t *testing.T, hold time.Duration, phases string) (got []string) {
	synctest.Test(t, func(t *testing.T) {
		var state State
		start := time.Now()
		for phase := range strings.SplitSeq(phases, ", ") {
			length, words, _ := strings.Cut(phase, " ")
			words, failing := strings.CutSuffix(words, "!")
			d, err := time.ParseDuration(length)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), d-time.Millisecond)
			state = state.Run(ctx, hold, func() (statusrpc.Status, error) { return statusOf(words) }, func(events []Event) bool {
				for _, e := range events {
					if !failing && !strings.HasPrefix(e.Service, "crowd") {
						got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s %s", time.Since(start), e.Change, e.Cause, e.Name())))
					}
				}
				return !failing
			})
			cancel()
			time.Sleep(time.Millisecond)
		}
	})
	return got
}

func TestEvents(t *testing.T) {
	const began, ended = "1m0s began too-few-instances web", " ended too-few-instances web"
	for name, tt := range map[string]struct {
		phases string
		want   []string
	}{
		"nothing":            {"1h ok", nil},
		"rolling deployment": {strings.Repeat("50s web, 2s ok, ", 20) + "5m ok", nil},
		"election":           {"4s no-leader, 6s status-incomplete, 5m ok", nil},
		"rolling restart": {
			strings.Repeat("4s error, 4s no-leader, 6s status-incomplete+server-failed, 40s server-failed+no-failure-tolerance, 4s ok, ", 5) + "5m ok", nil,
		},
		"vanished service": {"1h web, 1h ok", []string{began, "1h1m0s" + ended}},
		"second outage":    {"2m web, 2m ok, 2m web", []string{began, "3m0s" + ended, "5m0s began too-few-instances web"}},
		"flapping":         {"2m web, 50s ok, 10s web, 50s ok, 10s web, 2m ok", []string{began, "5m0s" + ended}},
		"two services": {
			"30s web, 90s db+web, 2m db", []string{began, "1m30s began too-few-instances db", "3m0s" + ended},
		},
		"unreadable": {
			"2m web, 8m error, 2m web", []string{began, "3m0s began status-unreadable", "11m0s ended status-unreadable"},
		},
		"no leader": {
			"2m web, 8m no-leader, 2m ok", []string{began, "3m0s began no-leader", "11m0s" + ended, "11m0s ended no-leader"},
		},
		"outage during a recovery":    {"2m web, 50s ok, 10s error, 2m ok", []string{began, "4m0s" + ended}},
		"election during the hold":    {"30s web, 10s no-leader, 1m web", []string{began}},
		"outage with changing causes": {strings.Repeat("10s error, 10s no-leader, ", 5) + "10s error", []string{"1m10s began no-leader"}},
		"old sighting":                {"10s web, 1h follower, 50s web", nil},
		"follower":                    {"2m web, 1h follower", []string{began}},
		"empty servers":               {"2m web, 1h awaiting-restore", []string{began, "3m0s began awaiting-restore"}},
		"readable but incomplete": {
			"2m error, 2m status-incomplete", []string{"1m0s began status-unreadable", "3m0s ended status-unreadable", "3m0s began status-incomplete"},
		},
		"truncated list":              {"2m web, 2m crowd+web", []string{began}},
		"hidden":                      {"2m secret, 2m ok", []string{"1m0s began problems-hidden", "3m0s ended problems-hidden"}},
		"becomes hidden":              {"2m web, 2m secret", []string{began, "3m0s began problems-hidden"}},
		"may be the hidden one":       {"2m secret+web, 2m secret, 2m ok", []string{began, "1m0s began problems-hidden", "5m0s" + ended, "5m0s ended problems-hidden"}},
		"rejected token in an outage": {"2m error, 2m unchecked+no-leader", []string{"1m0s began status-unreadable", "3m0s began no-leader"}},
		"same token": {
			"2m team-a+secret+web, 2m team-a+secret, 2m team-a+secret+web",
			[]string{began, "1m0s began problems-hidden", "3m0s" + ended, "5m0s began too-few-instances web"},
		},
		"changed token": {"2m team-a+secret+web, 5m team-b+secret", []string{began, "1m0s began problems-hidden"}},
		"token changes after a recovery": {
			"2m team-a+secret+web, 10s team-a+secret, 2m team-b+secret", []string{began, "1m0s began problems-hidden", "3m0s" + ended},
		},
		"every token sees it": {
			"2m team-a+secret+no-failure-tolerance, 2m team-b+secret",
			[]string{"1m0s began no-failure-tolerance", "1m0s began problems-hidden", "3m0s ended no-failure-tolerance"},
		},
		"failing handler": {"2m web!, 2m ok!, 1h ok", []string{"4m0s began too-few-instances web", "4m0s" + ended}},
	} {
		if got := play(t, time.Minute, tt.phases); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestHoldBelowThePollInterval(t *testing.T) {
	for hold, want := range map[time.Duration][]string{
		0:           {"0s began too-few-instances web", "10s ended too-few-instances web"},
		time.Second: {"2s began too-few-instances web", "12s ended too-few-instances web"},
	} {
		if got := play(t, hold, "10s web, 10s ok"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", hold, got, want)
		}
	}
}

func TestUnreadableEvent(t *testing.T) {
	start := time.Unix(1000, 0)
	s := State{}.observe(statusrpc.Status{Datacenter: "dc2"}, nil, start, time.Second)
	for i := range 2 {
		s = s.observe(statusrpc.Status{}, errors.New("ACL not found"), start.Add(time.Duration(i)*time.Second), time.Second)
	}
	if len(s.undelivered) != 1 {
		t.Fatalf("got %+v", s.undelivered)
	}
	if e := s.undelivered[0]; e.Datacenter != "dc2" || e.Severity != statusrpc.Critical || e.Detail != "ACL not found" || !e.Since.Equal(start) || e.Remedy[0].Command != "consul status" {
		t.Errorf("got %+v", e)
	}
}

func TestUndeliveredEventsAreBounded(t *testing.T) {
	status, _ := statusOf("web")
	s := State{undelivered: make([]Event, maxUndelivered)}.observe(status, nil, time.Now(), 0)
	if len(s.undelivered) != maxUndelivered || s.undelivered[maxUndelivered-1].Service != "web" {
		t.Errorf("%d events, without the latest", len(s.undelivered))
	}
}
