package grpc

import (
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
)

// reportingProxies connects built-in proxies to the actor. Their token may write every service but "other", until it is revoked.
type reportingProxies struct {
	*fixture
	telemetry *actortest.Probe
	revoked   atomic.Bool
}

func (r *reportingProxies) Allows(right acl.Right) bool {
	return right.Name != "other" && !r.revoked.Load()
}

func newReportingProxies(t *testing.T) *reportingProxies {
	r, sys := &reportingProxies{fixture: newFixture(t)}, actortest.System(t)
	r.telemetry = actortest.NewProbe(t, sys, "telemetry")
	r.cfg.Telemetry = r.telemetry.Address[messages.Telemetry](sys)
	r.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: r.store.View, Status: &messages.Published[messages.RaftStatus]{},
		Rights: func(acl.Caller) acl.Rights { return &acl.Grant{Rights: r, Accessor: "proxy"} },
	})
	r.start()
	actortest.Next[*messages.Ready](t, r.parent)
	return r
}

// report sends a report for a service, and checks the status.
func (r *reportingProxies) report(conn *grpc.ClientConn, want codes.Code, service string, samples ...telemetry.Sample) time.Duration {
	r.t.Helper()
	data, err := report.Encode(report.Source{Node: "n", ID: "p", Service: service}, samples)
	if err != nil {
		r.t.Fatal(err)
	}
	var interval durationpb.Duration
	if err := conn.Invoke(r.t.Context(), report.FullMethod, wrapperspb.Bytes(data), &interval); status.Code(err) != want {
		r.t.Errorf("a report for %q with %+v: %v, want %v", service, samples, err, want)
	}
	return interval.AsDuration()
}

func TestTrafficReports(t *testing.T) {
	r, invalid := newReportingProxies(t), telemetry.Sample{}
	conn := r.dial(plain, insecure.NewCredentials())
	r.report(conn, codes.PermissionDenied, "other", invalid)
	r.report(conn, codes.InvalidArgument, "")
	r.report(conn, codes.InvalidArgument, "web", invalid)

	linked := func(service string) telemetry.Sample {
		return telemetry.Sample{Side: telemetry.Inbound, Linked: service}
	}
	if interval := r.report(conn, codes.OK, "web", linked("other"), linked("bank")); interval != report.MinInterval {
		t.Errorf("the interval is %v", interval)
	}
	got := actortest.Next[*messages.RecordTraffic](t, r.telemetry)
	if got.Node != "n" || got.ID != "p" || got.Service != "web" || len(got.Samples) != 1 || got.Samples[0].Linked != "bank" {
		t.Errorf("got %+v, want only the linked service that the token may write", got)
	}

	r.revoked.Store(true)
	r.report(conn, codes.PermissionDenied, "web")
}

func TestReportInterval(t *testing.T) {
	for proxies, want := range map[int64]time.Duration{1: 2 * time.Second, 500: 2 * time.Second, 501: 4 * time.Second, 5000: 20 * time.Second, 1e6: report.MaxInterval} {
		if got := reportInterval(proxies); got != want {
			t.Errorf("%d proxies report every %v, want %v", proxies, got, want)
		}
	}
}
