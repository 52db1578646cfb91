package local

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages/wire"
)

// The catalog fills in fields that a registration leaves out. The same fields are
// filled in here. Otherwise the service would differ from the catalog for ever, and
// each sync would write it again. A registration that the catalog would always refuse
// is refused here.

var (
	errNoServiceName = errors.New("Missing service name")         // Consul's text
	errNoCheckID     = errors.New("Must provide CheckID or Name") // Consul's text
	errConsulService = fmt.Errorf("the service ID %q is reserved for this server itself; choose another", wire.ConsulServiceID)
	errSerfCheck     = fmt.Errorf("the check ID %q is reserved for the Serf health check; choose another", wire.SerfCheckID)
)

// normalizeService returns a copy of a service as the catalog stores it.
func normalizeService(s *wire.NodeService) (*wire.NodeService, error) {
	if s == nil || s.Service == "" {
		return nil, errNoServiceName
	}
	def := *s
	def.ID = cmp.Or(def.ID, def.Service)
	def.RaftIndex = wire.RaftIndex{}
	def.FillDefaultPorts()
	if def.Weights == nil {
		def.Weights = &wire.Weights{Passing: 1, Warning: 1}
	}
	if err := wire.ValidateWeights(def.Weights); err != nil {
		return nil, fmt.Errorf("Invalid Weights: %w", err) // Consul's text
	}
	if err := wire.ValidateInstance(&def); err != nil {
		return nil, err
	}
	def.Connect.SidecarService = nil // which is not stored in the catalog
	return &def, nil
}

// normalizeCheck returns a copy of a check as the catalog stores it: a check of the
// service, or of the node if svc is nil.
func normalizeCheck(c *wire.HealthCheck, node string, svc *wire.NodeService) (*wire.HealthCheck, error) {
	if c == nil || checkIDOf(c) == "" {
		return nil, errNoCheckID
	}
	def := *c
	def.Node, def.CheckID = node, checkIDOf(c)
	def.RaftIndex = wire.RaftIndex{}
	def.Type = cmp.Or(def.Type, def.Definition.Type())
	def.Status = cmp.Or(def.Status, wire.HealthCritical)
	def.ServiceID, def.ServiceName, def.ServiceTags = "", "", nil
	if svc != nil {
		def.ServiceID, def.ServiceName, def.ServiceTags = svc.ID, svc.Service, svc.Tags
	}
	switch err := wire.ValidateCheck(&def); {
	case err != nil:
		return nil, err
	case def.CheckID == wire.SerfCheckID:
		return nil, errSerfCheck
	case healthtag.IsCheck(def.CheckID):
		return nil, fmt.Errorf("the check ID %q is reserved for the servers; choose another", def.CheckID)
	case !wire.ValidStatus(def.Status):
		return nil, invalidStatus(def.CheckID, def.Status)
	}
	return &def, nil
}
