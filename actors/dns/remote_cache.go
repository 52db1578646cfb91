package dns

import (
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// remoteCache has the last answers of other servers.
type remoteCache = lastgood.Cache[lookup, remoteResult]

func newRemoteCache(log *zap.Logger) *remoteCache {
	return &remoteCache{Logger: log, Size: cachedSize, Final: func(err error) bool { return isNotFound(err) || wire.IsDenied(err) }}
}

// fetchOrRecall returns a new answer or a cached one. fetch sends the request, and blocks.
func (s *server) fetchOrRecall(key lookup, set *settings, fetch func() (remoteResult, error)) (remoteResult, error) {
	policy := lastgood.Policy{UseCache: set.UseCache, MaxAge: set.CacheMaxAge, AllowStale: set.AllowStale, MaxStale: set.MaxStale}
	got, err := s.remoteCache.Get(key, policy, func(bool) (remoteResult, error) { return fetch() })
	if got.Cached {
		metric.DNSRemote.Add(1)
	}
	return got.Value, err
}
