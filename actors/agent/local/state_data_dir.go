package local

import (
	"fmt"
	"path/filepath"

	"github.com/actor-consul/consul/messages/wire"
)

// allowProxyFiles rejects a registration whose proxy would create or replace a file in the agent's data directory. The built-in
// proxy checks again with symbolic links resolved.
func (r rules) allowProxyFiles(p *wire.ConnectProxyConfig) error {
	paths := []string{p.AccessLogs.Path}
	for _, u := range p.Upstreams {
		paths = append(paths, u.LocalBindSocketPath)
	}
	for _, path := range paths {
		if within, err := filepath.Rel(r.dataDir, path); err == nil && filepath.IsAbs(path) && filepath.IsLocal(within) {
			return fmt.Errorf("%w: %q is in the agent's data directory; choose a different path", wire.ErrPermissionDenied, path)
		}
	}
	return nil
}
