package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var ttlCrashes = flag.Int("ttl-crashes", 4, "how often TestCrashTTL kills the agent")

const (
	crashTTL = 1500 * time.Millisecond
	// How long after its deadline a check may still be passing, since the machine may be busy. The catalog
	// first needs a new leader after a restart, so the test waits for it to agree with the agent.
	graceLocal   = time.Second
	graceCatalog = agenttest.Patience
)

// TestCrashTTL kills an agent at random moments between the reports of a service. Neither the agent nor
// the catalog may show the check as critical before its deadline, or as passing long after it: a
// restart must not change the deadline.
func TestCrashTTL(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{Name: "ttl", Args: []string{"-log-level", "warn"}})
	client := a.Client()
	if err := client.Agent().ServiceRegister(&api.AgentServiceRegistration{
		Name: "web", Check: &api.AgentServiceCheck{TTL: crashTTL.String()},
	}); err != nil {
		t.Fatal(err)
	}
	h := &reports{}
	for i := range *ttlCrashes {
		h.watchDuring(t, client, 0, func() {
			stop := h.report(client)
			realtime.Sleep(rand.N(crashTTL)) // a random moment between two reports
			a.Kill()
			stop()
		})
		a.Restart()
		after := rand.N(2 * crashTTL)
		if i == 0 {
			after = 2 * crashTTL // so that the check is critical at least once
		}
		h.watchDuring(t, client, after, func() {})
		a.Await("sync the check's status to the catalog", func() bool {
			local, _ := client.Agent().Checks()
			synced, _, _ := client.Health().Checks("web", nil)
			return local["service:web"] != nil && len(synced) == 1 && synced[0].Status == local["service:web"].Status
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d reports, %d reads, of which %d returned passing", len(h.all), h.reads, h.passing)
	if h.passing == 0 || h.passing == h.reads {
		t.Error("the status of the check has never changed, so the test shows nothing")
	}
}

// report is a report of the service to its TTL check.
type report struct {
	sent, answered time.Time // answered is zero until there is an answer or an error
	acknowledged   bool
}

// reports has the reports of the service, and counts the reads of the check's status.
type reports struct {
	mu             sync.Mutex
	all            []report
	reads, passing int
}

// report sends reports at random intervals shorter than the TTL, until stop is called.
func (h *reports) report(client *api.Client) (stop func()) {
	end, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			i := h.send()
			err := client.Agent().UpdateTTL("service:web", fmt.Sprint(reportPrefix, i), api.HealthPassing)
			h.answer(i, err == nil)
			select {
			case <-end:
				return
			case <-time.After(rand.N(crashTTL / 2)):
			}
		}
	}()
	return func() { close(end); <-done }
}

// reportPrefix precedes the number of a report in the check's output. An expired check keeps its last output.
const reportPrefix = "report "

// hasExpired reports whether the output of a check names a report whose deadline has passed.
func (h *reports) hasExpired(output string) bool {
	_, number, _ := strings.Cut(output, reportPrefix)
	i, err := strconv.Atoi(number)
	h.mu.Lock()
	defer h.mu.Unlock()
	return err == nil && time.Since(h.all[i].sent) >= crashTTL
}

func (h *reports) send() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, report{sent: time.Now()})
	return len(h.all) - 1
}

func (h *reports) answer(i int, acknowledged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all[i].answered, h.all[i].acknowledged = time.Now(), acknowledged
}

// watchDuring reads the status of the check continuously while do runs, and for some time after.
func (h *reports) watchDuring(t *testing.T, client *api.Client, after time.Duration, do func()) {
	end := make(chan struct{})
	var all sync.WaitGroup
	for what, read := range map[string]func() (string, error){
		"agent": func() (string, error) {
			checks, err := client.Agent().Checks()
			if err != nil || checks["service:web"] == nil {
				return "", err
			}
			return checks["service:web"].Status, nil
		},
		"catalog": func() (string, error) {
			checks, _, err := client.Health().Checks("web", nil)
			if err != nil || len(checks) != 1 {
				return "", err
			}
			if checks[0].Status == api.HealthCritical && h.hasExpired(checks[0].Output) {
				return "", nil // a correct expiry, which can reach the catalog after the next report
			}
			return checks[0].Status, nil
		},
	} {
		grace := graceLocal
		if what == "catalog" {
			grace = graceCatalog
		}
		all.Go(func() {
			var passed time.Time // when the last read was sent, if it returned passing; otherwise zero
			for {
				select {
				case <-end:
					return
				case <-time.After(5 * time.Millisecond):
				}
				from := time.Now()
				status, err := read()
				if err != nil || status == "" { // the agent is not running, or there is nothing to check
					continue
				}
				known := from
				if what == "catalog" { // the agent syncs a report to the catalog a little later
					known = passed
				}
				h.check(t, what, status, known, from, time.Now(), grace)
				if passed = from; status != api.HealthPassing {
					passed = time.Time{}
				}
			}
		})
	}
	do()
	realtime.Sleep(after) // the period in which the check's status is observed
	close(end)
	all.Wait()
}

// check checks a status that was read between from and to. A critical status is a mistake if a report
// that was acknowledged before known has not expired. A passing one is a mistake if the last report
// expired more than grace ago.
func (h *reports) check(t *testing.T, what, status string, known, from, to time.Time, grace time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var until time.Time // the latest deadline that a report may have set
	for _, r := range h.all {
		if status == api.HealthCritical && r.acknowledged && r.answered.Before(known) && to.Before(r.sent.Add(crashTTL)) {
			t.Errorf("the %s has the status critical %v before the deadline of an acknowledged report", what, r.sent.Add(crashTTL).Sub(to))
		}
		latest := r.answered
		if latest.IsZero() {
			latest = to
		}
		if latest = latest.Add(crashTTL); latest.After(until) {
			until = latest
		}
	}
	h.reads++
	if status != api.HealthPassing {
		return
	}
	h.passing++
	if from.After(until.Add(grace)) {
		t.Errorf("the %s has the status passing %v after the deadline", what, from.Sub(until))
	}
}
