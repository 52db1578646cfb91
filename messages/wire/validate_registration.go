package wire

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
)

// This file holds the rules for every service and check that is written to the catalog of this cluster, whether
// by a catalog registration, by a transaction or by an agent.

// Clients match the texts of these errors.
var (
	// ErrPeerName rejects a write to the catalog of a peer, which only the peering stream may change.
	ErrPeerName = errors.New("cannot register requests with PeerName in them")
	// ErrServiceMeta is wrapped by the error for invalid metadata.
	ErrServiceMeta = NewError("Invalid Service Meta")

	errServiceName    = errors.New("Must provide service name (Service.Service) when service ID is provided")
	errServiceAddress = errors.New("Invalid service address")
	errProxyDepth     = fmt.Errorf("the proxy configuration nests deeper than %d levels; flatten it", maxProxyDepth)
)

// maxProxyDepth limits the free-form values of a proxy. Responses and the changes for replicas wrap a service in more levels than
// its registration does, and must stay below MaxDepth, or no agent could decode them.
const maxProxyDepth = 48

// ValidateInstance returns an error if the catalog must not store the service instance.
func ValidateInstance(s *NodeService) error {
	if s.PeerName != "" {
		return ErrPeerName
	}
	if err := ValidateService(s); err != nil {
		return err
	}
	if s.ID != "" && s.Service == "" {
		return errServiceName
	}
	if addr, err := netip.ParseAddr(s.Address); err == nil && addr.IsUnspecified() {
		return errServiceAddress
	}
	if side := s.Connect.SidecarService; s.Proxy.nestsTooDeeply() || side != nil && side.Proxy != nil && side.Proxy.nestsTooDeeply() {
		return errProxyDepth
	}
	if err := cmp.Or(RejectNUL("service ID", s.ID), RejectNUL("service name", s.Service)); err != nil {
		return err
	}
	if err := ValidateServiceMeta(s.Kind, s.Meta); err != nil {
		return fmt.Errorf("%w: %w", ErrServiceMeta, err)
	}
	return nil
}

func (p *ConnectProxyConfig) nestsTooDeeply() bool {
	return deeperThan(p.Config, maxProxyDepth) ||
		slices.ContainsFunc(p.Upstreams, func(u Upstream) bool { return deeperThan(u.Config, maxProxyDepth) }) ||
		slices.ContainsFunc(p.EnvoyExtensions, func(e EnvoyExtension) bool { return deeperThan(e.Arguments, maxProxyDepth) })
}

// deeperThan reports whether a decoded value has more levels of maps and lists than allowed.
func deeperThan(value any, levels int) bool {
	switch v := value.(type) {
	case []any:
		return levels == 0 || slices.ContainsFunc(v, func(item any) bool { return deeperThan(item, levels-1) })
	case map[string]any:
		for _, item := range v {
			if levels > 0 && deeperThan(item, levels-1) {
				return true
			}
		}
		return levels == 0
	}
	return false
}

// ValidateCheck returns an error if the catalog must not store the check.
func ValidateCheck(c *HealthCheck) error {
	if c.PeerName != "" {
		return ErrPeerName
	}
	return RejectNUL("check ID", c.CheckID)
}

// RejectNUL returns an error for a name with a NUL byte. Many programs and terminals cut the name off there.
func RejectNUL(what, name string) error {
	if strings.Contains(name, "\x00") {
		return fmt.Errorf("%s %q must not contain a NUL byte", what, name)
	}
	return nil
}

// ReservedCheckID reports whether the check uses an ID that belongs to its node or to the maintenance mode of a different
// service. The comparison ignores case, as the catalog does. Such a check would block the rightful one, so writing it requires
// node:write.
func ReservedCheckID(c *HealthCheck) bool {
	id := identity.Fold(c.CheckID)
	if service, ok := strings.CutPrefix(id, ServiceMaintPrefix); ok {
		return service != identity.Fold(c.ServiceID)
	}
	return id == NodeMaint || id == identity.Fold(SerfCheckID)
}
