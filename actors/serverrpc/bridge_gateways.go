package serverrpc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
)

// A mesh gateway needs the server name of TLS. The connections that servers of other datacenters open through gateways therefore begin
// with the handshake, and name their protocol in it (ALPN). Each server accepts them, so that servers can switch to gateways one by one.

// kinds has the protocols that a client may name in the handshake.
var kinds = map[string]frame.Kind{
	frame.RPC.Protocol(): frame.RPC, frame.MultiplexV2.Protocol(): frame.MultiplexV2, frame.Snapshot.Protocol(): frame.Snapshot, frame.GRPC.Protocol(): frame.GRPC,
	messages.GossipPackets: frame.Gossip, messages.GossipStream: frame.Gossip,
}

// nativeTLS returns the configuration for a connection that begins with the handshake, or nil without TLS. Gateways pass on such
// connections from anywhere, so the client needs a certificate, whatever verify_incoming says.
func (s *server) nativeTLS() *tls.Config {
	conf := s.cfg.Security.Incoming()
	if conf == nil {
		return nil
	}
	conf = conf.Clone()
	conf.ClientAuth, conf.ClientCAs = tls.RequireAndVerifyClientCert, cmp.Or(conf.ClientCAs, x509.NewCertPool()) // nil would trust the authorities of the system
	return &tls.Config{MinVersion: conf.MinVersion, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		// A tool that names only other protocols still sees the certificate.
		conf.NextProtos = slices.DeleteFunc(slices.Clone(hello.SupportedProtos), func(p string) bool { _, known := kinds[p]; return !known })
		return conf, nil
	}}
}

// serveGossip hands a connection to the WAN pool if its client is a server. keep keeps the connection from being closed here.
func (s *server) serveGossip(nc net.Conn, state *tls.ConnectionState, keep func() bool) {
	switch err := s.cfg.Security.AuthorizeAnyServer(state); {
	case err != nil:
		s.refuseInsecure(nc, "closed a connection for WAN gossip: the client is not a server", zap.Error(err))
	case !s.cfg.Gossip.Exists():
		s.warn(nc, "closed a connection for WAN gossip: this server is not in the WAN pool; see ports.serf_wan")
	case keep():
		s.cfg.Gossip.Tell(&messages.GossipConnAccepted{Conn: nc, Protocol: state.NegotiatedProtocol})
	}
}
