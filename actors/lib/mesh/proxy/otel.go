package proxy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	otlpv1 "go.opentelemetry.io/proto/otlp/common/v1"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
)

// OTelLog is an OpenTelemetry access log with its defaults applied.
type OTelLog struct {
	*extension.AuthzGRPC // the collector
	Inbound              bool
	Upstream             string // for the built-in proxy, the ID of the upstream that leads to the collector; "": its URI does

	Name                 string
	Body                 string
	Attributes, Resource []Attribute // sorted by key

	FlushInterval time.Duration
	BufferBytes   int

	Retries                 int
	BaseBackoff, MaxBackoff time.Duration
}

// Attribute is an OpenTelemetry attribute. Its value is a string, because Envoy's log formatter rejects numbers and booleans.
type Attribute struct{ Key, Value string }

// The defaults of an OpenTelemetry access log. The buffer's are Envoy's, and the backoff's are Consul's.
const (
	otelFlushInterval = time.Second
	otelBufferBytes   = 16 << 10
	otelBaseBackoff   = time.Second
	otelMaxBackoff    = 30 * time.Second
)

// OTelLogOf applies the defaults to an extension's arguments. Without Body and Attributes, records have the fields of the JSON access log.
func OTelLogOf(e *Extension, args *extension.OTelAccessLog) *OTelLog {
	c := &args.Config
	l := &OTelLog{
		AuthzGRPC: c.GrpcService, Inbound: e.Inbound, Name: cmp.Or(c.LogName, e.Name), Attributes: attributesOf(c.Attributes), Resource: attributesOf(c.ResourceAttributes),
		FlushInterval: extension.Duration(c.BufferFlushInterval, otelFlushInterval), BufferBytes: cmp.Or(int(c.BufferSizeBytes), otelBufferBytes),
		Retries: 1, BaseBackoff: otelBaseBackoff, MaxBackoff: otelMaxBackoff,
	}
	if c.Body != nil {
		l.Body = fmt.Sprint(c.Body)
	} else if l.Attributes == nil {
		l.Attributes = attributesOf(LogFields)
	}
	if p := c.RetryPolicy; p != nil {
		l.BaseBackoff = extension.Duration(p.RetryBackOff.BaseInterval, otelBaseBackoff)
		l.MaxBackoff = max(extension.Duration(p.RetryBackOff.MaxInterval, otelMaxBackoff), l.BaseBackoff)
		if p.NumRetries != nil {
			l.Retries = int(*p.NumRetries)
		}
	}
	return l
}

func attributesOf(values map[string]any) (all []Attribute) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		all = append(all, Attribute{key, fmt.Sprint(values[key])})
	}
	return all
}

// addOTelLog adds an access log to the built-in proxy.
func (b *BuiltIn) addOTelLog(snap *Snapshot, e *Extension, args *extension.OTelAccessLog) {
	l := OTelLogOf(e, args)
	var err error
	if l.Upstream, err = snap.upstreamFor(l.Target); err != nil {
		b.Problems = append(b.Problems, e.Failure(err))
		return
	}
	b.OTelLogs = append(b.OTelLogs, l)
}

// OTelString returns a string as an OTLP value, which must be valid UTF-8.
func OTelString(text string) *otlpv1.AnyValue {
	return &otlpv1.AnyValue{Value: &otlpv1.AnyValue_StringValue{StringValue: strings.ToValidUTF8(text, "\uFFFD")}}
}

// OTelAttributes converts attributes to OTLP.
func OTelAttributes(attributes []Attribute) (all []*otlpv1.KeyValue) {
	for _, a := range attributes {
		all = append(all, &otlpv1.KeyValue{Key: a.Key, Value: OTelString(a.Value)})
	}
	return all
}
