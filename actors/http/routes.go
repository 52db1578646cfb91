package http

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A route is a path of the API with the methods that it accepts.
type route struct {
	path         string // a path that ends in "/" matches all paths below it: /v1/kv/ serves /v1/kv/a/b
	verbs        []verb // in the order of the Allow header
	noAPIHeaders bool   // send no X-Consul headers, because the path is not part of Consul's API
	ownWrites    bool   // the handler passes its writes to the API, which then checks allow_write_http_from
	probed       bool   // HEAD and OPTIONS work like GET, because load balancers probe with them
	urgent       bool   // see urgentPaths; set by newRouteTable
}

// A verb says how a route serves one HTTP method.
type verb struct {
	method    string
	handle    handler
	right     requiredRight // what the client must be allowed to do; nil: the endpoint checks the rights
	bodyKind  bodyKind
	longLived bool         // the request may last as long as the agent, so a drain does not wait for it
	duration  metric.Timer // set by newRouteTable
	name      string       // the method and the path; set by newRouteTable

	ttlStatus func(*request) string // returns the status that a TTL update reports; nil for other verbs
}

// A handler answers a request after all checks. The client gets the text of an error, with the
// status that asHTTPError finds for it.
type handler func(*request) (*answer, error)

// bodyKind says which limit applies to the body of a request.
type bodyKind int

const (
	noBody      bodyKind = iota // the body is not read before the handler is called
	defaultBody                 // Limits.MaxBodyBytes
	valueBody                   // a value of the KV store
	txnBody                     // a transaction
)

// maxBody returns how many bytes of the body are read before the handler is called.
func (v *verb) maxBody(l Limits) int64 {
	switch v.bodyKind {
	case defaultBody:
		return l.MaxBodyBytes
	case valueBody:
		return l.KVMaxValueSize
	case txnBody:
		// Base64 makes values a third larger, which does not count; checkTxnSize applies the limit.
		return l.maxTxn() + int64(base64.StdEncoding.EncodedLen(int(l.maxTxn())))
	default:
		return 0
	}
}

// key returns the configuration key that the error names if the body is too large. It is empty if
// the limit cannot be configured.
func (b bodyKind) key() string {
	switch b {
	case txnBody:
		return "txn_max_req_len"
	case valueBody:
		return "kv_max_value_size"
	default:
		return ""
	}
}

// writes reports whether the method may change something.
func (v *verb) writes() bool { return v.method != http.MethodGet && v.method != http.MethodHead }

func (r *route) verb(method string) (*verb, bool) {
	if r.probed && (method == http.MethodHead || method == http.MethodOptions) {
		method = http.MethodGet
	}
	for i := range r.verbs {
		if r.verbs[i].method == method {
			return &r.verbs[i], true
		}
	}
	return nil, false
}

// allow returns the value of the Allow header.
func (r *route) allow() string {
	methods := []string{http.MethodOptions}
	for _, v := range r.verbs {
		methods = append(methods, v.method)
	}
	return strings.Join(methods, ",")
}

// label returns the name of the route in metrics: v1_kv_ for /v1/kv/.
func (r *route) label() string { return strings.ReplaceAll(r.path[1:], "/", "_") }

// Routes returns the method and path of every route, such as "GET /v1/kv/".
func Routes() (all []string) {
	for _, r := range routes(Config{EnableDebug: true}) {
		for _, v := range r.verbs {
			all = append(all, v.method+" "+r.path)
		}
	}
	return all
}

// routeTable has the routes by path.
type routeTable map[string]*route

func newRouteTable(routes []route) routeTable {
	t := make(routeTable, len(routes))
	for i := range routes {
		r := &routes[i]
		for j := range r.verbs {
			r.verbs[j].duration = metric.APIRequest.With(r.verbs[j].method, r.label()).Kept()
			r.verbs[j].name = r.verbs[j].method + " " + r.path
		}
		r.urgent = isUrgent(r.path)
		t[r.path] = r
	}
	return t
}

// maxRoutePath is longer than the path of every route. A search looks no further into a path, which
// may be very long.
const maxRoutePath = 64

// findURL returns the route for a URL. A slash that is escaped as %2F belongs to a name, such as
// that of a service, so it separates no parts of the route. What follows the route is returned as
// the client wrote it, without the escapes.
func (t routeTable) findURL(u *url.URL) (rt *route, pathSuffix string, ok bool) {
	if u.RawPath != "" {
		// The path with another byte for each escaped slash. It is as long as u.Path.
		escaped := strings.NewReplacer("%2F", "%00", "%2f", "%00").Replace(u.RawPath)
		if path, err := url.PathUnescape(escaped); err == nil && len(path) == len(u.Path) {
			if rt, rest, ok := t.findMerged(path); ok {
				return rt, u.Path[len(u.Path)-len(rest):], true
			}
		}
	}
	return t.findMerged(u.Path)
}

// findMerged is like find, but ignores repeated slashes in the route, and slashes before a key. Clients append "/app" to /v1/kv/, which
// Consul redirects to the key app.
func (t routeTable) findMerged(path string) (rt *route, pathSuffix string, ok bool) {
	rt, pathSuffix, ok = t.find(t.withoutRepeatedSlashes(path))
	if ok && rt.path == "/v1/kv/" {
		pathSuffix = strings.TrimLeft(pathSuffix, "/")
	}
	return rt, pathSuffix, ok
}

// withoutRepeatedSlashes returns a path with one slash for several, up to the end of the route. A
// client sends //v1/kv/a if the address that it was given ends in a slash.
func (t routeTable) withoutRepeatedSlashes(path string) string {
	if !strings.Contains(path, "//") {
		return path
	}
	head := make([]byte, 0, maxRoutePath)
	for i := 0; i < len(path) && len(head) < maxRoutePath; i++ {
		if path[i] == '/' && len(head) > 0 && head[len(head)-1] == '/' {
			continue
		}
		head = append(head, path[i])
		if _, ok := t[string(head)]; ok && path[i] == '/' && len(head) > 1 {
			return string(head) + path[i+1:]
		}
	}
	if _, ok := t[string(head)]; ok {
		return string(head)
	}
	return path
}

// find returns the route for a path: the route with exactly this path, or else the longest one
// that ends in "/" and is a prefix of it, except "/" itself. pathSuffix is the rest of the path.
func (t routeTable) find(path string) (rt *route, pathSuffix string, ok bool) {
	if rt, ok = t[path]; ok {
		return rt, "", true
	}
	head := path[:min(len(path), maxRoutePath)]
	for end := strings.LastIndexByte(head, '/'); end > 0; end = strings.LastIndexByte(head[:end], '/') {
		if rt, ok = t[path[:end+1]]; ok {
			return rt, path[end+1:], true
		}
	}
	return nil, "", false
}

// The functions get, head, put, post and del make a verb.

func get(h handler) verb { return verb{method: http.MethodGet, handle: h} }

func head(h handler) verb { return verb{method: http.MethodHead, handle: h} }

func put(h handler) verb { return verb{method: http.MethodPut, handle: h, bodyKind: defaultBody} }

// post reads no body before the handler is called; withBody changes that.
func post(h handler) verb { return verb{method: http.MethodPost, handle: h} }

func del(h handler) verb { return verb{method: http.MethodDelete, handle: h} }

// longLived marks a verb whose requests may last as long as the agent.
func longLived(v verb) verb {
	v.longLived = true
	return v
}

// withBody sets which body a verb reads.
func withBody(v verb, kind bodyKind) verb {
	v.bodyKind = kind
	return v
}

// at makes a route.
func at(path string, verbs ...verb) route { return route{path: path, verbs: verbs} }

func (r route) forProbes() route {
	r.probed = true
	return r
}

// routes returns all routes of the listener.
func routes(cfg Config) []route { //nolint:funlen // a table
	all := []route{
		at("/v1/openapi.json", get(serveOpenAPI).needing(anyone)),

		at("/v1/status/leader", get(statusLeader)),
		at("/v1/status/peers", get(statusPeers)),

		at("/v1/agent/self", get(agentSelf).needing(agentRead)),
		at("/v1/agent/host", get(agentHost).needing(fixedRight(acl.OperatorRead))),
		at("/v1/agent/version", get(agentVersion).needing(anyone)),
		at("/v1/agent/actors", get(agentActors).needing(agentRead)),
		at("/v1/agent/actors/trace", longLived(get(agentTrace)).needing(agentRead)),
		at("/v1/agent/actors/restart/", put(agentRestartActor).needing(agentWrite)),
		at("/v1/agent/members", get(agentMembers).needing(anyone)),
		at("/v1/agent/join/", put(agentJoin).needing(agentWrite)),
		at("/v1/agent/leave", longLived(put(agentLeave)).needing(agentWrite)),
		at("/v1/agent/force-leave/", put(agentForceLeave).needing(fixedRight(acl.OperatorWrite))),
		at("/v1/agent/reload", put(agentReload).needing(agentWrite)),
		at("/v1/agent/monitor", longLived(get(agentMonitor)).needing(agentRead)),
		at("/v1/agent/metrics", get(agentMetrics).needing(agentRead)),
		at("/v1/agent/metrics/stream", longLived(get(agentMetricsStream)).needing(agentRead)),

		at("/v1/agent/dns/explain", get(explainDNS).needing(fixedRight(acl.AnyToken))),
		at("/v1/agent/proxies", get(agentProxies).needing(agentRead)),

		at("/v1/agent/services", get(agentServices).needing(anyone)),
		at("/v1/agent/service/", get(agentService).needing(serviceRight(acl.ServiceRead))),
		at("/v1/agent/service/register", put(withWarnings(agentRegister)).needing(anyone)),
		at("/v1/agent/service/update/", put(agentServiceUpdate).needing(serviceRight(acl.ServiceWrite))),
		at("/v1/agent/service/deregister/", put(agentDeregister).needing(serviceRight(acl.ServiceWrite))),
		at("/v1/agent/service/maintenance/", put(agentServiceMaintenance).needing(serviceRight(acl.ServiceWrite))),
		at("/v1/agent/maintenance", put(agentMaintenance).needing(nodeWrite)),
		at("/v1/agent/checks", get(agentChecks).needing(anyone)),
		at("/v1/agent/check/register", put(withWarnings(agentCheckRegister)).needing(anyone)),
		at("/v1/agent/check/deregister/", put(agentCheckDeregister).needing(checkRight)),
		at("/v1/agent/check/pass/", checkResultVerb(wire.HealthPassing)),
		at("/v1/agent/check/warn/", checkResultVerb(wire.HealthWarning)),
		at("/v1/agent/check/fail/", checkResultVerb(wire.HealthCritical)),
		at("/v1/agent/check/update/", checkUpdateVerb()),
		at("/v1/agent/health/node", get(agentHealthNode).needing(nodeRead)).forProbes(),
		at("/v1/agent/health/service/id/", get(agentHealthID).needing(serviceRight(acl.ServiceRead))),
		at("/v1/agent/health/service/name/", get(agentHealthName).needing(func(r *request) acl.Right { return acl.ServiceRead(r.pathSuffix) })),
		at("/v1/agent/token/", put(setAgentToken).needing(anyone)),

		at("/v1/agent/connect/ca/roots", get(agentConnectRoots)),
		at("/v1/agent/connect/ca/leaf/", get(agentConnectLeaf)),
		at("/v1/agent/connect/ca/leaves", get(agentLeaves).needing(agentRead)),
		at("/v1/agent/connect/authorize", withBody(post(agentConnectAuthorize), defaultBody).needing(anyone)),
		at("/v1/connect/intentions", get(intentionList), withBody(post(intentionCreate), defaultBody)),
		at("/v1/connect/intentions/match", get(intentionMatch)),
		at("/v1/connect/intentions/check", get(intentionCheck)),
		at("/v1/connect/intentions/exact", get(intentionGetExact), put(intentionPutExact), del(intentionDeleteExact)),
		at("/v1/connect/intentions/", get(intentionGet), put(intentionUpdate), del(intentionDelete)),
		at("/v1/connect/ca/roots", get(connectRoots)),
		at("/v1/connect/ca/configuration", get(connectConfiguration), put(connectConfigure)),
		at("/v1/connect/ca/rotate", put(connectRotate)),
		at("/v1/connect/ca/status", get(connectCAStatus)),
		at("/v1/connect/traffic", get(connectTraffic)),

		at("/v1/catalog/register", put(counted("catalog_register", withWarnings(register)))),
		at("/v1/catalog/deregister", put(counted("catalog_deregister", deregister))),
		at("/v1/catalog/maintenance/", put(catalogMaintenance)),
		at("/v1/catalog/datacenters", get(counted("catalog_datacenters", catalogDatacenters))),
		at("/v1/catalog/nodes", get(counted("catalog_nodes", catalogNodes))),
		at("/v1/catalog/services", get(counted("catalog_services", catalogServices))),
		at("/v1/catalog/service/", get(counted("catalog_service_nodes", catalogService))),
		at("/v1/catalog/connect/", get(counted("catalog_connect_service_nodes", catalogConnect))),
		at("/v1/catalog/gateway-services/", get(counted("catalog_gateway_services", catalogGatewayServices))),
		at("/v1/catalog/node/", get(counted("catalog_node_services", catalogNode))),
		at("/v1/catalog/node-services/", get(counted("catalog_node_service_list", catalogNodeServices))),

		at("/v1/health/node/", get(healthNode)),
		at("/v1/health/checks/", get(healthChecks)),
		at("/v1/health/service/", get(healthService)),
		at("/v1/health/connect/", get(healthConnect)),
		at("/v1/health/ingress/", get(healthIngress)),
		at("/v1/health/changes", get(healthChanges)),
		at("/v1/health/history", get(healthHistory)),
		at("/v1/health/stream", get(healthStream)), // not longLived: a leave waits for its last event
		at("/v1/health/state/", get(healthState)),

		at("/v1/kv/", get(kvRead), withBody(put(kvPut), valueBody), del(kvDelete)),
		at("/v1/kv-history", get(keyHistory)),

		at("/v1/txn", withBody(put(withWarnings(txn)), txnBody)),

		at("/v1/config", put(withWarnings(configApply))),
		at("/v1/config/", get(configRead), del(configDelete)),

		at("/v1/session/create", put(withWarnings(sessionCreate))),
		at("/v1/session/destroy/", put(sessionDestroy)),
		at("/v1/session/renew/", put(sessionRenew)),
		at("/v1/session/info/", get(sessionInfo)),
		at("/v1/session/node/", get(sessionNode)),
		at("/v1/session/list", get(sessionList)),
		at("/v1/session/locks", get(sessionLocks)),

		at("/v1/query", get(queryList), withBody(post(queryCreate), defaultBody)),
		at("/v1/query/", get(queryRead), put(queryWrite(queryUpdate)), del(queryWrite(queryDelete))),

		at("/v1/event/fire/", put(eventFire).needing(eventWrite)),
		at("/v1/event/list", get(eventList).needing(anyone)),

		at("/v1/coordinate/datacenters", get(coordinateDatacenters)),
		at("/v1/coordinate/nodes", get(coordinateNodes)),
		at("/v1/coordinate/node/", get(coordinateNode)),
		at("/v1/coordinate/update", put(coordinateUpdate)),

		at("/v1/operator/raft/configuration", get(raftConfiguration)),
		at("/v1/operator/raft/peer", del(raftRemovePeer)),
		at("/v1/operator/raft/transfer-leader", post(raftTransferLeader)),
		at("/v1/operator/raft/recovery", get(raftRecovery(false)).needing(fixedRight(acl.OperatorRead)), put(raftRecovery(true)).needing(fixedRight(acl.OperatorWrite))),
		at("/v1/operator/autopilot/configuration", get(autopilotGet), put(autopilotSet)),
		at("/v1/operator/autopilot/health", get(autopilotHealth)),
		at("/v1/operator/autopilot/state", get(autopilotState)),
		at("/v1/operator/keyring", get(keyringOf(messages.ListKeys)), withBody(post(keyringOf(messages.InstallKey)), defaultBody),
			put(keyringOf(messages.UseKey)), withBody(del(keyringOf(messages.RemoveKey)), defaultBody)),
		at("/v1/join-tokens", get(joinTokenList), put(joinTokenCreate)),
		at("/v1/join-token/", del(joinTokenRevoke)),
		at("/v1/operator/credentials", get(credentialsStatus)),
		at("/v1/operator/credentials/rotate", put(credentialsRotate)),
		at("/v1/operator/credentials/node/", del(credentialsRemove)),
		at("/v1/operator/status", get(operatorStatus)),
		at("/v1/operator/top", get(operatorTop)),
		at("/v1/operator/usage", get(operatorUsage)),
		at("/v1/operator/features", get(featureList)),
		at("/v1/operator/feature/", get(featureGet), put(featureSet)),

		at("/v1/internal/ui/services", get(uiServices)),
		at("/v1/internal/ui/nodes", get(uiNodes)),
		at("/v1/internal/ui/node/", get(uiNode)),
		at("/v1/internal/ui/search", get(uiSearch)),

		at("/v1/internal/ui/catalog-overview", get(uiOverview)),
		at("/v1/internal/ui/gateway-services-nodes/", get(uiGatewayServices)),
		at("/v1/internal/ui/gateway-intentions/", get(uiGatewayIntentions)),
		at("/v1/internal/ui/service-topology/", get(uiTopology)),
		at("/v1/internal/ui/mesh", get(uiMesh)),
		at("/v1/internal/ui/proxy-troubles", get(proxyErrors)),
		at("/v1/internal/ui/exported-services", get(uiExportedServices)),
		at("/v1/internal/ui/metrics-proxy/", get(metricsProxy).needing(anyone)),
		at("/v1/discovery-chain/", get(discoveryChain), withBody(post(discoveryChain), defaultBody)),
		at("/v1/internal/federation-states", get(federationStates)),
		at("/v1/internal/federation-states/mesh-gateways", get(federationGateways)),
		at("/v1/internal/federation-state/", get(federationState)),
		at("/v1/internal/service-virtual-ip", put(assignVirtualIP)),

		at("/v1/peerings", get(peeringList)),
		at("/v1/peering/", get(peeringRead), del(peeringDelete)),
		at("/v1/peering/token", withBody(post(peeringToken), defaultBody)),
		at("/v1/peering/establish", withBody(post(peeringEstablish), defaultBody)),
		at("/v1/exported-services", get(exportedServices)),
		at("/v1/imported-services", get(importedServices)),

		at("/v1/snapshot", get(snapshotSave), streamedBody(put(snapshotRestore))),
		at("/v1/snapshot/isolation", get(snapshotIsolation)),
		at("/v1/snapshot/stored", put(snapshotStored)),
		at("/v1/snapshot/activate", put(snapshotActivate)),

		{path: "/", verbs: []verb{get(index).needing(anyone), head(index).needing(anyone)}, noAPIHeaders: true},
		{path: "/robots.txt", verbs: []verb{get(robots).needing(anyone)}, noAPIHeaders: true},
	}
	return append(append(all, aclRoutes()...), pprofRoutes(cfg.EnableDebug)...)
}
