package metric

// Requests that clients send to this agent.
var (
	APIRequest = timer("api.http",
		"HTTP API request duration, including the wait time of blocking queries",
		"non-blocking requests become slower", "method", "path")
	APIError = counter("api.http.failed", "HTTP API requests that returned a 5xx status",
		"it grows relative to `consul_api_http_count`: each error is logged", "method", "path")
	APIConnectionRefused = counter("api.http.connections_refused",
		"connections rejected by `limits.http_max_conns_per_client`",
		"it increases: a client is leaking connections")
	APICalled    = counters("client.api.<call>", "requests to `/v1/catalog/…`, by call, such as `catalog_register`", "", "node")
	APISucceeded = counters("client.api.success.<call>", "successful requests to `/v1/catalog/…`, by call", "", "node")
	APIFailed    = counters("client.rpc.error.<call>", "failed or invalid requests to `/v1/catalog/…`, by call",
		"it increases: each error is logged", "node")

	DNSQuery     = timer("dns.domain_query", "duration of a forward DNS lookup", "it exceeds the clients' timeout, which is often 2 s", "node")
	DNSPTRQuery  = timer("dns.ptr_query", "duration of a reverse DNS lookup", "", "node")
	DNSStale     = counter("dns.stale_queries", "DNS responses based on data that may be more than 5 s old", "it increases: the agent has lost its connection to the servers")
	DNSOmitted   = gauge("dns.omitted_instances", "", "instances that are healthy in this agent's catalog, but that DNS omits because there is no leader and their agents do not respond or report a failing check", "it is above 0: run `consul status`")
	DNSRemote    = counter("dns.remembered", "DNS responses served from the cache because a remote datacenter is unreachable", "it increases: check `consul members -wan`")
	DNSInvalid   = counter("dns.invalid", "malformed DNS queries", "")
	DNSPanic     = counter("dns.panics", "DNS queries that caused a panic; other queries are not affected", "it increases: report a bug with the stack trace from the log")
	DNSLimited   = counter("dns.rate_limited", "UDP queries that exceeded `dns_config.udp_response_rate`", "it increases and the network named in the log is one of yours")
	DNSShed      = counter("dns.connections_shed", "idle DNS connections closed to make room for new ones", "")
	DNSRefused   = counter("dns.connections_refused", "DNS connections rejected because all existing connections were busy", "it increases")
	DNSRecursion = counter("dns.recursion_refused", "recursive DNS queries rejected because they came from a public address", "")

	LimitsRefused = counter("limits.refused", "requests and connections rejected by a limit",
		"it increases: the log names the limit, the client and the setting", "limit")
	TrialRefused = counter("acl.trial.refused", "requests allowed by `acl.trial` that a default deny policy would reject",
		"it increases: give those clients tokens before you change the policy", "resource")
)

// Requests between agents.
var (
	ClientRequest  = counter("client.rpc", "RPC requests sent by this client agent", "")
	ClientFailed   = counter("client.rpc.failed", "RPC requests from this client agent that received no response", "it increases: the agent cannot reach the servers")
	ClientExceeded = counter("client.rpc.exceeded", "RPC requests rejected by this client agent's `limits.rpc_rate`",
		"it increases: a client sends too many requests, or the limit is too low")
	ReplicaConfirmed   = counter("client.replica.confirmed", "health reads served from this client agent's replica after the leader confirmed the result", "")
	ReplicaUnconfirmed = counter("client.replica.unconfirmed", "health reads forwarded because the leader did not confirm the replica's result", "")
	ReplicaMismatch    = counter("client.replica.mismatch", "times this client agent's catalog replica differed from a server's catalog",
		"it increases, other than once after the servers were rebuilt or recovered: check the agent's log")

	RPCConnection    = counter("rpc.accept_conn", "connections accepted on the server RPC port", "")
	RPCRefused       = counter("rpc.refused", "server RPC connections and requests rejected for security reasons, such as missing TLS", "it increases: the log shows the address and the reason")
	RPCRaft          = counter("rpc.raft_handoff", "Raft connections accepted on the server RPC port", "")
	RPCRequest       = counter("rpc.request", "RPC requests received from other agents", "")
	RPCRequestError  = counter("rpc.request_error", "RPC requests from other agents that failed", "it grows relative to `consul_rpc_request`")
	RPCQuery         = counter("rpc.query", "read queries served by this server", "")
	RPCBlocking      = gauge("rpc.queries_blocking", "", "blocking queries currently waiting", "")
	RPCConsistent    = timer("rpc.consistentRead", "time to confirm leadership before a consistent read", "it is several times the round-trip time between servers")
	RPCCrossDC       = counter("rpc.cross-dc", "requests forwarded to another datacenter", "", "datacenter")
	RPCLimitExceeded = counter("rpc.rate_limit.exceeded", "requests that exceeded `limits.request_limits`; they are rejected in `enforcing` mode",
		"it increases: the log names the clients", "limit_type", "op", "mode")
)

// Requests that this server executes.
var (
	CatalogRegister    = write("catalog.register", "catalog registrations")
	CatalogDeregister  = write("catalog.deregister", "catalog deregistrations")
	ConfigEntryApply   = write("config_entry.apply", "config entries")
	ConfigEntryDelete  = write("config_entry.delete", "config entry deletions")
	ConfigEntryGet     = timer("config_entry.get", "time to read a config entry, including any blocking wait", "")
	ConfigEntryList    = timer("config_entry.list", "time to list config entries of one kind, including any blocking wait", "")
	KVSApply           = write("kvs.apply", "keys")
	QueryApply         = write("prepared-query.apply", "prepared queries")
	QueryExecute       = timer("prepared-query.execute", "time to execute a prepared query", "")
	QueryExecuteRemote = timer("prepared-query.execute_remote", "time to execute a prepared query for another datacenter", "")
	QueryExplain       = timer("prepared-query.explain", "time to explain a prepared query", "")
	SessionApply       = write("session.apply", "session creation and destruction")
	SessionRenew       = timer("session.renew", "time to renew a session", "it approaches the session TTL: sessions will expire and lose their locks")
	TxnApply           = write("txn.apply", "write transactions")
	TxnRead            = timer("txn.read", "duration of a read-only transaction", "")
	IntentionApply     = write("intention.apply", "intentions")
)

func write(name, what string) Timer {
	return timer(name, "time to commit a write to a quorum of servers: "+what,
		"it is several times higher than usual: a disk, the network or a CPU is overloaded")
}

// Lookups count reads of the instances of services.
type Lookups struct{ All, Tagged, None Counter }

// Lookups by the path of the HTTP API.
var (
	CatalogService = lookups("catalog.service", "/v1/catalog/service")
	CatalogConnect = lookups("catalog.connect", "/v1/catalog/connect")
	HealthService  = lookups("health.service", "/v1/health/service")
	HealthConnect  = lookups("health.connect", "/v1/health/connect")
)

func lookups(name, path string) Lookups {
	return Lookups{
		All:    counter(name+".query", "service lookups: "+path, "", "service"),
		Tagged: counter(name+".query-tags", "service lookups filtered by tag: "+path, "", "service", "tag"),
		None:   counter(name+".not-found", "service lookups that found no instances: "+path, "it increases for a service that should be running", "service"),
	}
}

// Proxies of the service mesh.
var (
	XDSStreams     = gauge("xds.server.streams", "", "proxies connected to this agent over xDS", "it is 0 when proxies should be connected: list them with `consul connect proxies`", "version")
	XDSStreamStart = timer("xds.server.streamStart", "time from a proxy connecting until it receives its configuration", "it exceeds a few seconds: servers or remote datacenters are not responding")
	XDSStreamsMax  = gauge("xds.server.idealStreamsMax", "", "maximum xDS streams this server keeps for proxies registered on other nodes; 0 means unlimited",
		"`consul_xds_server_streams` stays far above it for minutes: proxies cannot reach the other servers")
	XDSDrained = counter("xds.server.streamDrained", "xDS streams closed to rebalance proxies across servers", "it increases although no server has joined or left")
	XDSRefused = counter("xds.server.refused", "xDS responses that proxies rejected (NACKs)", "it increases: `consul connect proxies` shows the reason")
)

// Traffic figures of the service mesh.
var (
	TrafficMemory  = gauge("mesh.traffic.memory", "bytes", "memory that the leader uses for traffic figures", "it stays above 56 MiB: the history has its lowest resolution, and samples are dropped at 64 MiB")
	TrafficPairs   = gauge("mesh.traffic.pairs", "", "pairs of caller and callee that the leader has seen", "it grows although no services are added")
	TrafficDropped = counter("mesh.traffic.dropped", "traffic samples discarded by an `agent` or the `leader` because they were invalid or exceeded a memory limit",
		"it increases: the traffic figures are incomplete", "by")
	TrafficRejected = counter("mesh.traffic.rejected", "reports of a service's traffic that the leader rejected because the agent has no such proxy in the catalog",
		"it increases steadily: the agent's log names the services")
)

// Access control.
var (
	ACLResolve = timer("acl.ResolveToken", "time to resolve an ACL token that is not cached",
		"it approaches 1 s on a client agent: the servers are not responding")
	ACLTokenUpsert       = aclWrite("token.upsert", "token writes")
	ACLTokenClone        = aclWrite("token.clone", "token clones")
	ACLTokenDelete       = aclWrite("token.delete", "token deletions")
	ACLPolicyUpsert      = aclWrite("policy.upsert", "policy writes")
	ACLPolicyDelete      = aclWrite("policy.delete", "policy deletions")
	ACLRoleUpsert        = aclWrite("role.upsert", "role writes")
	ACLRoleDelete        = aclWrite("role.delete", "role deletions")
	ACLBindingRuleUpsert = aclWrite("bindingrule.upsert", "binding rule writes")
	ACLBindingRuleDelete = aclWrite("bindingrule.delete", "binding rule deletions")
	ACLAuthMethodUpsert  = aclWrite("authmethod.upsert", "auth method writes")
	ACLAuthMethodDelete  = aclWrite("authmethod.delete", "auth method deletions")
	ACLLogin             = aclWrite("login", "auth method logins")
	ACLLogout            = aclWrite("logout", "logouts")

	BlockedServiceRegistration   = blocked("service.registration", "services")
	BlockedServiceDeregistration = blocked("service.deregistration", "service deregistrations")
	BlockedCheckRegistration     = blocked("check.registration", "checks")
	BlockedCheckDeregistration   = blocked("check.deregistration", "check deregistrations")
	BlockedNodeRegistration      = blocked("node.registration", "the node")
)

func aclWrite(name, what string) Timer {
	return timer("acl."+name, "duration of an ACL write operation: "+what, "")
}

func blocked(name, what string) Counter {
	return counter("acl.blocked."+name, "catalog updates from this agent that were blocked by ACLs: "+what, "it increases: the log shows which token is needed")
}

// Blocking queries that several clients share.
var (
	WatchEvaluated = counter("watch.evaluated", "evaluations of shared blocking queries", "")
	WatchEncoded   = counter("watch.encoded", "responses encoded for shared blocking queries", "")
	WatchWoken     = counter("watch.woken", "blocking queries woken by a change", "the rate is unexpectedly high: a service or check is flapping")
	WatchQueries   = gauge("watch.queries", "", "queries the agent keeps watching for returning clients", "")
)
