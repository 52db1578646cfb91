package condition

import "github.com/actor-consul/consul/messages/statusrpc"

// ProxyStale is derived from the age of a proxy's configuration, whatever keeps a newer one from reaching it.
var ProxyStale = define(Definition{
	Cause: "proxy-config-stale", Severity: statusrpc.Critical, Summary: "A proxy serves with an old configuration, so new intentions may have no effect",
	Remedy: []statusrpc.Step{
		{Text: "On {node}, list the connected proxies and their errors:", Command: "consul connect proxies"},
		{Text: "If {subject} is not listed, read its log, and give it a valid token and the agent's current CA file. Restart Envoy for a new token, or if it does not reconnect."},
		{Text: "If other software has taken over its port, deregister the proxy, and register it again after a few seconds."},
	},
})

// ProxyRefusesTraffic is a warning, because the rest of the proxy works. The detail names the affected services, rules or listeners.
var ProxyRefusesTraffic = define(Definition{
	Cause: "proxy-rejects-traffic", Severity: statusrpc.Warning, Summary: "A proxy rejects some traffic, because it cannot apply its configuration",
	Remedy: []statusrpc.Step{
		{Text: "On {node}, read the proxy's errors:", Command: "consul connect proxies"},
		{Text: "Correct the registration or the config entries that they name."},
	},
})
