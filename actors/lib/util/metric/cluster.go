package metric

// The state of the cluster.
var (
	AutopilotHealthy = gauge("autopilot.healthy", "", "1 if all servers are healthy, otherwise 0 (leader only)",
		"it is 0: `consul operator autopilot state` shows which server is unhealthy and why")
	AutopilotTolerance = gauge("autopilot.failure_tolerance", "", "number of servers that can fail without losing quorum (leader only)",
		"it is 0 with three or more servers: the next failure stops all writes")
	ServerIsLeader = gauge("server.isLeader", "", "1 on the leader, 0 on other servers", "the sum across all servers is 0")
	Version        = gauge("version", "", "always 1; the labels hold the Consul API version", "", "version", "pre_release")

	MembersServers = gauge("members.servers", "", "live servers, as seen by this server", "it is lower than the number of servers you run", "datacenter")
	MembersClients = gauge("members.clients", "", "live client agents, as seen by this server", "it drops unexpectedly", "datacenter")

	MembersFailed = gauge("members.failed", "", "failed members that have not recovered or left; `role` is `server` or `client`",
		"it is above 0: find them with `consul members`, and remove dead nodes with `consul force-leave`", "datacenter", "role")

	StateNodes     = gauge("state.nodes", "", "nodes in the catalog", "", "datacenter")
	StateServices  = gauge("state.services", "", "distinct service names in the catalog", "", "datacenter")
	StateInstances = gauge("state.service_instances", "", "service instances in the catalog", "it drops unexpectedly", "datacenter")
	StateBillable  = gauge("state.billable_service_instances", "", "service instances, excluding proxies and the `consul` service", "", "datacenter")
	StateKeys      = gauge("state.kv_entries", "", "keys in the KV store", "it keeps growing: an application is not deleting its keys", "datacenter")
	StateChecks    = gauge("state.checks", "", "health checks in the catalog, by status", "the `critical` count rises: list the checks with `consul watch -type=checks -state=critical`", "datacenter", "status")
	StateConfig    = gauge("state.config_entries", "", "config entries, by kind", "", "datacenter", "kind")
	StateConnect   = gauge("state.connect_instances", "", "service mesh instances, by kind", "", "datacenter", "kind")

	ServiceInstances = &Scraped{gauge: gauge("health.service_instances", "",
		"instances by service and status (leader only, for Prometheus, with `telemetry.enable_service_health_metrics`)",
		"a service has no `passing` or `warning` instance: run `consul health`", "datacenter", "service", "status")}

	SessionsActive    = gauge("session_ttl.active", "", "active sessions with a TTL (leader only)", "")
	SessionInvalidate = timer("session_ttl.invalidate", "time to invalidate an expired session", "")

	LeaderBarrier         = timer("leader.barrier", "time a new leader takes to apply earlier log entries before it can serve consistent reads", "it exceeds a few seconds")
	LeaderReconcile       = timer("leader.reconcile", "time to reconcile the member list with the catalog", "")
	LeaderReconcileMember = timer("leader.reconcileMember", "time to update the catalog for one member", "")
	LeaderReapTombstones  = timer("leader.reapTombstones", "time to remove the tombstones of deleted keys", "")

	ReplicationIndex = gauges("leader.replication.<subject>.index", "", "last index replicated from the primary datacenter, per subject, such as `acl-policies` or `config-entries`",
		"it stalls while data changes in the primary datacenter")
	ReplicationStatus = gauges("leader.replication.<subject>.status", "", "1 if the last replication attempt succeeded, otherwise 0",
		"it stays at 0: check the log for the cause")

	PeeringHealthy = gauge("peering.healthy", "", "1 if the peer is connected, both clusters accept all exported resources, and there is no duplicate dialer; otherwise 0",
		"it stays at 0: `consul peering read` shows the cause", "peer_name", "peer_id")
	PeeringDuplicates = counter("peering.duplicate_dialers", "streams rejected because another dialer with the same identity is connected",
		"it increases: a clone of the peer is running, and `consul peering read` shows its address", "peer_name", "peer_id")
	PeeringExported = gauge("peering.exported_services", "", "services exported to the peer", "", "peer_name", "peer_id")

	RaftLastIndex    = gauge("raft.last_index", "", "index of the last entry in this server's Raft log", "")
	RaftAppliedIndex = gauge("raft.applied_index", "", "index of the last log entry this server has applied",
		"it lags behind the leader's `consul_raft_last_index`: the server cannot keep up, and stale reads return old data")
	RaftVerifier = map[string]Counter{
		"checkpoints_written":     logVerifier("checkpoints_written", "verification checkpoints written to this server's log", ""),
		"ranges_verified":         logVerifier("ranges_verified", "log ranges verified against the leader's checksum", ""),
		"read_checksum_failures":  logVerifier("read_checksum_failures", "log ranges that failed verification when read back from disk", "it is above 0: the disk is faulty; replace the server"),
		"write_checksum_failures": logVerifier("write_checksum_failures", "log ranges that were already corrupt when this server received them", "it is above 0: a server has faulty memory or a faulty network link"),
		"dropped_reports":         logVerifier("dropped_reports", "verifications skipped because the previous one was still running", "it increases: raise `raft_logstore.verification.interval`"),
	}
	SnapshotSaved = counter("snapshot.saved", "snapshots that `consul snapshot save FILE` or the snapshot agent has stored, or that other clients have downloaded",
		"it stops increasing: backups are not being taken")
	LogDropped = counter("log.dropped", "log lines dropped because their destination (stdout, stderr, file or syslog) was stalled or failing",
		"it increases: check the process that reads the log, or the log file's disk", "destination")
	StatusProblems = gauge("status.problems", "", "entries in `consul status`; reported by the leader, or by each server unless the leader does",
		"it is above 0: run `consul status`", "cause", "severity")
	ActorHung      = counter("actor.hung", "times that an agent component (actor) was stuck in one message for ten seconds", "it increases: get the details from `consul actors` and the log", "actor")
	ActorRestarted = counter("actor.restarted", "restarts of failed agent components (actors)", "it increases: get the cause from `consul actors` and report a bug", "actor")

	AgentCertExpiry = gauge("agent.tls.cert.expiry", "s", "time until the agent's TLS certificate expires", "it is below 10 days and is not renewed: run `consul status`")
	MeshRootExpiry  = gauge("mesh.active-root-ca.expiry", "s", "time until the mesh root certificate expires (leader only)", "it is below 30 days: rotate the root")

	MeshSignerExpiry = gauge("mesh.active-signing-ca.expiry", "s", "time until the mesh signing certificate expires (leader only); this is an intermediate in secondary datacenters and with Vault, otherwise the root",
		"it is below a third of `IntermediateCertTTL`: renewal was due at half the TTL")
	MeshAuthorityStatus = gauge("mesh.authority.status", "", "1 if the mesh CA is up to date, 0 if it cannot sync with the primary datacenter or Vault (leader only)",
		"it stays at 0: check the leader's log for the cause")
	MeshLeafExpiry = gauge("mesh.leaf.expiry", "s", "time until the earliest expiry among the leaf certificates this agent renews",
		"it is below a tenth of `LeafCertTTL`: renewal is failing, so check the agent's log")
	AgentCAExpiry = gauge("agent.tls.ca.expiry", "s", "time until the last CA certificate used to verify other agents expires", "it is below 30 days: rotate the CA")
)

func logVerifier(name, meaning, worry string) Counter {
	return counter("raft.logstore.verifier."+name, meaning+"; see `raft_logstore.verification`", worry)
}

// The time that each type of log entry takes, when it is applied to the state. Servers and client agents apply all entries.
var (
	FSMRegister        = fsm("register", "catalog registrations")
	FSMDeregister      = fsm("deregister", "catalog deregistrations")
	FSMKVS             = fsm("kvs", "KV writes")
	FSMSession         = fsm("session", "sessions")
	FSMTombstone       = fsm("tombstone", "tombstone removal")
	FSMCoordinates     = fsm("coordinate.batch-update", "network coordinates")
	FSMQuery           = fsm("prepared-query", "prepared queries")
	FSMTxn             = fsm("txn", "transactions")
	FSMAutopilot       = fsm("autopilot", "autopilot configuration")
	FSMCA              = fsm("ca", "mesh CA changes")
	FSMCALeaf          = fsm("ca.leaf", "leaf certificate counters")
	FSMConfigEntry     = fsm("config_entry", "config entries")
	FSMIntention       = fsm("intention", "intentions")
	FSMFederationState = fsm("federation_state", "federation states")
	FSMVirtualIP       = fsm("virtual_ip", "virtual IPs")
	FSMToken           = fsm("acl.token", "tokens")
	FSMPolicy          = fsm("acl.policy", "policies")
	FSMRole            = fsm("acl.role", "roles")
	FSMBindingRule     = fsm("acl.bindingrule", "binding rules")
	FSMAuthMethod      = fsm("acl.authmethod", "auth methods")
	FSMMetadata        = fsm("system_metadata", "system metadata")
	FSMPeering         = fsm("peering", "peerings")
	FSMResource        = fsm("resource", "resources")
)

func fsm(name, what string) Timer {
	return timer("fsm."+name, "time to apply a log entry, by entry type: "+what, "")
}

// The machine, only with telemetry.enable_host_metrics.
var (
	HostUptime          = gauge("host.uptime", "s", "host uptime", "")
	HostMemoryTotal     = gauge("host.memory.total", "bytes", "total physical memory", "")
	HostMemoryAvailable = gauge("host.memory.available", "bytes", "memory available to processes without swapping", "")
	HostMemoryFree      = gauge("host.memory.free", "bytes", "unused memory, excluding caches", "")
	HostMemoryUsed      = gauge("host.memory.used", "bytes", "memory used by processes", "")
	HostMemoryPercent   = gauge("host.memory.used_percent", "%", "percentage of memory used by processes", "it exceeds 90: the kernel may start killing processes")
	HostCPUTotal        = gauge("host.cpu.total", "%", "non-idle CPU time", "it stays near 100 for minutes: a leader that is starved of CPU loses leadership", "cpu")
	HostCPUUser         = gauge("host.cpu.user", "%", "CPU time spent in user mode", "", "cpu")
	HostCPUSystem       = gauge("host.cpu.system", "%", "CPU time spent in the kernel", "", "cpu")
	HostCPUIdle         = gauge("host.cpu.idle", "%", "idle CPU time", "", "cpu")
	HostCPUIOWait       = gauge("host.cpu.iowait", "%", "CPU time spent waiting for disk I/O", "it is high on a server: a slow disk delays writes", "cpu")
	HostDiskSize        = gauge("host.disk.size", "bytes", "size of the `data_dir` file system", "", "path")
	HostDiskUsed        = gauge("host.disk.used", "bytes", "used space on the `data_dir` file system", "", "path")
	HostDiskAvailable   = gauge("host.disk.available", "bytes", "free space on the `data_dir` file system", "it is below 1 GiB on a server: writes stop at 64 MiB", "path")
	HostDiskPercent     = gauge("host.disk.used_percent", "%", "percentage of space used on the `data_dir` file system", "", "path")
	HostDiskInodes      = gauge("host.disk.inodes_percent", "%", "percentage of inodes used on the `data_dir` file system", "it exceeds 90: no files can be created once inodes run out", "path")
)
