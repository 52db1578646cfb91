package dns

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/messages/wire"
)

// fakeServers are the servers that a listener without a socket asks. They fail or hang if
// the test wants it.
type fakeServers struct {
	*fixture
	respond  func(context.Context) error
	requests int
	address  string // the address in their answers
}

func newFakeServers(t *testing.T, tweak func(*Config)) (*fakeServers, *server) {
	s := &fakeServers{address: "10.0.0.1", respond: func(context.Context) error { return nil }}
	instances := func() wire.CheckServiceNodes {
		return wire.CheckServiceNodes{{Node: &wire.Node{Node: "n", Address: s.address}, Service: &wire.NodeService{Service: "web", Port: 80}}}
	}
	s.fixture = newFixture(t, func(cfg *Config) {
		cfg.Limits = DefaultLimits()
		cfg.Execute = func(ctx context.Context, _ *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error) {
			s.requests++
			return &wire.PreparedQueryExecuteResponse{Service: "web", Nodes: instances()}, s.respond(ctx)
		}
		cfg.Remote = &RemoteCatalog{
			Instances: func(ctx context.Context, _ *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
				s.requests++
				return instances(), s.respond(ctx)
			},
		}
		if tweak != nil {
			tweak(cfg)
		}
	}).put(t, node("n1", "10.0.0.1"))
	return s, s.handler(t)
}

func unreachable(context.Context) error { return errors.New("no known servers") }

func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

// TestRemoteCache asks while the servers fail or hang. The cached answer must be used,
// before a resolver gives up.
func TestRemoteCache(t *testing.T) {
	for name, host := range map[string]string{"prepared_query": "qw.query.consul.", "other_datacenter": "web.service.dc2.consul."} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				count := countMetrics(t)
				servers, handler := newFakeServers(t, func(cfg *Config) { cfg.DNS.MaxStale = time.Hour })
				defer synctest.Wait()
				ask := func(want string, within time.Duration) {
					t.Helper()
					w, began := &replyWriter{}, time.Now()
					handler.ServeDNS(w, ednsQuery(host, "A"))
					took := time.Since(began)
					synctest.Wait() // wait for the request in the background
					m := new(dns.Msg)
					if err := m.Unpack(w.raw); err != nil {
						t.Fatal(err)
					}
					got := dns.RcodeToString[m.Rcode]
					if len(m.Answer) > 0 {
						got = m.Answer[0].(*dns.A).A.String()
					}
					if got != want || took > within {
						t.Errorf("answered with %s after %s, want %s within %s", got, took, want, within)
					}
				}
				servers.respond = hang
				ask("SERVFAIL", executeTimeout) // there is no cached answer yet
				servers.respond = func(context.Context) error { return nil }
				ask("10.0.0.1", 0)
				servers.address = "10.0.0.2"
				ask("10.0.0.2", 0) // each query sends a request
				servers.respond = unreachable
				ask("10.0.0.2", 0)
				time.Sleep(time.Minute)
				servers.respond = hang
				ask("10.0.0.2", lastgood.FreshTimeout)
				before := servers.requests
				for range 100 { // the next queries do not wait
					ask("10.0.0.2", 0)
				}
				if n := servers.requests - before; n > 1 {
					t.Errorf("%d requests are sent although there is a cached answer", n)
				}
				if count("dns.remembered") != 102 {
					t.Errorf("%d answers are counted, want 102", count("dns.remembered"))
				}
				time.Sleep(time.Minute)
				servers.respond, servers.address = func(context.Context) error { return nil }, "10.0.0.3"
				ask("10.0.0.3", 0)
				time.Sleep(time.Hour + time.Second)
				servers.respond = unreachable
				ask("SERVFAIL", 0) // older than max_stale
			})
		})
	}
}

// TestRemoteCacheNotFound checks that a cached answer is removed when a server says that
// the name does not exist.
func TestRemoteCacheNotFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, handler := newFakeServers(t, nil)
		var codes []int
		for _, respond := range []func(context.Context) error{
			func(context.Context) error { return nil }, func(context.Context) error { return wire.RemoteError("rpc error making call: Query not found") }, unreachable,
		} {
			servers.respond = respond
			w := &replyWriter{}
			handler.ServeDNS(w, ednsQuery("qw.query.consul.", "A"))
			codes = append(codes, int(w.raw[3]&0xF))
		}
		if !slices.Equal(codes, []int{dns.RcodeSuccess, dns.RcodeNameError, dns.RcodeServerFailure}) {
			t.Errorf("got %v", codes)
		}
	})
}

// TestDeletedTokenIsNoOutage checks that a cached answer is not served for a query whose token was deleted.
func TestDeletedTokenIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, handler := newFakeServers(t, nil)
		var codes []int
		for _, err := range []error{nil, wire.RemoteError("rpc error making call: ACL not found"), errors.New("no known servers")} {
			servers.respond = func(context.Context) error { return err }
			w := &replyWriter{}
			handler.ServeDNS(w, ednsQuery("qw.query.consul.", "A"))
			codes = append(codes, int(w.raw[3]&0xF))
		}
		if !slices.Equal(codes, []int{dns.RcodeSuccess, dns.RcodeServerFailure, dns.RcodeServerFailure}) {
			t.Errorf("got %v", codes)
		}
	})
}

// TestRemoteCachePanic checks that a panic in a request only makes that query fail.
func TestRemoteCachePanic(t *testing.T) {
	servers, handler := newFakeServers(t, nil)
	servers.respond = func(context.Context) error { panic("panic of the test") }
	w := &replyWriter{}
	handler.ServeDNS(w, ednsQuery("qw.query.consul.", "A"))
	if code := int(w.raw[3] & 0xF); code != dns.RcodeServerFailure {
		t.Errorf("answered with %s", dns.RcodeToString[code])
	}
}

// TestUseCache checks how often servers are asked with use_cache.
func TestUseCache(t *testing.T) {
	for _, tc := range []struct {
		name     string
		age      time.Duration
		requests int // by queries now, a second later and an hour later
	}{{"any_age", 0, 1}, {"a_minute", time.Minute, 2}, {"new_each_time", 1, 3}} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				servers, handler := newFakeServers(t, func(cfg *Config) { cfg.DNS.UseCache, cfg.DNS.CacheMaxAge, cfg.DNS.AllowStale = true, tc.age, false })
				for _, wait := range []time.Duration{0, time.Second, time.Hour} {
					time.Sleep(wait)
					w := &replyWriter{}
					handler.ServeDNS(w, ednsQuery("qw.query.consul.", "A"))
					if w.raw[7] != 1 {
						t.Errorf("after %s there is no answer", wait)
					}
				}
				if servers.requests != tc.requests {
					t.Errorf("asked %d times, want %d", servers.requests, tc.requests)
				}
			})
		})
	}
}
