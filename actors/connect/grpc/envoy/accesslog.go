package envoy

import (
	"encoding/json"
	"fmt"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// accessLogs holds a proxy's access logs, which are nil if logging is off.
type accessLogs struct {
	filters   []*accesslogv3.AccessLog // for proxied traffic
	listeners []*accesslogv3.AccessLog // for connections that match no filter chain
}

// logTypes maps the log types in config entries to Envoy's.
var logTypes = map[string]string{"": "stream.v3.StdoutAccessLog", "stdout": "stream.v3.StdoutAccessLog", "stderr": "stream.v3.StderrAccessLog", "file": "file.v3.FileAccessLog"}

// accessLogsOf builds the access logs for a proxy's settings.
func accessLogsOf(settings *wire.AccessLogsConfig) (logs accessLogs, err error) {
	if !settings.Enabled {
		return logs, nil
	}
	name, ok := logTypes[settings.Type]
	if !ok {
		return logs, fmt.Errorf("the type %q is unknown: use stdout, stderr or file", settings.Type)
	}
	format := fields{"json_format": proxy.LogFields}
	switch {
	case settings.JSONFormat != "":
		own := fields{}
		if err := json.Unmarshal([]byte(settings.JSONFormat), &own); err != nil {
			return logs, fmt.Errorf("JSONFormat: %w", err)
		}
		format = fields{"json_format": own}
	case settings.TextFormat != "":
		format = fields{"text_format_source": fields{"inline_string": withNewline(settings.TextFormat)}}
	}
	config := fields{"log_format": format}
	if settings.Type == "file" {
		config["path"] = settings.Path
	}
	sink, err := typedConfig("access_loggers."+name, config)
	if err != nil {
		return logs, err
	}
	logs.filters = []*accesslogv3.AccessLog{{Name: "Consul Listener Filter Log", ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: sink}}}
	if !settings.DisableListenerLogs {
		logs.listeners = []*accesslogv3.AccessLog{{
			Name: "Consul Listener Log", ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: sink},
			Filter: &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{Flags: []string{"NR"}}}},
		}}
	}
	return logs, nil
}
