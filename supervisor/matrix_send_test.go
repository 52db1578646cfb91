package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	grpcactor "github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// send sends the request of a row. Of a stream, it returns the first message.
func (c *matrixCluster) send(t *testing.T, row matrixRow, place matrixPlace, caller matrixCaller) matrixResponse {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	template := row
	row.rest, row.body = c.expand(row.rest, caller.upperCase), c.expand(row.body, caller.upperCase)
	switch protocol, name := row.protocol(); protocol {
	case "HTTP":
		if place.agent == c.remote && strings.HasPrefix(name, "PUT /v1/catalog/") && row.body != "" { // the body has the datacenter
			row.body = `{"Datacenter":"dc1",` + row.body[1:]
		}
		return c.sendHTTP(ctx, place.agent, withQuery(name+row.rest, place.query), row.body, caller.token)
	case "UI":
		method, _, _ := strings.Cut(name, " ")
		if method == "POST" {
			row.body = c.form(t, template, row.body)
		}
		return c.sendHTTP(ctx, place.agent, method+" "+uiPath(row.rest), row.body, caller.token)
	case "RPC":
		return c.sendRPC(ctx, place.agent, name, rpcArgs(t, name, caller.token, row.body))
	case "SNAPSHOT":
		return c.sendSnapshot(ctx, place.agent, name, caller.token)
	default:
		return responseOf(c.openStream(ctx, t, row, place.agent, caller.token)())
	}
}

func withQuery(request, query string) string {
	switch {
	case query == "":
		return request
	case strings.Contains(request, "?"):
		return request + "&" + query
	default:
		return request + "?" + query
	}
}

func uiPath(rest string) string { return strings.Replace("/ui/dc1/"+rest, "dc1/../", "", 1) }

var formInput = regexp.MustCompile(`<input [^>]*?name="([^"]+)"[^>]*? value="([^"]*)"`)

// form returns the fields of a row, and the input fields of its page, such as the index for a check-and-set.
func (c *matrixCluster) form(t *testing.T, row matrixRow, fields string) string {
	form := url.Values{}
	for _, input := range formInput.FindAllStringSubmatch(c.manage(t, c.server, "GET "+uiPath(row.rest), "").text, -1) {
		// A page shows again what was typed, so the caller must not send the victim's data.
		if !strings.Contains(input[0], `type="checkbox"`) && revealed(row, matrixCaller{}, matrixResponse{text: input[2]}) == "" {
			form.Set(input[1], html.UnescapeString(input[2]))
		}
	}
	for field := range strings.SplitSeq(fields, "&") {
		name, value, _ := strings.Cut(field, "=")
		form.Set(name, value)
	}
	return form.Encode()
}

var rpcMethods = serverrpc.Methods()

// rpcArgs returns the arguments of a method for dc1. Each JSON text sets some of their fields.
func rpcArgs(t *testing.T, method, token string, texts ...string) wire.Request {
	args := rpcMethods[method]()
	for _, text := range texts {
		var err error
		if entry, ok := args.(*wire.ConfigEntryRequest); ok {
			entry.Entry, err = api.DecodeConfigEntryFromJSON([]byte(text))
		} else if text != "" {
			err = json.Unmarshal([]byte(text), args)
		}
		if err != nil {
			t.Fatalf("%s %s: %v", method, text, err)
		}
	}
	for _, name := range []string{"Datacenter", "TargetDatacenter"} {
		if field := reflect.ValueOf(args).Elem().FieldByName(name); field.IsValid() {
			field.SetString("dc1")
		}
	}
	args.SetTokenSecret(token)
	return args
}

func (c *matrixCluster) sendRPC(ctx context.Context, s *site, method string, args wire.Request) matrixResponse {
	var reply any
	err := c.pool.Call(ctx, s.at("serverrpc"), method, args, &reply)
	return responseOf(fmt.Sprintf("%s", reply), err)
}

func (c *matrixCluster) sendSnapshot(ctx context.Context, s *site, op, token string) matrixResponse {
	args, reply := &wire.SnapshotRequest{Datacenter: "dc1", Token: token}, new(wire.SnapshotResponse)
	var archive io.Reader
	if op == "restore" {
		args.Op, archive = wire.SnapshotRestore, strings.NewReader("")
	}
	saved, err := c.pool.Snapshot(ctx, s.at("serverrpc"), args, archive, reply)
	if saved != nil {
		_, _ = io.Copy(io.Discard, saved)
		saved.Close()
	}
	return responseOf(reply.Error, err)
}

// receiver returns the next message of a stream.
type receiver func() (string, error)

func failedStream(err error) receiver { return func() (string, error) { return "", err } }

// openStream sends the request of a row that may have several responses. The stream is closed when ctx ends.
func (c *matrixCluster) openStream(ctx context.Context, t *testing.T, row matrixRow, s *site, token string) receiver {
	switch protocol, name := row.protocol(); protocol {
	case "COMMAND":
		c.must(t, s, "PUT /v1/agent/token/default", fmt.Sprintf(`{"Token":%q}`, token))
		next := sendCommand(ctx, t, s, name, row.body)
		return func() (string, error) {
			if name != "monitor" && name != "actor-trace" || token == matrixManager { // a monitor needs the token for as long as it runs
				defer c.must(t, s, "PUT /v1/agent/token/default", `{}`)
			}
			return next()
		}
	case "CALL", "GRPC":
		if name == "StreamMetrics" || name == "StreamAccessLogs" {
			ctx = metadata.AppendToOutgoingContext(ctx, envoyreport.IDHeader, row.rest, envoyreport.NodeHeader, row.body)
		}
		stream, err := openGRPC(ctx, s, protocol, name, token)
		if err != nil {
			return failedStream(err)
		}
		_ = stream.SendMsg(c.grpcRequest(t, row, token)) // the error comes with the first response
		if !strings.HasSuffix(name, "Resources") {
			_ = stream.CloseSend()
		}
		return func() (string, error) {
			data, err := wire.OpaqueStream{Stream: stream}.Receive()
			return string(data), err
		}
	default:
		return c.openHTTPStream(ctx, s, name, token)
	}
}

func (c *matrixCluster) openHTTPStream(ctx context.Context, s *site, request, token string) receiver {
	resp, err := c.openHTTP(ctx, s, request, "", token) //nolint:bodyclose // when ctx ends
	if err != nil {
		return failedStream(err)
	}
	context.AfterFunc(ctx, func() { resp.Body.Close() })
	return func() (string, error) {
		if resp.StatusCode != http.StatusOK {
			return "", errors.New(resp.Status)
		}
		part := make([]byte, 64<<10)
		n, err := resp.Body.Read(part)
		return string(part[:n]), err
	}
}

// sendCommand sends a command to port 8400. The receiver returns each header, and for members and monitor also the body.
func sendCommand(ctx context.Context, t *testing.T, s *site, command, body string) receiver {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.at("rpc"))
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	values := []any{&agentrpc.RequestHeader{Command: agentrpc.Handshake}, &agentrpc.HandshakeRequest{Version: 1}, &agentrpc.RequestHeader{Command: agentrpc.Command(command), Seq: 1}}
	if body != "" {
		var fields map[string]any
		if err := json.Unmarshal([]byte(body), &fields); err != nil {
			t.Fatal(err)
		}
		values = append(values, fields)
	}
	enc, dec := agentrpc.NewEncoder(conn), agentrpc.NewDecoder(conn, 1<<20)
	if err := errors.Join(enc.Encode(values...), enc.Flush(), dec.Decode(new(agentrpc.ResponseHeader))); err != nil {
		t.Fatal(err)
	}
	return func() (string, error) {
		value, err := dec.Next()
		text := string(value)
		if err == nil && strings.HasPrefix(command, "members") && !responseOf(text, nil).denied {
			value, err = dec.Next()
			text += string(value)
		}
		return text, err
	}
}

// openGRPC begins a call on port 8502, or for the protocol CALL on port 8300. name is the last part of the method's name.
func openGRPC(ctx context.Context, s *site, protocol, name, token string) (grpc.ClientStream, error) {
	address, methods := grpcAddress(s), grpcactor.Methods()
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()}
	if protocol == "CALL" {
		address, methods = s.at("serverrpc"), serverrpc.Calls()
		options = append(options, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err == nil {
				_, err = conn.Write([]byte{byte(frame.GRPC)})
			}
			return conn, err
		}))
	}
	conn, err := grpc.NewClient("passthrough:///"+address, options...)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	method := methods[slices.IndexFunc(methods, func(m string) bool { return methodName(m) == name })]
	ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", token)
	return conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
}

// grpcRequest returns the first message of a call. The rows for proxies have the proxy's ID and its node.
func (c *matrixCluster) grpcRequest(t *testing.T, row matrixRow, token string) proto.Message {
	switch _, name := row.protocol(); name {
	case "DeltaAggregatedResources":
		node := &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue(row.body)}}
		return &discovery.DeltaDiscoveryRequest{Node: &core.Node{Id: row.rest, Metadata: node}, TypeUrl: envoy.Cluster.TypeURL()}
	case proxy.WatchMethod:
		wanted := &proxy.WatchRequest{ID: row.rest, Node: row.body}
		if row.rest == "" {
			wanted = &proxy.WatchRequest{Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "web", Service: "web", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: row.body}}}
		}
		data, err := proxy.Encode(wanted)
		if err != nil {
			t.Fatal(err)
		}
		return wrapperspb.Bytes(data)
	case report.Method:
		data, err := report.Encode(report.Source{Service: row.body}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return wrapperspb.Bytes(data)
	case "Query":
		question, _ := new(dns.Msg).SetQuestion("victim.service.consul.", dns.TypeSRV).Pack() // the name is valid
		return &pbdns.QueryRequest{Msg: question, Protocol: pbdns.Protocol_PROTOCOL_TCP}
	case "Login":
		return &pbacl.LoginRequest{AuthMethod: "evil", BearerToken: "evil"}
	case "Logout":
		return &pbacl.LogoutRequest{Token: token}
	case "Sign":
		return &pbconnectca.SignRequest{Csr: strings.ReplaceAll(c.values["victim-csr"], `\n`, "\n")}
	case "GetEnvoyBootstrapParams":
		return &pbdataplane.GetEnvoyBootstrapParamsRequest{NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: row.body}, ServiceId: row.rest}
	default:
		return wire.Opaque(c.internalRequest(name, row.rest, token))
	}
}

// internalRequest encodes the messages that have no generated types.
func (c *matrixCluster) internalRequest(method, name, token string) []byte {
	switch method {
	case "GenerateToken":
		return wire.GenerateTokenFormat.Marshal(&wire.PeeringRequest{PeerName: "evil", ServerExternalAddresses: []string{c.values["grpc"]}})
	case "Establish":
		return wire.EstablishFormat.Marshal(&wire.PeeringRequest{PeerName: "evil-dialer", PeeringToken: "e30="})
	case "ExchangeSecret":
		return wire.PeerSecretFormat.Marshal(&wire.PeeringSecretRequest{PeerID: c.values["victim-peer"], EstablishmentSecret: token})
	case "StreamResources":
		return wire.PeerMessageFormat.Marshal(&wire.PeerMessage{Open: &wire.PeerOpen{PeerID: c.values["victim-peer"], StreamSecretID: token}})
	case "Subscribe":
		format := wire.ProtoMessage{1: {Name: "Topic"}, 2: {Name: "Key"}, 3: {Name: "Token"}, 5: {Name: "Datacenter"}}
		return format.Marshal(&struct {
			Topic                  uint64
			Key, Token, Datacenter string
		}{1, name, token, "dc1"})
	default: // the first field is a name
		return wire.PeerNameFormat.Marshal(&wire.PeeringRequest{PeerName: name})
	}
}

// methodName returns the name of a gRPC method without its service.
func methodName(method string) string { return method[strings.LastIndexByte(method, '/')+1:] }
