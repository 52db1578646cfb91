// Package report defines the gRPC method with which a built-in proxy reports its traffic to an agent.
//
// The request is a BytesValue with the result of Encode. The response is a Duration: the time until the next regular report. A sample
// without counts stands for a connection or request that is still open.
package report

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// The method is part of the service that streams config snapshots. Its name is part of the wire protocol.
const (
	Method     = "Report"
	FullMethod = "/" + proxy.ServiceName + "/" + Method
)

// The limits of the protocol.
const (
	MaxSamples = 128 // in one message; a larger report takes several
	// MaxNameBytes limits the total length of a sample's names.
	MaxNameBytes = 2 << 10

	// MinInterval is the shortest time between two reports. Every interval is a multiple of it.
	MinInterval = 2 * time.Second
	// MaxInterval is the longest time between two reports.
	MaxInterval = 20 * time.Second
)

// Source identifies the proxy that reports.
type Source struct {
	Node, ID string // its registration
	Service  string // the service that it represents, or the gateway's name
}

// Request is a report whose samples are still encoded, so that the agent can authorize it first.
type Request struct {
	Source
	Samples []byte
}

// asArrays omits the field names, which would be three quarters of a report, and of each copy that the agent makes of it. Agents of every
// release decode both forms. A sample's fields must therefore keep their order, with new ones at the end.
var asArrays = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.StructToArray = true
	return h
}()

// Encode encodes a report of at most MaxSamples.
func Encode(source Source, samples []telemetry.Sample) ([]byte, error) {
	var data []byte
	if err := codec.NewEncoderBytes(&data, asArrays).Encode(samples); err != nil {
		return nil, err
	}
	return proxy.Encode(&Request{source, data})
}

var errNoService = errors.New("it does not name a service")

// DecodeRequest decodes the result of Encode. It is safe for untrusted input.
func DecodeRequest(data []byte) (r Request, err error) {
	if containers, _ := wire.Containers(data); containers > 1 { // Decode reports invalid msgpack
		return r, errors.New("it has nested arrays or maps")
	}
	if err := proxy.Decode(data, &r); err != nil {
		return r, err
	}
	if r.Service == "" {
		return r, errNoService
	}
	return r, nil
}

// DecodeSamples decodes Request.Samples. It is safe for untrusted input.
func DecodeSamples(data []byte) (samples []telemetry.Sample, err error) {
	// A sample can take one byte on the wire, so the length is checked before decoding.
	if e, _ := wire.ParseElement(data); e.Kind != wire.ArrayElement && e.Kind != wire.NilElement || e.Children > MaxSamples {
		return nil, fmt.Errorf("it is not a list of at most %d samples", MaxSamples)
	}
	if err := proxy.Decode(data, &samples); err != nil {
		return nil, err
	}
	for i := range samples {
		if err := check(&samples[i]); err != nil {
			return nil, fmt.Errorf("sample %d: %w", i+1, err)
		}
	}
	return samples, nil
}

func check(s *telemetry.Sample) error {
	if s.Side != telemetry.Outbound && s.Side != telemetry.Inbound {
		return fmt.Errorf("invalid side %d", s.Side)
	}
	if !NamesFit(s.Other, s.Subset, s.Linked) {
		return fmt.Errorf("its names are longer than %d bytes", MaxNameBytes)
	}
	for i, b := range s.Latency {
		if b.Index >= telemetry.Buckets || i > 0 && b.Index <= s.Latency[i-1].Index {
			return errors.New("its latency buckets are out of range or not in ascending order")
		}
	}
	return nil
}

// NamesFit reports whether a sample's names are within MaxNameBytes.
func NamesFit(other telemetry.Service, subset, linked string) bool {
	return len(other.Name)+len(other.Datacenter)+len(other.Peer)+len(subset)+len(linked) <= MaxNameBytes
}
