package http

import (
	consul "github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func agentOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/openapi.json", ID: "getOpenAPI", Summary: "Get this OpenAPI document",
			Permission: "none", Response: openapi.JSON[map[string]any]()},
		{Request: "GET /v1/agent/self", ID: "getAgentSelf", Summary: "Get the agent's configuration, membership and statistics",
			Permission: "agent:read", Response: openapi.JSON[self]()},
		{Request: "GET /v1/agent/host", ID: "getAgentHost", Summary: "Get the host's memory, CPU and disk usage",
			Permission: "operator:read", Response: openapi.JSON[hostInfo]()},
		{Request: "GET /v1/agent/version", ID: "getAgentVersion", Summary: "Get the agent's version",
			Permission: "none", Response: openapi.JSON[versionResponse]()},
		{Request: "GET /v1/agent/actors", ID: "listActors", Summary: "List the agent's actors and their state",
			Permission: "agent:read", Query: "tree", Response: openapi.JSON[[]messages.ActorInfo]()},
		{Request: "GET /v1/agent/actors/trace", ID: "streamActorMessages", Summary: "Stream the messages that the actors handle until the client disconnects",
			Permission: "agent:read", Query: "actor trace.all logjson reportstop", Response: openapi.Text()},
		{Request: "PUT /v1/agent/actors/restart/{name}", ID: "restartActor", Summary: "Restart an actor, and wait until it is ready",
			Permission: "agent:write"},
		{Request: "GET /v1/agent/members", ID: "listMembers", Summary: "List the members of a gossip pool",
			Permission: "filtered by node:read", Query: "wan segment filter", Response: openapi.JSON[[]member]()},
		{Request: "PUT /v1/agent/join/{address}", ID: "joinCluster", Summary: "Join the cluster of another agent",
			Permission: "agent:write", Query: "wan"},
		{Request: "PUT /v1/agent/leave", ID: "leaveCluster", Summary: "Leave the cluster gracefully and stop the agent",
			Permission: "agent:write", Query: "force", Response: openapi.JSON[[]messages.LeaveProgress]()},
		{Request: "PUT /v1/agent/force-leave/{node}", ID: "forceLeave", Summary: "Mark a failed member as left",
			Permission: "operator:write", Query: "wan prune"},
		{Request: "PUT /v1/agent/reload", ID: "reloadAgent", Summary: "Reload the agent's configuration",
			Permission: "agent:write", Response: openapi.JSON[messages.ReloadReport]()},
		{Request: "GET /v1/agent/monitor", ID: "streamLogs", Summary: "Stream the agent's log until the client disconnects",
			Permission: "agent:read", Query: "loglevel logjson filter showactor reportstop", Response: openapi.Text()},
		{Request: "GET /v1/agent/metrics", ID: "getMetrics", Summary: "Get the agent's metrics",
			Permission: "agent:read", Query: "metrics.format", Response: openapi.JSON[metrics.MetricsSummary]().Or(openapi.Text()),
			Headers: "X-Consul-Reason", Other: map[int]openapi.Reply{415: {Description: "The Prometheus format is not enabled.", Content: openapi.Text()}}},
		{Request: "GET /v1/agent/metrics/stream", ID: "streamMetrics", Summary: "Stream metrics, as one line of JSON per interval",
			Permission: "agent:read", Response: openapi.JSON[metrics.MetricsSummary]()},
		{Request: "GET /v1/agent/dns/explain", ID: "explainDNS", Summary: "Explain this agent's response to a DNS query",
			Permission: "filtered by node:read and service:read", Query: "dns.name dns.type", Response: openapi.JSON[messages.DNSExplanation]()},
		{Request: "GET /v1/agent/proxies", ID: "listProxies", Summary: "List the proxies that this agent configures",
			Permission: "agent:read", Response: openapi.JSON[[]messages.ConnectedProxy]()},
		{Request: "PUT /v1/agent/maintenance", ID: "setAgentMaintenance", Summary: "Turn maintenance mode on or off for the agent's node",
			Permission: "node:write", Query: "enable reason"},
		{Request: "PUT /v1/agent/token/{token_type}", ID: "setAgentToken", Summary: "Replace one of the agent's own ACL tokens",
			Permission: "agent:write", Body: openapi.JSON[agentTokenRequest](), Other: notFoundText()},
	}
}

func localOperations() []openapi.Operation {
	one := openapi.JSON[consul.AgentServiceChecksInfo]().Or(openapi.Text())
	node := openapi.JSON[nodeHealth]().Or(openapi.Text())
	all := openapi.JSON[[]consul.AgentServiceChecksInfo]().Or(openapi.Text())
	return []openapi.Operation{
		{Request: "GET /v1/agent/services", ID: "listAgentServices", Summary: "List the agent's services by ID",
			Permission: "filtered by service:read", Query: "filter", Response: openapi.JSON[map[string]shownService]()},
		{Request: "GET /v1/agent/service/{service_id}", ID: "getAgentService", Summary: "Get one of the agent's services",
			Permission: "service:read", Query: "hash wait", Response: openapi.JSON[consul.AgentService](), Headers: "X-Consul-ContentHash", Other: notFoundText()},
		{Request: "PUT /v1/agent/service/register", ID: "registerService", Summary: "Register a service, with its checks and sidecar proxy",
			Permission: "service:write", Query: "replace-existing-checks replace-embedded-checks", Body: openapi.JSON[wire.ServiceDefinition](), Headers: "X-Consul-Warning"},
		{Request: "PUT /v1/agent/service/update/{service_id}", ID: "updateService", Summary: "Change a service's tags or metadata",
			Permission: "service:write", Body: openapi.JSON[wire.ServiceUpdate](), Other: map[int]openapi.Reply{
				404: notFoundText()[404],
				409: {Description: "The agent has the update, but the catalog rejects the service's token.", Content: openapi.Text()},
			}},
		{Request: "PUT /v1/agent/service/deregister/{service_id}", ID: "deregisterService", Summary: "Deregister a service and its checks",
			Permission: "service:write", Other: notFoundText()},
		{Request: "PUT /v1/agent/service/maintenance/{service_id}", ID: "setServiceMaintenance", Summary: "Turn maintenance mode on or off for a service",
			Permission: "service:write", Query: "enable reason", Other: notFoundText()},
		{Request: "GET /v1/agent/checks", ID: "listAgentChecks", Summary: "List the agent's checks by ID",
			Permission: "filtered by node:read and service:read", Query: "filter timing", Response: openapi.JSON[map[string]wire.HealthCheck]()},
		{Request: "PUT /v1/agent/check/register", ID: "registerCheck", Summary: "Register a check",
			Permission: "node:write or service:write", Body: openapi.JSON[wire.CheckDefinition](), Headers: "X-Consul-Warning", Other: notFoundText()},
		{Request: "PUT /v1/agent/check/deregister/{check_id}", ID: "deregisterCheck", Summary: "Deregister a check",
			Permission: "node:write or service:write", Other: notFoundText()},
		{Request: "PUT /v1/agent/check/pass/{check_id}", ID: "passCheck", Summary: "Set a TTL check to passing",
			Permission: "node:write or service:write", Query: "note", Other: notFoundText()},
		{Request: "PUT /v1/agent/check/warn/{check_id}", ID: "warnCheck", Summary: "Set a TTL check to warning",
			Permission: "node:write or service:write", Query: "note", Other: notFoundText()},
		{Request: "PUT /v1/agent/check/fail/{check_id}", ID: "failCheck", Summary: "Set a TTL check to critical",
			Permission: "node:write or service:write", Query: "note", Other: notFoundText()},
		{Request: "PUT /v1/agent/check/update/{check_id}", ID: "updateCheck", Summary: "Set a TTL check's status and output",
			Permission: "node:write or service:write", Body: openapi.JSON[checkUpdate](), Other: notFoundText()},
		{Request: "GET /v1/agent/health/node", ID: "getAgentNodeHealth", Summary: "Get the health of the agent's node, also as the HTTP status",
			Permission: "node:read", Query: "health.format", Response: node, Headers: "X-Consul-Reason", Other: map[int]openapi.Reply{
				429: {Description: "A node check has a warning.", Content: node},
				503: {Description: "A node check is critical, the node is in maintenance, or the agent is starting or stopping.", Content: node},
			}},
		{Request: "GET /v1/agent/health/service/id/{service_id}", ID: "getAgentServiceHealth", Summary: "Get the health of one local instance, also as the HTTP status",
			Permission: "service:read", Query: "health.format", Response: one, Headers: "X-Consul-Reason", Other: healthStatuses(one)},
		{Request: "GET /v1/agent/health/service/name/{service}", ID: "listAgentServiceHealth", Summary: "Get the health of a service's local instances, with the worst as the HTTP status",
			Permission: "service:read", Query: "health.format", Response: all, Headers: "X-Consul-Reason", Other: healthStatuses(all)},
	}
}

func eventOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "PUT /v1/event/fire/{name}", ID: "fireEvent", Summary: "Fire a user event, with the body as its payload",
			Permission: "event:write", Query: "dc event.node event.service event.tag", Body: openapi.Raw(typeBytes), Response: openapi.JSON[messages.UserEvent](),
			OptionalBody: true},
		{Request: "GET /v1/event/list", ID: "listEvents", Summary: "List the latest events that this agent has received",
			Permission: "filtered by event:read", Query: "event.name index wait", Response: openapi.JSON[[]messages.UserEvent]()},
	}
}

// healthStatuses describes the statuses that report a local service's health.
func healthStatuses(body openapi.Content) map[int]openapi.Reply {
	return map[int]openapi.Reply{
		404: {Description: "The service does not exist.", Content: body},
		429: {Description: "A check has a warning.", Content: body},
		503: {Description: "A check is critical.", Content: body},
	}
}
