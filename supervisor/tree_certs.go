package supervisor

import (
	"context"
	"crypto/tls"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) certs() actor.Producer {
	cfg := certs.Config{
		Logger: b.logger(certs.Name), TLS: b.cfg.Settings.TLS, Keychain: b.keychain, Server: b.cfg.Server, Telemetry: b.cfg.CertTelemetry,
		Peers: certs.Peers{Expected: b.cfg.Raft.BootstrapExpect > 1, ThroughGateways: b.cfg.Federation.ThroughGateways},
		IssueLeaf: func(ctx context.Context, r *messages.GetLeaf) (*wire.IssuedCert, error) {
			return certs.IssueLeaf(ctx, b.invoker.As(acl.Token(r.Token.Reveal())), r)
		},
		FollowRoots: func(ctx context.Context, datacenter string, deliver func(string, uint64, error)) {
			certs.FollowRoots(ctx, b.follower, datacenter, deliver)
		},
		NodeName: b.cfg.Node.Name, Conditions: b.reporter(certs.Name), Tokens: &b.tokens, MaxRetryDelay: b.credentialInterval,
		Credentials: b.secureCredentials(), Revoked: b.revoked(), Local: &b.local,
		Sign: func(ctx context.Context, args *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
			signed := new(wire.SignedResponse)
			return signed, dispatch.Do(ctx, b.access(certs.Name), dispatch.AutoEncryptSign, args, signed)
		},
	}
	if b.cfg.Given != nil {
		cfg.First, cfg.Sign, cfg.Keep = b.cfg.Given.Certificate, b.signGiven, b.keepGiven
	}
	return certs.New(cfg)
}

// reloadCertificates reads the certificate files again, and returns those that have
// changed. If they cannot be used, the old certificates stay in force.
func (b *builder) reloadCertificates(ctx context.Context, config messages.TLSConfig) (files []string, err error) {
	loaded, err := ask.Do(ctx, b.address(toCerts, Name), &messages.LoadCertificates{TLS: config})
	return loaded.Changed, err
}

// outgoingTLS returns the TLS configuration for a connection to port 8300 of a server.
func (b *builder) outgoingTLS(address string) (*tls.Config, error) {
	return b.keychain.Outgoing(b.datacenterOf(address))
}

// unverifiedTLS returns the TLS configuration for the connection on which this client agent asks
// the server at address for its certificate.
func (b *builder) unverifiedTLS(address string) (*tls.Config, error) {
	return b.keychain.Unverified(b.datacenterOf(address))
}

// meshRoots returns the authorities of the service mesh in PEM, and the index of their last change.
func (b *builder) meshRoots() (index uint64, pems []string) {
	index, roots, _ := b.fsm.View().CARoots(nil)
	for _, r := range roots {
		pems = append(pems, r.RootCert)
	}
	return index, pems
}

// datacenterOf returns the datacenter of a server. It is our own, unless the server is
// known to be in another one.
func (b *builder) datacenterOf(address string) string {
	if r := b.routes.Load(); r != nil && !b.cfg.Federation.ThroughGateways { // else only our own servers have their addresses dialed
		for dc, servers := range r.Servers {
			if dc != b.cfg.Node.Datacenter && slices.ContainsFunc(servers, func(s messages.Server) bool { return s.Addr.String() == address }) {
				return dc
			}
		}
	}
	return b.cfg.Node.Datacenter
}
