package healthstream

import (
	"bytes"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// selection decides which instances a client receives.
type selection struct {
	services []string // sorted, in lower case; empty: all
	health   wire.HealthFilterType
	filter   *endpoint.Filter[wire.CheckServiceNode]
	timeout  func() error // of the filter's current pass
	encode   func(wire.CheckServiceNode) ([]byte, error)
}

func newSelection(ctx context.Context, req Request) (*selection, error) {
	s := &selection{health: req.Health, encode: req.Encode, timeout: dispatch.FilterTime(ctx)}
	for _, name := range req.Services {
		s.services = append(s.services, identity.Fold(name))
	}
	slices.Sort(s.services)
	s.services = slices.Compact(s.services)
	var err error
	s.filter, err = endpoint.CompileFilter[wire.CheckServiceNode](func() error { return s.timeout() }, req.Filter)
	return s, err
}

// selected returns the instance if the client receives it, and otherwise nil. The filter never sees an instance that ACLs hide.
func (s *selection) selected(rights acl.Rights, n *wire.CheckServiceNode) *wire.CheckServiceNode {
	if n == nil {
		return nil
	}
	if _, named := slices.BinarySearch(s.services, identity.Fold(n.Service.Service)); !named && len(s.services) > 0 {
		return nil
	}
	if !endpoint.CanReadInstance(rights, *n) || !s.health.Allows(n.Checks) || !s.filter.Match(*n) {
		return nil
	}
	return n
}

// change is an instance in the client's copy and in the next version. nil: it is absent.
type change struct{ before, after *wire.CheckServiceNode }

// snapshot returns the changes that fill an empty copy.
func (s *selection) snapshot(ctx context.Context, rights acl.Rights, set state.InstanceSet) (changes []change, err error) {
	s.timeout = dispatch.FilterTime(ctx)
	for n := range set.Of(s.services) {
		if s.selected(rights, n) != nil {
			changes = append(changes, change{after: n})
		}
	}
	return changes, s.filter.Err()
}

// diff returns the changes between two versions. Removals come first, so that an instance that moves to another service is never
// listed twice.
func (s *selection) diff(ctx context.Context, rights acl.Rights, from, to state.InstanceSet) ([]change, error) {
	s.timeout = dispatch.FilterTime(ctx)
	var removals, others []change
	for before, after := range from.Diff(to) {
		before, after = s.selected(rights, before), s.selected(rights, after)
		if before != nil && (after == nil || keyOf(before) != keyOf(after)) { // the catalog ignores the case of names, but a client may not
			removals, before = append(removals, change{before: before}), nil
		}
		if after != nil {
			others = append(others, change{before, after})
		}
	}
	return append(removals, others...), s.filter.Err()
}

// checksum returns the checksum of a copy that is made from a version.
func (s *selection) checksum(ctx context.Context, rights acl.Rights, set state.InstanceSet) (sum uint64, err error) {
	all, err := s.snapshot(ctx, rights, set)
	if err != nil {
		return 0, err
	}
	for _, c := range all {
		_, delta, err := s.encodeChange(c)
		if err != nil {
			return 0, err
		}
		sum += delta
	}
	return sum, nil
}

// encodeChange returns the new instance's encoding, and what the change adds to the checksum. The encoding is nil if the instance
// was removed, or if the client would see no difference. Only bytes that the client receives are hashed, so an ID reveals nothing.
func (s *selection) encodeChange(c change) (after []byte, delta uint64, err error) {
	var before []byte
	if c.before != nil {
		if before, err = s.encode(*c.before); err != nil {
			return nil, 0, err
		}
		delta -= xxhash.Sum64(before)
	}
	if c.after != nil {
		if after, err = s.encode(*c.after); err != nil || bytes.Equal(before, after) {
			return nil, 0, err
		}
		delta += xxhash.Sum64(after)
	}
	return after, delta, nil
}

// sameAccess reports whether two sets of permissions can read the same instances of a version.
func (s *selection) sameAccess(a, b acl.Rights, set state.InstanceSet) bool {
	classA, sharedA := acl.ClassOf(a)
	if classB, sharedB := acl.ClassOf(b); sharedA && sharedB && classA == classB || a == b {
		return true
	}
	for n := range set.Of(s.services) {
		if endpoint.CanReadInstance(a, *n) != endpoint.CanReadInstance(b, *n) {
			return false
		}
	}
	return true
}
