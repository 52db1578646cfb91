// Package delta is the state machine of one delta xDS (incremental ADS) stream: it decides what to send to Envoy, and when. It is pure.
//
//	desired resources ──Offer────▶ Stream ──Next──▶ responses
//	Envoy's requests  ──Receive──▶
//
// It never breaks a working configuration:
//
//   - Updates are make-before-break. Listeners and routes wait until Envoy has ACKed clusters and endpoints, and a cluster is
//     removed only when nothing else is left to send. An aggregate cluster replaces a cluster after its members (next.go).
//   - A warming cluster blocks all cluster updates, so its request for endpoints gets a response even if they are no longer offered.
//   - A NACKed resource is resent only if it changes, or after Retry. Envoy keeps the previous version, so its clusters are also kept.
//   - Unless a NACK lists the resources that it rejects, Envoy may have discarded the whole response. Its resources are resent in
//     ever smaller responses, until each has been ACKed or NACKed alone.
//   - After a reconnect, Envoy lists its versions and gets only the differences. Placeholders do not replace those versions.
//   - While the offer is incomplete, only listeners are removed.
package delta

import (
	"errors"
	"maps"
	"slices"
	"strings"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
)

// Wildcard is the name that subscribes to all resources of a kind.
const Wildcard = "*"

// ErrNoType is returned for a request without a type URL.
var ErrNoType = errors.New("type URL is required for ADS") // Consul's text

// Stream is the state of one stream. Create it with New.
type Stream struct {
	offered  *envoy.Resources // nil until the first Offer
	complete bool             // resources that are not offered should be removed
	kinds    [envoy.Kinds]subscription
	nonces   uint64
}

// subscription tracks what the proxy wants and has of one resource kind.
type subscription struct {
	begun     bool // the proxy has subscribed
	all       bool // a wildcard subscription
	names     map[string]bool
	has       map[string]string // by name: the version last sent, or reported on connect; "" if it must be resent
	initial   map[string]string // by name: the version reported on connect
	inherited map[string]bool   // true: the version reported on connect is still in use; false: it or its parent has been replaced
	rejected  map[string]bool   // NACKed, so the proxy has an older version or none
	pending   *response         // sent but not yet ACKed or NACKed
	limit     int               // the most resources per response while searching for the cause of a NACK; 0 otherwise
	responded bool              // at least one response was sent
}

// response records a response that was sent.
type response struct {
	nonce   string
	names   []string         // the resources that it updates or removes
	updates int              // how many of them it updates
	from    *envoy.Resources // the offer at the time
}

// New returns the state of a new stream.
func New() *Stream {
	s := &Stream{}
	for k := range s.kinds {
		s.kinds[k] = subscription{names: map[string]bool{}, has: map[string]string{}, inherited: map[string]bool{}, rejected: map[string]bool{}}
	}
	return s
}

// NACK describes resources that the proxy has rejected.
type NACK struct {
	Kind  envoy.Kind
	Names []string
	Text  string
}

// Receive processes a request. The result is nil unless the request is a NACK.
func (s *Stream) Receive(r *discovery.DeltaDiscoveryRequest) (*NACK, error) {
	if r.GetTypeUrl() == "" {
		return nil, ErrNoType
	}
	kind, ok := envoy.KindOf(r.GetTypeUrl())
	if !ok {
		return nil, nil // this agent never offers that kind, and the proxy works without it
	}
	k := &s.kinds[kind]
	if !k.begun {
		k.begun, k.initial = true, r.GetInitialResourceVersions()
		k.all = len(r.GetResourceNamesSubscribe()) == 0
		for name, version := range k.initial {
			_, replaced := k.inherited[name]
			k.has[name], k.inherited[name] = version, !replaced
		}
	}
	k.unsubscribe(r.GetResourceNamesUnsubscribe())
	for _, name := range r.GetResourceNamesSubscribe() {
		if name == Wildcard {
			k.all = true
			continue
		}
		k.names[name] = true
		k.has[name] = "" // the proxy waits for a response even if it has the resource
		s.invalidateDependents(kind, name)
	}
	return s.acknowledge(kind, r), nil
}

// unsubscribe removes names from the subscription.
func (k *subscription) unsubscribe(names []string) {
	for _, name := range names {
		delete(k.names, name)
		delete(k.inherited, name)
		switch {
		case name == Wildcard:
			k.all = false
			maps.DeleteFunc(k.has, func(name, _ string) bool { return !k.names[name] })
		case k.all:
			k.has[name] = "" // the proxy must be told whether the wildcard still covers it
		default:
			delete(k.has, name)
			delete(k.rejected, name)
		}
	}
}

// acknowledge processes a request that ACKs or NACKs the pending response.
func (s *Stream) acknowledge(kind envoy.Kind, r *discovery.DeltaDiscoveryRequest) *NACK {
	k := &s.kinds[kind]
	if k.pending == nil || k.pending.nonce != r.GetResponseNonce() {
		return nil
	}
	sent := k.pending
	k.pending = nil
	for _, name := range sent.names {
		delete(k.rejected, name)
	}
	if r.GetErrorDetail() == nil {
		return nil
	}
	nack := &NACK{Kind: kind, Names: sent.names, Text: r.GetErrorDetail().GetMessage()}
	if len(sent.names) > 1 && sent.updates > 0 {
		if nack.Names = listedIn(nack.Text, sent.names); len(nack.Names) == 0 {
			k.bisect(sent)
			return nil
		}
	}
	k.limit = 0
	for _, name := range nack.Names {
		k.rejected[name] = true
	}
	return nack
}

// bisect arranges for a rejected response to be resent in halves. Any of its resources may be at fault, and Envoy may have discarded
// the others.
func (k *subscription) bisect(rejected *response) {
	for _, name := range rejected.names {
		if k.all || k.names[name] {
			k.has[name] = ""
		}
	}
	k.limit = max(rejected.updates/2, 1)
}

// Sent returns the last version sent of a resource.
func (s *Stream) Sent(kind envoy.Kind, name string) string { return s.kinds[kind].has[name] }

// HasNACK reports whether the proxy has rejected resources and not yet accepted replacements.
func (s *Stream) HasNACK() bool {
	return slices.ContainsFunc(s.kinds[:], func(k subscription) bool { return len(k.rejected) > 0 })
}

// Retry marks the rejected resources for resending, except for secrets that Envoy would ACK without loading them. The stream must be idle.
func (s *Stream) Retry() {
	for kind := range s.kinds {
		k := &s.kinds[kind]
		for name := range k.rejected {
			r := s.offered.Of[kind][name]
			if r != nil && k.has[name] != "" && (envoy.Kind(kind) != envoy.Secret || envoy.RetriedSecret(r.Body, "") != nil) {
				k.has[name] = ""
			}
		}
	}
}

// listedIn returns the resources that a NACK's message lists. Envoy lists rejected listeners and clusters, and has then applied the
// others. The result is empty if the message is not such a list, or only a part of one.
func listedIn(text string, names []string) []string {
	for heading, separator := range map[string]string{"Error adding/updating listener(s) ": "\n", "Error adding/updating cluster(s) ": ", "} {
		if list, ok := strings.CutPrefix(text, heading); ok && !strings.HasSuffix(list, "(truncated)") {
			list = separator + list
			return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.Contains(list, separator+name+": ") })
		}
	}
	return nil
}

// invalidateDependents marks a cluster's endpoints or a listener's routes for resending, because Envoy drops them when it gets
// their parent again.
func (s *Stream) invalidateDependents(kind envoy.Kind, name string) {
	if s.offered == nil || s.offered.Of[kind][name] == nil {
		return
	}
	for _, need := range s.offered.Of[kind][name].Needs {
		s.kinds[kind+1].inherited[need] = false
		if lost := s.kinds[kind+1].has; lost[need] != "" {
			lost[need] = ""
		}
	}
}

// Offer replaces the desired resources. Unless the offer is complete, the proxy also keeps any others that it has,
// except for listeners.
func (s *Stream) Offer(r *envoy.Resources, complete bool) { s.offered, s.complete = r, complete }
