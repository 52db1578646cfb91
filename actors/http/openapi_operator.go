package http

import (
	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

func statusOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/status/leader", ID: "getLeader", Summary: "Get the leader's Raft address, or an empty string if there is none",
			Permission: "none", Query: "dc", Response: openapi.JSON[string]()},
		{Request: "GET /v1/status/peers", ID: "listPeers", Summary: "List the Raft peers' addresses",
			Permission: "none", Query: "dc", Response: openapi.JSON[[]string]()},
	}
}

func operatorOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/operator/raft/configuration", ID: "getRaftConfiguration", Summary: "Get the Raft peer set",
			Permission: "operator:read", Query: consistencyQuery, Response: openapi.JSON[wire.RaftConfigurationResponse]()},
		{Request: "DELETE /v1/operator/raft/peer", ID: "removeRaftPeer", Summary: "Remove a server from the Raft peer set, by ID or by address",
			Permission: "operator:write", Query: "dc raft.id raft.address"},
		{Request: "POST /v1/operator/raft/transfer-leader", ID: "transferLeader", Summary: "Transfer leadership to another server",
			Permission: "operator:write", Query: "dc raft.id", Response: openapi.JSON[transferResponse]()},
		{Request: "GET /v1/operator/raft/recovery", ID: "getRecoveryPlan", Summary: "Preview how the remaining servers would recover from a lost quorum",
			Permission: "operator:read", Response: openapi.JSON[messages.RecoveryPlan]()},
		{Request: "PUT /v1/operator/raft/recovery", ID: "recoverQuorum", Summary: "Recover from a lost quorum by removing the lost servers",
			Permission: "operator:write", Response: openapi.JSON[messages.RecoveryPlan]()},
		{Request: "GET /v1/operator/autopilot/configuration", ID: "getAutopilotConfiguration", Summary: "Get the autopilot configuration",
			Permission: "operator:read", Query: consistencyQuery, Response: openapi.JSON[autopilotJSON]()},
		{Request: "PUT /v1/operator/autopilot/configuration", ID: "putAutopilotConfiguration", Summary: "Replace the autopilot configuration",
			Permission: "operator:write", Query: "dc cas", Body: openapi.JSON[autopilotJSON](), Response: openapi.JSON[bool]()},
		{Request: "GET /v1/operator/autopilot/health", ID: "getAutopilotHealth", Summary: "Get the health of all servers",
			Permission: "operator:read", Query: "dc cached", Response: openapi.JSON[clusterHealth](),
			Other: map[int]openapi.Reply{429: {Description: "A server is unhealthy.", Content: openapi.JSON[clusterHealth]().Or(openapi.Text())}}},
		{Request: "GET /v1/operator/autopilot/state", ID: "getAutopilotState", Summary: "Get autopilot's view of the cluster",
			Permission: "operator:read", Query: "dc cached", Response: openapi.JSON[clusterState]()},
		{Request: "GET /v1/operator/keyring", ID: "listGossipKeys", Summary: "List the gossip encryption keys of each pool",
			Permission: "keyring:read", Query: "relay-factor local-only", Response: openapi.JSON[[]wire.KeyringResponse]()},
		{Request: "POST /v1/operator/keyring", ID: "installGossipKey", Summary: "Install a gossip encryption key",
			Permission: "keyring:write", Query: "relay-factor", Body: openapi.JSON[keyringRequest]()},
		{Request: "PUT /v1/operator/keyring", ID: "useGossipKey", Summary: "Make an installed gossip encryption key the primary key",
			Permission: "keyring:write", Query: "relay-factor", Body: openapi.JSON[keyringRequest]()},
		{Request: "DELETE /v1/operator/keyring", ID: "removeGossipKey", Summary: "Remove a gossip encryption key",
			Permission: "keyring:write", Query: "relay-factor", Body: openapi.JSON[keyringRequest]()},
		{Request: "GET /v1/operator/status", ID: "getClusterStatus", Summary: "List the cluster's problems and their remedies",
			Permission: "operator:read", Query: "dc", Response: openapi.JSON[statusrpc.Status]()},
		{Request: "GET /v1/operator/top", ID: "getTopUsage", Summary: "List the heaviest clients and the largest data",
			Permission: "operator:read", Query: "dc", Response: openapi.JSON[toprpc.Top]()},
		{Request: "GET /v1/operator/usage", ID: "getUsage", Summary: "Count the nodes, services and instances",
			Permission: "operator:read", Query: readQuery + "global", Response: openapi.JSON[wire.Usage]()},
		{Request: "GET /v1/operator/features", ID: "listFeatureGates", Summary: "List the feature gates",
			Permission: "operator:read", Query: readQuery, Response: openapi.JSON[[]consul.FeatureGate]()},
		{Request: "GET /v1/operator/feature/{name}", ID: "getFeatureGate", Summary: "Get a feature gate",
			Permission: "operator:read", Query: readQuery, Response: openapi.JSON[consul.FeatureGate]()},
		{Request: "PUT /v1/operator/feature/{name}", ID: "setFeatureGate", Summary: "Set a feature gate; enabling one is rejected",
			Permission: "operator:write", Query: "dc cas", Body: openapi.JSON[consul.FeatureGateSetRequest](), Response: openapi.JSON[consul.FeatureGateSetResponse]()},
	}
}

func credentialsOperations() []openapi.Operation {
	notSecure := map[int]openapi.Reply{409: {Description: "The leader was not started with `-secure` or a join token.", Content: openapi.Text()}}
	return []openapi.Operation{
		{Request: "GET /v1/join-tokens", ID: "listJoinTokens", Summary: "List the join tokens, without their secrets",
			Permission: "acl:read", Response: openapi.JSON[[]credentialrpc.JoinToken](), Other: notSecure},
		{Request: "PUT /v1/join-tokens", ID: "createJoinToken", Summary: "Create a join token",
			Permission: "acl:write", Body: openapi.JSON[credentialrpc.CreateTokenBody](), Response: openapi.JSON[credentialrpc.JoinToken](), Other: notSecure},
		{Request: "DELETE /v1/join-token/{id}", ID: "revokeJoinToken", Summary: "Revoke a join token",
			Permission: "acl:write", Other: notSecure},
		{Request: "GET /v1/operator/credentials", ID: "getCredentials", Summary: "List the enrolled nodes and the progress of a rotation",
			Permission: "acl:read", Response: openapi.JSON[credentialrpc.Status](), Other: notSecure},
		{Request: "PUT /v1/operator/credentials/rotate", ID: "rotateCredentials", Summary: "Start or resume rotating the agents' CA or the gossip key",
			Permission: "acl:write", Body: openapi.JSON[credentialrpc.RotateBody](), Other: notSecure},
		{Request: "DELETE /v1/operator/credentials/node/{node}", ID: "removeEnrolledNode", Summary: "Remove a node and revoke its credentials",
			Permission: "acl:write", Query: "keep-join-token", Response: openapi.JSON[credentialrpc.RemoveResponse](), Other: notSecure},
	}
}

func snapshotOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/snapshot", ID: "saveSnapshot", Summary: "Download a snapshot of the cluster's state",
			Permission: "acl:write", Query: "dc stale", Response: openapi.Raw(typeArchive)},
		{Request: "PUT /v1/snapshot", ID: "restoreSnapshot", Summary: "Replace the cluster's state with a snapshot",
			Permission: "acl:write", Query: "dc", Body: openapi.Raw(typeBytes), Headers: "X-Consul-Undo-Server X-Consul-Undo-File"},
		{Request: "PUT /v1/snapshot/stored", ID: "confirmSnapshotStored", Summary: "Confirm that a downloaded snapshot is stored, so that the status counts it",
			Permission: "acl:write", Query: "dc"},
		{Request: "GET /v1/snapshot/isolation", ID: "getSnapshotIsolation", Summary: "List the external systems that a restored cluster may not contact yet",
			Permission: "acl:write", Query: readQuery, Response: openapi.JSON[wire.SnapshotIsolation]()},
		{Request: "PUT /v1/snapshot/activate", ID: "activateSnapshot", Summary: "Let a restored cluster contact its peers, datacenters and Vault",
			Permission: "acl:write", Query: "dc", Response: openapi.JSON[wire.SnapshotIsolation]()},
	}
}

func internalOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/internal/ui/services", ID: "listServiceSummaries", Summary: "Summarize all services",
			Permission: "filtered by node:read and service:read", Query: readQuery + "filter peer health brief",
			Response: openapi.JSON[[]wire.ListedService]().Or(openapi.JSON[[]wire.BriefService]())},
		{Request: "GET /v1/internal/ui/nodes", ID: "listNodeDetails", Summary: "List the nodes with their services and checks",
			Permission: "filtered by node:read and service:read", Query: readQuery + "filter", Response: openapi.JSON[[]wire.NodeInfo]()},
		{Request: "GET /v1/internal/ui/node/{node}", ID: "getNodeDetails", Summary: "Get a node with its services and checks",
			Permission: "filtered by node:read and service:read", Query: readQuery + "peer", Response: openapi.JSON[wire.NodeInfo](), Other: notFoundEmpty()},
		{Request: "GET /v1/internal/ui/search", ID: "search", Summary: "Search the catalog, keys, config entries and ACL objects",
			Permission: "filtered by acl:read, intention:read, key:read, mesh:read, node:read and service:read", Query: readQuery + "text limit",
			Response: openapi.JSON[[]wire.SearchGroup]()},
		{Request: "GET /v1/internal/ui/catalog-overview", ID: "getCatalogOverview", Summary: "Count the nodes, services and checks by health",
			Permission: "operator:read", Query: consistencyQuery, Response: openapi.JSON[wire.CatalogSummary]()},
		{Request: "GET /v1/internal/ui/gateway-services-nodes/{gateway}", ID: "listGatewayServiceSummaries", Summary: "Summarize the services behind a gateway",
			Permission: "service:read", Query: readQuery, Response: openapi.JSON[[]wire.ServiceSummary]()},
		{Request: "GET /v1/internal/ui/gateway-intentions/{gateway}", ID: "listGatewayIntentions", Summary: "List the intentions of the services behind a gateway",
			Permission: "service:read", Query: readQuery, Response: openapi.JSON[[]wire.Intention]()},
		{Request: "GET /v1/internal/ui/service-topology/{service}", ID: "getServiceTopology", Summary: "Get a service's upstreams and downstreams",
			Permission: "service:read", Query: readQuery + "topology.kind", Response: openapi.JSON[wire.TopologyResponse]()},
		{Request: "GET /v1/internal/ui/mesh", ID: "getMeshMap", Summary: "Get all mesh services and their connections",
			Permission: "filtered by service:read", Query: readQuery + "mesh.service", Response: openapi.JSON[wire.MeshMap]()},
		{Request: "GET /v1/internal/ui/proxy-troubles", ID: "listProxyErrors", Summary: "List the proxies of all agents that reject their configuration",
			Permission: "mesh:read", Query: "dc", Response: openapi.JSON[[]wire.ProxyError]()},
		{Request: "GET /v1/internal/ui/exported-services", ID: "listServicesExportedToPeer", Summary: "List the services exported to a cluster peer",
			Permission: "filtered by service:read", Query: readQuery + "exported.peer", Response: openapi.JSON[[]wire.ListedService]()},
		{Request: "GET /v1/internal/ui/metrics-proxy/{path}", ID: "proxyMetricsQuery", Summary: "Forward a query to the configured metrics server",
			Permission: "node:read and service:read on all names", Response: openapi.Raw("*/*"), Other: notFoundText()},
		{Request: "GET /v1/internal/federation-states", ID: "listFederationStates", Summary: "List the federation state of each datacenter",
			Permission: "operator:read", Query: readQuery, Response: openapi.JSON[[]federationStateJSON]()},
		{Request: "GET /v1/internal/federation-states/mesh-gateways", ID: "listFederatedGateways", Summary: "List the mesh gateways by datacenter",
			Permission: "filtered by node:read and service:read", Query: readQuery, Response: openapi.JSON[map[string]wire.CheckServiceNodes]()},
		{Request: "GET /v1/internal/federation-state/{datacenter}", ID: "getFederationState", Summary: "Get a datacenter's federation state",
			Permission: "operator:read", Query: readQuery, Response: openapi.JSON[federationStateResponse](), Other: notFoundEmpty()},
		{Request: "PUT /v1/internal/service-virtual-ip", ID: "assignVirtualIPs", Summary: "Assign manual virtual IPs to a service",
			Permission: "mesh:write", Query: "dc", Body: openapi.JSON[virtualIPRequest](), Response: openapi.JSON[wire.ManualVirtualIPsResponse]()},
		{Request: "POST /v1/internal/acl/authorize", ID: "checkPermissions", Summary: "Check which of several permissions the request's token has",
			Permission: "none", Query: "dc", Body: openapi.JSON[[]wire.ACLAuthorizationRequest](), Response: openapi.JSON[[]wire.ACLAuthorizationResponse]()},
	}
}
