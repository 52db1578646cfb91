//go:build !linux

package envoy

import "errors"

// WatchCA fails, so the bootstrap keeps the current certificates.
func (*Agent) WatchCA(_, _ string) error { return errors.New("that needs Linux") }
