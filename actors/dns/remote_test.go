package dns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/messages/wire"
)

// fakeDatacenter is another datacenter, dc2, with one node and one service.
type fakeDatacenter struct {
	requests atomic.Int64
	err      error
	release  chan struct{} // requests wait until it is closed; nil: they do not wait
}

func (f *fakeDatacenter) catalog() *RemoteCatalog {
	reply := func(ctx context.Context, dc string) error {
		f.requests.Add(1)
		if f.release != nil {
			select {
			case <-f.release:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if dc != "dc2" {
			return fmt.Errorf("asked a server: %w", wire.ErrNoDCPath)
		}
		return f.err
	}
	node := &wire.Node{Node: "Far", Address: "10.2.0.1", TaggedAddresses: map[string]string{
		"lan_ipv4": "10.2.0.1", "wan": "203.0.113.1", "wan_ipv4": "203.0.113.1", "wan_ipv6": "2001:db8::1",
	}}
	plain := &wire.NodeService{ID: "plain", Service: "web", Port: 80}
	own := &wire.NodeService{ID: "own", Service: "web", Port: 81, Address: "10.2.0.2", TaggedAddresses: map[string]wire.ServiceAddress{
		"wan": {Address: "203.0.113.2", Port: 8081},
	}}
	return &RemoteCatalog{
		Datacenters: func(context.Context) ([]string, error) { return []string{"dc1", "dc2"}, nil },
		Node: func(ctx context.Context, args *wire.NodeSpecificRequest) (*wire.Node, error) {
			if err := reply(ctx, args.Datacenter); err != nil || args.Node != "far" {
				return nil, err
			}
			return node, nil
		},
		AtAddress: func(_ context.Context, addr netip.Addr, _ wire.QueryOptions) (node, service string, err error) {
			return map[string]string{"10.2.0.1": "far"}[addr.String()], map[string]string{"10.2.0.2": "web"}[addr.String()], f.err
		},
		Instances: func(ctx context.Context, args *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
			if args.PeerName != "" { // a cluster peer is no datacenter, and this one has exported nothing
				return nil, reply(ctx, "dc2")
			}
			if err := reply(ctx, args.Datacenter); err != nil || args.ServiceName != "web" || args.Connect || args.TagFilter && args.ServiceTags[0] != "v1" {
				return nil, err
			}
			return wire.CheckServiceNodes{
				{Node: node, Service: plain}, {Node: node, Service: own},
				{Node: node, Service: plain, Checks: wire.HealthChecks{{Status: wire.HealthCritical}}},
			}, nil
		},
	}
}

// summarize asks a server and returns the code and the records of the answer, in
// alphabetical order.
func summarize(t *testing.T, h *server, name string, qtype uint16) string {
	t.Helper()
	m, _ := h.respond(new(dns.Msg).SetQuestion(name, qtype), true, netip.Addr{}, nil)
	var records []string
	for _, rr := range slices.Concat(m.Answer, m.Extra) {
		if _, soa := rr.(*dns.SOA); !soa {
			text := strings.Fields(rr.String())
			records = append(records, strings.Join(slices.Delete(text, 1, 3), " "))
		}
	}
	slices.Sort(records)
	return strings.Join(append([]string{dns.RcodeToString[m.Rcode]}, records...), "; ")
}

func TestRemote(t *testing.T) {
	const (
		twoInstances = "NOERROR; web.service.dc2.consul. A 10.2.0.1; web.service.dc2.consul. A 10.2.0.2"
		nxDomain     = "NXDOMAIN"
		servFail     = "SERVFAIL"
	)
	tests := []struct {
		name      string
		question  string
		qtype     uint16
		err       error
		translate bool
		want      string
	}{
		{name: "node", question: "Far.node.dc2.consul.", qtype: dns.TypeA, want: "NOERROR; far.node.dc2.consul. A 10.2.0.1"},
		{name: "node_in_dc", question: "far.node.dc2.dc.consul.", qtype: dns.TypeA, want: "NOERROR; far.node.dc2.dc.consul. A 10.2.0.1"},
		{name: "no_such_node", question: "nope.node.dc2.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "service", question: "web.service.dc2.consul.", qtype: dns.TypeA, want: twoInstances},
		{name: "tag", question: "v1.web.service.dc2.consul.", qtype: dns.TypeA, want: strings.ReplaceAll(twoInstances, "web.", "v1.web.")},
		{name: "no_such_tag", question: "v2.web.service.dc2.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "connect", question: "web.connect.dc2.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "srv", question: "web.service.dc2.consul.", qtype: dns.TypeSRV, want: "NOERROR; 0a020002.addr.dc2.consul. A 10.2.0.2; " +
			"Far.node.dc2.consul. A 10.2.0.1; web.service.dc2.consul. SRV 1 1 80 Far.node.dc2.consul.; web.service.dc2.consul. SRV 1 1 81 0a020002.addr.dc2.consul."},
		{name: "address", question: "0a020002.addr.dc2.consul.", qtype: dns.TypeA, want: "NOERROR; 0a020002.addr.dc2.consul. A 10.2.0.2"},
		{name: "unknown_datacenter", question: "web.service.dc9.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "datacenter_alone", question: "dc2.consul.", qtype: dns.TypeA, want: "NOERROR"},
		{name: "unknown_datacenter_alone", question: "dc9.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "peer", question: "web.service.dc2.peer.consul.", qtype: dns.TypeA, want: nxDomain},
		{name: "datacenter_not_available", question: "web.service.dc2.consul.", qtype: dns.TypeA, err: wire.ErrDCNotAvailable, want: servFail},
		{name: "wan_node", question: "far.node.dc2.consul.", qtype: dns.TypeA, translate: true, want: "NOERROR; far.node.dc2.consul. A 203.0.113.1"},
		{name: "wan_node_ipv6", question: "far.node.dc2.consul.", qtype: dns.TypeAAAA, translate: true, want: "NOERROR; far.node.dc2.consul. AAAA 2001:db8::1"},
		{name: "wan_srv", question: "web.service.dc2.consul.", qtype: dns.TypeSRV, translate: true, want: "NOERROR; Far.node.dc2.consul. A 203.0.113.1; " +
			"cb007102.addr.dc2.consul. A 203.0.113.2; web.service.dc2.consul. SRV 1 1 80 Far.node.dc2.consul.; web.service.dc2.consul. SRV 1 1 8081 cb007102.addr.dc2.consul."},
		{name: "own_datacenter_is_not_translated", question: "near.node.dc1.consul.", qtype: dns.TypeA, translate: true, want: "NOERROR; near.node.dc1.consul. A 10.1.0.1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			far := &fakeDatacenter{err: tt.err}
			s := newFixture(t, func(cfg *Config) {
				cfg.Remote, cfg.TranslateWANAddrs, cfg.DNS.NodeMetaTXT = far.catalog(), tt.translate, false
				cfg.Limits = cfg.Limits.orDefaults()
			})
			s.put(t, &wire.RegisterRequest{Node: "near", Address: "10.1.0.1", TaggedAddresses: map[string]string{"wan": "203.0.113.9"}})
			h := s.handler(t)
			for range 2 { // the answer is not cached
				if got := summarize(t, h, tt.question, tt.qtype); got != tt.want {
					t.Errorf("got  %s\nwant %s", got, tt.want)
				}
			}
			if n := far.requests.Load(); n == 1 {
				t.Error("the second answer comes from a cache")
			}
		})
	}
}

// TestRemoteSingleFlight checks that queries for the same name at the same time share one
// request, and that queries above the limit are refused.
func TestRemoteSingleFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 5
		far := &fakeDatacenter{release: make(chan struct{})}
		core, logs := observer.New(zapcore.InfoLevel)
		s := newFixture(t, func(cfg *Config) {
			cfg.Remote, cfg.Logger, cfg.Limits.RemoteLookups = far.catalog(), zap.New(core), limit
			cfg.Limits = cfg.Limits.orDefaults()
		})
		s.put(t, &wire.RegisterRequest{Node: "near", Address: "10.1.0.1"})
		h := s.handler(t)
		var running sync.WaitGroup
		var answered, failed atomic.Int64
		for range limit {
			running.Go(func() {
				if strings.HasPrefix(summarize(t, h, "web.service.dc2.consul.", dns.TypeA), "NOERROR") {
					answered.Add(1)
				}
			})
		}
		synctest.Wait()
		for range 3 {
			if summarize(t, h, "far.node.dc2.consul.", dns.TypeA) == "SERVFAIL" {
				failed.Add(1)
			}
		}
		if got := summarize(t, h, "near.node.consul.", dns.TypeA); !strings.HasPrefix(got, "NOERROR") {
			t.Errorf("a name of our own datacenter is answered with %s", got)
		}
		close(far.release)
		running.Wait()
		if far.requests.Load() != 1 || answered.Load() != limit || failed.Load() != 3 {
			t.Errorf("asked %d times, %d were answered, %d refused", far.requests.Load(), answered.Load(), failed.Load())
		}
		if n := logs.FilterField(zap.String("limit", "dns_remote_lookups")).Len(); n != 1 {
			t.Errorf("the limit was logged %d times", n)
		}
	})
}

// TestRemoteSilent checks that queries wait only until the timeout, and that the log
// reports a silent datacenter once.
func TestRemoteSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far := &fakeDatacenter{release: make(chan struct{})}
		core, logs := observer.New(zapcore.InfoLevel)
		s := newFixture(t, func(cfg *Config) {
			cfg.Remote, cfg.Logger = far.catalog(), zap.New(core)
			cfg.Limits = cfg.Limits.orDefaults()
		})
		s.put(t, &wire.RegisterRequest{Node: "near", Address: "10.1.0.1"})
		h := s.handler(t)
		for range 2 {
			began := time.Now()
			if got := summarize(t, h, "far.node.dc2.consul.", dns.TypeA); got != "SERVFAIL" || time.Since(began) != 3*time.Second {
				t.Errorf("%s after %v, want SERVFAIL after 3s", got, time.Since(began))
			}
		}
		far.err = wire.RemoteError("Remote DC has no server currently reachable: far (10.2.0.1:8300): connection refused")
		close(far.release)
		summarize(t, h, "far.node.dc2.consul.", dns.TypeA)
		far.err = nil
		summarize(t, h, "far.node.dc2.consul.", dns.TypeA)
		synctest.Wait()
		var lines []string
		for _, e := range logs.All() {
			lines = append(lines, e.Message)
		}
		want := []string{"a remote datacenter is not responding; queries for it get the last cached response, or SERVFAIL", "the remote datacenter has recovered"}
		if !slices.Equal(lines, want) {
			t.Errorf("the log says %q, want %q", lines, want)
		}
	})
}

// TestRemoteSilenceIsBounded checks that queries with invented datacenters fill neither
// the memory nor the log.
func TestRemoteSilenceIsBounded(t *testing.T) {
	client := newRemoteClient(Config{}, zap.NewNop(), nil)
	logged := 0
	for i := range 10 * maxSilentDatacenters {
		for range 2 {
			if client.noteSilence(fmt.Sprint("dc", i), true) {
				logged++
			}
		}
	}
	if logged != maxSilentDatacenters || len(client.silent) != maxSilentDatacenters {
		t.Errorf("logged %d times, %d are recorded, want %d", logged, len(client.silent), maxSilentDatacenters)
	}
	if !client.noteSilence("dc1", false) || client.noteSilence("dc1", false) || !client.noteSilence("dc1", true) {
		t.Error("after an answer, changes are not reported")
	}
}

// TestRemotePanic checks that a panic in a request to another datacenter only makes that
// query fail.
func TestRemotePanic(t *testing.T) {
	far := (&fakeDatacenter{}).catalog()
	far.Node = func(context.Context, *wire.NodeSpecificRequest) (*wire.Node, error) { panic("a bug") }
	s := newFixture(t, func(cfg *Config) { cfg.Remote, cfg.Limits = far, cfg.Limits.orDefaults() })
	s.put(t, &wire.RegisterRequest{Node: "near", Address: "10.1.0.1"})
	h := s.handler(t)
	if got := summarize(t, h, "far.node.dc2.consul.", dns.TypeA); got != "SERVFAIL" {
		t.Error(got)
	}
	if got := summarize(t, h, "web.service.dc2.consul.", dns.TypeA); !strings.HasPrefix(got, "NOERROR") {
		t.Error(got)
	}
}

// TestClientWithoutState checks that a client agent that has no copy of the catalog asks the
// servers of its own datacenter, and that a server without a state does not.
func TestClientWithoutState(t *testing.T) {
	near := &fakeDatacenter{}
	for _, tt := range []struct {
		question string
		qtype    uint16
		want     string
	}{
		{"far.node.consul.", dns.TypeA, "NOERROR; far.node.consul. A 10.2.0.1"},
		{"web.service.dc2.consul.", dns.TypeA, "NOERROR; web.service.dc2.consul. A 10.2.0.1; web.service.dc2.consul. A 10.2.0.2"},
		{"nope.service.consul.", dns.TypeA, "NXDOMAIN"},
		{"0a020002.addr.consul.", dns.TypeA, "NOERROR; 0a020002.addr.consul. A 10.2.0.2"},
		{"consul.", dns.TypeA, "NOERROR"},
		{"1.0.2.10.in-addr.arpa.", dns.TypePTR, "NOERROR; 1.0.2.10.in-addr.arpa. PTR far.node.dc2.consul."},
		{"2.0.2.10.in-addr.arpa.", dns.TypePTR, "NOERROR; 2.0.2.10.in-addr.arpa. PTR web.service.dc2.consul."},
		{"3.0.2.10.in-addr.arpa.", dns.TypePTR, "NXDOMAIN"},
	} {
		for client, want := range map[bool]string{true: tt.want, false: "SERVFAIL"} {
			if strings.Contains(tt.question, ".addr.") { // it needs no state
				want = tt.want
			}
			h := newFixture(t, func(cfg *Config) {
				cfg.Client, cfg.Datacenter, cfg.Remote = client, "dc2", near.catalog()
				cfg.Limits = cfg.Limits.orDefaults()
			}).handler(t)
			if got := summarize(t, h, tt.question, tt.qtype); got != want {
				t.Errorf("client %v, %s: got %s, want %s", client, tt.question, got, want)
			}
		}
	}
}
