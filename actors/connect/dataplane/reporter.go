package dataplane

import (
	"context"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	reportTimeout = 10 * time.Second
	// flushTimeout is how long a stopped proxy tries to deliver its last report.
	flushTimeout = time.Second
	// maxBacklogAge is the longest outage whose counts are still reported. After a longer one, they would inflate the current
	// rates, and may be older than the leader's figures.
	maxBacklogAge = 5 * time.Second
	// oldAgentRetry is the delay between attempts to report to an agent that does not have the method.
	oldAgentRetry = time.Minute
)

// startReporting reports the proxy's traffic until it stops. It requires a plan.
func (p *sidecar) startReporting() {
	if p.cfg.ReportTraffic == nil || p.active.Load().Service.Kind == wire.ServiceKindMeshGateway {
		return
	}
	p.cfg.Lifecycle.reporters.Enter()
	go func() {
		defer p.cfg.Lifecycle.reporters.Leave()
		p.cfg.ReportTraffic(p.ctx, p.reportSource, p.drainMeter)
	}()
}

func (p *sidecar) reportSource() report.Source {
	now := p.active.Load()
	return report.Source{Node: now.Node.Node, ID: now.Service.ID, Service: now.Name()}
}

func (p *sidecar) drainMeter() []telemetry.Sample {
	if p.meter.Dropped() > 0 {
		p.reached(pairLimit, "", meter.MaxPairs)
	}
	return p.meter.Drain()
}

// ReportTraffic implements Config.ReportTraffic. It retries with backoff.
func (a *Agent) ReportTraffic(running context.Context, source func() report.Source, drain func() []telemetry.Sample) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(running))
	defer cancel()
	defer context.AfterFunc(running, func() {
		wallclock.Pause(ctx, flushTimeout)
		cancel()
	})()
	r := &reporter{agent: a, source: source, drain: drain, drained: time.Now()}
	for running.Err() == nil {
		err := r.run(ctx, running.Done())
		r.failures++
		delay := backoff.Random(r.failures, minBackoff, maxBackoff)
		switch problem := status.Convert(err); {
		case running.Err() != nil:
		case problem.Code() == codes.Unimplemented:
			delay = oldAgentRetry
		case problem.Code() == codes.Unavailable: // WatchSnapshots logs it
		case problem.Message() != r.problem:
			r.problem = problem.Message()
			a.Logger.Warn("cannot report traffic figures to the agent; retrying", zap.String("proxy", source().ID), zap.String("reason", r.problem))
		}
		wallclock.Pause(running, delay)
	}
}

// reporter holds the state of one proxy's reports.
type reporter struct {
	agent  *Agent
	source func() report.Source
	drain  func() []telemetry.Sample

	batch    meter.Batch
	interval time.Duration
	drained  time.Time
	failures int    // since the agent last accepted a report
	problem  string // the latest one that was logged
}

// run reports until a call fails, or until it has delivered the last report after stop is closed.
func (r *reporter) run(ctx context.Context, stop <-chan struct{}) error {
	err := r.call(ctx, nil) // the counts stay in the meter until the agent responds
	if err == nil && time.Since(r.drained) > maxBacklogAge {
		err = r.send(ctx, meter.OnlySeen(r.batch.Flush(r.latest())))
	}
	ticks := time.NewTicker(report.MinInterval)
	defer ticks.Stop()
	for err == nil {
		select {
		case <-ticks.C:
			if samples, due := r.batch.Tick(r.latest()); due {
				err = r.send(ctx, samples)
				if err == nil {
					r.failures, r.problem = 0, ""
				}
			}
		case <-stop:
			return r.send(ctx, r.batch.Flush(r.latest()))
		}
	}
	return err
}

func (r *reporter) latest() []telemetry.Sample {
	r.drained = time.Now()
	return r.drain()
}

// send sends one report, which may be empty. If the agent is unreachable or overloaded, the samples become part of a later report.
func (r *reporter) send(ctx context.Context, samples []telemetry.Sample) error {
	for {
		n := min(len(samples), report.MaxSamples)
		err := r.call(ctx, samples[:n])
		if code := status.Code(err); code == codes.Unavailable || code == codes.ResourceExhausted {
			r.batch.Add(samples)
		}
		if samples = samples[n:]; err != nil || len(samples) == 0 {
			return err
		}
	}
}

// call sends one message, and applies the interval in the response.
func (r *reporter) call(ctx context.Context, samples []telemetry.Sample) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if token := r.agent.Token(); token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, tokenKey, token)
	}
	data, err := report.Encode(r.source(), samples)
	if err != nil {
		return err
	}
	var interval durationpb.Duration
	if err := r.agent.Conn.Invoke(ctx, report.FullMethod, wrapperspb.Bytes(data), &interval); err != nil {
		return err
	}
	if next := interval.AsDuration(); next != r.interval {
		r.interval = next
		r.batch.SetInterval(next, rand.IntN)
	}
	return nil
}
