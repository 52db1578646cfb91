package configentry

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	balancingPolicies = []string{"", "random", "round_robin", "least_request", "ring_hash", "maglev"}
	hashFields        = []string{"", "header", "cookie", "query_parameter"}
)

func checkLoadBalancer(b *api.LoadBalancer) error {
	const at = "Bad LoadBalancer "
	switch {
	case !slices.Contains(balancingPolicies, b.Policy):
		return fmt.Errorf(at+"policy: %q is not supported", b.Policy)
	case b.RingHashConfig != nil && b.Policy != "ring_hash":
		return fmt.Errorf(at+"configuration. RingHashConfig specified for incompatible load balancing policy %q", b.Policy)
	case b.LeastRequestConfig != nil && b.Policy != "least_request":
		return fmt.Errorf(at+"configuration. LeastRequestConfig specified for incompatible load balancing policy %q", b.Policy)
	case len(b.HashPolicies) > 0 && b.Policy != "ring_hash" && b.Policy != "maglev":
		return fmt.Errorf(at+"configuration: HashPolicies specified for non-hash-based Policy: %q", b.Policy)
	}
	for i, h := range b.HashPolicies {
		if err := checkHashPolicy(h); err != nil {
			return fmt.Errorf(at+"HashPolicy[%d]: %w", i, err)
		}
	}
	return nil
}

// checkPeakEWMA rejects an attempt to select latency-aware load balancing that would have no effect.
func checkPeakEWMA(e *api.ServiceResolverConfigEntry) error {
	_, inMeta := e.Meta[wire.MetaLeastRequestCost]
	if asPolicy := e.LoadBalancer != nil && e.LoadBalancer.Policy == wire.PeakEWMA; (inMeta || asPolicy) && !wire.UsesPeakEWMA(e) {
		return fmt.Errorf(`Bad LoadBalancer configuration: to balance by latency, set Policy to "least_request" and Meta[%q] to %q`, wire.MetaLeastRequestCost, wire.PeakEWMA)
	}
	return nil
}

// checkHashPolicy validates one hash policy: the source IP or a request field.
func checkHashPolicy(h api.HashPolicy) error {
	switch {
	case !slices.Contains(hashFields, h.Field):
		return fmt.Errorf("%q is not a supported field", h.Field)
	case h.SourceIP && h.Field != "":
		return fmt.Errorf("A single hash policy cannot hash both a source address and a %q", h.Field)
	case h.SourceIP && h.FieldValue != "":
		return errors.New("A FieldValue cannot be specified when hashing SourceIP")
	case h.Field != "" && h.FieldValue == "":
		return fmt.Errorf("Field %q was specified without a FieldValue", h.Field)
	case h.FieldValue != "" && h.Field == "":
		return errors.New("FieldValue requires a Field to apply to")
	case h.CookieConfig != nil && h.Field != "cookie":
		return fmt.Errorf("cookie_config provided for %q", h.Field)
	case h.CookieConfig != nil && h.CookieConfig.Session && h.CookieConfig.TTL != 0:
		return errors.New("a session cookie cannot have an associated TTL")
	case h.CookieConfig != nil && h.CookieConfig.TTL < 0:
		return errors.New("the TTL of a cookie must not be negative")
	}
	return routecheck.Line("FieldValue", h.FieldValue)
}
