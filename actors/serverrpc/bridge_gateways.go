package serverrpc

import (
	"crypto/tls"
	"net"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
)

// Gateways is what a server needs that the servers of other datacenters reach through mesh gateways. A gateway needs the server name
// of TLS, so their connections begin with the handshake, and name their protocol in it (ALPN).
type Gateways struct {
	Gossip ask.Address // the WAN pool
	// AuthorizeServer returns nil if the client is a server of any datacenter, and otherwise the reason why not.
	AuthorizeServer func(*tls.ConnectionState) error
}

// protocols are those that a client may name in the handshake.
var protocols = []string{
	frame.RPC.Protocol(), frame.MultiplexV2.Protocol(), frame.Snapshot.Protocol(), frame.GRPC.Protocol(), messages.GossipPackets, messages.GossipStream,
}

// nativeTLS returns the configuration for a connection that begins with the handshake. Gateways pass on such connections from anywhere,
// so a server behind them requires a certificate, whatever verify_incoming says.
func (s *server) nativeTLS() *tls.Config {
	conf := s.cfg.Security.Incoming()
	if conf == nil || s.cfg.Gateways == nil {
		return conf
	}
	conf = conf.Clone()
	conf.ClientAuth, conf.NextProtos = tls.RequireAndVerifyClientCert, protocols
	return conf
}

// kindOf returns the kind of a connection whose protocol was named in the handshake.
func kindOf(protocol string) frame.Kind {
	for _, k := range []frame.Kind{frame.RPC, frame.MultiplexV2, frame.Snapshot, frame.GRPC} {
		if k.Protocol() == protocol {
			return k
		}
	}
	return frame.Gossip
}

// serveGossip hands a connection to the WAN pool if its client is a server. keep keeps the connection from being closed here.
func (s *server) serveGossip(nc net.Conn, state *tls.ConnectionState, keep func() bool) {
	if err := s.cfg.Gateways.AuthorizeServer(state); err != nil {
		s.refuseInsecure(nc, "closed a connection for WAN gossip: the client is not a server", zap.Error(err))
		return
	}
	if keep() {
		s.cfg.Gateways.Gossip.Tell(&messages.GossipConnAccepted{Conn: nc, Protocol: state.NegotiatedProtocol})
	}
}
