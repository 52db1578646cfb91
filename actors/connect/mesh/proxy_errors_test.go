package mesh

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestProxyErrorsAreReported checks that the leader knows of a NACK while it lasts, and gets no reports before or after.
func TestProxyErrorsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		stream := new(messages.Published[messages.ProxyStream])
		stream.Publish(&messages.ProxyStream{})
		until, leave := context.WithCancel(t.Context())
		defer leave()
		f.mesh.Tell(&proxy.WatchProxy{Until: until, ID: "web-proxy", Stream: stream, Deliver: func(proxy.Update) {}})
		want := func(when string, after time.Duration, want string) {
			t.Helper()
			before := f.reports.Load()
			time.Sleep(after + time.Millisecond)
			all, err := ask.Do(t.Context(), f.mesh, &messages.ListProxyErrors{})
			got := fmt.Sprint(f.reports.Load()-before, " reports")
			for _, one := range all {
				got += fmt.Sprintf(", %s %s %s: %s", one.Agent, one.ID, one.Resources, one.Reason)
			}
			if err != nil || got != want {
				t.Errorf("%s: %s (%v), want %s", when, got, err, want)
			}
		}
		refusal := &messages.ProxyNACK{Time: time.Now(), Resources: []string{"a", "b"}, Reason: "bad"}
		want("at first", time.Minute, "0 reports")
		stream.Publish(&messages.ProxyStream{LastRefusal: refusal, Refusing: true})
		want("while it refuses", time.Minute, "6 reports, here web-proxy a, b: bad")
		stream.Publish(&messages.ProxyStream{LastRefusal: refusal})
		want("when it has accepted", reportInterval, "1 reports")
		want("later", time.Minute, "0 reports")
		stream.Publish(&messages.ProxyStream{LastRefusal: refusal, Refusing: true})
		want("again", reportInterval, "1 reports, here web-proxy a, b: bad")
		leave()
		want("when it has gone", time.Minute, "1 reports")
	})
}

// TestReportsAreLimited checks that an agent cannot exhaust the leader's memory or report for another agent, and that reports expire.
func TestReportsAreLimited(t *testing.T) {
	r, now := reports{}, time.Unix(2e9, 0)
	errs := make([]wire.ProxyError, 2*maxProxyErrors)
	errs[0] = wire.ProxyError{Agent: "another", Reason: strings.Repeat("ü", maxErrorText)}
	for i := range 2 * maxReports {
		r.record(fmt.Sprint(i), errs, now)
	}
	all := r.list(now)
	if len(all) != maxReports*maxProxyErrors || all[0].Agent != "0" || len(all[0].Reason) > maxErrorText+len("…") || errs[0].Agent != "another" {
		t.Errorf("%d troubles, the first of %q with %d bytes", len(all), all[0].Agent, len(all[0].Reason))
	}
	r.record("5", errs[:1], now.Add(time.Second))
	if all := r.list(now.Add(reportTTL)); len(all) != 1 || all[0].Agent != "5" {
		t.Errorf("later, there are %d troubles", len(all))
	}
}

func TestRefusalsAreConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStaleFixture(t, false)
		stream, _ := s.start("")
		report := func(problems ...error) {
			stream.Publish(&messages.ProxyStream{Service: "web", Described: time.Now(), Disabled: proxy.Refusals(errors.Join(problems...))})
		}
		ignored := fmt.Errorf("AccessLogs: the type %q is unknown", proxy.RefusalMark)
		report(ignored)
		s.want("with a setting that has no effect", time.Minute, "")
		report(ignored, proxy.Refusal("the service db", proxy.RejectedByEnvoy("secret\nsecret")), proxy.Refusal("a rule", errors.New("why")))
		s.want("with refusals", time.Minute, "proxy-rejects-traffic web web-proxy: the service db refuses traffic: the configuration was rejected by Envoy; a rule refuses")
		report()
		s.want("after the correction", time.Minute, "")
	})
}
