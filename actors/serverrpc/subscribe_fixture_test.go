package serverrpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/actors/serverrpc/subscribe"
	"github.com/actor-consul/consul/messages/wire"
)

// catalogServer is a testServer with shared answers, as in a real agent. Its catalog can be
// replaced, as the restore of a snapshot does.
type catalogServer struct {
	*testServer
	catalog atomic.Pointer[state.Store]
	invoker *dispatch.Invoker
	index   uint64 // of the last write
}

// startCatalogServer starts a catalogServer in a datacenter.
func startCatalogServer(t *testing.T, datacenter string, tweak func(*Config)) *catalogServer {
	t.Helper()
	return startCatalogServerWith(t, datacenter, nil, tweak)
}

// startCatalogServerWith is startCatalogServer with a changed configuration of the Invoker.
func startCatalogServerWith(t *testing.T, datacenter string, changeInvoker func(*dispatch.Config), tweak func(*Config)) *catalogServer {
	t.Helper()
	c := &catalogServer{index: 10}
	c.catalog.Store(state.NewStore())
	c.testServer = newTestServer(t)
	invokeConfig := c.invokeConfig(datacenter)
	invokeConfig.View, invokeConfig.Follow = c.view, func(q *querycache.Query) { go q.Follow(t.Context()) }
	if changeInvoker != nil {
		changeInvoker(&invokeConfig)
	}
	c.invoker = dispatch.New(invokeConfig)
	cfg := c.config(datacenter)
	cfg.Invoker, cfg.Follower = c.invoker, watch.New(c.invoker)
	if tweak != nil {
		tweak(&cfg)
	}
	c.spawn(t, cfg)
	actortest.AwaitReady(t, c.parent)
	return c
}

func (c *catalogServer) view() *state.View { return c.catalog.Load().View() }

// write changes the catalog at the next raft index. The first one is 11.
func (c *catalogServer) write(t *testing.T, change func(*state.Tx) error) {
	t.Helper()
	c.index++
	if err := c.catalog.Load().Update(c.index, time.Now(), change); err != nil {
		t.Fatal(err)
	}
}

// put registers an instance of a service on a node.
func (c *catalogServer) put(t *testing.T, node, service string, port int) {
	t.Helper()
	c.write(t, registration(node, service, port))
}

func registration(node, service string, port int) func(*state.Tx) error {
	return func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: node, Address: "10.0.0.1", Service: &wire.NodeService{ID: service, Service: service, Port: port}})
	}
}

// event is a decoded Event. Tests compare its String, such as "11 +a/web" or "11 end".
type event struct {
	index       uint64
	end         bool   // EndOfSnapshot
	newSnapshot bool   // NewSnapshotToFollow
	updates     string // "+node/service" and "-node/service", or "+service", in their order
}

func (e event) String() string {
	var parts []string
	for name, set := range map[string]bool{"end": e.end, "new-snapshot": e.newSnapshot, e.updates: e.updates != ""} {
		if set {
			parts = append(parts, name)
		}
	}
	return fmt.Sprint(e.index, " ", strings.Join(parts, " "))
}

// eachField calls do for each field of a protobuf message.
func eachField(b []byte, do func(n protowire.Number, number uint64, bytes []byte)) {
	for len(b) > 0 {
		n, kind, length := protowire.ConsumeTag(b)
		if length < 0 {
			panic("this is not a protobuf message")
		}
		b = b[length:]
		number, _ := protowire.ConsumeVarint(b)
		content, _ := protowire.ConsumeBytes(b)
		if kind == protowire.VarintType {
			content = nil
		}
		do(n, number, content)
		b = b[protowire.ConsumeFieldValue(n, kind, b):]
	}
}

func readEvent(b []byte) (e event) {
	eachField(b, func(n protowire.Number, number uint64, b []byte) {
		switch n {
		case 1:
			e.index = number
		case 2:
			e.end = true
		case 3:
			e.newSnapshot = true
		case 4:
			eachField(b, func(_ protowire.Number, _ uint64, b []byte) { e.updates += " " + readEvent(b).updates })
		case 10, 12:
			e.updates = readUpdate(b)
		}
	})
	e.updates = strings.TrimSpace(e.updates)
	return e
}

func readUpdate(b []byte) string {
	op, name := "+", ""
	eachField(b, func(n protowire.Number, _ uint64, b []byte) {
		switch {
		case n == 1:
			op = "-"
		case n == 2 && strings.HasPrefix(string(b), "\x0a"): // a CheckServiceNode, whose first field is the node
			eachField(b, func(n protowire.Number, _ uint64, b []byte) {
				message := n
				eachField(b, func(n protowire.Number, _ uint64, b []byte) {
					switch {
					case message == 1 && n == 2:
						name = string(b) + "/"
					case message == 2 && n == 3:
						name += string(b)
					}
				})
			})
		case n == 2:
			name = string(b)
		}
	})
	return op + name
}

// subscribeRequest returns a SubscribeRequest.
func subscribeRequest(topic subscribe.Topic, key, datacenter string, index uint64) []byte {
	b := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(topic))
	b = protowire.AppendVarint(protowire.AppendTag(b, 4, protowire.VarintType), index)
	b = protowire.AppendString(protowire.AppendTag(b, 5, protowire.BytesType), datacenter)
	if key == "" {
		return protowire.AppendVarint(protowire.AppendTag(b, 9, protowire.VarintType), 1)
	}
	named := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	return protowire.AppendBytes(protowire.AppendTag(b, 10, protowire.BytesType), named)
}

// grpcClient makes gRPC calls, which end with the test.
type grpcClient struct {
	http  *http.Transport
	dials atomic.Int64
}

// newGRPCClient returns a client that connects with dial.
func newGRPCClient(t testing.TB, dial func() (net.Conn, error)) *grpcClient {
	// With more than one connection, the second call may dial before the first connection is in the pool.
	c := &grpcClient{http: &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1}}
	c.http.Protocols.SetUnencryptedHTTP2(true)
	c.http.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10, MaxReceiveBufferPerConnection: 8 << 20}
	c.http.DialContext = func(context.Context, string, string) (net.Conn, error) {
		c.dials.Add(1)
		return dial()
	}
	t.Cleanup(c.http.CloseIdleConnections)
	return c
}

// grpcClient returns a client of the server, with TLS unless conf is nil.
func (s *testServer) grpcClient(t testing.TB, conf *tls.Config) *grpcClient {
	return newGRPCClient(t, func() (net.Conn, error) {
		nc, err := net.Dial("tcp", s.addr())
		if err != nil {
			return nil, err
		}
		if conf != nil {
			if _, err := nc.Write([]byte{byte(frame.TLS)}); err != nil {
				return nil, err
			}
			nc = struct{ net.Conn }{tls.Client(nc, conf)}
		}
		_, err = nc.Write([]byte{byte(frame.GRPC)})
		return nc, err
	})
}

// withPrefix returns a message with the prefix that gRPC puts before it.
func withPrefix(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// call starts a call, and returns when the headers of the response have arrived.
func (c *grpcClient) call(t testing.TB, path string, body []byte) (*http.Response, error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://server"+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/grpc")
	r.Header.Set("Te", "trailers")
	return c.http.RoundTrip(r)
}

// subscription is a call whose events are read on a goroutine.
type subscription struct {
	*http.Response
	events chan event
	ended  chan struct{} // closed at the end of the call
}

// subscribe starts a subscription.
func (c *grpcClient) subscribe(t testing.TB, request []byte) *subscription {
	t.Helper()
	resp, err := c.call(t, subscribeMethod, withPrefix(request))
	if err != nil {
		t.Fatal(err)
	}
	sub := &subscription{Response: resp, events: make(chan event, 100), ended: make(chan struct{})}
	go func() {
		defer close(sub.ended)
		defer resp.Body.Close()
		for {
			var head [5]byte
			if _, err := io.ReadFull(resp.Body, head[:]); err != nil {
				return
			}
			b := make([]byte, binary.BigEndian.Uint32(head[1:]))
			if _, err := io.ReadFull(resp.Body, b); err != nil {
				return
			}
			sub.events <- readEvent(b)
		}
	}()
	return sub
}

// wantEvents waits for events and compares them with what event.String returns.
func (s *subscription) wantEvents(t *testing.T, want ...string) {
	t.Helper()
	for _, w := range want {
		select {
		case e := <-s.events:
			if e.String() != w {
				t.Errorf("event %q, want %q", e, w)
			}
		case <-s.ended:
			t.Fatalf("the call has ended (%s), want %q", s.status(), w)
		case <-time.After(patience):
			t.Fatalf("no event, want %q", w)
		}
	}
}

// status waits for the end of the call and returns its status.
func (s *subscription) status() string {
	<-s.ended
	return grpcStatus(s.Response)
}

// grpcStatus returns the status of a call that has ended, from the trailers or the headers.
func grpcStatus(resp *http.Response) string {
	for _, in := range []http.Header{resp.Trailer, resp.Header} {
		if code := in.Get("Grpc-Status"); code != "" {
			return code + " " + in.Get("Grpc-Message")
		}
	}
	return "none"
}

func mustURL(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return u
}
