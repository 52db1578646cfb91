package configentry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/messages/wire"
)

func normalizeProxyDefaults(e *api.ProxyConfigEntry) {
	e.Name = cmp.Or(e.Name, api.ProxyConfigGlobal)
}

func checkProxyDefaults(e *api.ProxyConfigEntry) error {
	if e.Name != api.ProxyConfigGlobal {
		return fmt.Errorf("invalid name (%q), only %q is supported", e.Name, api.ProxyConfigGlobal)
	}
	if err := checkAccessLogs(e.AccessLogs); err != nil {
		return err
	}
	if err := wire.ListErrors(extension.Check(e.EnvoyExtensions)); err != nil {
		return err
	}
	if err := checkPrioritizeByLocality(e.PrioritizeByLocality); err != nil {
		return err
	}
	if err := checkFailoverPolicy(e.FailoverPolicy); err != nil {
		return fmt.Errorf("FailoverPolicy.%w", err)
	}
	return checkMutualTLSMode(e.MutualTLSMode)
}

func checkAccessLogs(l *api.AccessLogsConfig) error {
	if l == nil {
		return nil
	}
	switch {
	case !slices.Contains([]api.LogSinkType{api.DefaultLogSinkType, api.FileLogSinkType, api.StdErrLogSinkType, api.StdOutLogSinkType}, l.Type):
		return fmt.Errorf("invalid access log type: %s", l.Type)
	case l.Type == api.FileLogSinkType && l.Path == "":
		return errors.New("path must be specified when using file type access logs")
	case l.JSONFormat != "" && l.TextFormat != "":
		return errors.New("cannot specify both access log JSONFormat and TextFormat")
	case l.Type != api.FileLogSinkType && l.Path != "":
		return errors.New("path is only valid for file type access logs")
	case l.JSONFormat != "" && !json.Valid([]byte(l.JSONFormat)):
		return errors.New("invalid access log json for JSON format")
	}
	return nil
}

func renderProxyDefaults(e *api.ProxyConfigEntry) any {
	proxies := struct {
		api.ProxyConfigEntry
		Config map[string]any
	}{*e, e.Config}
	proxies.TransparentProxy, proxies.AccessLogs = orZero(e.TransparentProxy), orZero(e.AccessLogs)
	return &proxies
}

func proxyDefaultsConflicts(stored Stored, _ string, next, was *api.ProxyConfigEntry) error {
	return checkPermissiveTLS(stored, orZero(next).MutualTLSMode, orZero(was).MutualTLSMode)
}
