package condition

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// removeCommand keeps the node's join token, because other machines may depend on it.
const removeCommand = "consul credentials remove -keep-join-token "

func finishRotation(command, skippable string) []statusrpc.Step {
	return []statusrpc.Step{
		{Text: "Repair or start {subject}. If it is gone for good, remove it:", Command: removeCommand + "{subject}"},
		{
			Text:    "If it is " + skippable + ", you can instead continue without it. It catches up when it returns:",
			Command: "consul credentials " + command + " -skip={subject}",
		},
	}
}

// The causes that concern the credentials of a cluster started with -secure.
var (
	CredentialsOutdated = define(Definition{
		Cause: "credentials-outdated", Severity: statusrpc.Warning, Summary: "An agent cannot fetch its credentials from the leader",
		After: 30 * time.Second,
		Remedy: []statusrpc.Step{
			{Text: "Check that the cluster has a leader, and that {node} has the right time and reaches a server's RPC port."},
			{Text: "If all servers were replaced, put a new join token in a client agent's -join-token-file. It needs no restart."},
		},
	})
	CredentialsExpired = define(Definition{
		Cause: "credentials-expired", Severity: statusrpc.Critical, Summary: "An agent's certificate has expired, and it cannot renew it",
		After: tokenDelay, Explains: []statusrpc.Cause{CannotReport, CertificateRejected}, Remedy: Lookup(CredentialsOutdated).Remedy,
	})
	CredentialsNotSaved = define(Definition{
		Cause: "credentials-not-saved", Severity: statusrpc.Warning, Summary: "An agent cannot save its credentials, so rotations wait for it",
		After:  10 * time.Second,
		Remedy: []statusrpc.Step{{Text: "On {node}, check that the data directory's disk responds, has space, and is writable by the agent."}},
	})
	CertificateNameMissing = define(Definition{
		Cause: "certificate-name-missing", Severity: statusrpc.Warning, Summary: "An agent's certificate lacks a name in agent_ca.cert_names",
		After: 30 * time.Second,
		Remedy: []statusrpc.Step{
			{Text: "Upgrade all servers, and finish adopting them. Until then, client agents get no additional names."},
			{Text: "A client agent cannot have a server's name or address, a name in the cluster's domain, or a name with dots other than its " +
				"node name and names under .internal. No agent can have a name that the CA's name constraints forbid. Remove such a name " +
				"from agent_ca.cert_names on {node}, or use your own certificate in tls.https or tls.grpc."},
		},
	})
	ManagedTokenDenied = define(Definition{
		Cause: "managed-token-denied", Severity: statusrpc.Critical, Summary: "An agent or DNS token that the servers manage lacks permissions",
		After: tokenDelay,
		Remedy: []statusrpc.Step{
			{Text: "For a DNS token, check that its policy can read nodes and services:", Command: "consul acl policy read -name=agent-dns"},
			{Text: "If the token was edited, delete it, and the servers replace it. Its description names {node}:", Command: "consul acl token list"},
		},
	})
	EphemeralFailed = define(Definition{
		Cause: "ephemeral-agent-failed", Severity: statusrpc.Warning, Summary: "An ephemeral agent has stopped without leaving",
		Remedy: []statusrpc.Step{
			{Text: "If its machine was terminated, do nothing: the servers remove {node} by themselves. Otherwise start its agent."},
		},
	})
	JoinTokenOutdated = define(Definition{
		Cause: "join-token-outdated", Severity: statusrpc.Warning, Summary: "A join token will soon stop working, or has stopped",
		Remedy: []statusrpc.Step{
			{Text: "Create a token of the same type as {subject}, and put it in the -join-token-file of the machines and images that have the old one."},
			{Text: "Then revoke the old token:", Command: "consul join-token revoke {subject}"},
		},
	})
	CARotationStalled = define(Definition{
		Cause: "ca-rotation-stalled", Severity: statusrpc.Warning, Summary: "The rotation of the agent CA is waiting for a node",
		Remedy: finishRotation("rotate-ca", "an enrolled client agent"),
	})
	GossipRotationStalled = define(Definition{
		Cause: "gossip-rotation-stalled", Severity: statusrpc.Warning, Summary: "The rotation of the gossip key is waiting for a node",
		Remedy: finishRotation("rotate-gossip-key", "enrolled"),
	})
)

var (
	checkClocks = statusrpc.Step{Text: "Certificates renew themselves. Check the time on {node} and the servers:", Command: "date -u"}
	enrollAgain = statusrpc.Step{Text: "If {node} has never enrolled, start it with a join token. If it was removed, also empty its data directory."}
	removeNode  = statusrpc.Step{Text: "If the machine is permanently gone, and no new one has joined under its name, remove it while there is a leader:", Command: removeCommand + "{node}"}
	afterLoss   = statusrpc.Step{Text: "If all servers were rebuilt with new secrets, put a new join token in each client agent's -join-token-file. " +
		"Do the same if they have restored a snapshot from before a CA rotation."}
	revokeServer = statusrpc.Step{Text: "After a removal, revoke its credentials with `consul credentials remove -keep-join-token` and its node name."}
	rotateCA     = statusrpc.Step{Text: "Start or resume the rotation of the CA:", Command: "consul credentials rotate-ca"}
)

// secureRemedies replace the remedies that name files or settings which a secure agent does not have, or that leave credentials valid.
var secureRemedies = map[statusrpc.Cause][]statusrpc.Step{
	NoLeader: {
		Lookup(NoLeader).Remedy[0], {Text: "If their addresses have changed, restart them with -retry-join and the new addresses."}, joinServer,
	},
	ServerFailed: {
		Lookup(ServerFailed).Remedy[0],
		{Text: "To rebuild it, start it with an empty data directory and a join token for servers. Never discard its data while there is no leader."},
		removeNode,
	},
	AgentFailed:       {Lookup(AgentFailed).Remedy[0], removeNode},
	StalePeer:         slices.Concat(Lookup(StalePeer).Remedy, []statusrpc.Step{revokeServer}),
	ServerUnreachable: {Lookup(ServerUnreachable).Remedy[0], {Text: "After a TLS error, check the clock and the log of {subject} instead."}},
	NoServers:         slices.Concat([]statusrpc.Step{afterLoss}, Lookup(NoServers).Remedy),
	ForeignCluster:    slices.Concat([]statusrpc.Step{afterLoss}, Lookup(ForeignCluster).Remedy),
	GossipKeyMismatch: Lookup(GossipKeyOutdated).Remedy,
	JoinRejected: {
		{Text: "If the agent at {node} has been replaced, stop it."},
		{Text: "If its data directory is a copy, empty it, and join with a join token and a unique -node. If the other machine is the copy, " +
			"stop that one, and restart this agent."},
		{Text: "If another agent has the same node_id, unset it, and join again with an empty data directory."},
	},
	CAMismatch: {
		{Text: "Agents fetch the current CA from the leader. If {node} was off for many rotations, put a new join token in its -join-token-file."},
		{Text: "If a server was just adopted with the wrong agent_ca, correct that, delete its secure/credentials.json, and restart it."},
		enrollAgain,
	},
	TLSMismatch:              {restartAfter("On {node}, use the servers' tls_min_version and domain."), enrollAgain},
	CertificateRejected:      {checkClocks, enrollAgain},
	ServerCertificateInvalid: {checkClocks},
	AgentCAExpiring:          {rotateCA},
	AgentCAExpired:           {checkClocks, {Text: "If the CA has really expired, start a new secure cluster, and restore a snapshot there."}},
}
