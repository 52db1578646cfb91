package condition

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// tokenDelay gives a new cluster's first leader time to create the tokens in acl.bootstrap.
const tokenDelay = 2 * time.Second

// thenReload completes a step. `consul reload` would not work, because an agent without valid credentials cannot check its token.
func thenReload(text string) statusrpc.Step {
	return statusrpc.Step{Text: text + " Then send the agent SIGHUP, for example by reloading its service."}
}

// The causes that concern an agent's own ACL tokens.
var (
	AgentTokenMissing = define(Definition{
		Cause: "agent-token-missing", Severity: statusrpc.Critical, Summary: "An agent has no agent token", After: tokenDelay,
		Explains: []statusrpc.Cause{CannotReport, NoCertificate, CertificateRenewalFailing},
		Remedy: []statusrpc.Step{
			{Text: "Create a token for the node:", Command: "consul acl token create -node-identity={node}:{datacenter}"},
			thenReload("On {node}, set acl.tokens.agent to its SecretID."),
		},
	})
	AgentTokenDenied = define(Definition{
		Cause: "agent-token-denied", Severity: statusrpc.Critical, Summary: "An agent token is deleted, expired or not valid for its node",
		After: tokenDelay, Explains: Lookup(AgentTokenMissing).Explains, Remedy: Lookup(AgentTokenMissing).Remedy,
	})
	DNSToken = define(Definition{
		Cause: "dns-token", Severity: statusrpc.Critical, Summary: "DNS lookups fail because an agent has no usable DNS token", After: tokenDelay,
		Remedy: []statusrpc.Step{
			{Text: "Create a DNS token. All agents can share it:", Command: "consul acl token create -templated-policy=builtin/dns"},
			thenReload("On {node}, set acl.tokens.dns to its SecretID."),
			{Text: "If the agent does not need to serve DNS, set ports.dns = -1 and restart it instead."},
		},
	})
	DefaultTokenInvalid = define(Definition{
		Cause: "default-token-invalid", Severity: statusrpc.Critical, After: tokenDelay,
		Summary: "Requests without a token fail because an agent's default token is deleted or expired",
		Remedy:  []statusrpc.Step{thenReload("On {node}, replace or remove acl.tokens.default.")},
	})
	TokenExpiring = define(Definition{
		Cause: "token-expiring", Severity: statusrpc.Warning, Summary: "One of an agent's own tokens expires soon",
		Remedy: []statusrpc.Step{thenReload("Create a token with the same permissions. On {node}, set {subject} to its SecretID.")},
	})
	ACLNotEnabled = define(Definition{
		Cause: "acl-not-enabled", Severity: statusrpc.Warning, Summary: "ACLs are enabled on the servers, but not on an agent",
		Remedy: []statusrpc.Step{restartAfter("On {node}, set acl.enabled = true, and on a server also the other servers' acl.default_policy.")},
	})
	ReplicationFailing = define(Definition{
		Cause: "replication-failing", Severity: statusrpc.Warning, Summary: "Replication from the primary datacenter is failing",
		After: 8 * time.Second,
		Remedy: []statusrpc.Step{
			{Text: "On {node}, check that the primary datacenter's servers are alive:", Command: "consul members -wan"},
			thenReload("If they deny access, set acl.tokens.replication on each server to a global token with acl:write, operator:write, " +
				"and read access to all services and intentions."),
		},
	})
)

// replaceCertificate returns the remedy for an agent's certificate file.
func replaceCertificate(flags string) []statusrpc.Step {
	return []statusrpc.Step{
		{
			Text:    "In the directory with consul-agent-ca-key.pem, create a certificate. Add -domain and other names if you use them:",
			Command: "consul tls cert create " + flags,
		},
		thenReload("On {node}, copy the two new files over its cert_file and key_file."),
	}
}

// The causes that concern an agent's TLS certificates.
var (
	CertificateExpired = define(Definition{
		Cause: "certificate-expired", Severity: statusrpc.Critical, Summary: "A server's certificate has expired", DisablesServer: true,
		Explains: []statusrpc.Cause{CannotReport, ServerUnhealthy, ServerCutOff, ServerLagging, ServerUnreachable, CertificateRejected, ServerCertificateInvalid},
		Remedy:   replaceCertificate("-server -dc={datacenter} -node={node} -additional-ipaddress={address}"),
	})
	CertificateExpiring = define(Definition{
		Cause: "certificate-expiring", Severity: statusrpc.Warning, Summary: "A server's certificate expires soon",
		Remedy: Lookup(CertificateExpired).Remedy,
	})
	ClientCertificateExpired = define(Definition{
		Cause: "client-certificate-expired", Severity: statusrpc.Critical, Summary: "A client agent's certificate has expired",
		Explains: []statusrpc.Cause{CannotReport, CertificateRejected}, Remedy: replaceCertificate("-client -dc={datacenter}"),
	})
	ClientCertificateExpiring = define(Definition{
		Cause: "client-certificate-expiring", Severity: statusrpc.Warning, Summary: "A client agent's certificate expires soon",
		Remedy: Lookup(ClientCertificateExpired).Remedy,
	})
	APICertificateExpired = define(Definition{
		Cause: "api-certificate-expired", Severity: statusrpc.Critical, Summary: "An HTTPS or gRPC certificate has expired",
		Remedy: []statusrpc.Step{thenReload("On {node}, replace {subject} and its key with new ones from the same issuer.")},
	})
	APICertificateExpiring = define(Definition{
		Cause: "api-certificate-expiring", Severity: statusrpc.Warning, Summary: "An HTTPS or gRPC certificate expires soon",
		Remedy: Lookup(APICertificateExpired).Remedy,
	})
	AgentCAExpired = define(Definition{
		Cause: "agent-ca-expired", Severity: statusrpc.Critical, Summary: "The agent CA's certificate has expired", DisablesServer: true,
		Explains: Lookup(CertificateExpired).Explains,
		Remedy: []statusrpc.Step{
			{Text: "In an empty directory, create one new CA for the cluster:", Command: "consul tls ca create"},
			thenReload("On every agent, append the new consul-agent-ca.pem to its ca_file."),
			{Text: `Replace the certificates that the old CA signed, and then remove it. See "Rotate the agent CA" in the manual.`},
		},
	})
	AgentCAExpiring = define(Definition{
		Cause: "agent-ca-expiring", Severity: statusrpc.Warning, Summary: "The agent CA's certificate expires soon",
		Remedy: Lookup(AgentCAExpired).Remedy,
	})
	// NoCertificate is the symptom of every cause that makes auto_encrypt or auto_config fail.
	NoCertificate = define(Definition{
		Cause: "no-certificate", Severity: statusrpc.Critical, Summary: "An agent cannot get its certificate from the servers",
		After: tokenDelay, BlocksRequests: true, Explains: []statusrpc.Cause{CannotReport},
		Remedy: []statusrpc.Step{{
			Text: "Read the error in the log of {node}. auto_encrypt needs acl.tokens.agent there, and auto_encrypt.allow_tls on the servers. " +
				"auto_config needs a valid JWT. Both need a working mesh CA.",
		}},
	})
	CertificateRenewalFailing = define(Definition{
		Cause: "certificate-renewal-failing", Severity: statusrpc.Warning, Summary: "An agent cannot renew its certificate",
		After: tokenDelay, Remedy: Lookup(NoCertificate).Remedy,
	})
)

// The causes that concern the service mesh's certificates.
var (
	MeshCAFailing = define(Definition{
		Cause: "mesh-ca-failing", Severity: statusrpc.Warning, Summary: "The service mesh CA is failing", After: 8 * time.Second,
		Remedy: []statusrpc.Step{
			{Text: "Restore the servers' access to Vault or to the primary datacenter before certificates expire, but not in a rehearsal of a restore."},
			{Text: "If the Vault token has expired or was revoked, set a new one with `consul connect ca set-config`."},
		},
	})
	MeshCAExpired = define(Definition{
		Cause: "mesh-ca-expired", Severity: statusrpc.Critical, Summary: "A mesh CA certificate has expired, so proxies cannot connect",
		Remedy: []statusrpc.Step{
			{Text: "If it is the root, rotate it in the primary datacenter. For the built-in CA:", Command: "consul connect ca rotate"},
			{Text: "An intermediate is renewed automatically once {node} can use Vault or the primary datacenter. Its log has the error."},
		},
	})
	MeshCAExpiring = define(Definition{
		Cause: "mesh-ca-expiring", Severity: statusrpc.Warning, Summary: "A mesh CA certificate expires soon", Remedy: Lookup(MeshCAExpired).Remedy,
	})
	LeafExpired = define(Definition{
		Cause: "leaf-expired", Severity: statusrpc.Critical, Summary: "A service's mesh certificate has expired",
		Remedy: []statusrpc.Step{{Text: "Read the error in the log of {node}. Renewal needs a working mesh CA, and a valid token for the proxy."}},
	})
	LeafRenewalFailing = define(Definition{
		Cause: "leaf-renewal-failing", Severity: statusrpc.Warning, Summary: "An agent cannot renew a service's mesh certificate",
		After: 15 * time.Second, Remedy: Lookup(LeafExpired).Remedy,
	})
)
