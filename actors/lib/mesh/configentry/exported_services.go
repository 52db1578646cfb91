package configentry

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

func checkExportedServices(e *api.ExportedServicesConfigEntry) error {
	if e.Name != "default" {
		return errors.New(`exported-services Name must be "default"`)
	}
	for i, s := range e.Services {
		at := fmt.Sprintf("Services[%d]", i)
		switch {
		case s.Name == "":
			return fmt.Errorf("%s: service name cannot be empty", at)
		case len(s.Consumers) == 0:
			return fmt.Errorf("%s: must have at least one consumer", at)
		}
		for j, c := range s.Consumers {
			if err := checkConsumer(c); err != nil {
				return fmt.Errorf("%s.Consumers[%d]: %w", at, j, err)
			}
		}
	}
	return nil
}

func checkConsumer(c api.ServiceConsumer) error {
	switch {
	case c.SamenessGroup != "":
		return errors.New("sameness-groups are an enterprise-only feature")
	case c.Peer != "" && c.Partition != "":
		return errors.New("must define at most one of Peer, Partition, or SamenessGroup")
	case c.Partition == wire.WildcardName:
		return errors.New("exporting to all partitions (wildcard) is not supported")
	case c.Peer == wire.WildcardName:
		return errors.New("exporting to all peers (wildcard) is not supported")
	}
	return nil
}

// Exports returns the services that an entry exports. It omits services in other namespaces and partitions, which earlier releases have stored.
func Exports(e *api.ExportedServicesConfigEntry) []api.ExportedService {
	return slices.DeleteFunc(slices.Clone(e.Services), func(s api.ExportedService) bool { return !identity.IncludesDefault(e.Partition, s.Namespace) })
}

// IsExported reports whether exports let a peer see a service.
func IsExported(exports []api.ExportedService, service, peer string) bool {
	return slices.ContainsFunc(exports, func(s api.ExportedService) bool {
		return (s.Name == service || s.Name == wire.WildcardName) &&
			slices.ContainsFunc(s.Consumers, func(c api.ServiceConsumer) bool { return c.Peer == peer })
	})
}
