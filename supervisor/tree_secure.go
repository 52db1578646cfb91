package supervisor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/netip"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/credentials"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/server/issuer"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// Secure holds the settings of an agent whose cluster manages its credentials. It needs a data directory and ACLs.
type Secure struct {
	Credentials     *enroll.Credentials // complete; a client agent's certificate may have expired
	Agent           enroll.Agent        // renews them
	ManagementToken secret.Text         // for a server that creates the cluster
}

// DialToEnroll returns the Dial of an enroll.Agent with a bind address, which may be the zero value.
func DialToEnroll(source netip.Addr) func(string, *tls.Config) enroll.Call {
	return func(address string, conf *tls.Config) enroll.Call {
		return func(ctx context.Context, args *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
			pool := unverifiedPool(source, conf)
			defer pool.Close()
			return pool.Call(ctx, address, wire.CredentialsSyncMethod, args, reply)
		}
	}
}

// unverifiedPool returns a pool for the methods that need no client certificate.
func unverifiedPool(source netip.Addr, conf *tls.Config) *client.Pool {
	dialer := &client.Dialer{Source: source, Unverified: func(string) (*tls.Config, error) { return conf, nil }}
	return client.NewPool(client.Config{Logger: zap.NewNop(), DialUnverified: dialer.DialUnverified})
}

func (b *builder) credentialsActor() actor.Producer {
	return credentials.New(credentials.Config{
		Logger: b.logger(credentials.Name), Agent: b.cfg.Secure.Agent, Current: &b.credentials,
		Save: func(c *enroll.Credentials) error { return c.Save(b.cfg.DataDir) },
		Call: func(ctx context.Context, args *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
			return dispatch.Do(ctx, b.access(credentials.Name), operations.CredentialsSync, args, reply)
		},
		Servers: b.otherServers, Interval: b.credentialInterval, Conditions: b.reporter(credentials.Name),
		Certs: b.address(toCerts, credentials.Name), Tokens: b.address(toTokens, credentials.Name), Gossip: b.address(toLAN, credentials.Name), Leave: b.address(toLeave, credentials.Name),
	})
}

// otherServers returns the RPC addresses of this datacenter's available servers and of this server's Raft peers, except this agent.
func (b *builder) otherServers() (addresses []string) {
	if status := b.raft.Load(); status != nil && status.Peers != nil {
		for _, p := range status.Peers() {
			if p.ID != b.cfg.Node.ID {
				addresses = append(addresses, p.Address)
			}
		}
	}
	if routes := b.routes.Load(); routes != nil {
		for _, s := range routes.Servers[b.cfg.Node.Datacenter] {
			if s.Name != b.cfg.Node.Name {
				addresses = append(addresses, s.Addr.String())
			}
		}
	}
	return addresses
}

func (b *builder) issuer() actor.Producer {
	return issuer.New(issuer.Config{
		Logger: b.logger(issuer.Name), Raft: b.address(toRaft, issuer.Name), Gossip: b.address(toLAN, issuer.Name), Audit: b.address(toAudit, issuer.Name),
		Status: &b.raft, LAN: &b.lan, View: b.fsm.View, Conditions: b.reporter(issuer.Name),
		Own: &b.credentials, ManagementToken: b.cfg.Secure.ManagementToken, OtherClients: b.cfg.Settings.TLS.AutoEncrypt.Signs(),
	})
}

// revoked returns the check for a removed node's certificate, or nil unless the agent is a secure server.
func (b *builder) revoked() func(*x509.Certificate) bool {
	if b.cfg.Secure == nil || !b.cfg.Server {
		return nil
	}
	return func(cert *x509.Certificate) bool { return enroll.IsRevoked(b.fsm.View(), cert) }
}

// secureCredentials returns nil if the agent is not secure.
func (b *builder) secureCredentials() *messages.Published[enroll.Credentials] {
	if b.cfg.Secure == nil {
		return nil
	}
	return &b.credentials
}

// firstTokens returns the management tokens of a new cluster. Either may be empty.
func (b *builder) firstTokens() []secret.Text {
	if !b.primary() {
		return nil
	}
	tokens := []secret.Text{secret.Text(b.cfg.ACL.InitialManagement)}
	if b.cfg.Secure != nil {
		tokens = append(tokens, b.cfg.Secure.ManagementToken)
	}
	return tokens
}
