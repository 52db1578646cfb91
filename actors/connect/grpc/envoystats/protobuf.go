// Package envoystats translates Envoy's reports into traffic samples. It is pure.
//
//	metrics service     ──▶ Outbound: requests, errors, latency, connections and bytes for each callee, from cluster stats
//	access log service  ──▶ Inbound: denied requests, and closed TCP connections, for each caller
//
// A metrics report contains every stat that Envoy has ever changed, and few of them matter here. The package therefore scans the
// encoded messages, and allocates nothing for the parts that it skips.
package envoystats

import (
	"errors"
	"iter"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

var errProtobuf = errors.New("the report is not valid protobuf")

// message is an encoded protobuf message, or the value of one field. Missing and malformed fields read as zero.
type message []byte

// next returns the first field, and the rest of the message. The number is 0 if the field is malformed.
func (m message) next() (number protowire.Number, value, rest message) {
	number, kind, n := protowire.ConsumeTag(m)
	if n < 0 || !number.IsValid() || kind == protowire.StartGroupType { // Envoy has no groups, and skipping them recurses
		return 0, nil, nil
	}
	size := protowire.ConsumeFieldValue(number, kind, m[n:])
	if size < 0 {
		return 0, nil, nil
	}
	value = m[n : n+size]
	if kind == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	return number, value, m[n+size:]
}

// check returns an error if the top level of the message is malformed.
func (m message) check() error {
	for len(m) > 0 {
		var number protowire.Number
		if number, _, m = m.next(); number == 0 {
			return errProtobuf
		}
	}
	return nil
}

// all returns the values of a repeated field.
func (m message) all(field protowire.Number) iter.Seq[message] {
	return func(yield func(message) bool) {
		for rest := m; len(rest) > 0; {
			var number protowire.Number
			var value message
			if number, value, rest = rest.next(); number == field && !yield(value) {
				return
			}
		}
	}
}

// get returns the first value of a field.
func (m message) get(field protowire.Number) message {
	for value := range m.all(field) {
		return value
	}
	return nil
}

func (m message) uint() uint64 {
	n, _ := protowire.ConsumeVarint(m)
	return min(n, maxCount)
}

// float returns a double, limited to the range from 0 to maxCount.
func (m message) float() float64 {
	bits, _ := protowire.ConsumeFixed64(m)
	if f := math.Float64frombits(bits); f > 0 {
		return min(f, maxCount)
	}
	return 0 // also for NaN
}

// maxCount limits each value in a report, so that sums do not overflow.
const maxCount = 1 << 40
