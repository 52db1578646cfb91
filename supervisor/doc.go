// Package supervisor starts the actors of an agent, restarts those that fail, and stops
// them in order. It is the only package that knows all actors.
//
// This is the tree, in start order. The agent stops in the opposite order, after the leave
// plan (plan.go). A client agent has the second catalog, and no serverrpc, gossip-wan,
// raft, leader, session, autopilot and replication. An agent has authority, federation,
// peering, inherit, mesh, telemetry, audit, issuer, credentials, job and files only if their features
// are on. TestActorLists compares this list with the code.
//
//	logs        recent log lines and their subscribers
//	catalog     the replicated state
//	certs       TLS and leaf certificates
//	tokens      the agent's own ACL tokens
//	serverrpc   the RPC listener for other agents, on port 8300
//	router      the servers in use, and the machines that respond without a leader
//	gossip-wan  the gossip pool of all datacenters' servers
//	gossip-lan  the gossip pool of this datacenter's agents
//	event       recent user events
//	raft        the Raft node, its log and snapshots
//	leader      the leader's duties, such as members' health
//	session     session deadlines, on the leader
//	autopilot   the peer set and server health
//	replication replication from the primary datacenter
//	authority   the mesh CA
//	federation  WAN federation through mesh gateways
//	peering     streams to cluster peers
//	local       this agent's services, and their sync to the catalog
//	inherit     the servers' ACL and intention defaults, on a client agent
//	health      health checks, with one child for each
//	coordinate  network coordinates
//	catalog     a client agent's copy of the catalog
//	mesh        proxy configuration, with one child for each proxy
//	telemetry   the mesh's traffic figures
//	status      the conditions behind consul status
//	audit       the audit log
//	issuer      a secure cluster's join tokens, nodes and rotations
//	credentials the renewal of a secure agent's credentials
//	dns         the DNS listener, on port 8600
//	http        the HTTP listener, on port 8500
//	grpc        the gRPC and xDS listener, on ports 8502 and 8503
//	rpc         the RPC listener for the CLI, on port 8400
//	handler     the handlers of configured watches
//	job         the jobs of consul exec
//	files       reloads when a configuration file changes
//	host        disk space and host metrics
//	leave       the ordered steps of a graceful leave
//
// # Failures
//
// Every actor has a guard around it. When the actor panics, the guard logs the stack and
// answers the current request with an error. Then the actor is restarted under the same
// address. The wait before a restart grows while the actor keeps failing (policy.go). If
// an actor fails too often, the agent stops with an error that names the actor and the
// reason. A failure of catalog or raft always ends the agent. An operator can restart any
// other actor by the same path (restart.go).
//
// The root also notices an actor that is stuck in one message (hang.go). It reports the
// actor, transfers leadership if necessary, and finally ends the agent, unless that
// would cost the quorum.
//
// # Stopping
//
// The actors are stopped one after the other, each with a time limit. An actor has stopped
// when its background work (actors/lib/actorkit/work) has also ended. One that exceeds the limit
// is left behind and named in the final error. The order is decided by pure code
// (state.go). Each step is an Event, which the log and the tests use.
package supervisor
