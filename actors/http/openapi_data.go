package http

import (
	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/messages/wire"
)

func catalogOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "PUT /v1/catalog/register", ID: "catalogRegister", Summary: "Register a node, service or check directly in the catalog",
			Permission: "node:write or service:write", Body: openapi.JSON[wire.RegisterRequest](), Response: openapi.JSON[bool](), Headers: "X-Consul-Warning"},
		{Request: "PUT /v1/catalog/deregister", ID: "catalogDeregister", Summary: "Remove a node, service or check from the catalog",
			Permission: "node:write or service:write", Body: openapi.JSON[wire.DeregisterRequest](), Response: openapi.JSON[bool]()},
		{Request: "PUT /v1/catalog/maintenance/{node}", ID: "setCatalogMaintenance", Summary: "Turn maintenance mode on or off for any node or instance",
			Permission: "node:write or service:write", Query: "dc enable reason duration until maintenance.service", Other: notFoundText()},
		{Request: "GET /v1/catalog/datacenters", ID: "listDatacenters", Summary: "List the datacenters, nearest first",
			Permission: "none", Query: "cached", Response: openapi.JSON[[]string]()},
		{Request: "GET /v1/catalog/nodes", ID: "listNodes", Summary: "List the nodes",
			Permission: "filtered by node:read", Query: discoveryQuery + "near node-meta", Response: openapi.JSON[[]wire.Node]()},
		{Request: "GET /v1/catalog/services", ID: "listServices", Summary: "List the service names with their tags",
			Permission: "filtered by service:read", Query: discoveryQuery + "cached node-meta", Response: openapi.JSON[wire.Services]()},
		{Request: "GET /v1/catalog/service/{service}", ID: "listServiceNodes", Summary: "List a service's instances",
			Permission: "filtered by node:read and service:read", Query: instancesQuery, Response: openapi.JSON[[]wire.ServiceNode]()},
		{Request: "GET /v1/catalog/connect/{service}", ID: "listConnectNodes", Summary: "List a service's proxies and mesh-native instances",
			Permission: "filtered by node:read and service:read", Query: instancesQuery, Response: openapi.JSON[[]wire.ServiceNode]()},
		{Request: "GET /v1/catalog/gateway-services/{gateway}", ID: "listGatewayServices", Summary: "List the services behind a gateway",
			Permission: "service:read", Query: discoveryQuery, Response: openapi.JSON[[]wire.GatewayService]()},
		{Request: "GET /v1/catalog/node/{node}", ID: "getNode", Summary: "Get a node with its services by ID, or null if it is unknown",
			Permission: "filtered by node:read and service:read", Query: discoveryQuery, Response: openapi.JSON[*wire.NodeServices]()},
		{Request: "GET /v1/catalog/node-services/{node}", ID: "listNodeServices", Summary: "Get a node with a list of its services",
			Permission: "filtered by node:read and service:read", Query: discoveryQuery + "merge-central-config", Response: openapi.JSON[wire.NodeServiceList]()},
	}
}

func healthOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/health/node/{node}", ID: "listNodeChecks", Summary: "List a node's checks",
			Permission: "filtered by node:read and service:read", Query: discoveryQuery, Response: openapi.JSON[[]wire.HealthCheck]()},
		{Request: "GET /v1/health/checks/{service}", ID: "listServiceChecks", Summary: "List a service's checks",
			Permission: "filtered by node:read and service:read", Query: discoveryQuery + "near node-meta", Response: openapi.JSON[[]wire.HealthCheck]()},
		{Request: "GET /v1/health/state/{state}", ID: "listChecksInState", Summary: "List the checks that have a status",
			Permission: "filtered by node:read and service:read", Query: discoveryQuery + "near node-meta", Response: openapi.JSON[[]wire.HealthCheck]()},
		{Request: "GET /v1/health/service/{service}", ID: "listServiceHealth", Summary: "List a service's instances with their nodes and checks",
			Permission: "filtered by node:read and service:read", Query: instancesQuery + "passing not-critical",
			Response: openapi.JSON[[]wire.CheckServiceNode]()},
		{Request: "GET /v1/health/connect/{service}", ID: "listConnectHealth", Summary: "List a service's proxies and mesh-native instances with their checks",
			Permission: "service:read", Query: instancesQuery + "passing not-critical", Response: openapi.JSON[[]wire.CheckServiceNode]()},
		{Request: "GET /v1/health/ingress/{service}", ID: "listIngressHealth", Summary: "List a service's ingress gateways with their checks",
			Permission: "service:read", Query: instancesQuery + "passing not-critical", Response: openapi.JSON[[]wire.CheckServiceNode]()},
		{Request: "GET /v1/health/changes", ID: "listHealthChanges", Summary: "List the latest changes of check status",
			Permission: "filtered by node:read", Query: readQuery, Response: openapi.JSON[[]wire.StatusChange]()},
		{Request: "GET /v1/health/history", ID: "getHealthHistory", Summary: "Get service health over the last hour",
			Permission: "filtered by node:read and service:read", Query: readQuery + "history.service", Response: openapi.JSON[wire.HealthHistory]()},
		{Request: "GET /v1/health/stream", ID: "streamHealth", Summary: "Stream the instances of many services as server-sent events: a snapshot, then changes",
			Permission: "filtered by node:read and service:read", Query: "dc stream.service stream.index once passing not-critical filter", Response: openapi.Raw(typeEventStream)},
	}
}

func kvOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/kv/{key}", ID: "getKey", Summary: "Read a key, or list the entries, key names or changes with a prefix",
			Permission: "key:read", Query: readQuery + "recurse keys raw separator seperator kv.since kv.limit",
			Response: openapi.JSON[[]wire.DirEntry]().Or(openapi.JSON[[]string]()).Or(openapi.JSON[wire.KeyChanges]()).Or(openapi.Text()),
			Other:    notFoundEmpty()},
		{Request: "PUT /v1/kv/{key}", ID: "putKey", Summary: "Write a key, and return false if cas, acquire or release fails",
			Permission: "key:write", Query: "dc flags cas acquire release", Body: openapi.Raw(typeBytes), Response: openapi.JSON[bool](), OptionalBody: true},
		{Request: "DELETE /v1/kv/{key}", ID: "deleteKey", Summary: "Delete a key or all keys with a prefix",
			Permission: "key:write", Query: "dc recurse cas", Response: openapi.JSON[bool]()},
		{Request: "GET /v1/kv-history", ID: "listKeyVersions", Summary: "List the earlier versions of a key",
			Permission: "key:read or key:write", Query: readQuery + "history.key recurse values", Response: openapi.JSON[[]wire.KeyVersion]()},
		{Request: "PUT /v1/txn", ID: "applyTransaction", Summary: "Apply several KV and catalog operations atomically",
			Permission: "key:write, node:write or service:write, by operation; reads are filtered by key:read, node:read or service:read", Query: consistencyQuery, Body: openapi.JSON[[]txnOp](), Response: openapi.JSON[wire.TxnReadResponse](),
			Headers: "X-Consul-Warning", Other: map[int]openapi.Reply{409: {Description: "An operation failed, and nothing was changed.", Content: openapi.JSON[wire.TxnReadResponse]()}}},
	}
}

func sessionOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "PUT /v1/session/create", ID: "createSession", Summary: "Create a session",
			Permission: "session:write", Query: "dc", Body: openapi.JSON[wire.Session](), Response: openapi.JSON[idResponse](), OptionalBody: true},
		{Request: "PUT /v1/session/destroy/{id}", ID: "destroySession", Summary: "Destroy a session and release its locks",
			Permission: "session:write", Query: "dc", Response: openapi.JSON[bool]()},
		{Request: "PUT /v1/session/renew/{id}", ID: "renewSession", Summary: "Renew a session's TTL",
			Permission: "session:write", Query: "dc", Response: openapi.JSON[[]wire.Session](), Other: notFoundText()},
		{Request: "GET /v1/session/info/{id}", ID: "getSession", Summary: "Get a session, as a list that is empty if it is unknown",
			Permission: "filtered by session:read", Query: readQuery, Response: openapi.JSON[[]wire.Session]()},
		{Request: "GET /v1/session/node/{node}", ID: "listNodeSessions", Summary: "List a node's sessions",
			Permission: "filtered by session:read", Query: readQuery, Response: openapi.JSON[[]wire.Session]()},
		{Request: "GET /v1/session/list", ID: "listSessions", Summary: "List all sessions",
			Permission: "filtered by session:read", Query: readQuery, Response: openapi.JSON[[]wire.Session]()},
		{Request: "GET /v1/session/locks", ID: "listLocks", Summary: "List the locked keys with their sessions",
			Permission: "filtered by key:read", Query: readQuery, Response: openapi.JSON[[]sessionLock]()},
	}
}

func preparedQueryOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/query", ID: "listQueries", Summary: "List the prepared queries",
			Permission: "filtered by query:read", Query: readQuery, Response: openapi.JSON[[]wire.PreparedQuery]()},
		{Request: "POST /v1/query", ID: "createQuery", Summary: "Create a prepared query",
			Permission: "query:write", Query: "dc", Body: openapi.JSON[wire.PreparedQuery](), Response: openapi.JSON[idResponse]()},
		{Request: "GET /v1/query/{query}", ID: "getQuery", Summary: "Get a prepared query, as a list of one",
			Permission: "query:read", Query: readQuery, Response: openapi.JSON[[]wire.PreparedQuery](), Other: notFoundText()},
		{Request: "PUT /v1/query/{query}", ID: "updateQuery", Summary: "Replace a prepared query",
			Permission: "query:write", Query: "dc", Body: openapi.JSON[wire.PreparedQuery]()},
		{Request: "DELETE /v1/query/{query}", ID: "deleteQuery", Summary: "Delete a prepared query",
			Permission: "query:write", Query: "dc"},
		{Request: "GET /v1/query/{query}/execute", ID: "executeQuery", Summary: "Execute a prepared query",
			Permission: "filtered by node:read and service:read", Query: consistencyQuery + "cached near limit connect", Response: openapi.JSON[wire.PreparedQueryExecuteResponse](),
			Other: notFoundText()},
		{Request: "GET /v1/query/{query}/explain", ID: "explainQuery", Summary: "Get the query that a name resolves to, with its template filled in",
			Permission: "query:read", Query: consistencyQuery, Response: openapi.JSON[wire.PreparedQueryExplainResponse](), Other: notFoundText()},
	}
}

func coordinateOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/coordinate/datacenters", ID: "listDatacenterCoordinates", Summary: "List the WAN coordinates of each datacenter's servers",
			Permission: "none", Response: openapi.JSON[[]wire.DatacenterMap]()},
		{Request: "GET /v1/coordinate/nodes", ID: "listCoordinates", Summary: "List the LAN coordinates of all nodes",
			Permission: "filtered by node:read", Query: readQuery + "segment", Response: openapi.JSON[wire.Coordinates]()},
		{Request: "GET /v1/coordinate/node/{node}", ID: "getNodeCoordinates", Summary: "Get a node's LAN coordinates",
			Permission: "node:read", Query: readQuery + "segment", Response: openapi.JSON[wire.Coordinates](), Other: notFoundEmpty()},
		{Request: "PUT /v1/coordinate/update", ID: "updateCoordinate", Summary: "Update a node's LAN coordinate",
			Permission: "node:write", Query: "dc", Body: openapi.JSON[wire.CoordinateUpdateRequest]()},
	}
}
