package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// introductions returns how this server gives new client agents their configuration. It is empty if it does not.
func (b *builder) introductions() *operations.AutoConfig {
	if b.cfg.Introductions == nil {
		return new(operations.AutoConfig)
	}
	return &operations.AutoConfig{Method: b.cfg.Introductions.Method, Assertions: b.cfg.Introductions.Assertions, Settings: b.clientSettings}
}

// Check returns what is wrong with the settings. i may be nil.
func (i *Introductions) Check() error {
	if i == nil {
		return nil
	}
	method, err := authmethod.Parse(i.Method)
	if err != nil {
		return fmt.Errorf("%s has invalid configuration: %w", i.Method.Name, err)
	}
	for _, text := range i.Assertions {
		if err := endpoint.CheckAssertion(text, method.Blank()); err != nil {
			return fmt.Errorf("%s.claim_assertions contains the invalid assertion %q: %w", i.Method.Name, text, err)
		}
	}
	return nil
}

// clientSettings returns the configuration that all client agents of the datacenter have in common.
func (b *builder) clientSettings() *wire.AutoConfigResponse {
	a := b.cfg.ACL
	rule, authorities := b.keychain.Policy()
	return &wire.AutoConfigResponse{
		ExtraCACertificates: authorities,
		Config: &wire.AgentConfig{
			Datacenter: b.cfg.Node.Datacenter, PrimaryDatacenter: b.cfg.Node.PrimaryDatacenter,
			Gossip: b.clientGossip(),
			TLS: &wire.AgentTLSRule{
				VerifyOutgoing: rule.VerifyOutgoing, VerifyServerHostname: rule.VerifyServerHostname,
				MinVersion: tlsVersionNames[rule.MinVersion], CipherSuites: rule.CipherSuites,
			},
			ACL: &wire.AgentACL{
				Enabled: a.Enabled, DefaultPolicy: b.defaultPolicy(), DownPolicy: a.DownPolicy, EnableKeyListPolicy: a.KeyListPolicy,
				PolicyTTL: a.PolicyTTL.String(), RoleTTL: a.RoleTTL.String(), TokenTTL: a.TokenTTL.String(),
			},
		},
	}
}

// clientGossip returns the key of the LAN pool, and the servers in it.
func (b *builder) clientGossip() *wire.AgentGossip {
	g := new(wire.AgentGossip)
	view := b.lan.Load()
	if view == nil {
		return g
	}
	g.RetryJoinLAN = serversToJoin(view)
	if key := view.EncryptKey(); key != "" {
		g.Encryption = &wire.AgentGossipKey{Key: key, VerifyIncoming: b.cfg.Encrypt.EncryptVerifyIncoming, VerifyOutgoing: b.cfg.Encrypt.EncryptVerifyOutgoing}
	}
	return g
}

// serversToJoin returns the gossip addresses of the servers of a pool that are alive.
func serversToJoin(view *messages.PoolView) (addresses []string) {
	for _, m := range view.Members {
		if s, ok := m.Server(); ok && m.Status == messages.MemberAlive && !view.Foreign(s) {
			addresses = append(addresses, netip.AddrPortFrom(m.Addr, m.Port).String())
		}
	}
	return addresses
}

// tlsVersionNames has the names that Consul's agents use among each other, by those of the configuration.
var tlsVersionNames = map[string]string{"TLSv1_0": "tls10", "TLSv1_1": "tls11", "TLSv1_2": "tls12", "TLSv1_3": "tls13"}

// Introduction is how a new client agent asks for its configuration, before it has any actors.
type Introduction struct {
	TLS                      messages.TLSConfig // verifies the servers, and has the names for the certificate
	Node, Datacenter, Domain string
	JWT                      string
	Servers                  []string   // host:port, to be asked one after the other
	Source                   netip.Addr // the bind address; optional
}

// introductionTimeout is how long a server may take. It may have to ask the issuer of the JWT.
const introductionTimeout = 20 * time.Second

// Introduce returns the answer of the first server that gives one, with the key of the certificate.
func Introduce(ctx context.Context, i Introduction) (*wire.AutoConfigResponse, error) {
	key, csr, err := certs.RequestAuto(i.Datacenter, i.Node, i.TLS.AutoEncrypt)
	if err != nil {
		return nil, err
	}
	answer, err := i.ask(ctx, csr)
	if err != nil {
		return nil, err
	}
	answer.Certificate.PrivateKeyPEM = key
	return answer, nil
}

// errIncomplete refuses the answer of a server without a certificate authority.
var errIncomplete = errors.New("the server's response contains no certificate: set connect.enabled on the servers")

// ask sends a signing request to the servers.
func (i Introduction) ask(ctx context.Context, csr string) (*wire.AutoConfigResponse, error) {
	conf, err := certs.FirstContact(i.TLS, i.Datacenter, i.Domain)
	if err != nil {
		return nil, err
	}
	pool := unverifiedPool(i.Source, conf)
	defer pool.Close()
	var failed []error
	for _, server := range i.Servers {
		answer := new(wire.AutoConfigResponse)
		asking, cancel := context.WithTimeout(ctx, introductionTimeout)
		err := pool.Call(asking, server, wire.AutoConfigMethod, &wire.AutoConfigRequest{Datacenter: i.Datacenter, Node: i.Node, JWT: i.JWT, CSR: csr}, answer)
		cancel()
		if err == nil && (answer.Config == nil || answer.Certificate == nil) {
			err = errIncomplete
		}
		if err == nil {
			return answer, nil
		}
		failed = append(failed, fmt.Errorf("%s: %w", server, err))
	}
	return nil, errors.Join(failed...)
}

// Given is what a client agent has got from the servers together with its configuration.
type Given struct {
	// Certificate is the newest one, with its key. It may have expired.
	Certificate *wire.SignedResponse
	// Introduce asks the servers once more, as a new client agent does. It returns another certificate with its key.
	Introduce func(context.Context) (*wire.SignedResponse, error)
	// Keep stores another certificate, with its key, and the gossip addresses of the servers.
	Keep func(cert *wire.SignedResponse, servers []string)
}

// signGiven has the servers sign another certificate for this client agent. It uses the current certificate and the ACL token. If
// one of them does not count any more, the agent introduces itself again.
func (b *builder) signGiven(ctx context.Context, args *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
	signed := &wire.SignedResponse{ManualCARoots: b.cfg.Given.Certificate.ManualCARoots}
	var refused error
	if b.keychain.Identified(time.Now()) {
		refused = dispatch.Do(ctx, b.access(certs.Name), dispatch.ConnectCASign, &wire.CASignRequest{Datacenter: args.Datacenter, CSR: args.CSR}, &signed.IssuedCert)
		if !wire.IsDenied(refused) {
			return signed, refused
		}
	}
	again, err := b.cfg.Given.Introduce(ctx)
	if err != nil && refused != nil {
		return nil, fmt.Errorf("%w; repeating auto-config: %w", refused, err)
	}
	return again, err
}

// keepGiven stores a certificate for the next start.
func (b *builder) keepGiven(cert *wire.SignedResponse) {
	var servers []string
	if view := b.lan.Load(); view != nil {
		servers = serversToJoin(view)
	}
	b.cfg.Given.Keep(cert, servers)
}
