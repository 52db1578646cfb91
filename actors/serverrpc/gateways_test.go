package serverrpc

import (
	"crypto/tls"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
)

// TestThroughGateways opens connections as mesh gateways pass them on. They need a certificate although verify_incoming is off, and for
// gossip that of a server.
func TestThroughGateways(t *testing.T) {
	ca, sys := catest.New(t, "ours"), actortest.System(t)
	pool := actortest.NewProbe(t, sys, "gossip")
	s := startTLSServer(t, ca, func(section *messages.TLSSection, cfg *Config) {
		section.VerifyIncoming, cfg.Gossip = false, pool.Address[messages.Gossip](sys)
	})
	open := func(own catest.Files, protocol string) *tls.Conn {
		conf := ca.Config(own)
		conf.NextProtos = []string{protocol}
		nc := tls.Client(s.dial(t), conf)
		if err := nc.Handshake(); err != nil {
			t.Fatal(err)
		}
		return nc
	}
	far := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc2"})

	nc := open(far, frame.RPC.Protocol())
	write(t, nc, encodeRequest(t, 1, "Status.Ping", struct{}{}))
	if got := readAnswer(t, newReader(nc), new(struct{})); got.Error != "" {
		t.Errorf("a ping without a first byte: %+v", got)
	}
	open(catest.Files{}, "h2")
	s.awaitLog(t, "closed a connection: the TLS handshake failed")
	open(ca.Client(), messages.GossipStream)
	s.awaitLog(t, "closed a connection for WAN gossip: the client is not a server")
	open(far, messages.GossipPackets)
	got := actortest.Next[*messages.GossipConnAccepted](t, pool)
	defer got.Conn.Close()
	if got.Protocol != messages.GossipPackets {
		t.Errorf("the pool has got a connection for %q", got.Protocol)
	}
}
