package dataplane

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// send sends a request, retrying on other instances as the route's retry policy allows.
func (p *sidecar) send(x *exchange, r *http.Request, route *traffic.Route, target *traffic.Target, hash uint64) (*reply, error) {
	choice := choiceOf(*route, target, hash)
	instance := target.Pool.Pick(choice)
	if instance == nil {
		return nil, errUnhealthy
	}
	bodies := newReplayBody(r, route.Retries() > 0)
	defer bodies.commit()
	body, ok := bodies.next()
	if !ok {
		return nil, errRequestBody
	}
	for retries := 0; ; x.resends++ {
		x.upstream = instance.Address
		resp, outcome, err := p.try(r, body, route, target, instance)
		if !outcome.NotSent && !route.MayRetry(outcome) || r.Context().Err() != nil {
			return resp, err
		}
		if outcome.NotSent || outcome.Reset {
			choice.Exclude = append(choice.Exclude, instance)
		}
		if choice.Now = time.Now(); len(choice.Exclude) == 0 { // otherwise Pick ignores the turn, and an instance would lose it
			choice.Turn = target.Turn()
		}
		instance = target.Pool.Pick(choice)
		var delay time.Duration
		if !outcome.NotSent || instance == nil || len(choice.Exclude) >= maxTries { // a request that was never sent moves to another instance without using a retry
			if retries++; retries > route.Retries() || !route.MayRetry(outcome) {
				return resp, err
			}
			delay = traffic.RetryBackoff(retries, rand.Float64())
		}
		if instance == nil { // all have been tried
			choice.Exclude, choice.Turn = nil, target.Turn()
			instance = target.Pool.Pick(choice)
		}
		if body, ok = bodies.next(); !ok {
			return resp, err
		}
		if resp != nil {
			resp.close()
		}
		select {
		case <-time.After(delay):
		case <-r.Context().Done():
			return nil, context.Cause(r.Context())
		}
	}
}

// try sends a request to one instance, and records the outcome for outlier detection and load balancing.
func (p *sidecar) try(r *http.Request, body *attemptBody, route *traffic.Route, target *traffic.Target, instance *traffic.Instance) (*reply, traffic.Outcome, error) {
	sent := addressed(r, instance.Address, body)
	if route.RewriteHost {
		if host, _, _ := net.SplitHostPort(instance.Address); !proxy.IsIP(host) {
			sent.Host = host
		}
	}
	var begun time.Time
	if route.MeasuresLatency() {
		begun = time.Now()
	}
	left := instance.Begin()
	resp, err := p.targets.to(p, target).send(sent, target.HTTP2, p.stats.to(target))
	outcome, now := outcomeOf(r, resp, err), time.Now()
	if own := clientError(err, body); own != nil {
		left()
		return nil, traffic.Outcome{Canceled: true}, own
	}
	counts := !provoked(r, resp, target.HTTP2)
	if counts && !outcome.Canceled {
		target.Pool.Report(instance, outcome.Failed(), now)
	}
	if counts && route.MeasuresLatency() {
		observe(instance, resp, body, body.latency(begun, now), outcome, now)
	}
	if err != nil {
		left()
		return nil, outcome, err
	}
	resp.release = left
	return resp, outcome, nil
}

// observe records an attempt for latency-aware load balancing. A response that starts well can still fail, so it counts when it ends.
func observe(instance *traffic.Instance, resp *reply, body *attemptBody, latency time.Duration, start traffic.Outcome, now time.Time) {
	if resp == nil || start.Failed() || start.GRPCStatus != "" || start.Status == http.StatusSwitchingProtocols {
		instance.Observe(latency, start, now)
		return
	}
	instance.ObserveStart(latency, start, now)
	resp.ended = func() {
		end := start
		end.GRPCStatus, end.Reset = resp.Trailer.Get("Grpc-Status"), resp.truncated && !body.unreadable()
		end.Canceled = resp.incomplete && !end.Reset
		instance.ObserveEnd(latency, end, now, time.Now())
	}
}

// outcomeOf classifies the result of an attempt.
func outcomeOf(r *http.Request, resp *reply, err error) traffic.Outcome {
	if err == nil {
		return traffic.Outcome{Status: resp.StatusCode, Overloaded: resp.Header[overloadedHeader] != nil, GRPCStatus: resp.Header.Get("Grpc-Status")}
	}
	if cause := context.Cause(r.Context()); cause != nil && !errors.Is(cause, errTimeout) {
		return traffic.Outcome{Canceled: true}
	}
	notSent := errors.As(err, new(notConnected)) || unprocessed(err)
	return traffic.Outcome{NotSent: notSent, Reset: !notSent}
}
