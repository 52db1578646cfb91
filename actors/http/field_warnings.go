package http

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	meshproxy "github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxFieldWarnings limits how many unknown fields of one body are reported.
const maxFieldWarnings = 8

// withWarnings wraps the handler of a write. If the write succeeds, the warnings about its body are logged and added to the response.
func withWarnings(write handler) handler {
	return func(r *request) (*answer, error) {
		ans, err := write(r)
		if err != nil || len(r.warnings) == 0 || ans.status >= http.StatusBadRequest {
			return ans, err
		}
		warned := *ans // responses can be shared
		if warned.header = ans.header.Clone(); warned.header == nil {
			warned.header = http.Header{}
		}
		for _, w := range r.warnings {
			warned.header.Add(ignored.Header, w.text)
			if _, ok := r.api.nameWarnings.Allow(w.object + w.text); ok {
				r.api.log.Warn(w.text, zap.String("in", w.object))
			}
		}
		return &warned, nil
	}
}

// fieldWarning describes a part of a request's body that has no effect.
type fieldWarning struct{ object, text string }

// warnOf records the warnings about an object, which has a subject from package ignored and a name.
func (r *request) warnOf(subject, name string, found []ignored.Warning) {
	for _, w := range found {
		r.warnings = append(r.warnings, fieldWarning{shortened(subject + " " + name), w.String()})
	}
}

// warnOfRegistration records the warnings about a decoded registration, and about the unknown fields that decoding has dropped.
func (r *request) warnOfRegistration(decoded any, unknown []*unknownfield.Field) {
	var subject, name string
	switch d := decoded.(type) {
	case *wire.ServiceDefinition:
		subject, name = ignored.Service, d.Name
	case *wire.CheckDefinition:
		subject, name = ignored.Check, d.Name
	case *wire.RegisterRequest:
		subject, name = ignored.Catalog, d.Node
	}
	if len(unknown) > 0 { // the table may explain some of them
		var whole map[string]any
		if json.Unmarshal(r.body, &whole) == nil {
			decoded = whole
		}
	}
	found := ignored.Find(subject, decoded)
	r.warnOf(subject, name, found)
	r.warnOfUnknown(subject+" "+name, slices.DeleteFunc(unknown, func(f *unknownfield.Field) bool {
		return slices.ContainsFunc(found, func(w ignored.Warning) bool { return strings.HasSuffix("."+w.Path, "."+f.Name) })
	}))
}

// warnOfUnknown records a warning for each unknown field of an object.
func (r *request) warnOfUnknown(object string, fields []*unknownfield.Field) {
	for _, f := range fields[:min(len(fields), maxFieldWarnings)] {
		r.warnings = append(r.warnings, fieldWarning{shortened(object), "ignored a part of a registration: " + f.Error()})
	}
}

// warnOfService records a warning if an older server keeps a service or its sidecar out of the catalog, or if its address or an
// upstream's is in conflict.
func (r *request) warnOfService(msg *messages.RegisterService) {
	for ; msg != nil; msg = msg.Sidecar {
		texts := meshproxy.UpstreamWarnings(msg.Service)
		if at := msg.Service.TaggedAddresses[wire.TaggedAddressLANIPv4].Address; at != "" && at != msg.Service.Address && net.ParseIP(msg.Service.Address).To4() != nil {
			texts = append(texts, fmt.Sprintf("DNS returns the tagged address lan_ipv4, %s, instead of the Address %s", at, msg.Service.Address))
		}
		if err := r.access().AdmitForwarded(&wire.RegisterRequest{Service: msg.Service}); err != nil {
			texts = append(texts, fmt.Sprintf("the service %+.160q is registered with this agent, but the catalog is not updated: %s", msg.Service.ID, err))
		}
		for _, text := range texts {
			r.warnings = append(r.warnings, fieldWarning{shortened(ignored.Service + " " + msg.Service.Service), text})
		}
	}
}
