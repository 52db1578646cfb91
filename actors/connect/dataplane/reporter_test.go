package dataplane

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages/telemetry"
)

// reportingProxy is a reporter and its agent, in virtual time.
type reportingProxy struct {
	meter   meter.Meter
	logs    *observer.ObservedLogs
	stop    func()
	status  atomic.Uint32 // the code with which the agent responds
	service atomic.Pointer[string]

	mu       sync.Mutex
	requests map[string]uint64 // what the agent has received, by "SERVICE CALLEE"
}

func startReporter(t *testing.T, code codes.Code) *reportingProxy {
	p, ln := &reportingProxy{requests: map[string]uint64{}}, bufconn.Listen(1<<20)
	p.status.Store(uint32(code))
	p.service.Store(new("web"))
	server := grpc.NewServer(grpc.UnknownServiceHandler(p.serve))
	go server.Serve(ln) //nolint:errcheck // it returns when the server stops
	conn, err := grpc.NewClient("passthrough:///agent", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return ln.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	agent := &Agent{Logger: zap.New(core), Conn: conn, Token: func() string { return "" }}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		agent.ReportTraffic(ctx, func() report.Source { return report.Source{Service: *p.service.Load()} }, p.meter.Drain)
	})
	p.logs, p.stop = logs, func() { cancel(); running.Wait() }
	t.Cleanup(func() {
		p.stop()
		conn.Close()
		server.Stop()
	})
	synctest.Wait()
	return p
}

func (p *reportingProxy) serve(_ any, stream grpc.ServerStream) error {
	if code := codes.Code(p.status.Load()); code != codes.OK {
		return status.Error(code, "the test's status")
	}
	var message wrapperspb.BytesValue
	if err := stream.RecvMsg(&message); err != nil {
		return err
	}
	return errors.Join(p.record(message.GetValue()), stream.SendMsg(durationpb.New(report.MaxInterval)))
}

func (p *reportingProxy) record(data []byte) error {
	source, err := report.DecodeRequest(data)
	if err != nil {
		return err
	}
	samples, err := report.DecodeSamples(source.Samples)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range samples {
		p.requests[source.Service+" "+s.Other.Name] += s.Requests
	}
	return err
}

func (p *reportingProxy) call(callee string, outcome meter.Outcome) {
	p.meter.Request(meter.Key{Side: telemetry.Outbound, Other: telemetry.Service{Name: callee}}, outcome, time.Millisecond)
}

func (p *reportingProxy) expect(t *testing.T, pair string, want uint64) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if got, seen := p.requests[pair]; !seen || got != want {
		t.Errorf("%s: seen %t with %d requests, want %d", pair, seen, got, want)
	}
	if p.logs.Len() > 0 {
		t.Errorf("the proxy logged %v", p.logs.All())
	}
}

func TestReporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startReporter(t, codes.OK)
		for i := range meter.MaxPairs - 2 { // several messages
			p.call(strconv.Itoa(i), meter.Succeeded)
		}
		time.Sleep(report.MaxInterval)
		p.expect(t, "web 0", 1)
		p.expect(t, "web 2000", 1)

		p.call("api", meter.Failed)
		time.Sleep(report.MinInterval)
		p.expect(t, "web api", 1)

		p.status.Store(uint32(codes.Unavailable))
		p.call("db", meter.Succeeded)
		time.Sleep(report.MaxInterval + maxBacklogAge + time.Second)
		p.status.Store(uint32(codes.OK))
		time.Sleep(maxBackoff + report.MaxInterval)
		p.expect(t, "web db", 0) // the backlog is not current traffic
		p.call("db", meter.Succeeded)
		time.Sleep(report.MaxInterval)
		p.expect(t, "web db", 1)

		p.service.Store(new("shop"))
		time.Sleep(report.MaxInterval)
		synctest.Wait()
		p.call("api", meter.Succeeded)
		p.stop()
		p.expect(t, "shop api", 1)
	})
}

// TestReporterWithOldAgent checks that the proxy is quiet, and that the backlog is not a spike after the agent's upgrade.
func TestReporterWithOldAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startReporter(t, codes.Unimplemented)
		p.call("api", meter.Succeeded)
		time.Sleep(3*oldAgentRetry + time.Second)
		p.status.Store(uint32(codes.OK))
		time.Sleep(oldAgentRetry)
		p.expect(t, "web api", 0)
	})
}
