package condition

import (
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

func restartAfter(text string) statusrpc.Step {
	return statusrpc.Step{Text: text + " Then restart the agent."}
}

var openGossipPort = statusrpc.Step{Text: "Allow UDP and TCP on the gossip port (8301 by default) between {node} and all other agents, in both directions."}

// cutOff lists the symptoms of an agent that cannot call any server.
var cutOff = []statusrpc.Cause{CannotReport, NoCertificate, CertificateRenewalFailing, ServerUnhealthy, ServerCutOff, ServerLagging, ServerUnreachable}

// lockedOut lists the symptoms of an agent whose gossip cannot be decrypted.
var lockedOut = slices.Concat(cutOff, []statusrpc.Cause{AgentFailed, EphemeralFailed, ServerFailed})

// The causes that concern the LAN gossip pool.
var (
	GossipKeyMismatch = define(Definition{
		Cause: "gossip-key-mismatch", Severity: statusrpc.Critical, Summary: "An agent cannot join because its gossip key differs",
		BlocksRequests: true, Explains: lockedOut,
		Remedy: []statusrpc.Step{
			{Text: "Find the cluster's key on a working server: the first in serf/local.keyring in its data directory, or else its encrypt setting."},
			restartAfter("On {node}, set encrypt to that key, and delete serf/*.keyring in its data directory."),
		},
	})
	GossipKeyOutdated = define(Definition{
		Cause: "gossip-key-outdated", Severity: statusrpc.Critical, Summary: "An agent cannot join because it lacks the servers' current gossip key",
		BlocksRequests: true, Explains: lockedOut,
		Remedy: []statusrpc.Step{
			{Text: "Agents fetch the current keys from the servers. Allow TCP from {node} to the server port (8300 by default), and check its log."},
			{Text: "If the node was removed or has never joined, stop its agent, or start it with a new join token."},
			afterLoss,
			{Text: "If a server was started with bootstrap and an empty data directory, there are now two clusters. Stop that server, " +
				"empty its data directory again, and give it a join token for servers from the original cluster."},
		},
	})
	JoinRejected = define(Definition{
		Cause: "join-rejected", Severity: statusrpc.Critical, Summary: "An agent cannot join because of its name, node ID or datacenter",
		BlocksRequests: true, Explains: cutOff,
		Remedy: []statusrpc.Step{
			restartAfter("On {node}, set a unique node_name and the servers' datacenter. If its node ID is taken, unset node_id and " +
				"delete the file node-id in its data directory."),
		},
	})
	DuplicateNode = define(Definition{
		Cause: "duplicate-node", Severity: statusrpc.Warning, Summary: "A node responds at two addresses",
		Remedy: []statusrpc.Step{
			{Text: "If a machine was cloned with its data directory, stop the copy, and start it with its own name and an empty data directory."},
			{Text: "If both addresses belong to one agent, run `consul leave` there, and start it again."},
		},
	})
	ForeignCluster = define(Definition{
		Cause: "foreign-cluster", Severity: statusrpc.Warning, Summary: "An agent belongs to another cluster",
		Explains: []statusrpc.Cause{ServerUnhealthy},
		Remedy: []statusrpc.Step{
			{Text: "If both clusters are in use, make retry_join on each agent lead only to its own cluster, and reload it. A change of -join or " +
				"start_join needs a restart. If an agent's address now belongs to the other cluster, remove that failed member with `consul force-leave`."},
			{Text: "If a client agent's servers were rebuilt as a new cluster, and its join list does not lead to them, run `consul join` on " +
				"a new server, with that agent's address."},
			{Text: "If `consul members` lists both clusters, separate their pools as the troubleshooting guide describes."},
			{Text: "If one cluster is retired or was started by mistake, stop its servers, and remove them with `consul force-leave -prune` if " +
				"they are members. To reuse such a server, move its data directory aside and start it without bootstrap."},
		},
	})
	UDPBlocked = define(Definition{
		Cause: "udp-blocked", Severity: statusrpc.Warning, Summary: "An agent's gossip works over TCP, but not over UDP",
		Remedy: []statusrpc.Step{openGossipPort},
	})
	GossipBlocked = define(Definition{
		Cause: "gossip-blocked", Severity: statusrpc.Critical, Summary: "A server reaches the other servers by Raft, but not by gossip",
		After: 3 * time.Second, Explains: []statusrpc.Cause{ServerFailed, UDPBlocked},
		Remedy: []statusrpc.Step{
			openGossipPort, joinServer,
			{Text: "If the port is open, {node} may be too short of CPU to process gossip. Check its load."},
		},
	})
	AdvertiseAddress = define(Definition{
		Cause: "advertise-address", Severity: statusrpc.Critical, Summary: "An agent is not reachable at the address that it advertises",
		DisablesServer: true, Explains: []statusrpc.Cause{AgentFailed, EphemeralFailed, ServerFailed, ServerUnhealthy, ServerUnreachable, UDPBlocked, GossipBlocked, CannotReport},
		Remedy: []statusrpc.Step{
			restartAfter("On {node}, set advertise_addr to an address that the other agents can reach. Behind NAT, also forward the gossip port for UDP and TCP."),
		},
	})
)

// The causes that concern connections to the servers' RPC port.
var (
	ServersUnreachable = define(Definition{
		Cause: "servers-unreachable", Severity: statusrpc.Critical, Summary: "An agent cannot reach the RPC port of any server",
		BlocksRequests: true, DisablesServer: true, Explains: cutOff,
		Remedy: []statusrpc.Step{
			{Text: "Allow TCP from {node} to the servers' RPC port (8300 by default)."},
			{Text: "If the port is open, the path may drop large packets. Correct the MTU on {node}."},
		},
	})
	ServerUnreachable = define(Definition{
		Cause: "server-unreachable", Severity: statusrpc.Warning, Summary: "One server is running, but connections to its RPC port fail",
		After: 3 * time.Second, Explains: []statusrpc.Cause{ServerUnhealthy},
		Remedy: []statusrpc.Step{
			{Text: "Allow TCP from all agents to the RPC port of {subject} (8300 by default), and check the MTU on that path."},
			{Text: "After a TLS error, compare the ca_file and cert_file of {subject} with the other servers' instead."},
		},
	})
	CAMismatch = define(Definition{
		Cause: "ca-mismatch", Severity: statusrpc.Critical, Summary: "An agent's CA file lacks the CA that signed the servers' certificates",
		BlocksRequests: true, DisablesServer: true, Explains: cutOff,
		Remedy: []statusrpc.Step{thenReload("On {node}, replace its ca_file with a working server's. If the old CA signed its cert_file, replace that too.")},
	})
	ServerCertificateInvalid = define(Definition{
		Cause: "server-certificate-invalid", Severity: statusrpc.Critical,
		Summary:        "By an agent's clock, the servers' certificates are expired or not yet valid",
		BlocksRequests: true, Explains: cutOff,
		Remedy: []statusrpc.Step{
			{Text: "On {node}, check the time, and synchronize it with NTP if it is wrong:", Command: "date -u"},
			{Text: "If it is correct, replace the servers' certificates."},
		},
	})
	CertificateRejected = define(Definition{
		Cause: "certificate-rejected", Severity: statusrpc.Critical, Summary: "The servers reject an agent's certificate",
		BlocksRequests: true, DisablesServer: true, Explains: cutOff,
		Remedy: []statusrpc.Step{
			restartAfter("On {node}, set cert_file and key_file to a certificate from the servers' CA, or make sure that auto_encrypt.tls = true."),
		},
	})
	TLSMismatch = define(Definition{
		Cause: "tls-mismatch", Severity: statusrpc.Critical, Summary: "An agent's TLS settings do not match the servers'",
		BlocksRequests: true, DisablesServer: true, Explains: cutOff,
		Remedy: []statusrpc.Step{
			restartAfter("On {node}, use the servers' ca_file, verify_outgoing, verify_server_hostname, tls_min_version and domain. " +
				"If they require a certificate, also set auto_encrypt.tls = true, or cert_file and key_file."),
		},
	})
)

// Blocker returns the root cause of an agent's inability to call the servers, given its own conditions.
func Blocker(own []statusrpc.Condition) (root statusrpc.Condition, found bool) {
	i := slices.IndexFunc(own, func(c statusrpc.Condition) bool { return c.Peer == "" && Lookup(c.Cause).BlocksRequests })
	for i >= 0 { // Explains has no cycles
		root, found = own[i], true
		explains := func(c statusrpc.Condition) bool {
			return c.Peer == "" && slices.Contains(Lookup(c.Cause).Explains, root.Cause)
		}
		if i = slices.IndexFunc(own, func(c statusrpc.Condition) bool { return explains(c) && Lookup(c.Cause).BlocksRequests }); i < 0 {
			i = slices.IndexFunc(own, explains)
		}
	}
	return root, found
}

// Advice returns a condition's remedy as one line for the log.
func Advice(c statusrpc.Condition, node, datacenter string, secure bool) string {
	var parts []string
	for _, s := range Remedy(statusrpc.NodeCondition{Node: node, Condition: c}, datacenter, secure) {
		if parts = append(parts, s.Text); s.Command != "" {
			parts = append(parts, "`"+s.Command+"`")
		}
	}
	return strings.Join(parts, " ")
}
