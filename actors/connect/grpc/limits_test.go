package grpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	adsMethod    = discovery.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName
	healthMethod = healthpb.Health_Check_FullMethodName
	followMethod = "/" + proxy.ServiceName + "/" + proxy.WatchMethod
	tokenMethod  = "/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures"
)

// readingMethods returns all methods that read a request before they are authorized.
func readingMethods() []string {
	all := append(Methods(), healthMethod, healthpb.Health_Watch_FullMethodName, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo")
	return slices.DeleteFunc(all, func(m string) bool {
		return strings.HasSuffix(m, "/StreamAggregatedResources") || strings.Contains(m, envoyMetrics) || strings.Contains(m, envoyLogs)
	})
}

// TestEveryMethodChecksBeforeReading sends each method only the prefix of a message. The status must come without the rest.
func TestEveryMethodChecksBeforeReading(t *testing.T) {
	withoutToken := []string{"ACLService", "DNSService", "PeerStreamService", "/grpc."}
	budget := memory.New(8<<20, 1<<30)
	e := newEnvoys(t, func(c *Config) { c.Memory = budget })
	other := budget.Open(netip.MustParseAddr("10.0.0.9"))
	other.Keep(8 << 20)
	defer other.Close()
	type expectation struct {
		name   string
		stream uint32
		code   codes.Code
	}
	var all []expectation
	c := e.dialRaw(1 << 16)
	for _, method := range readingMethods() {
		tooLarge := codes.ResourceExhausted
		if method == adsMethod {
			tooLarge = codes.InvalidArgument
		}
		all = append(all,
			expectation{method + ", too large", c.call(method, "a", announcing(1<<30)), tooLarge},
			expectation{method + ", without memory", c.call(method, "a", announcing(1<<20)), codes.ResourceExhausted},
			expectation{method + ", compressed", c.call(method, "a", []byte{1, 0, 0, 0, 9}), codes.Unimplemented},
			expectation{method + ", gzip", c.call(method, "a", []byte{1, 0, 0, 0, 9}, "grpc-encoding", "gzip"), codes.Unimplemented})
		if !slices.ContainsFunc(withoutToken, func(service string) bool { return strings.Contains(method, service) }) {
			all = append(all, expectation{method + ", unknown token", c.call(method, "unknown", nil), codes.Unauthenticated})
		}
	}
	for _, want := range all {
		if got := c.result(want.stream); got.code != want.code {
			t.Errorf("%s: %+v, want %v", want.name, got, want.code)
		}
	}
	if got := c.result(c.call(healthMethod, "", announcing(0))); got.code != codes.OK {
		t.Errorf("a small request while the budget is used up: %+v", got)
	}
}

// field returns a length-delimited protobuf field.
func field(number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
}

// extensions returns an xDS request whose node has n empty extensions.
func extensions(n int) []byte { return field(1, bytes.Repeat(field(9, nil), n)) }

// upstreams returns the request of a built-in proxy with n empty upstreams.
func upstreams(n int) []byte {
	list := binary.BigEndian.AppendUint32([]byte("\x81\xa7Service\x81\xa5Proxy\x81\xa9Upstreams\xdd"), uint32(n))
	return field(1, append(list, bytes.Repeat([]byte{0x80}, n)...))
}

// send sends one encoded request, and returns the status of the call.
func (e *envoys) send(conn *grpc.ClientConn, method, token string, request []byte) error {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(e.t.Context(), tokenKey, token), time.Minute)
	defer cancel()
	return conn.Invoke(ctx, method, wire.Opaque(request), &emptypb.Empty{})
}

// TestLimits tries the limits in docs/reference/limits.md.
func TestLimits(t *testing.T) {
	e := newEnvoys(t)
	conn := e.dial(plain, insecure.NewCredentials())
	try := func(method, token string, request []byte, accepted string) error {
		if err := e.send(conn, method, token, request); err != nil && !strings.Contains(err.Error(), accepted) {
			return err
		}
		return nil
	}
	padding := func(size int) []byte { // an unknown field
		return field(15, make([]byte, size-1-protowire.SizeVarint(uint64(size))))
	}
	actortest.TryLimits(t, "ports 8502 and 8503", map[string]func(n int) error{
		"message":                      func(n int) error { return try(healthMethod, "", padding(n), "no error") },
		"request of a watch":           func(n int) error { return try(tokenMethod, "a", padding(n), "no error") },
		"nested messages in a request": func(n int) error { return try(adsMethod, "anonymous", extensions(n-1), "type URL is required") },
		"request of the built-in proxy": func(n int) error {
			return try(followMethod, "weak", padding(n), "does not name a proxy")
		},
		"arrays and maps in that request": func(n int) error { return try(followMethod, "weak", upstreams(n-4), "Permission denied") },
	})
}

// TestDefinitionNeedsPermission checks that a service definition is not decoded for a caller who may not write the service.
func TestDefinitionNeedsPermission(t *testing.T) {
	e := newEnvoys(t)
	conn, request := e.dial(plain, insecure.NewCredentials()), upstreams(maxBuiltInContainers-4)
	_ = e.send(conn, followMethod, "weak", upstreams(1)) // sets up the connection and the decoder
	var err error
	used := actortest.Allocated(func() { err = e.send(conn, followMethod, "weak", request) })
	if status.Code(err) != codes.PermissionDenied || used > 1<<20 {
		t.Errorf("%v, after allocating %d bytes", err, used)
	}
}

// TestDecodeCost compares the estimate with what the decoder allocates, for each kind of part at growing counts.
func TestDecodeCost(t *testing.T) {
	nest := func(n int) (value []byte) { // lists in lists, in the node's metadata
		for range min(n, 500) {
			value = field(6, field(1, value))
		}
		return field(1, field(3, field(1, field(2, value))))
	}
	entries := func(n int) (all []byte) {
		for i := range n {
			all = append(all, field(5, field(1, []byte{byte(i % 128), byte(i / 128 % 128), byte(i / 128 / 128)}))...)
		}
		return all
	}
	for name, build := range map[string]func(n int) []byte{
		"messages": extensions, "depth": nest, "map entries": entries,
		"strings": func(n int) []byte { return bytes.Repeat(field(3, nil), n) },
		"values": func(n int) []byte {
			return field(1, field(3, field(1, field(2, field(6, bytes.Repeat(field(1, nil), n))))))
		},
	} {
		rejected := false
		for _, n := range []int{10, 1000, 16000, 200_000} {
			data, request := build(n), new(discovery.DeltaDiscoveryRequest)
			cost, err := decodeCost(data, request.ProtoReflect().Descriptor())
			if rejected = err != nil; rejected {
				continue
			}
			const slack = 1 << 20 // the decoder's tables, and other goroutines
			used := actortest.Allocated(func() { err = proto.Unmarshal(data, request) })
			if err != nil || int64(used) > 2*cost+slack { // half of it is garbage from growing lists and maps
				t.Errorf("%d %s: estimated %d bytes, allocated %d, %v", n, name, cost, used, err)
			}
		}
		if !rejected {
			t.Errorf("200,000 %s are accepted", name)
		}
	}
}

// TestPendingCalls fills the quota of an address with calls that never finish. A proxy from the same address still connects.
func TestPendingCalls(t *testing.T) {
	const most = minPending/2 + 1 // with the spare call of the connection
	for name, start := range map[string]func(c *rawClient){
		"unfinished_request": func(c *rawClient) { c.call(healthMethod, "", announcing(100)) },
		"unread_response": func(c *rawClient) {
			for stream := c.call(healthMethod, "", announcing(0)); ; {
				if h, ok := c.read().(*http2.MetaHeadersFrame); ok && h.StreamID == stream {
					return
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			core, logs := observer.New(zap.WarnLevel)
			e := newEnvoys(t, func(c *Config) { c.Memory, c.Logger = memory.New(1<<20, 1<<30), zap.New(core) })
			c := e.dialRaw(0)
			for range most {
				start(c)
			}
			if got := c.result(c.call(healthMethod, "", nil)); got.code != codes.ResourceExhausted || len(c.ended) != 1 {
				t.Errorf("call %d: %+v; %d calls have ended", most+1, got, len(c.ended))
			}
			if logs.FilterField(zap.String("limit", "grpc_pending_calls")).Len() != 1 {
				t.Errorf("the log has %v", logs.All())
			}
			for range 3 { // each is pending only until it is authorized
				stream := e.connect("a", first(40))
				actortest.Next[*proxy.WatchProxy](t, e.mesh).Deliver(proxy.Update{Snapshot: snapshot()})
				if _, err := stream.Recv(); err != nil {
					t.Fatalf("a proxy gets %v", err)
				}
			}
			c.conn.Close()
			c = e.dialRaw(1 << 16)
			c.call(healthMethod, "", nil) // takes the spare call
			for passed := 0; passed < 2*most; {
				if c.result(c.call(healthMethod, "", announcing(0))).code == codes.OK { // fails until the agent has noticed the close
					passed++
				}
			}
		})
	}
}

// TestConnectionLimit opens more connections than the limit, with a token and without.
func TestConnectionLimit(t *testing.T) {
	const most = 2
	core, logs := observer.New(zap.WarnLevel)
	e := newEnvoys(t, func(c *Config) { c.MaxConnsPerClient, c.Logger = most, zap.New(core) })
	open := func(method, token string) (*rawClient, result) {
		c := e.dialRaw(1 << 16)
		return c, c.result(c.call(method, token, announcing(0)))
	}
	for i := range 2 * connBurst * most {
		if _, got := open(tokenMethod, "a"); got.code != codes.OK {
			t.Fatalf("connection %d with a token: %+v", i, got)
		}
	}
	for i := range most {
		if _, got := open(healthMethod, ""); got.code != codes.OK {
			t.Fatalf("connection %d without a token: %+v", i, got)
		}
	}
	excess, got := open(healthMethod, "")
	if got.code != codes.ResourceExhausted || !strings.Contains(got.text, "limits.grpc_max_conns_per_client") {
		t.Errorf("a connection beyond the limit: %+v", got)
	}
	if _, got := open(tokenMethod, "a"); got.code != codes.OK {
		t.Errorf("a connection with a token while the address is at its limit: %+v", got)
	}
	if _, err := io.Copy(io.Discard, excess.conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection beyond the limit stays open")
	}
	if logs.FilterField(zap.String("limit", "limits.grpc_max_conns_per_client")).Len() == 0 {
		t.Errorf("the log has %v", logs.All())
	}
}

// TestSlotNeedsPermission checks which xDS streams count towards the server's share of the proxies.
func TestSlotNeedsPermission(t *testing.T) {
	e := newEnvoys(t)
	service := snapshot().Service
	if err := e.store.Update(100, time.Time{}, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Datacenter: "dc1", Node: "pod", Address: "10.0.0.2", Service: service})
	}); err != nil {
		t.Fatal(err)
	}
	connect := func(token, node string) *proxy.WatchProxy {
		r := first(40)
		r.Node.Metadata = &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue(node)}}
		e.connect(token, r)
		return actortest.Next[*proxy.WatchProxy](t, e.mesh)
	}
	if f := connect("a", "POD"); f.Provisional || f.Node != "pod" {
		t.Errorf("an authorized stream follows %+v", f)
	}
	if f := connect("weak", "pod"); !f.Provisional {
		t.Errorf("a stream without the permission follows %+v", f)
	}
	early := connect("a", "later")
	if !early.Provisional {
		t.Errorf("a stream for an unregistered proxy follows %+v", early)
	}
	early.Deliver(proxy.Update{Snapshot: snapshot()})
	if f := actortest.Next[*proxy.WatchProxy](t, e.mesh); f.Provisional || early.Until.Err() == nil {
		t.Errorf("after the registration, the stream follows %+v", f)
	}
}

// TestUnverifiedTokenGetsNothing loses the servers between a proxy's first request and its first configuration.
func TestUnverifiedTokenGetsNothing(t *testing.T) {
	e := newEnvoys(t)
	stream := e.connect("a", first(40))
	follow := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	e.down.Store(true)
	follow.Deliver(proxy.Update{Snapshot: snapshot()})
	if r, err := stream.Recv(); err == nil {
		t.Errorf("the proxy gets %s", r.GetTypeUrl())
	}
}

// TestErrorsAreShort sends a request whose error quotes it.
func TestErrorsAreShort(t *testing.T) {
	e := newEnvoys(t)
	client := pbacl.NewACLServiceClient(e.dial(plain, insecure.NewCredentials()))
	_, err := client.Login(t.Context(), &pbacl.LoginRequest{Namespace: strings.Repeat("x", 1<<20)})
	if got := status.Convert(err); got.Code() != codes.InvalidArgument || len(got.Message()) > maxErrorText+len("…") {
		t.Errorf("%v with %d bytes", got.Code(), len(got.Message()))
	}
}
