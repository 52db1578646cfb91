package envoy

import (
	"errors"
	"slices"
	"strings"
)

// ErrWriteConfig means that a temporary file could not be written, so Envoy cannot be started.
var ErrWriteConfig = errors.New("write Envoy's configuration")

// restartFlags lists Envoy's hot restart flags.
var restartFlags = []string{"--disable-hot-restart", "--restart-epoch", "--hot-restart-version", "--drain-time-s", "--parent-shutdown-time-s"}

// arguments returns Envoy's command line. Hot restart is disabled so that several Envoys can run on a host without separate base
// IDs. Draining is immediate, so that a connection's next request sees the new intentions.
func arguments(binary, config string, args []string) []string {
	has := func(flags ...string) bool {
		return slices.ContainsFunc(args, func(arg string) bool {
			name, _, _ := strings.Cut(arg, "=")
			return slices.Contains(flags, name)
		})
	}
	line := []string{binary, "--config-path", config}
	if !has(restartFlags...) {
		line = append(line, "--disable-hot-restart")
	}
	if !has("--drain-strategy") {
		line = append(line, "--drain-strategy", "immediate")
	}
	return append(line, args...)
}
