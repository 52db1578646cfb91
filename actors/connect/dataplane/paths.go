package dataplane

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

var (
	errDataDir   = errors.New("the path is in the agent's data directory; choose a different one")
	errSharedLog = errors.New("with -all, only proxy-defaults can set a log file or its format; set them there, or run this proxy with -sidecar-for")
)

// allowedAccessLogs returns the access log settings to use. If the registration's are not allowed, it returns the settings from
// proxy-defaults and the reason.
func (a *activePlan) allowedAccessLogs(shared bool) (wire.AccessLogsConfig, error) {
	wanted := a.Service.Proxy.AccessLogs
	if a.Host == nil || !wanted.Enabled || wanted.Type != "file" {
		return wanted, nil
	}
	var err error
	switch defaults := a.Host.AccessLogs; {
	case wanted.Path == defaults.Path && wanted.JSONFormat == defaults.JSONFormat && wanted.TextFormat == defaults.TextFormat:
		return wanted, nil
	case shared:
		err = errSharedLog
	case a.inDataDir(wanted.Path):
		err = errDataDir
	default:
		return wanted, nil
	}
	return a.Host.AccessLogs, fmt.Errorf("the registration's AccessLogs have no effect: %w", err)
}

// inDataDir reports whether a path leads into the agent's data directory.
func (a *activePlan) inDataDir(path string) bool {
	if a.Host == nil || a.Host.DataDir == "" {
		return false
	}
	within, err := filepath.Rel(realPath(a.Host.DataDir), realPath(path))
	return err == nil && filepath.IsLocal(within)
}

// maxPath is the length beyond which Linux opens no path.
const maxPath = 4096

// realPath returns an absolute path without symbolic links, as far as the path exists.
func realPath(path string) string {
	const separator = string(filepath.Separator)
	if strings.HasPrefix(path, "@") || strings.HasPrefix(path, "\x00") { // two spellings of an abstract socket
		return "@" + path[1:]
	}
	path, _, _ = strings.Cut(path, "\x00") // a socket's path ends there
	if !filepath.IsAbs(path) {
		if dir, err := os.Getwd(); err == nil {
			path = dir + separator + path // Join would remove ".." before the links are resolved
		}
	}
	for end := len(path); end > 0 && len(path) <= 2*maxPath; end = strings.LastIndex(path[:end], separator) {
		if resolved, err := filepath.EvalSymlinks(path[:end]); err == nil {
			return filepath.Join(resolved, path[end:])
		}
	}
	return filepath.Clean(path)
}
