package operator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// pollingLeader is the leader "a" of the servers "a", "b" and "c". Like Consul, it polls every two seconds.
type pollingLeader struct {
	began  time.Time
	change func(c *sampledServer, poll int)
	status string // the response of /v1/operator/status; empty: 404
	reject string // the status and body of every response until the third poll
}

func (l pollingLeader) RoundTrip(r *http.Request) (*http.Response, error) {
	w, poll := httptest.NewRecorder(), int(time.Since(l.began)/(2*time.Second))
	a := sampledServer{Name: "a", Status: wire.RaftLeader, Healthy: true, LastIndex: 100}
	b := sampledServer{Name: "b", Status: wire.RaftVoter, Healthy: true, LastIndex: 100, LastContact: fmt.Sprint(poll)}
	c := b
	c.Name = "c"
	if l.change != nil {
		l.change(&c, poll)
	}
	switch {
	case l.reject != "" && poll < 3:
		code, _ := strconv.Atoi(l.reject[:3])
		http.Error(w, l.reject[4:], code)
	case r.URL.Path != "/v1/operator/status":
		_ = json.NewEncoder(w).Encode(serversSample{Leader: "1", Servers: map[string]sampledServer{"1": a, "2": b, "3": c}})
	case l.status == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		fmt.Fprint(w, l.status)
	}
	return w.Result(), nil
}

type quietUI struct{ cli.UI }

func (quietUI) Warn(string) {}

func TestOKToStop(t *testing.T) {
	with := func(change func(*sampledServer, int)) pollingLeader { return pollingLeader{change: change} }
	returns := with(func(c *sampledServer, poll int) { c.Healthy = poll > 20 })
	for name, tt := range map[string]struct {
		leader pollingLeader
		stop   string
		wait   time.Duration
		want   string
	}{
		"follower":           {pollingLeader{}, "b", 0, "b may stop: 2 of 3"},
		"leader":             {pollingLeader{}, "a", 0, "a may stop"},
		"unknown":            {pollingLeader{}, "x", 0, "The servers are: a, b, c"},
		"old_report":         {with(func(c *sampledServer, _ int) { c.LastContact = "0" }), "b", 0, "c does not count: it has not responded"},
		"poll_was_in_flight": {with(func(c *sampledServer, n int) { c.LastContact = fmt.Sprint(min(n, 1)) }), "b", 0, "it has not responded"},
		"behind":             {with(func(c *sampledServer, _ int) { c.LastIndex = 99 }), "b", 0, "it has not caught up"},
		"slow_disk":          {with(func(c *sampledServer, n int) { c.LastIndex = uint64(95 + n) }), "b", 0, "b may stop"},
		"leaving":            {with(func(c *sampledServer, _ int) { c.NodeStatus = messages.MemberLeaving }), "b", 0, "it is leaving or stopping"},
		"not_promoted":       {with(func(c *sampledServer, _ int) { c.Status = wire.RaftNonVoter }), "b", 0, "must not stop: 1 of 2"},
		"read_replica":       {with(func(c *sampledServer, _ int) { c.Status = wire.RaftNonVoter }), "c", 0, "c may stop: 2 of 2"},
		"full_disk":          {pollingLeader{status: `{"Servers":[{"Name":"c"}]}`}, "b", 0, "reports it as not working"},
		"the_failed_one":     {returns, "c", 0, "c may stop"},
		"returns_in_time":    {returns, "b", time.Minute, "b may stop"},
		"returns_too_late":   {returns, "b", 10 * time.Second, "b must not stop"},
		"no_leader":          {pollingLeader{reject: "500 No cluster leader"}, "b", 0, "500"},
		"election":           {pollingLeader{reject: "500 No cluster leader"}, "b", time.Minute, "b may stop"},
		"denied":             {pollingLeader{reject: "403 Permission denied"}, "b", time.Minute, "403"},
		"token_not_loaded":   {pollingLeader{reject: "403 ACL not found"}, "b", time.Minute, "b may stop"},
	} {
		synctest.Test(t, func(t *testing.T) {
			tt.leader.began = time.Now()
			agent, err := api.NewClient(&api.Config{Address: "agent.invalid:8500", HttpClient: &http.Client{Transport: tt.leader}})
			if err != nil {
				t.Fatal(err)
			}
			c := &okToStopCommand{HTTPCommand: cli.NewHTTPCommand(quietUI{}, cli.Usage{}), wait: tt.wait}
			got, err := c.await(t.Context(), agent, tt.stop)
			if got.ok != strings.Contains(tt.want, "may stop") || !strings.Contains(fmt.Sprint(got.text, err), tt.want) {
				t.Errorf("%s: got %+v, %v, want %q", name, got, err, tt.want)
			}
		})
	}
}
