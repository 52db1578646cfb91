//go:build !linux

package envoy

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

// WatchCA fails, so the bootstrap keeps the current certificates.
func (*Agent) WatchCA(_, _ string, _ envoyversion.Version) error {
	return errors.New("that needs Linux")
}
