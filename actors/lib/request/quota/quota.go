// Package quota limits the data that clients store: the size of each registration, and the optional quotas in limits.quotas.
//
// The leader checks a write before it enters the log, so servers apply the log identically whatever their configuration. Only
// growth is rejected: data that already exceeds a limit can still be rewritten, shrunk and deleted.
package quota

import (
	"fmt"
	"maps"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Other agents receive these errors as text, and match it.
var (
	ErrExceeded = wire.NewError("Storage quota exceeded")
	ErrTooLarge = wire.NewError("Registration too large")
)

// Rejection returns the part of an error's text that describes an exceeded quota or size limit, or "".
func Rejection(err error) string { return wire.TextFrom(err, ErrExceeded, ErrTooLarge) }

// rowOverhead is added for each object in the whole state, so that many small keys also reach the cap.
const rowOverhead = 200

// scope identifies the objects that share a quota.
type scope struct {
	kind toprpc.QuotaKind
	name string // a key prefix, or a folded service name
}

var wholeState = scope{kind: toprpc.StateQuota}

func serviceScope(name string) scope { return scope{toprpc.ServiceQuota, identity.Fold(name)} }

// amount is a usage, a change in usage, or a limit. In a limit, 0 is unlimited.
type amount struct{ bytes, count int64 }

func (a amount) plus(b amount) amount { return amount{a.bytes + b.bytes, a.count + b.count} }

func (a amount) negated() amount { return amount{-a.bytes, -a.count} }

// amounts holds the nonzero amount of each scope.
type amounts map[scope]amount

func (m amounts) add(s scope, a amount) {
	if sum := m[s].plus(a); sum == (amount{}) {
		delete(m, s)
	} else {
		m[s] = sum
	}
}

// measure returns the usage of a stored object. Only keys and service instances are counted.
func measure(object any) amount {
	switch o := object.(type) {
	case *wire.DirEntry:
		return amount{int64(len(o.Key) + len(o.Value)), 1}
	case *wire.NodeService:
		return amount{memory.SizeOf(asRegistered(o)), 1}
	case Import:
		return amount{bytes: int64(o)}
	}
	return amount{bytes: memory.SizeOf(object)}
}

// asRegistered returns a copy of a service without the fields that servers fill in, so that storing it does not change its size.
func asRegistered(s *wire.NodeService) *wire.NodeService {
	const longestIP = 45
	bare := *s
	bare.Weights = nil
	if a, ok := s.TaggedAddresses[wire.TaggedAddressVirtualIP]; ok && len(a.Address) <= longestIP {
		bare.TaggedAddresses = maps.Clone(s.TaggedAddresses)
		delete(bare.TaggedAddresses, wire.TaggedAddressVirtualIP)
	}
	return &bare
}

// rules holds the configured quotas.
type rules struct {
	limits   map[scope]amount
	prefixes []string
}

// newRules indexes a configuration. A later quota replaces an earlier one with the same prefix or name.
func newRules(cfg *messages.Quotas) rules {
	r := rules{limits: map[scope]amount{wholeState: {bytes: int64(cfg.StateMaxBytes)}}}
	for _, q := range cfg.KV {
		s := scope{toprpc.KVQuota, q.Prefix}
		if _, repeated := r.limits[s]; !repeated {
			r.prefixes = append(r.prefixes, q.Prefix)
		}
		r.limits[s] = amount{int64(q.MaxBytes), int64(q.MaxKeys)}
	}
	for _, q := range cfg.Services {
		r.limits[serviceScope(q.Name)] = amount{int64(q.MaxBytes), int64(q.MaxInstances)}
	}
	return r
}

func (r rules) limit(s scope) amount {
	if limit, ok := r.limits[s]; ok {
		return limit
	}
	return r.limits[serviceScope("*")]
}

// charge reports an object's usage for each scope that contains it.
func (r rules) charge(object any, report func(scope, amount)) {
	if object == nil {
		return
	}
	a := measure(object)
	report(wholeState, amount{bytes: a.bytes + rowOverhead})
	switch o := object.(type) {
	case *wire.DirEntry:
		for _, prefix := range r.prefixes {
			if strings.HasPrefix(o.Key, prefix) {
				report(scope{toprpc.KVQuota, prefix}, a)
			}
		}
	case *wire.NodeService:
		report(serviceScope(o.Service), a)
	case *wire.HealthCheck:
		if o.ServiceID != "" { // the writer of a node check chooses its ServiceName freely
			report(serviceScope(o.ServiceName), a)
		}
	}
}

// replace adds the effect of replacing one object with another to m. Either may be nil.
func (r rules) replace(m amounts, before, after any) {
	r.charge(after, m.add)
	r.charge(before, func(s scope, a amount) { m.add(s, a.negated()) })
}

// check returns an error if growth would take a scope over its limit, plus the given headroom. The error omits the usage, which
// the writer may have no permission to read.
func (r rules) check(s scope, used, growth amount, headroom int64) error {
	limit := r.limit(s)
	setting, value := "max_bytes", limit.bytes
	switch {
	case limit.bytes > 0 && growth.bytes > 0 && used.bytes+growth.bytes-headroom > limit.bytes:
	case limit.count == 0 || growth.count <= 0 || used.count+growth.count <= limit.count:
		return nil
	case s.kind == toprpc.KVQuota:
		setting, value = "max_keys", limit.count
	default:
		setting, value = "max_instances", limit.count
	}
	const raise = "or ask an operator to raise the quota"
	switch s.kind {
	case toprpc.KVQuota:
		return fmt.Errorf("%w: limits.quotas.kv sets %s = %d for the prefix %q; delete keys under it, %s", ErrExceeded, setting, value, s.name, raise)
	case toprpc.ServiceQuota:
		return fmt.Errorf("%w: limits.quotas.services sets %s = %d for the service %q; deregister instances, %s", ErrExceeded, setting, value, s.name, raise)
	default:
		return fmt.Errorf("%w: limits.quotas.state_max_bytes is %d; delete data (`consul operator top` lists the largest), %s", ErrExceeded, value, raise)
	}
}
