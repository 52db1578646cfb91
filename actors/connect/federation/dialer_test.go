package federation

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// fakeGateway returns the address of a listener that calls serve for each connection. The connections stay open until the test ends.
func fakeGateway(t *testing.T, serve func(net.Conn)) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			serve(conn)
		}
	}()
	return ln.Addr().String()
}

func TestDialer(t *testing.T) {
	ca := catest.New(t, "agents")
	serverTLS, clientTLS := ca.Config(ca.Server()), ca.Config(ca.Server())
	pair, _ := serverTLS.GetClientCertificate(nil)
	serverTLS = &tls.Config{Certificates: []tls.Certificate{*pair}, NextProtos: []string{messages.GossipStream}}
	clientTLS.InsecureSkipVerify = false
	working := fakeGateway(t, func(c net.Conn) { _ = tls.Server(c, serverTLS).Handshake() })
	closing := fakeGateway(t, func(c net.Conn) { c.Close() })
	silent := fakeGateway(t, func(net.Conn) {})
	for name, tt := range map[string]struct {
		seeds                    []string
		server, datacenter, want string
	}{
		"one of three works":     {seeds: []string{silent, closing, working}, datacenter: "dc1"},
		"no way behind it":       {seeds: []string{closing}, datacenter: "dc1", want: "-expose-servers"},
		"certificate of another": {seeds: []string{working}, server: "other.", datacenter: "dc1", want: "-server -node NAME"},
		"no seeds":               {datacenter: "dc1", want: "set primary_gateways"},
		"not the primary one":    {seeds: []string{working}, datacenter: "dc3", want: "datacenter dc2 has no mesh gateway"},
	} {
		d := &Dialer{Datacenter: "dc2", Primary: "dc1", View: catalog.NewFSM().View, Seeds: new(messages.Published[[]string])}
		d.Seeds.Publish(&tt.seeds)
		d.TLS = func(server, datacenter string) (*tls.Config, error) {
			conf := clientTLS.Clone()
			conf.ServerName = server + "server." + datacenter + ".consul"
			return conf, nil
		}
		conn, err := d.Dial(t.Context(), tt.server, tt.datacenter, messages.GossipStream)
		switch {
		case err != nil && (tt.want == "" || !strings.Contains(err.Error(), tt.want)), err == nil && tt.want != "":
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		case err == nil:
			if got := conn.(*tls.Conn).ConnectionState().NegotiatedProtocol; got != messages.GossipStream {
				t.Errorf("%s: the protocol is %q", name, got)
			}
			conn.Close()
		}
	}
}

// TestDialerIgnoresIsolatedGateways restores a secondary datacenter's state on other servers. It names the gateways of production.
func TestDialerIgnoresIsolatedGateways(t *testing.T) {
	store := state.NewStore()
	update := func(index uint64, change func(*state.Tx) error) {
		if err := store.Update(index, time.Time{}, change); err != nil {
			t.Fatal(err)
		}
	}
	gateway := &wire.NodeService{ID: "gate", Service: "gate", Kind: wire.ServiceKindMeshGateway, Port: 8443, Meta: map[string]string{"consul-wan-federation": "1"}}
	update(1, func(tx *state.Tx) error {
		primary := &wire.FederationState{Datacenter: "dc1", MeshGateways: wire.CheckServiceNodes{{Node: &wire.Node{Node: "b", Address: "192.0.2.2"}, Service: gateway}}}
		return errors.Join(tx.EnsureRegistration(&wire.RegisterRequest{Node: "a", Address: "192.0.2.1", Service: gateway}),
			tx.FederationStateApply(&wire.FederationStateRequest{Op: wire.FederationStateUpsert, State: primary}))
	})
	d := &Dialer{Datacenter: "dc2", Primary: "dc1", View: store.View, Seeds: new(messages.Published[[]string])}
	if got := d.candidatesFor("dc1").inOrder(func([]string) {}); len(got) != 2 {
		t.Fatalf("the gateways are %v, want both", got)
	}
	update(2, func(tx *state.Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: state.Isolation(1).Entry()})
	})
	if got := d.candidatesFor("dc1").inOrder(func([]string) {}); len(got) > 0 || !errors.Is(d.noGateway("dc1"), endpoint.ErrIsolated) {
		t.Errorf("an isolated server would dial %v, and says: %v", got, d.noGateway("dc1"))
	}
}
