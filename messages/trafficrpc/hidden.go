package trafficrpc

import (
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
)

// Traffic is the response of GET /v1/connect/traffic.
type Traffic struct {
	telemetry.Summary
	Hidden Hidden `json:",omitempty"`
}

// Hidden lists the readable local services that have traffic with services that the reader may not read. It has neither the
// names of those services nor any figures.
type Hidden map[string]HiddenTraffic

// HiddenTraffic describes all of a service's hidden pairs.
type HiddenTraffic struct {
	Failing bool // at least one of them is failing
}

// Recorder returns a Reader.Hide that adds to h. A query for one service records only that service: otherwise a reader could guess a
// hidden service's name, and learn what it calls.
func (h Hidden) Recorder(service string, onlyFailing bool, sees func(telemetry.Service) bool) func(caller, callee telemetry.Service, failing bool) {
	return func(caller, callee telemetry.Service, failing bool) {
		for _, end := range [...]telemetry.Service{caller, callee} {
			selected := (service == "" || identity.Equal(end.Name, service)) && (failing || !onlyFailing)
			if selected && end.Name != "" && end.Datacenter+end.Peer == "" && sees(end) {
				h[end.Name] = HiddenTraffic{Failing: failing || h[end.Name].Failing}
			}
		}
	}
}

// Has reports whether a service has hidden traffic, and so must not be shown as idle.
func (h Hidden) Has(service string) bool {
	_, ok := h[service]
	return ok
}
