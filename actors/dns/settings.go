package dns

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// defaultRecursorTimeout is used if recursor_timeout is not set.
const defaultRecursorTimeout = 2 * time.Second

// defaultMaxStale is the default of max_stale. It stands for "no limit".
const defaultMaxStale = 87600 * time.Hour

// staleAfter is the age of the state from which an answer counts as stale in the metrics.
const staleAfter = 5 * time.Second

// settings are a DNSConfig, prepared for lookups. They are immutable.
type settings struct {
	messages.DNSConfig
	nodeTTL     uint32            // seconds
	exact       map[string]uint32 // TTL by service name, in lower case
	globs       []glob            // the longest prefix first
	neverTooOld bool              // the state is used whatever its age
	omitted     *omitted.Set      // nil or empty unless there is an outage
}

// glob is the TTL of all services whose names start with prefix.
type glob struct {
	prefix string
	ttl    uint32
}

func newSettings(cfg messages.DNSConfig) *settings {
	s := &settings{DNSConfig: cfg, nodeTTL: seconds(cfg.NodeTTL), exact: map[string]uint32{}}
	for name, ttl := range cfg.ServiceTTL {
		name = identity.Fold(name)
		if prefix, ok := strings.CutSuffix(name, "*"); ok {
			s.globs = append(s.globs, glob{prefix, seconds(ttl)})
		} else {
			s.exact[name] = seconds(ttl)
		}
	}
	slices.SortFunc(s.globs, func(a, b glob) int { return cmp.Compare(len(b.prefix), len(a.prefix)) })
	s.AllowStale = s.AllowStale || s.UseCache // as in Consul
	s.neverTooOld = s.AllowStale && (s.MaxStale <= 0 || s.MaxStale >= defaultMaxStale)
	if s.RecursorTimeout <= 0 {
		s.RecursorTimeout = defaultRecursorTimeout
	}
	return s
}

// serviceTTL returns the TTL of answers about a service, in seconds: the TTL of its exact
// name, else that of the longest matching prefix, else 0. The name is in lower case.
func (s *settings) serviceTTL(service string) uint32 {
	if ttl, ok := s.exact[service]; ok {
		return ttl
	}
	for _, g := range s.globs {
		if strings.HasPrefix(service, g.prefix) {
			return g.ttl
		}
	}
	return 0
}

// tooOld reports whether a state of this age may not be used, so that the leader has to
// be asked.
func (s *settings) tooOld(age time.Duration) bool {
	return age == laggingAge || !s.neverTooOld && (!s.AllowStale || age > s.MaxStale)
}

// seconds converts d to a TTL. The maximum is 2^31-1 (RFC 2181).
func seconds(d time.Duration) uint32 {
	return uint32(min(max(d, 0)/time.Second, math.MaxInt32))
}
