package envoy

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// AccessLogs returns the admin interface's access logs, as configured in proxy-defaults, or nil if they are disabled.
func AccessLogs(c *api.AccessLogsConfig) ([]any, error) {
	if c == nil || !c.Enabled {
		return nil, nil
	}
	format := object{"json_format": proxy.LogFields}
	switch {
	case c.JSONFormat != "":
		var own object
		if err := json.Unmarshal([]byte(c.JSONFormat), &own); err != nil {
			return nil, fmt.Errorf("proxy-defaults: AccessLogs.JSONFormat is not JSON: %w", err)
		}
		format = object{"json_format": own}
	case c.TextFormat != "":
		format = object{"text_format_source": object{"inline_string": strings.TrimSuffix(c.TextFormat, "\n") + "\n"}}
	}
	config := object{"log_format": format}
	switch c.Type {
	case api.DefaultLogSinkType, api.StdOutLogSinkType:
		config["@type"] = typeURL + "extensions.access_loggers.stream.v3.StdoutAccessLog"
	case api.StdErrLogSinkType:
		config["@type"] = typeURL + "extensions.access_loggers.stream.v3.StderrAccessLog"
	case api.FileLogSinkType:
		config["@type"], config["path"] = typeURL+"extensions.access_loggers.file.v3.FileAccessLog", c.Path
	default:
		return nil, fmt.Errorf("proxy-defaults: invalid AccessLogs.Type %q", c.Type)
	}
	return []any{object{"name": "Consul Listener Filter Log", "typed_config": config}}, nil
}
