package serverrpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/actors/serverrpc/subscribe"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// webRequest subscribes to the instances of the service web, for a client without data.
var webRequest = subscribeRequest(subscribe.ServiceHealth, "web", "", 0)

// TestSubscribe receives a snapshot and then one event for each change of the service. Changes of
// other services cause no events and few evaluations. Comments behind writes have their raft index.
func TestSubscribe(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80) // 11
	c := s.grpcClient(t, nil)
	web := c.subscribe(t, webRequest)
	web.wantEvents(t, "11 +a/web", "11 end")
	for i := range 100 {
		s.put(t, "b", fmt.Sprint("other", i), i)
	}
	s.put(t, "b", "web", 80) // 112
	web.wantEvents(t, "112 +b/web")
	s.write(t, func(tx *state.Tx) error { // 113
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "a", Address: "10.0.0.1", Check: &wire.HealthCheck{Node: "a", CheckID: "c", ServiceID: "web", Status: wire.HealthCritical}})
	})
	web.wantEvents(t, "113 +a/web")
	s.write(t, func(tx *state.Tx) error { tx.DeleteNode("a"); return nil }) // 114
	web.wantEvents(t, "114 -a/web")
	if n := s.invoker.Answers().Stats().Evaluated; n > 8 {
		t.Errorf("%d evaluations", n)
	}

	none := c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "none", "dc1", 0))
	none.wantEvents(t, "1 end")
	s.put(t, "a", "none", 1) // 115
	none.wantEvents(t, "115 +a/none")
}

// TestSubscribeToProxies subscribes to the proxies of a service in the mesh.
func TestSubscribeToProxies(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	proxies := s.grpcClient(t, nil).subscribe(t, subscribeRequest(subscribe.ServiceHealthConnect, "web", "", 0))
	proxies.wantEvents(t, "1 end")
	proxy := func(of string) {
		s.write(t, func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{Node: "a", Address: "10.0.0.1", Service: &wire.NodeService{
				Kind: wire.ServiceKindConnectProxy, ID: "p", Service: "proxy", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: of},
			}})
		})
	}
	proxy("web") // 12
	proxies.wantEvents(t, "12 +a/proxy")
	proxy("db") // 13
	proxies.wantEvents(t, "13 -a/proxy")
}

// TestSubscribeToNames subscribes to the names of all services.
func TestSubscribeToNames(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "db", 1)
	s.put(t, "a", "web", 1) // 12
	names := s.grpcClient(t, nil).subscribe(t, subscribeRequest(subscribe.ServiceList, "", "", 0))
	names.wantEvents(t, "12 +db", "12 +web", "12 end")
	s.write(t, func(tx *state.Tx) error { tx.DeleteNode("a"); return nil }) // 13
	names.wantEvents(t, "13 -db -web")
	s.put(t, "a", "web", 1) // 14
	names.wantEvents(t, "14 +web")
}

// TestSubscribersShareResults checks that a result is evaluated and encoded once for all subscribers.
func TestSubscribersShareResults(t *testing.T) {
	const many = 100
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	c := s.grpcClient(t, nil)
	var subs []*subscription
	for range many {
		subs = append(subs, c.subscribe(t, webRequest))
	}
	for _, sub := range subs {
		sub.wantEvents(t, "11 +a/web", "11 end")
	}
	s.put(t, "a", "web", 81)
	for _, sub := range subs {
		sub.wantEvents(t, "12 +a/web")
	}
	if got := s.invoker.Answers().Stats(); got.Evaluated > 4 || got.Encoded > 2 {
		t.Errorf("%d evaluations and %d encodings for %d subscribers", got.Evaluated, got.Encoded, many)
	}
}

// TestSubscribeDuringRestore restores a snapshot during a subscription. The client receives the
// differences, with a greater index although the indexes in the snapshot are smaller.
func TestSubscribeDuringRestore(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	s.put(t, "b", "web", 80) // 12
	web := s.grpcClient(t, nil).subscribe(t, webRequest)
	web.wantEvents(t, "12 +a/web", "12 +b/web", "12 end")

	archive := state.NewStore()
	if err := archive.Update(6, time.Time{}, registration("b", "web", 80)); err != nil {
		t.Fatal(err)
	}
	archive.TakeOverAt(13)
	s.catalog.Swap(archive).Abandon()
	web.wantEvents(t, "13 -a/web +b/web") // b is sent again, because its indexes have changed
	s.index = 19
	s.put(t, "c", "web", 80)
	web.wantEvents(t, "20 +c/web")
}

// TestSubscribeAgain subscribes with the index of an earlier subscription. The client gets a new
// snapshot. If the server has not reached that index yet, it first waits for a moment.
func TestSubscribeAgain(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80) // 11
	c := s.grpcClient(t, nil)
	c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "web", "", 11)).wantEvents(t, "0 new-snapshot", "11 +a/web", "11 end")
	later := make(chan *subscription)
	go func() { later <- c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "web", "", 12)) }()
	s.put(t, "b", "web", 80) // 12
	receive(t, later).wantEvents(t, "0 new-snapshot", "12 +a/web", "12 +b/web", "12 end")
	// An index of another raft log, which this server does not reach.
	c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "web", "", 1000)).wantEvents(t, "0 new-snapshot", "12 +a/web", "12 +b/web", "12 end")
}

// TestSubscribeDuringReplay subscribes while the server still replays its raft log. The first events
// come after the replay. An empty snapshot before that would be wrong.
func TestSubscribeDuringReplay(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, Replaying: func() bool { return true }})
	subscribed := make(chan *subscription)
	go func() { subscribed <- s.grpcClient(t, nil).subscribe(t, webRequest) }()
	s.put(t, "a", "web", 80)
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "other"})
	receive(t, subscribed).wantEvents(t, "11 +a/web", "11 end")
}

// TestSubscribeOnFollower checks that a follower serves subscriptions without asking raft.
func TestSubscribeOnFollower(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	s.becomeFollower("127.0.0.1:1")
	web := s.grpcClient(t, nil).subscribe(t, webRequest)
	web.wantEvents(t, "11 +a/web", "11 end")
	s.becomeLeader("127.0.0.1:2") // the subscription goes on
	s.put(t, "b", "web", 80)
	web.wantEvents(t, "12 +b/web")
	if n := len(s.raft.Messages()); n > 0 {
		t.Errorf("raft was asked %d times", n)
	}
}

// TestSubscribeInOtherDatacenter subscribes to a service of another datacenter.
func TestSubscribeInOtherDatacenter(t *testing.T) {
	s, other := startCatalogServer(t, "dc1", nil), startCatalogServer(t, "dc2", nil)
	c := s.grpcClient(t, nil)
	request := subscribeRequest(subscribe.ServiceHealth, "web", "dc2", 0)
	if got := c.subscribe(t, request).status(); got != "2 No path to datacenter" {
		t.Errorf("an unknown datacenter: %s", got)
	}
	s.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{
		"dc2": {{Name: "o", Datacenter: "dc2", Addr: netip.MustParseAddrPort(other.addr())}},
	}})
	other.put(t, "a", "web", 80)
	web := c.subscribe(t, request)
	web.wantEvents(t, "11 +a/web", "11 end")
	other.put(t, "b", "web", 80)
	web.wantEvents(t, "12 +b/web")
}

// TestSubscribeWithoutSharedAnswers subscribes on an Invoker that does not share answers.
func TestSubscribeWithoutSharedAnswers(t *testing.T) {
	s := startCatalogServerWith(t, "dc1", func(cfg *dispatch.Config) { cfg.Follow = nil }, nil)
	s.put(t, "a", "web", 80)
	web := s.grpcClient(t, nil).subscribe(t, webRequest)
	web.wantEvents(t, "11 +a/web", "11 end")
	s.put(t, "b", "web", 80)
	web.wantEvents(t, "12 +b/web")
}

// TestDrainEndsSubscriptions checks that a drain ends subscriptions with UNAVAILABLE (14). Client
// agents then keep their data and use another server.
func TestDrainEndsSubscriptions(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	c := s.grpcClient(t, nil)
	web := c.subscribe(t, webRequest)
	web.wantEvents(t, "11 +a/web", "11 end")
	if done := s.drain(t, 1); done.Err != nil || done.Note != "answered 1 request" {
		t.Errorf("drain: %+v", done)
	}
	if got := web.status(); got != "14 the agent is leaving" {
		t.Errorf("the subscription ended with %s", got)
	}
	if resp, err := c.call(t, subscribeMethod, withPrefix(webRequest)); err == nil {
		_, _ = io.Copy(io.Discard, resp.Body)
		if got := grpcStatus(resp); got != "14 the agent is leaving" {
			t.Errorf("a new subscription ended with %s", got)
		}
	}
}

// TestSubscribeAfterRestart restarts the actor after a panic. Subscriptions end without a status, and
// the client subscribes again at the same address.
func TestSubscribeAfterRestart(t *testing.T) {
	s := startCatalogServer(t, "dc1", func(cfg *Config) { cfg.Addr = agenttest.FreeAddr(t).String() })
	s.put(t, "a", "web", 80)
	c := s.grpcClient(t, nil)
	web := c.subscribe(t, webRequest)
	web.wantEvents(t, "11 +a/web", "11 end")
	s.sys.Root.Send(s.actor.PID(), &panicNow{})
	if got := web.status(); got != "none" {
		t.Errorf("the subscription ended with %s", got)
	}
	actortest.AwaitReady(t, s.parent)
	c.http.CloseIdleConnections() // the client may not have noticed yet that the connection has ended, too
	c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "web", "", 11)).wantEvents(t, "0 new-snapshot", "11 +a/web", "11 end")
	if n := c.dials.Load(); n < 2 {
		t.Errorf("%d connections", n)
	}
}

// TestCloseIsNoDrain checks that the end of the actor does not look like a drain: a subscriber or a
// blocking query would be told that the agent is leaving, when only the actor restarts.
func TestCloseIsNoDrain(t *testing.T) {
	s := newServer(Config{}, zap.NewNop())
	s.close()
	if s.ctx.Err() == nil || s.draining.Err() != nil {
		t.Errorf("closed: %v, draining: %v", s.ctx.Err(), s.draining.Err())
	}
}

// TestRefusedCalls makes invalid calls. Each is answered with a status, and the connection can still
// be used.
func TestRefusedCalls(t *testing.T) {
	s := startCatalogServer(t, "dc1", nil)
	s.put(t, "a", "web", 80)
	c := s.grpcClient(t, nil)
	other := "/hashicorp.consul.resource.ResourceService/List"
	for _, tt := range []struct {
		name, path string
		body       []byte
		want       string
	}{
		{"another_service", other, withPrefix(nil), "12 unknown method " + other},
		{"another_method", subscribeMethod + "2", withPrefix(webRequest), "12 unknown method " + subscribeMethod + "2"},
		{"not_ascii", "/%C3%A4", withPrefix(nil), "12 unknown method /%C3%A4"},
		{"topic", subscribeMethod, withPrefix(subscribeRequest(3, "mesh", "", 0)), "3 topic 3 is not supported"},
		{"no_request", subscribeMethod, withPrefix([]byte{0xff}), "3 cannot decode the SubscribeRequest: unexpected EOF"},
		{"nothing", subscribeMethod, nil, "13 the request has no message: EOF"},
		{"cut_off", subscribeMethod, withPrefix(webRequest)[:7], "13 the message is incomplete: unexpected EOF"},
		{"compressed", subscribeMethod, append([]byte{1}, withPrefix(webRequest)[1:]...), "12 compressed messages are not supported"},
		{"too_long", subscribeMethod, []byte{0, 0xff, 0xff, 0xff, 0xff}, "8 the message has 4294967295 bytes; the limit is 16384"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp, err := c.call(t, tt.path, tt.body)
			if err != nil {
				t.Fatal(err)
			}
			if b, err := io.ReadAll(resp.Body); len(b) > 0 || err != nil {
				t.Errorf("%q, %v", b, err)
			}
			if got := resp.Header.Get("Grpc-Status") + " " + resp.Header.Get("Grpc-Message"); got != tt.want || resp.StatusCode != http.StatusOK {
				t.Errorf("status %d, %s, want %s", resp.StatusCode, got, tt.want)
			}
		})
	}
	for _, r := range []*http.Request{
		{Method: http.MethodGet, Header: http.Header{"Content-Type": {"application/grpc"}}},
		{Method: http.MethodPost, Header: http.Header{"Content-Type": {"application/json"}}},
	} {
		r.URL, r.Body = mustURL(t, "http://server"+subscribeMethod), io.NopCloser(bytes.NewReader(withPrefix(webRequest)))
		resp, err := c.http.RoundTrip(r.WithContext(t.Context()))
		if err != nil || resp.StatusCode != http.StatusUnsupportedMediaType {
			t.Errorf("a request that is not gRPC: %v, %v", resp, err)
		}
	}
	c.subscribe(t, webRequest).wantEvents(t, "11 +a/web", "11 end")
	if n := c.dials.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

// TestSubscribeOverTLS checks that every agent with a certificate can subscribe, and no client
// without one if verify_incoming is set.
func TestSubscribeOverTLS(t *testing.T) {
	ca := catest.New(t, "ours")
	own := ca.Server()
	s := startCatalogServer(t, "dc1", func(cfg *Config) {
		cfg.Security = keychain(t, messages.TLSSection{CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key, VerifyIncoming: true, VerifyServerHostname: true})
	})
	s.put(t, "a", "web", 80)
	for name, conf := range map[string]catest.Files{"client": ca.Client(), "server": ca.Server()} {
		t.Run(name, func(t *testing.T) {
			s.grpcClient(t, ca.Config(conf)).subscribe(t, webRequest).wantEvents(t, "11 +a/web", "11 end")
		})
	}
	if resp, err := s.grpcClient(t, nil).call(t, subscribeMethod, withPrefix(webRequest)); err == nil {
		t.Errorf("without TLS: %v", resp)
	}
	if resp, err := s.grpcClient(t, ca.Config(catest.Files{})).call(t, subscribeMethod, withPrefix(webRequest)); err == nil {
		t.Errorf("without a certificate: %v", resp)
	}
	s.awaitLog(t, "closed a connection without TLS: verify_incoming is set")
}

// TestSlowSubscriber has a client that does not read its events. Its subscription ends, and another
// one on the same connection goes on.
func TestSlowSubscriber(t *testing.T) {
	s := startCatalogServer(t, "dc1", func(cfg *Config) { cfg.StallTimeout = 100 * time.Millisecond })
	s.put(t, "a", "web", 80)
	s.write(t, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "a", Address: "10.0.0.1", Check: &wire.HealthCheck{Node: "a", CheckID: "c", ServiceID: "web", Output: strings.Repeat("x", 1<<20)}})
	})
	s.put(t, "a", "small", 1)
	c := s.grpcClient(t, nil)
	small := c.subscribe(t, subscribeRequest(subscribe.ServiceHealth, "small", "", 0))
	small.wantEvents(t, "13 +a/small", "13 end")
	resp, err := c.call(t, subscribeMethod, withPrefix(webRequest)) // the client's flow-control window is smaller than the event
	if err != nil {
		t.Fatal(err)
	}
	s.awaitLog(t, "closed a subscription: the client is not reading topic=ServiceHealth")
	if _, err := io.Copy(io.Discard, resp.Body); err == nil {
		t.Errorf("the subscription ended with %s", grpcStatus(resp))
	}
	s.put(t, "a", "small", 2)
	small.wantEvents(t, "14 +a/small")
}

// TestHTTP2Limits checks the limits that the server announces in the HTTP/2 SETTINGS, and that gRPC
// connections count for the limit of connections.
func TestHTTP2Limits(t *testing.T) {
	s := startCatalogServer(t, "dc1", func(cfg *Config) { cfg.MaxConnsPerClient = 1 })
	nc := s.dial(t, byte(frame.GRPC))
	write(t, nc, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"+"\x00\x00\x00\x04\x00\x00\x00\x00\x00") // and SETTINGS
	head := make([]byte, 9)
	if _, err := io.ReadFull(nc, head); err != nil || head[3] != 4 {
		t.Fatalf("%x, %v, want SETTINGS", head, err)
	}
	settings := make([]byte, head[2])
	if _, err := io.ReadFull(nc, settings); err != nil {
		t.Fatal(err)
	}
	got := map[uint16]uint32{}
	for b := settings; len(b) > 0; b = b[6:] {
		got[binary.BigEndian.Uint16(b)] = binary.BigEndian.Uint32(b[2:])
	}
	const streams, window, frameSize, headers = 3, 4, 5, 6
	want := map[uint16]uint32{1: 4096, streams: DefaultMaxRequests, window: 2 * maxMessage, frameSize: 16 << 10, headers: maxGRPCHeaders + 320}
	for id, n := range want {
		if got[id] != n {
			t.Errorf("setting %d is %d, want %d", id, got[id], n)
		}
	}
	wantClosed(t, s.dial(t, byte(frame.GRPC)))
	s.awaitLog(t, "rejecting requests that exceed a limit")
}

// TestInvalidHTTP2 checks that a gRPC connection is closed if no valid HTTP/2 follows.
func TestInvalidHTTP2(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.HandshakeTimeout = 50 * time.Millisecond })
	for name, text := range map[string]string{
		"nothing": "", "http1": "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "half": "PRI * HTTP/2.0\r\n", "garbage": "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + strings.Repeat("x", 100),
	} {
		t.Run(name, func(t *testing.T) {
			nc := s.dial(t, byte(frame.GRPC))
			write(t, nc, text)
			wantRefused(t, nc)
		})
	}
	if got := s.drainLog(); len(got) > 0 {
		t.Errorf("the log has %q", got)
	}
}

// FuzzCall makes calls with any body. The answer is a status or valid events, and it is the same if
// the call is repeated.
func FuzzCall(f *testing.F) {
	for _, seed := range [][]byte{
		nil, withPrefix(nil), withPrefix(webRequest), withPrefix(webRequest)[:9], withPrefix(subscribeRequest(subscribe.ServiceList, "", "dc1", 3)),
		withPrefix(subscribeRequest(subscribe.ServiceHealthConnect, "web", "dc2", 0)), withPrefix([]byte("\x08\x01\x12\x03web")), {1, 0, 0, 0, 0}, {0, 0xff, 0xff, 0xff, 0xff},
	} {
		f.Add(seed)
	}
	store := state.NewStore()
	err := store.Update(2, time.Now(), func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{ID: "web", Service: "web"}})
	})
	if err != nil {
		f.Fatal(err)
	}
	status := new(messages.Published[messages.RaftStatus])
	cfg := Config{Logger: zap.NewNop(), Status: status, Datacenter: "dc1", StallTimeout: patience}
	cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: store.View, Status: status, Follow: func(*querycache.Query) {}, QueryConfig: messages.QueryConfig{Hold: time.Millisecond},
	})
	cfg.Follower = watch.New(cfg.Invoker)
	s := newServer(cfg, zap.NewNop())
	f.Cleanup(s.close)
	nc, other := net.Pipe()
	f.Cleanup(func() { _, _ = nc.Close(), other.Close() })
	f.Fuzz(func(t *testing.T, body []byte) {
		call := func(method string) string {
			ctx, cancel := context.WithCancel(context.WithValue(t.Context(), connKey{}, nc))
			defer cancel()
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, method, bytes.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Content-Type", "application/grpc")
			w := &singleFlushRecorder{ResponseRecorder: httptest.NewRecorder(), flushed: cancel}
			s.serveCall(w, r)
			events := ""
			for b := w.Body.Bytes(); len(b) > 0; {
				n := binary.BigEndian.Uint32(b[1:])
				events += readEvent(b[5:5+n]).String() + "; "
				b = b[5+n:]
			}
			return events + w.Header().Get("Grpc-Status")
		}
		for _, method := range []string{subscribeMethod, frame.TransferLeader} {
			got := call(method)
			if again := call(method); got == "" || got == "13" && len(body) > 5+maxMessage || again != got {
				t.Errorf("%x to %s is answered %q, and then %q", body, method, got, again)
			}
		}
	})
}

// singleFlushRecorder calls flushed after the first events, which ends the call.
type singleFlushRecorder struct {
	*httptest.ResponseRecorder
	flushed func()
}

func (o *singleFlushRecorder) FlushError() error                { o.flushed(); return nil }
func (o *singleFlushRecorder) SetReadDeadline(time.Time) error  { return nil }
func (o *singleFlushRecorder) SetWriteDeadline(time.Time) error { return nil }

// TestSubscriptionsAskForRights checks that a subscriber receives only what its token may read.
func TestSubscriptionsAskForRights(t *testing.T) {
	s := startCatalogServerWith(t, "dc1", func(cfg *dispatch.Config) {
		cfg.Rights = func(c acl.Caller) acl.Rights {
			if c == acl.Token("reader") {
				return acl.Everything
			}
			return acl.Nothing
		}
	}, nil)
	s.put(t, "a", "web", 80)
	c := s.grpcClient(t, nil)
	for _, topic := range []struct {
		topic subscribe.Topic
		key   string
		sees  string
	}{{subscribe.ServiceHealth, "web", "11 +a/web"}, {subscribe.ServiceList, "", "11 +web"}} {
		request := subscribeRequest(topic.topic, topic.key, "", 0)
		c.subscribe(t, request).wantEvents(t, "11 end")
		withToken := protowire.AppendString(protowire.AppendTag(slices.Clone(request), 3, protowire.BytesType), "reader")
		c.subscribe(t, withToken).wantEvents(t, topic.sees, "11 end")
	}
}

// TestNoSubscriptions checks that a server can refuse subscriptions, as Consul does without
// rpc.enable_streaming.
func TestNoSubscriptions(t *testing.T) {
	s := startCatalogServer(t, "dc1", func(cfg *Config) { cfg.NoSubscriptions = true })
	resp, err := s.grpcClient(t, nil).call(t, subscribeMethod, withPrefix(webRequest))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := resp.Header.Get("Grpc-Status"); got != "12" {
		t.Errorf("status %s, want 12 for an unknown method", got)
	}
}
