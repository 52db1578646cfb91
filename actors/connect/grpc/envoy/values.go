package envoy

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Envoy uses wrapper types to distinguish an unset value from zero.

func boolean(v bool) *wrapperspb.BoolValue { return wrapperspb.Bool(v) }

func number[N int | uint32](v N) *wrapperspb.UInt32Value { return wrapperspb.UInt32(uint32(v)) }

// optional returns a number, or nil if there is none.
func optional[N int | uint32](v *N) *wrapperspb.UInt32Value {
	if v == nil {
		return nil
	}
	return number(*v)
}

// percentage returns a number of at most 100, or nil if there is none.
func percentage(v *uint32) *wrapperspb.UInt32Value {
	if v == nil {
		return nil
	}
	return number(min(*v, 100))
}

// maxDuration limits all timeouts, because Envoy NACKs the largest values of time.Duration.
const maxDuration = 100 * 365 * 24 * time.Hour

// milliseconds returns a timeout. Envoy NACKs a negative one.
func milliseconds(n int) *durationpb.Duration {
	return duration(min(time.Duration(max(n, 0)), maxDuration/time.Millisecond) * time.Millisecond)
}

func duration(d time.Duration) *durationpb.Duration { return durationpb.New(min(d, maxDuration)) }
