package ui

import (
	"strconv"

	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// flowStatus returns the health status that a flow's errors correspond to.
func flowStatus(f display.Flow) string {
	switch {
	case f.Failing():
		return wire.HealthCritical
	case f.Degraded():
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// grouped formats a number with thousands separators.
func grouped(n uint64) string {
	text := strconv.FormatUint(n, 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func byteCount(n uint64) string { return display.Bytes(float64(n)) }
