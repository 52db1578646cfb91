package tracing

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/wire"
)

// RejectedError says that a collector has accepted a request, but not all of its spans or log records. OTLP forbids a retry.
type RejectedError struct {
	Count  int64
	Reason string
}

// Error implements error.
func (e *RejectedError) Error() string {
	return fmt.Sprintf("the collector rejected %d of the batch: %.200q", e.Count, e.Reason)
}

// Rejection returns a *RejectedError if an encoded OTLP export response has rejected items. Traces and logs have the same fields.
func Rejection(response []byte) error {
	const partialSuccess, rejectedItems, errorMessage = 1, 1, 2
	partial := field(response, partialSuccess, protowire.BytesType).Bytes
	count, reason := field(partial, rejectedItems, protowire.VarintType), field(partial, errorMessage, protowire.BytesType)
	return rejected(int64(count.Varint), string(reason.Bytes))
}

// jsonRejection is Rejection for a trace collector that responds in JSON.
func jsonRejection(response []byte) error {
	var decoded struct {
		PartialSuccess struct {
			RejectedSpans json.Number
			ErrorMessage  string
		}
	}
	_ = json.Unmarshal(response, &decoded) // the status has reported success, and the body is optional
	count, _ := decoded.PartialSuccess.RejectedSpans.Int64()
	return rejected(count, decoded.PartialSuccess.ErrorMessage)
}

func rejected(count int64, reason string) error {
	if count <= 0 {
		return nil
	}
	return &RejectedError{count, reason}
}

// field returns a message's field, or the zero value.
func field(message []byte, number protowire.Number, kind protowire.Type) wire.ProtoValue {
	for v, err := range wire.ProtoValues(message) {
		if err == nil && v.Number == number && v.Kind == kind {
			return v
		}
	}
	return wire.ProtoValue{}
}
