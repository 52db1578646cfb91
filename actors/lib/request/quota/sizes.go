package quota

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The size limits for the catalog, which every client agent replicates. They measure whole structs, so they also cover new fields.
const (
	maxPart   = 64 << 10  // a node, a check, or a service's other fields
	maxTags   = 128 << 10 // over a thousand routing rules for Traefik or Fabio
	maxProxy  = 512 << 10 // a proxy can have hundreds of upstreams, and Envoy configuration in JSON
	maxOutput = 64 << 10

	// The catalog copies a service's tags into each of its checks.
	maxTagCopies        = 2 << 20
	maxRequestTagCopies = 16 << 20
)

// ServiceFits returns an error if a registration grows a service beyond a size limit. before is nil for a new service.
func ServiceFits(before, after *wire.NodeService) error {
	return cmp.Or(
		fits("the tags of service", after.ID, maxTags, before, after, func(s *wire.NodeService) int64 { return tagBytes(s.Tags) }),
		fits("the proxy configuration of service", after.ID, maxProxy, before, after, func(s *wire.NodeService) int64 { return memory.SizeOf(&s.Proxy) }),
		fits("the addresses, ports and other fields of service", after.ID, maxPart, before, after, func(s *wire.NodeService) int64 {
			rest := asRegistered(s)
			rest.Tags, rest.Meta, rest.Proxy = nil, nil, wire.ConnectProxyConfig{} // limits.service_max_meta bounds the metadata
			return memory.SizeOf(rest)
		}))
}

// CheckFits returns an error if a registration grows a check beyond the size limit. before is nil for a new check.
func CheckFits(before, after *wire.HealthCheck) error {
	return fits("the name, notes and definition of check", after.CheckID, maxPart, before, after, checkBytes)
}

// TagCopiesFit returns an error if a service has too many checks for the size of its tags.
func TagCopiesFit(s *wire.NodeService, checks int) error {
	return tagCopiesFit(s.ID, tagBytes(s.Tags)*int64(checks))
}

func tagCopiesFit(id string, size int64) error {
	if size <= maxTagCopies {
		return nil
	}
	return fmt.Errorf("%w: the checks of service %q would hold %d bytes in copies of its tags, and the limit is %d; use fewer tags or checks",
		ErrTooLarge, id, size, maxTagCopies)
}

func fits[T any](part, id string, limit int64, before, after *T, sizeOf func(*T) int64) error {
	size := sizeOf(after)
	if size <= limit || before != nil && size <= sizeOf(before) {
		return nil
	}
	return fmt.Errorf("%w: %s %q would take %d bytes, and the limit is %d; keep large data in the KV store", ErrTooLarge, part, id, size, limit)
}

func tagBytes(tags []string) (size int64) {
	for _, tag := range tags {
		size += int64(len(tag)) + 1
	}
	return size
}

// checkBytes returns the size of a check without its output and the tags of its service.
func checkBytes(c *wire.HealthCheck) int64 {
	own := *c
	if own.Output = ""; c.ServiceID != "" {
		own.ServiceTags = nil
	}
	return memory.SizeOf(&own)
}

// limitSizes applies the size limits to the body of a log entry.
func limitSizes(view *state.View, body any) error {
	switch body.(type) {
	case *wire.RegisterRequest, *wire.TxnRequest:
	default:
		return nil
	}
	truncateOutputs(body, maxOutput)
	if r, ok := body.(*wire.RegisterRequest); ok && isSmallAndNew(view, r) {
		return nil
	}
	p := newPlan(view)
	if p.catalog(body); p.tagCopies > maxRequestTagCopies {
		return fmt.Errorf("%w: each check holds a copy of its service's tags, and the limit is %d bytes per request; write fewer checks", ErrTooLarge, maxRequestTagCopies)
	}
	if p.oversized != nil {
		return p.oversized
	}
	growth := map[objectID]int64{}
	for _, e := range p.edits {
		if c, ok := e.after.(*wire.HealthCheck); ok && c.ServiceID != "" {
			more := tagBytes(c.ServiceTags)
			if before, ok := e.before.(*wire.HealthCheck); ok && before.ServiceID == c.ServiceID {
				more -= tagBytes(before.ServiceTags)
			}
			if more > 0 {
				growth[foldedID("service", c.Node, c.ServiceID)] += more
			}
		}
	}
	for id, size := range growth {
		for c := range view.InstanceChecks(id.parent, id.name) {
			size += tagBytes(c.ServiceTags)
		}
		if err := tagCopiesFit(id.name, size); err != nil {
			return err
		}
	}
	return nil
}

// isSmallAndNew reports whether a registration is far below every size limit, and adds an instance with only its own checks. Nothing
// that is stored adds to their sizes then, so it needs no plan.
func isSmallAndNew(view *state.View, r *wire.RegisterRequest) bool {
	s := r.Service
	return s != nil && s.ID != "" && view.StoredService(r.Node, s.ID) == nil &&
		!slices.ContainsFunc(r.Checks, func(c *wire.HealthCheck) bool { return c.ServiceID != s.ID }) &&
		TagCopiesFit(s, len(r.Checks)) == nil && memory.SizeOf(r) <= maxPart/4
}

// fits returns an error if the edit grows a node, service or check beyond its size limit.
func (e edit) fits() error {
	switch after := e.after.(type) {
	case *wire.Node:
		before, _ := e.before.(*wire.Node)
		return fits("the addresses and metadata of node", after.Node, maxPart, before, after, func(n *wire.Node) int64 { return memory.SizeOf(n) })
	case *wire.NodeService:
		before, _ := e.before.(*wire.NodeService)
		return ServiceFits(before, after)
	case *wire.HealthCheck:
		before, _ := e.before.(*wire.HealthCheck)
		return CheckFits(before, after)
	}
	return nil
}

// truncateOutputs shortens the check outputs in the body of a log entry, and reports whether any was too long. Rejecting the write
// instead would leave an outdated status in the catalog.
func truncateOutputs(body any, limit int) (truncated bool) {
	const mark = "\n(truncated by the server)"
	truncate := func(c *wire.HealthCheck) {
		if len(c.Output) > limit {
			c.Output, truncated = strings.ToValidUTF8(c.Output[:limit-len(mark)], "")+mark, true
		}
	}
	switch b := body.(type) {
	case *wire.RegisterRequest:
		for _, c := range b.Checks {
			truncate(c)
		}
	case *wire.TxnRequest:
		for _, op := range b.Ops {
			if op != nil && op.Check != nil {
				truncate(&op.Check.Check)
			}
		}
	}
	return truncated
}
