package certs

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
)

func TestImpliedServerHostname(t *testing.T) {
	ca := catest.New(t, "ours")
	server, client := ca.Server(), ca.Client()
	for name, tt := range map[string]struct {
		own, peer     catest.Files
		explicitlyOff bool
		accepted      bool
	}{
		"client_as_server":   {server, client, false, false},
		"server":             {server, server, false, true},
		"explicitly_off":     {server, client, true, true},
		"shared_certificate": {client, client, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			section := sectionOf(ca, tt.own)
			section.VerifyServerHostname, section.AnyServerName = false, tt.explicitlyOff
			s := open(t, section)
			actortest.AwaitReady(t, s.parent)
			pair, err := tls.LoadX509KeyPair(tt.peer.Cert, tt.peer.Key)
			if err != nil {
				t.Fatal(err)
			}
			state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{pair.Leaf}}
			if err := s.keys.AuthorizeServer(&state); (err == nil) != tt.accepted {
				t.Errorf("incoming: %v", err)
			}
			remote, err := s.keys.Outgoing("dc2") // its servers may share the certificate of dc1
			if err != nil {
				t.Fatal(err)
			}
			if err := remote.VerifyConnection(state); (err == nil) != tt.accepted {
				t.Errorf("to another datacenter: %v", err)
			}
		})
	}
}

func TestClientAgentRejectsClientsAsServers(t *testing.T) {
	ca := catest.New(t, "ours")
	own, other := ca.Client(), ca.Client()
	for name, tt := range map[string]struct {
		own, peer     catest.Files
		explicitlyOff bool
		accepted      bool
	}{
		"other client":       {own, other, false, false},
		"no own certificate": {catest.Files{}, other, false, false},
		"server":             {own, ca.Server(), false, true},
		"both names":         {own, ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", DNSNames: []string{"server.dc2.consul"}}), false, true},
		"explicitly off":     {own, other, true, true},
		"shared certificate": {own, own, false, true},
	} {
		files, err := read(messages.TLSSection{CAFile: ca.File, CertFile: tt.own.Cert, KeyFile: tt.own.Key, VerifyOutgoing: true, AnyServerName: tt.explicitlyOff})
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := newSet(files, &sectionFiles{}, &sectionFiles{}, rules{serverName: serverName}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tls.LoadX509KeyPair(tt.peer.Cert, tt.peer.Key)
		if err != nil {
			t.Fatal(err)
		}
		state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{pair.Leaf}}
		if err := s.outgoing.VerifyConnection(state); (err == nil) != tt.accepted {
			t.Errorf("%s: %v", name, err)
		}
	}
}
