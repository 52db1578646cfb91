package configentry

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// A subset name becomes a label in the SNI.
var subsetName = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func checkServiceResolver(e *api.ServiceResolverConfigEntry) error {
	for _, name := range slices.Sorted(maps.Keys(e.Subsets)) {
		if name == "" {
			return errors.New("Subset defined with empty name")
		}
		if !subsetName().MatchString(name) {
			return fmt.Errorf("Subset %q is invalid: must be 63 characters or fewer, begin or end with lower case alphanumeric characters, and contain lower case alphanumeric characters or '-' in between", name)
		}
	}
	if e.DefaultSubset != "" && !hasSubset(e, e.DefaultSubset) {
		return fmt.Errorf("DefaultSubset %q is not a valid subset", e.DefaultSubset)
	}
	if err := checkPrioritizeByLocality(e.PrioritizeByLocality); err != nil {
		return err
	}
	if err := checkRedirect(e); err != nil {
		return err
	}
	for _, subset := range slices.Sorted(maps.Keys(e.Failover)) {
		if err := checkFailover(e, subset, e.Failover[subset]); err != nil {
			return fmt.Errorf("Bad Failover[%q]%w", subset, err)
		}
	}
	if e.ConnectTimeout < 0 {
		return fmt.Errorf("Bad ConnectTimeout '%s', must be >= 0", e.ConnectTimeout)
	}
	if e.RequestTimeout < 0 {
		return fmt.Errorf("Bad RequestTimeout '%s', must be >= 0", e.RequestTimeout)
	}
	if err := checkPeakEWMA(e); err != nil {
		return err
	}
	if e.LoadBalancer != nil {
		return checkLoadBalancer(e.LoadBalancer)
	}
	return nil
}

func hasSubset(e *api.ServiceResolverConfigEntry, name string) bool {
	_, ok := e.Subsets[name]
	return ok
}

// foreignSubset reports whether a reference names a subset of this same service that does not exist.
func foreignSubset(e *api.ServiceResolverConfigEntry, service, subset string) bool {
	return subset != "" && (service == "" || service == e.Name) && !hasSubset(e, subset)
}

// checkEnterprise rejects Consul Enterprise features.
func checkEnterprise(partition, namespace, samenessGroup string) error {
	for _, field := range [][2]string{{"Partition", partition}, {"Namespace", namespace}, {"SamenessGroup", samenessGroup}} {
		if field[1] != "" {
			return fmt.Errorf("Setting %s requires Consul Enterprise", field[0])
		}
	}
	return nil
}

func checkRedirect(e *api.ServiceResolverConfigEntry) error {
	r := e.Redirect
	if r == nil {
		return nil
	}
	if err := checkEnterprise(r.Partition, r.Namespace, r.SamenessGroup); err != nil {
		return fmt.Errorf("Redirect: %w", err)
	}
	switch {
	case len(e.Failover) > 0:
		return errors.New("Redirect and Failover cannot both be set")
	case *r == api.ServiceResolverRedirect{}:
		return errors.New("Redirect is empty")
	case r.Peer != "" && r.ServiceSubset != "":
		return errors.New("Redirect.Peer cannot be set with Redirect.ServiceSubset")
	case r.Peer != "" && r.Datacenter != "":
		return errors.New("Redirect.Peer cannot be set with Redirect.Datacenter")
	case r.Service == "" && r.ServiceSubset != "":
		return errors.New("Redirect.ServiceSubset defined without Redirect.Service")
	case r.Service == "" && r.Peer != "":
		return errors.New("Redirect.Peer defined without Redirect.Service")
	case foreignSubset(e, r.Service, r.ServiceSubset):
		return fmt.Errorf("Redirect.ServiceSubset %q is not a valid subset of %q", r.ServiceSubset, e.Name)
	}
	return nil
}

// checkFailover validates a subset's failover. The caller prepends the field name to the error.
func checkFailover(e *api.ServiceResolverConfigEntry, subset string, f api.ServiceResolverFailover) error {
	if err := checkEnterprise("", f.Namespace, f.SamenessGroup); err != nil {
		return fmt.Errorf(": %w", err)
	}
	switch {
	case subset != wire.WildcardName && !hasSubset(e, subset):
		return errors.New(": not a valid subset subset") // as in Consul
	case f.Service == "" && f.ServiceSubset == "" && len(f.Datacenters) == 0 && len(f.Targets) == 0:
		return errors.New(": one of Service, ServiceSubset, Namespace, Targets, SamenessGroup, or Datacenters is required")
	case foreignSubset(e, f.Service, f.ServiceSubset):
		return fmt.Errorf(": ServiceSubset %q is not a valid subset of %q", f.ServiceSubset, e.Name)
	case len(f.Targets) > 0 && len(f.Datacenters) > 0:
		return errors.New(": Targets cannot be set with Datacenters")
	case len(f.Targets) > 0 && f.ServiceSubset != "":
		return errors.New(": Targets cannot be set with ServiceSubset")
	case len(f.Targets) > 0 && f.Service != "":
		return errors.New(": Targets cannot be set with Service")
	}
	if err := checkFailoverPolicy(f.Policy); err != nil {
		return fmt.Errorf(".Policy.%w", err)
	}
	for i, t := range f.Targets {
		if err := checkFailoverTarget(e, t); err != nil {
			return fmt.Errorf(".Targets[%d]: %w", i, err)
		}
	}
	if slices.Contains(f.Datacenters, "") {
		return errors.New(".Datacenters: found empty datacenter")
	}
	return nil
}

func checkFailoverTarget(e *api.ServiceResolverConfigEntry, t api.ServiceResolverFailoverTarget) error {
	if err := checkEnterprise(t.Partition, t.Namespace, ""); err != nil {
		return err
	}
	switch {
	case t.Peer != "" && t.ServiceSubset != "":
		return errors.New("Peer cannot be set with ServiceSubset")
	case t.Peer != "" && t.Datacenter != "":
		return errors.New("Peer cannot be set with Datacenter")
	case foreignSubset(e, t.Service, t.ServiceSubset):
		return fmt.Errorf("ServiceSubset %q is not a valid subset of %q", t.ServiceSubset, e.Name)
	}
	return nil
}

func relatedToResolver(e *api.ServiceResolverConfigEntry, yield func(string) bool) {
	if e.Redirect != nil && !yield(e.Redirect.Service) {
		return
	}
	for _, f := range e.Failover {
		if len(f.Targets) == 0 && !yield(f.Service) {
			return
		}
		for _, t := range f.Targets {
			if t.Peer == "" && !yield(t.Service) {
				return
			}
		}
	}
}

func resolverTargets(e *api.ServiceResolverConfigEntry) (names []string) {
	if e.Redirect != nil && e.Redirect.Peer == "" {
		names = append(names, e.Redirect.Service)
	}
	for _, f := range e.Failover {
		names = append(names, f.Service)
		for _, t := range f.Targets {
			if t.Peer == "" {
				names = append(names, t.Service)
			}
		}
	}
	return names
}
