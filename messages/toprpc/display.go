package toprpc

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/telemetry/display"
)

// Sources lists the agents whose requests are included.
func (t *Top) Sources() string {
	var names []string
	for _, a := range t.Agents {
		switch {
		case a.Error != "":
		case a.Leader:
			names = append(names, a.Name+" (leader)")
		case a.Client:
			names = append(names, a.Name+" (client agent)")
		default:
			names = append(names, a.Name)
		}
	}
	return strings.Join(names, ", ")
}

// Warnings describes the figures that are missing.
func (t *Top) Warnings() (all []string) {
	for _, a := range t.Agents {
		if a.Error != "" {
			all = append(all, fmt.Sprintf("Requests to server %s are not included: %s", a.Name, a.Error))
		}
	}
	if t.StorageError != "" {
		all = append(all, "Stored data could not be read from server "+t.StorageError)
	}
	return all
}

// CostText formats the cost as a duration.
func (l RequestLoad) CostText() string { return display.Latency(float64(l.Cost) / 1000) }

// Size formats the bytes received and sent.
func (l RequestLoad) Size() string { return display.Bytes(float64(l.Bytes)) }

// Size formats the size of the whole state.
func (s *Storage) Size() string { return display.Bytes(float64(s.StateBytes)) }

// Size formats the stored bytes.
func (d StoredData) Size() string { return display.Bytes(float64(d.Bytes)) }

// Size formats the stored bytes and their limit.
func (q QuotaUsage) Size() string {
	if q.MaxBytes == 0 {
		return display.Bytes(float64(q.Bytes))
	}
	return display.Bytes(float64(q.Bytes)) + " of " + display.Bytes(float64(q.MaxBytes))
}

// CountText formats the number of keys or instances and its limit. It is empty for the whole state.
func (q QuotaUsage) CountText() string {
	switch {
	case q.Kind == StateQuota:
		return ""
	case q.MaxCount == 0:
		return strconv.FormatInt(q.Count, 10)
	}
	return fmt.Sprintf("%d of %d", q.Count, q.MaxCount)
}
