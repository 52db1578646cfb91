package dataplane

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// This file decides which pair a request or connection belongs to, and how it has ended. reporter.go sends the figures.

// outboundPair returns the pair for traffic to a callee. A mesh gateway has none: the proxies at both ends count its traffic.
func (a *activePlan) outboundPair(callee traffic.Callee) meter.Key {
	if callee.Name == "" || a.Service.Kind == wire.ServiceKindMeshGateway {
		return meter.Key{}
	}
	return meter.Key{Side: telemetry.Outbound, Other: callee.Service, Subset: callee.Subset}
}

// inboundPair returns the pair for traffic to the service that in authorizes. datacenter is the one in the caller's certificate. A
// caller that was not identified has no name.
func (a *activePlan) inboundPair(in *traffic.Inbound, caller wire.IntentionSource, identified bool, datacenter string) meter.Key {
	key := meter.Key{Side: telemetry.Inbound}
	if in != a.In {
		key.Linked = in.Service
	}
	if identified {
		key.Other = traffic.ServiceIn(a.Snapshot, caller.Name, datacenter, caller.Peer)
	}
	return key
}

// connectionPair returns the pair for a mesh client's TCP connection. in is nil if the linked service has just been removed.
func (a *activePlan) connectionPair(in *traffic.Inbound, id *url.URL) meter.Key {
	if in == nil {
		return meter.Key{}
	}
	caller, ok := in.Caller(id)
	return a.inboundPair(in, caller, ok, datacenterOf(id))
}

// datacenterOf returns the datacenter in a service's SPIFFE ID, or "".
func datacenterOf(id *url.URL) string {
	who, _ := identity.ParseServiceID(id)
	return who.Datacenter
}

// record counts a request that has ended.
func (x *exchange) record(m *meter.Meter, latency time.Duration) {
	if x.opened == nil {
		m.Request(x.pair, x.outcome(), latency)
		return
	}
	x.opened.Request(x.outcome(), latency)
	x.opened.Close()
}

// outcome classifies the response that the client got. A client that leaves during the response has not seen an error, but one that
// gives up waiting for it has.
func (x *exchange) outcome() meter.Outcome {
	switch {
	case errors.Is(x.err, errDenied) && x.pair.Side == telemetry.Inbound:
		return meter.Denied
	case x.status == 0, x.status >= http.StatusInternalServerError, x.truncated:
		return meter.Failed
	case !errors.Is(x.err, errAuthzDenied) && hasGRPCError(x.w.Header()):
		return meter.Failed
	}
	return meter.Succeeded
}

// hasGRPCError reports whether a response's trailers, or the headers of a trailers-only response, have a gRPC server error.
func hasGRPCError(h http.Header) bool {
	values := h[http.TrailerPrefix+"Grpc-Status"]
	if len(values) == 0 {
		values = h["Grpc-Status"]
	}
	if len(values) == 0 {
		return false
	}
	code, err := strconv.Atoi(values[0])
	return err != nil || telemetry.IsGRPCError(code)
}

// connectionOutcome classifies the result of a connector.
func connectionOutcome(err error) meter.Outcome {
	switch {
	case errors.Is(err, errDenied):
		return meter.Denied
	case err == nil, errors.Is(err, errAuthzDenied): // neither an intention's denial nor a fault
		return meter.Succeeded
	}
	return meter.Failed
}
