package http

import (
	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func configOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "PUT /v1/config", ID: "putConfigEntry", Summary: "Create or replace a config entry",
			Permission: "mesh:write, service:write or intention:write, by kind", Query: "dc cas", Body: openapi.JSON[wire.ConfigEntry](),
			Response: openapi.JSON[bool](), Headers: "X-Consul-Warning"},
		{Request: "GET /v1/config/{kind}", ID: "listConfigEntries", Summary: "List the config entries of a kind",
			Permission: "filtered by mesh:read, service:read or intention:read, by kind", Query: readQuery + "filter",
			Response: openapi.JSON[[]wire.ConfigEntry]()},
		{Request: "GET /v1/config/{kind}/{name}", ID: "getConfigEntry", Summary: "Get a config entry",
			Permission: "mesh:read, service:read or intention:read, by kind", Query: readQuery, Response: openapi.JSON[wire.ConfigEntry](), Other: notFoundText()},
		{Request: "DELETE /v1/config/{kind}/{name}", ID: "deleteConfigEntry", Summary: "Delete a config entry, and with cas return whether it was deleted",
			Permission: "mesh:write, service:write or intention:write, by kind", Query: "dc cas", Response: openapi.JSON[bool]().Or(openapi.JSON[struct{}]())},
		{Request: "GET /v1/discovery-chain/{service}", ID: "getDiscoveryChain", Summary: "Get a service's compiled discovery chain",
			Permission: "service:read", Query: readQuery + "cached compile-dc", Response: openapi.JSON[chainResponse]()},
		{Request: "POST /v1/discovery-chain/{service}", ID: "compileDiscoveryChain", Summary: "Compile a service's discovery chain with a proxy's overrides",
			Permission: "service:read", Query: readQuery + "cached compile-dc", Body: openapi.JSON[chainOverrides](), Response: openapi.JSON[chainResponse]()},
	}
}

func connectOperations() []openapi.Operation {
	roots := openapi.JSON[wire.IndexedCARoots]().Or(openapi.Raw("application/pem-certificate-chain"))
	return []openapi.Operation{
		{Request: "GET /v1/connect/ca/roots", ID: "listCARoots", Summary: "List the trusted root certificates",
			Permission: "none", Query: readQuery + "cached pem", Response: roots},
		{Request: "GET /v1/connect/ca/configuration", ID: "getCAConfiguration", Summary: "Get the CA configuration",
			Permission: "operator:write", Query: consistencyQuery, Response: openapi.JSON[wire.CAConfiguration]()},
		{Request: "PUT /v1/connect/ca/configuration", ID: "putCAConfiguration", Summary: "Change the CA configuration, which may rotate the root",
			Permission: "operator:write", Query: "dc", Body: openapi.JSON[wire.CAConfiguration]()},
		{Request: "PUT /v1/connect/ca/rotate", ID: "rotateCARoot", Summary: "Generate a new key and root for the built-in CA",
			Permission: "operator:write", Query: "dc"},
		{Request: "GET /v1/connect/ca/status", ID: "getCAStatus", Summary: "Check whether the CA works",
			Permission: "operator:read", Query: "dc cached", Response: openapi.JSON[wire.CAStatus]()},
		{Request: "GET /v1/connect/traffic", ID: "getTraffic", Summary: "Get the measured traffic between services",
			Permission: "filtered by node:read and service:read", Query: "dc window traffic.service series failing", Response: openapi.JSON[trafficrpc.Traffic]()},
		{Request: "GET /v1/agent/connect/ca/roots", ID: "listAgentCARoots", Summary: "List the trusted root certificates from the agent's cache",
			Permission: "none", Query: readQuery + "pem", Response: roots, Headers: "X-Cache Age"},
		{Request: "GET /v1/agent/connect/ca/leaf/{service}", ID: "getLeafCertificate", Summary: "Get a service's leaf certificate and private key",
			Permission: "service:write", Query: "dc index wait", Response: openapi.JSON[wire.IssuedCertWithKey](), Headers: "X-Cache Age"},
		{Request: "GET /v1/agent/connect/ca/leaves", ID: "listLeafCertificates", Summary: "List the leaf certificates that this agent renews",
			Permission: "agent:read", Response: openapi.JSON[[]messages.LeafState]()},
		{Request: "POST /v1/agent/connect/authorize", ID: "authorizeConnection", Summary: "Check whether a client certificate may connect to a service",
			Permission: "service:write", Body: openapi.JSON[authorizeRequest](), Response: openapi.JSON[authorizeResponse](), Headers: "X-Cache"},
	}
}

func intentionOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/connect/intentions", ID: "listIntentions", Summary: "List all intentions",
			Permission: "filtered by intention:read", Query: readQuery + "filter", Response: openapi.JSON[[]wire.Intention]()},
		{Request: "GET /v1/connect/intentions/match", ID: "matchIntentions", Summary: "List the intentions that match each service, in order of precedence",
			Permission: "intention:read", Query: readQuery + "cached by match.name", Response: openapi.JSON[map[string][]wire.Intention]()},
		{Request: "GET /v1/connect/intentions/check", ID: "checkIntention", Summary: "Check whether one service may connect to another",
			Permission: "service:read", Query: consistencyQuery + "source destination source-type default-policy",
			Response: openapi.JSON[wire.IntentionDecision]()},
		{Request: "GET /v1/connect/intentions/exact", ID: "getIntention", Summary: "Get the intention for a source and a destination",
			Permission: "intention:read", Query: consistencyQuery + "source destination", Response: openapi.JSON[wire.Intention](), Other: notFoundText()},
		{Request: "PUT /v1/connect/intentions/exact", ID: "putIntention", Summary: "Create or replace the intention for a source and a destination",
			Permission: "intention:write", Query: "dc cas source destination", Body: openapi.JSON[wire.Intention](), Response: openapi.JSON[bool]()},
		{Request: "DELETE /v1/connect/intentions/exact", ID: "deleteIntention", Summary: "Delete the intention for a source and a destination",
			Permission: "intention:write", Query: "dc cas source destination", Response: openapi.JSON[bool]()},
		{Request: "POST /v1/connect/intentions", ID: "createIntentionWithID", Summary: "Create an intention that has an ID",
			Permission: "intention:write", Query: "dc cas", Body: openapi.JSON[wire.Intention](), Response: openapi.JSON[idResponse]()},
		{Request: "GET /v1/connect/intentions/{id}", ID: "getIntentionByID", Summary: "Get an intention by its ID",
			Permission: "filtered by intention:read", Query: consistencyQuery, Response: openapi.JSON[wire.Intention](), Other: notFoundText()},
		{Request: "PUT /v1/connect/intentions/{id}", ID: "updateIntentionByID", Summary: "Replace an intention by its ID",
			Permission: "intention:write", Query: "dc cas", Body: openapi.JSON[wire.Intention](), Response: openapi.JSON[idResponse]()},
		{Request: "DELETE /v1/connect/intentions/{id}", ID: "deleteIntentionByID", Summary: "Delete an intention by its ID",
			Permission: "intention:write", Query: "dc cas", Response: openapi.JSON[bool]()},
	}
}

func peeringOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/peerings", ID: "listPeerings", Summary: "List the peerings",
			Permission: "peering:read", Query: consistencyQuery + "explain", Response: openapi.JSON[[]wire.ExplainedPeering]()},
		{Request: "GET /v1/peering/{name}", ID: "getPeering", Summary: "Get a peering",
			Permission: "peering:read", Query: consistencyQuery + "explain", Response: openapi.JSON[wire.ExplainedPeering](), Other: notFoundText()},
		{Request: "DELETE /v1/peering/{name}", ID: "deletePeering", Summary: "Delete a peering and the services imported through it",
			Permission: "peering:write", Query: "dc"},
		{Request: "POST /v1/peering/token", ID: "generatePeeringToken", Summary: "Generate a token that lets another cluster peer with this one",
			Permission: "peering:write", Query: "dc", Body: openapi.JSON[peeringRequest](), Response: openapi.JSON[peeringTokenResponse]()},
		{Request: "POST /v1/peering/establish", ID: "establishPeering", Summary: "Establish a peering with another cluster's token",
			Permission: "peering:write", Query: "dc", Body: openapi.JSON[peeringRequest](), Response: openapi.JSON[struct{}]()},
		{Request: "GET /v1/exported-services", ID: "listExportedServices", Summary: "List the exported services with their consumers",
			Permission: "mesh:read", Query: readQuery, Response: openapi.JSON[[]consul.ResolvedExportedService]()},
		{Request: "GET /v1/imported-services", ID: "listImportedServices", Summary: "List the services imported from cluster peers",
			Permission: "mesh:read", Query: readQuery, Response: openapi.JSON[[]consul.ImportedService]()},
	}
}
