//go:build !windows

package health

import (
	"context"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages/wire"
)

// osService returns the probe that asks systemd for the state of a service of the
// operating system.
func osService(_ *Config, run *wire.CheckType) probe {
	name := run.OSService
	return func(ctx context.Context) result {
		out := &outputTail{limit: 200}
		err := runGroup(ctx, []string{"systemctl", "is-active", "--", name}, out)
		if ctx.Err() != nil {
			return failing("%s", timeoutOutput(definition.ProbeTimeout(run), ""))
		}
		switch state := strings.TrimSpace(out.String()); state {
		case "active":
			return passing("Service \"%s\" is healthy", name)
		case "activating", "deactivating", "reloading", "refreshing", "maintenance":
			return result{wire.HealthWarning, "service status: " + state}
		case "":
			return failing("the state of service %q is not known: %v", name, err)
		default:
			return failing("service status: %s - OS Service unhealthy", state)
		}
	}
}
