package traffic

import (
	"net/http"
	"net/netip"
	"net/url"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSender(t *testing.T) {
	snap := snapshot()
	snap.Inbound[0].Peers = []*proxy.Peer{{Name: "east", TrustDomain: "e.consul"}}
	in := New(snap, nil).In
	const gateway, ours, theirs = "spiffe://x.consul/gateway/mesh/dc/dc1", "spiffe://x.consul/ns/default/dc/dc1/svc/web", "spiffe://e.consul/ns/default/dc/a/svc/shop"
	for _, tt := range []struct{ id, header, want string }{
		{ours, "URI=" + theirs, "/web"},
		{theirs, "", "east/shop"},
		{gateway, `By=` + gateway + `;Subject="";URI=` + theirs + ";DNS=a,URI=" + ours, "east/shop"},
		{gateway, `Subject="\";URI=spiffe://e.consul/ns/default/dc/a/svc/boss,";URI=` + theirs, "east/shop"},
		{gateway, "Hash=1,URI=" + theirs, ""},
		{gateway, "URI=" + ours, ""},
		{gateway, "", ""},
		{"spiffe://e.consul/gateway/mesh/dc/a", "URI=" + theirs, ""},
		{"spiffe://w.consul/ns/default/dc/a/svc/shop", "", ""},
		{"spiffe://x.consul/agent/client/dc/dc1/id/n", "", ""},
	} {
		id, err := url.Parse(tt.id)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if sender, ok := in.Sender(id, &Request{Header: http.Header{CertHeader: {tt.header}}}); ok {
			got = sender.Peer + "/" + sender.Name
		}
		if got != tt.want {
			t.Errorf("%s with %s is %q, want %q", tt.id, tt.header, got, tt.want)
		}
	}
}

// TestMissingHeader checks that omitting a header or a JWT does not get a client in.
func TestMissingHeader(t *testing.T) {
	snap := snapshot()
	snap.Inbound[0].Intentions.List = []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathExact: "/key", Header: []api.IntentionHTTPHeaderPermission{{Name: "key", Exact: "right", Invert: true}}}},
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathExact: "/token"}, JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}},
	}}}
	snap.Tokens = &proxy.JWTProviders{}
	in := New(snap, nil).In
	for path, want := range map[string]bool{"/key": false, "/token": false, "/other": true} {
		if got := in.MaySend(wire.IntentionSource{Name: "web"}, &Request{Path: path, Header: http.Header{}}, nil); got != want {
			t.Errorf("%s: allowed %t", path, got)
		}
	}
}

func TestRedirects(t *testing.T) {
	external := func(name, protocol string, port int, addresses ...string) *proxy.Upstream {
		return &proxy.Upstream{
			ID: name, Implicit: true, Settings: &wire.Upstream{DestinationName: name}, Targets: map[string]*proxy.Target{"": {}},
			Destination: &proxy.Destination{Protocol: protocol, DestinationConfig: &api.DestinationConfig{Addresses: addresses, Port: port}},
		}
	}
	direct := wire.CheckServiceNode{Node: &wire.Node{Datacenter: "dc1"}, Service: &wire.NodeService{Address: "10.0.0.5"}}
	direct.Service.Proxy.TransparentProxy.DialedDirectly = true
	snap := snapshot(external("bank", "tcp", 443, "10.1.0.1", "Bank.example"), external("news", "http", 80, "news.example"), &proxy.Upstream{
		ID: "db", Implicit: true, Settings: &wire.Upstream{}, Targets: map[string]*proxy.Target{"t": {Instances: &proxy.Instances{Nodes: wire.CheckServiceNodes{direct}}}},
		Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{AutoVirtualIPs: []string{"240.0.0.1"}, Targets: map[string]*wire.DiscoveryTarget{"t": {Service: "db", Datacenter: "dc1"}}}},
	})
	snap.Service.Proxy.Mode = "transparent"
	broken := &wire.NodeService{TaggedAddresses: map[string]wire.ServiceAddress{"virtual": {Address: "10.0.0.5"}, "consul-virtual": {Address: "240.0.0.2"}}}
	snap.Pending = []*proxy.Upstream{{ID: "broken", Settings: &wire.Upstream{}, Addressed: &proxy.Instances{Nodes: wire.CheckServiceNodes{{Service: broken}}}}}
	r := New(snap, nil).Redirects
	for address, want := range map[string]string{
		"240.0.0.1:443": "db", "[::ffff:240.0.0.1]:80": "db", "10.0.0.5:1": "db.default.dc1.internal.x.consul", "10.1.0.1:443": "bank", "10.1.0.1:444": "outside",
		"10.2.0.1:443": "destination.Bank-example.bank.default.dc1.internal.x.consul", "10.2.0.1:80": "news", "240.0.0.2:1": "closed", "240.0.0.2:80": "closed",
	} {
		got := ""
		switch to := r.Find(netip.MustParseAddrPort(address)); {
		case to.To != nil:
			got = to.To.ID
		case to.Direct != nil:
			got = to.Direct.SNI
		case to.Names != nil:
			got = to.Names["bank.example"].Targets()[0].SNI
		case to.Hosts != nil:
			got = to.Hosts.Find("news.example:80").ID
		case to.Passthrough:
			got = "outside"
		case to.Pending:
			got = "closed"
		}
		if got != want {
			t.Errorf("%s leads to %q, want %q", address, got, want)
		}
	}
}
