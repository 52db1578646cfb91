package grpc

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// logTypes maps the access log types in proxy-defaults to Envoy's.
var logTypes = map[string]string{
	"": "stream.v3.StdoutAccessLog", "stdout": "stream.v3.StdoutAccessLog", "stderr": "stream.v3.StderrAccessLog", "file": "file.v3.FileAccessLog",
}

// accessLogs returns a proxy's access logs, each as the JSON of an Envoy AccessLog.
func accessLogs(c *wire.AccessLogsConfig) ([]string, error) {
	if !c.Enabled {
		return nil, nil
	}
	kind, ok := logTypes[c.Type]
	if !ok {
		return nil, fmt.Errorf("unknown access log type %q", c.Type)
	}
	format := map[string]any{"jsonFormat": proxy.LogFields}
	if c.JSONFormat != "" {
		var own map[string]any
		if err := json.Unmarshal([]byte(c.JSONFormat), &own); err != nil {
			return nil, fmt.Errorf("JSONFormat: %w", err)
		}
		format["jsonFormat"] = own
	} else if c.TextFormat != "" {
		format = map[string]any{"textFormatSource": map[string]any{"inlineString": strings.TrimSuffix(c.TextFormat, "\n") + "\n"}}
	}
	config := map[string]any{"@type": "type.googleapis.com/envoy.extensions.access_loggers." + kind, "logFormat": format}
	if c.Type == "file" {
		config["path"] = c.Path
	}
	text, err := json.Marshal(map[string]any{"name": "Consul Listener Filter Log", "typedConfig": config})
	return []string{string(text)}, err
}
