package certs

import (
	"crypto/tls"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// bridge reads files on a goroutine and sends the result to the actor.
type bridge struct {
	self ask.Own
}

// loading holds the parameters of a load.
type loading struct {
	number int
	config messages.TLSConfig
	asked  *messages.LoadCertificates
	rules  rules
}

func (b bridge) load(l loading) {
	done := &loaded{number: l.number, config: l.config, asked: l.asked}
	done.set, done.warnings, done.err = readSet(l.config, l.rules)
	b.self.Tell(done)
}

// readSet creates a set from files.
func readSet(config messages.TLSConfig, r rules) (*set, []string, error) {
	rpc, err := read(config.RPC)
	if err != nil {
		return nil, nil, err
	}
	https, err := read(config.HTTPS)
	if err != nil {
		return nil, nil, err
	}
	grpc, err := read(config.GRPC)
	if err != nil {
		return nil, nil, err
	}
	return source{config, rpc, https, grpc, r, time.Now()}.build()
}

// source holds the inputs of a set.
type source struct {
	config           messages.TLSConfig
	rpc, https, grpc *sectionFiles
	rules            rules
	read             time.Time
}

func (from source) build() (*set, []string, error) {
	config, r := from.config, from.rules
	s, warnings, err := newSet(from.rpc, from.https, from.grpc, r, from.read)
	if err == nil {
		if s.source = from; r.managed && r.revoked != nil {
			s.incoming.VerifyConnection, s.outgoing.VerifyConnection = rejectRevoked(r.revoked), rejectRevoked(r.revoked)
		}
		if config.GRPCAutoCert && s.grpc.cert == nil && r.auto != nil {
			s.calls.Certificates = []tls.Certificate{*r.auto.pair}
		}
		s.autoEncrypt, s.awaitsAuto = config.AutoEncrypt, config.AutoEncrypt.Request && r.auto == nil
	}
	return s, warnings, err
}

// FirstContact returns the TLS configuration for the connection on which a new client agent asks a server for its
// configuration. The files must have the authority that the certificate of the server is verified with.
func FirstContact(config messages.TLSConfig, datacenter, domain string) (*tls.Config, error) {
	s, _, err := readSet(config, rules{issued: true})
	if err != nil {
		return nil, err
	}
	k := NewKeychain(datacenter, domain)
	k.newest.Publish(s)
	return k.Unverified(datacenter)
}

// Check returns what keeps an agent from starting with the files of a configuration, and warnings about
// them.
func Check(config messages.TLSConfig, server bool, peers Peers, datacenter, domain string) (warnings []string, err error) {
	_, warnings, err = readSet(config, rules{
		server: server, serverName: NewKeychain(datacenter, domain).serverName(), peers: peers,
		issued: config.AutoEncrypt.Request, managed: config.Managed,
	})
	return warnings, err
}
