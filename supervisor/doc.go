// Package supervisor starts the actors of an agent, restarts those that fail, and stops
// them in order. It is the only package that knows all actors.
//
// This is the tree of a server, in start order. The agent stops in the opposite order,
// after the leave plan (plan.go). A client agent has no catalog, serverrpc,
// gossip-wan, raft, leader, session, autopilot and replication, but a replica of the catalog
// before dns. An agent has authority, federation, peering, mesh, telemetry, audit, issuer, credentials, job and files
// only if their features are on. TestDoc
// compares this list with the code.
//
//	logs        the recent log lines, for those who monitor the agent
//	catalog     the replicated state; a failure ends the agent
//	certs       the certificates of this agent
//	tokens      the ACL tokens that the agent itself uses
//	serverrpc   port 8300
//	router      the list of servers that can be asked
//	gossip-wan  the servers of all datacenters
//	gossip-lan  the agents of this datacenter
//	event       the user events of this datacenter
//	raft        the replicated log of the servers; a failure ends the agent
//	leader      the work that only the leader does
//	session     the deadlines of sessions, while this server leads
//	autopilot   the raft peer set, and the health of the servers
//	replication copies of data of the primary datacenter, while this server leads
//	authority   the certificate authority of the service mesh, while this server leads
//	federation  the mesh gateways of all datacenters, and the way to their servers
//	peering     the connections to other clusters, while this server leads
//	local       the services and checks that are registered at this agent
//	health      the checks of this agent, with one child actor for each
//	coordinate  the network coordinates of the agents
//	mesh        what each proxy of the service mesh must know, with one child actor for each
//	telemetry   the traffic figures of the service mesh
//	status      the conditions of this agent, and on the leader of all agents
//	audit       the audit log of the HTTP API
//	issuer      the join tokens, nodes and rotations of a secure cluster
//	credentials the renewal of a secure agent's credentials
//	dns         port 8600
//	http        port 8500
//	grpc        ports 8502 and 8503
//	rpc         port 8400
//	handler     the handlers of the watches in the configuration
//	job         the programs of consul exec
//	files       reloads the configuration when one of its files changes
//	host        the free disk space and the metrics of this machine
//	leave       the leave plan
//
// # Failures
//
// Every actor has a guard around it. When the actor panics, the guard logs the stack and
// answers the current request with an error. Then the actor is restarted under the same
// address. The wait before a restart grows while the actor keeps failing (policy.go). If
// an actor fails too often, the agent stops with an error that names the actor and the
// reason.
//
// The root also notices an actor that is stuck in one message (hang.go). It reports the
// actor, transfers leadership if necessary, and finally ends the agent, unless that
// would cost the quorum.
//
// # Stopping
//
// The actors are stopped one after the other, each with a time limit. An actor has stopped
// when its background work (actors/lib/work) has also ended. One that exceeds the limit
// is left behind and named in the final error. The order is decided by pure code
// (state.go). Each step is an Event, which the log and the tests use.
package supervisor
