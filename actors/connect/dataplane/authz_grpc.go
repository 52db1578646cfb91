package dataplane

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// authzClients holds the gRPC connections to authorization services, by authzClientKey.
type authzClients struct{ byKey sync.Map }

type authzClientKey struct{ service, address, authority string }

type authzClient struct {
	*grpc.ClientConn
	calls sync.RWMutex // read-locked by each call, and locked forever once the client has expired
}

// acquire returns a read-locked client. A new one expires after maxAge, unless that is 0.
func (c *authzClients) acquire(key authzClientKey, maxAge time.Duration, dial dialer) (*authzClient, error) {
	for {
		have, ok := c.byKey.Load(key)
		if ok {
			locked := have.(*authzClient).calls.TryRLock()
			if locked {
				return have.(*authzClient), nil
			}
			continue // it has just been removed
		}
		conn, err := grpc.NewClient("passthrough:///"+key.address, grpc.WithAuthority(key.authority), grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()), // the dialer adds mesh TLS
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, address, "h2") }))
		if err != nil {
			return nil, err
		}
		created := &authzClient{ClientConn: conn}
		_, lost := c.byKey.LoadOrStore(key, created)
		if lost {
			_ = conn.Close()
		} else if maxAge > 0 {
			time.AfterFunc(maxAge, func() { c.expire(key, created) })
		}
	}
}

// expire removes a client, and closes it after its calls have returned.
func (c *authzClients) expire(key authzClientKey, client *authzClient) {
	c.byKey.CompareAndDelete(key, client)
	client.calls.Lock()
	_ = client.Close()
}

func (c *authzClients) close() {
	for _, conn := range c.byKey.Range {
		_ = conn.(*authzClient).Close()
	}
}

// callAuthz sends a check to a gRPC authorization service.
func (p *sidecar) callAuthz(ctx context.Context, authz *proxy.Authz, to *authzEndpoint, attributes *authv3.AttributeContext) (*authv3.CheckResponse, error) {
	resp := new(authv3.CheckResponse)
	return resp, p.callGRPC(ctx, authz.GrpcService, to, authv3.Authorization_Check_FullMethodName, &authv3.CheckRequest{Attributes: attributes}, resp)
}

// callGRPC calls a method of an extension's gRPC service.
func (p *sidecar) callGRPC(ctx context.Context, service *extension.AuthzGRPC, to *authzEndpoint, method string, request, response proto.Message) error {
	key := authzClientKey{to.key(), to.address, cmp.Or(service.Authority, to.address)}
	conn, err := p.authz.acquire(key, to.maxAge(), p.authzDialer(to.target))
	if err != nil {
		return err
	}
	defer conn.calls.RUnlock()
	for _, h := range service.InitialMetadata {
		ctx = metadata.AppendToOutgoingContext(ctx, h.Key, h.Value)
	}
	err = conn.Invoke(ctx, method, request, response)
	// Dropping the connection makes the next call reconnect immediately instead of after gRPC's backoff.
	if status.Code(err) == codes.Unavailable && conn.GetState() != connectivity.Ready && p.authz.byKey.CompareAndDelete(key, conn) {
		_ = conn.Close()
	}
	to.report(err != nil && !errors.Is(ctx.Err(), context.Canceled))
	return err
}

// checkConnection asks a gRPC authorization service about a TCP connection.
func (p *sidecar) checkConnection(c net.Conn, authz *proxy.Authz) (allowed bool, err error) {
	ctx, cancel := context.WithTimeout(p.ctx, extension.Duration(authz.Target().Timeout, authzTimeout))
	defer cancel()
	now := p.active.Load()
	to, err := endpointOf(now, authz.Upstream, authz.Target())
	if err != nil {
		return false, err
	}
	resp, err := p.callAuthz(ctx, authz, to, peersOf(c, now, authz))
	return err == nil && resp.GetStatus().GetCode() == int32(codes.OK), err
}

// checkOverGRPC asks a gRPC authorization service about a request.
func (p *sidecar) checkOverGRPC(ctx context.Context, x *exchange, authz *proxy.Authz, to *authzEndpoint, body *authzBody) (*denial, error) {
	attributes := peersOf(x.from.conn, x.plan, authz)
	attributes.Request = &authv3.AttributeContext_Request{Time: timestamppb.New(x.begun), Http: httpAttributes(x, authz, body)}
	attributes.MetadataContext = callerMetadata(x)
	resp, err := p.callAuthz(ctx, authz, to, attributes)
	if err != nil {
		return nil, err
	}
	if resp.GetStatus().GetCode() != int32(codes.OK) {
		given := resp.GetDeniedResponse()
		denied := &denial{status: int(given.GetStatus().GetCode()), header: http.Header{}, body: given.GetBody()}
		applyHeaders(denied.header, given.GetHeaders(), true)
		return denied, nil
	}
	changes := resp.GetOkResponse()
	if !applyHeaders(x.r.Header, changes.GetHeaders(), false) || !applyHeaders(x.w.Header(), changes.GetResponseHeadersToAdd(), true) {
		return &denial{status: http.StatusInternalServerError}, nil // forwarding it unchanged could keep a header that the client has forged
	}
	for _, name := range changes.GetHeadersToRemove() {
		x.r.Header.Del(name)
	}
	if len(changes.GetQueryParametersToSet())+len(changes.GetQueryParametersToRemove()) > 0 {
		query := x.r.URL.Query()
		for _, parameter := range changes.GetQueryParametersToSet() {
			query.Set(parameter.GetKey(), parameter.GetValue())
		}
		for _, name := range changes.GetQueryParametersToRemove() {
			query.Del(name)
		}
		x.r.URL.RawQuery = query.Encode()
	}
	return nil, nil
}

// applyHeaders applies header changes. adding says whether a header without an explicit mode is added or overwritten. It returns false if
// a change cannot be applied, for example to a pseudo-header.
func applyHeaders(h http.Header, changes []*corev3.HeaderValueOption, adding bool) (ok bool) {
	ok = true
	for _, change := range changes {
		name, value := http.CanonicalHeaderKey(change.GetHeader().GetKey()), cmp.Or(change.GetHeader().GetValue(), string(change.GetHeader().GetRawValue()))
		add, action := adding, change.GetAppendAction()
		if explicit := change.GetAppend(); explicit != nil { //nolint:staticcheck // deprecated, but authorization services still send it
			add = explicit.GetValue()
		}
		switch exists := h[name] != nil; {
		case !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || name == "Host" || name == "Content-Length" || name == "Transfer-Encoding":
			ok = false
		case action == corev3.HeaderValueOption_ADD_IF_ABSENT && exists, action == corev3.HeaderValueOption_OVERWRITE_IF_EXISTS && !exists:
		case action == corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD && add:
			h.Add(name, value)
		default:
			h.Set(name, value)
		}
	}
	return ok
}

// peersOf describes both ends of a connection.
func peersOf(c net.Conn, plan *activePlan, authz *proxy.Authz) *authv3.AttributeContext {
	source, destination := &authv3.AttributeContext_Peer{Address: envoyAddress(c.RemoteAddr())}, &authv3.AttributeContext_Peer{Address: envoyAddress(c.LocalAddr())}
	if _, secure := layer[*tls.Conn](c); !secure && plan.Redirects != nil {
		if original := originalDestination(c); original.IsValid() {
			destination.Address = envoyAddress(net.TCPAddrFromAddrPort(original))
		}
	}
	if certs := certsOf(c); certs != nil {
		source.Principal, destination.Principal = certs[0].URIs[0].String(), plan.id
		if authz.IncludePeerCertificate {
			source.Certificate = quotedPEM(certs[0])
		}
	}
	return &authv3.AttributeContext{Source: source, Destination: destination}
}

func envoyAddress(a net.Addr) *corev3.Address {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return nil
	}
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: tcp.IP.String(), PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(tcp.AddrPort().Port())},
	}}}
}

// httpAttributes describes a request. Protobuf strings must be UTF-8, so other bytes are replaced. A client could otherwise make the
// call fail, and pass an optional check.
func httpAttributes(x *exchange, authz *proxy.Authz, body *authzBody) *authv3.AttributeContext_HttpRequest {
	r, text := x.r, func(s string) string { return strings.ToValidUTF8(s, "!") }
	a := &authv3.AttributeContext_HttpRequest{
		Id: text(r.Header.Get("X-Request-Id")), Method: r.Method, Path: text(match.RawTarget(r.URL)), Host: text(r.Host), Scheme: text(r.Header.Get("X-Forwarded-Proto")),
		Size: r.ContentLength, Protocol: strings.TrimSuffix(r.Proto, ".0"), Headers: map[string]string{},
	}
	for name, values := range r.Header {
		if name != partialHeader {
			a.Headers[text(strings.ToLower(name))] = text(joined(name, values))
		}
	}
	a.Headers[":authority"], a.Headers[":method"], a.Headers[":path"], a.Headers[":scheme"] = a.GetHost(), a.GetMethod(), a.GetPath(), a.GetScheme()
	if body != nil {
		a.Headers[strings.ToLower(partialHeader)] = strconv.FormatBool(body.partial)
		if authz.WithRequestBody.PackAsBytes {
			a.RawBody = body.data
		} else {
			a.Body = text(string(body.data))
		}
	}
	return a
}

// callerMetadata returns the parts of the caller's SPIFFE ID, in the namespace and with the keys that Envoy uses.
func callerMetadata(x *exchange) *corev3.Metadata {
	if x.from.id == nil {
		return nil
	}
	fields := map[string]*structpb.Value{}
	for key, part := range identity.Groups(x.from.id) {
		fields[key] = structpb.NewStringValue(part)
	}
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"consul": {Fields: fields}}}
}
