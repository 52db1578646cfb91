package grpc

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestTags(t *testing.T) {
	if got, want := Tags(8502, 8503), map[string]string{"grpc_port": "8502", "grpc_tls_port": "8503"}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	p := Port{Listeners: []messages.Listener{{Network: "unix", Address: "/run/x"}, {Network: "tcp", Address: "[::1]:1"}}}
	if p.Number() != 1 || p.Reported() != 1 || (Port{}).Reported() != -1 || len(Tags(0, 0)) != 0 {
		t.Errorf("port %d", p.Number())
	}
}

func TestStatus(t *testing.T) {
	for _, tt := range []struct {
		err   error
		code  codes.Code
		text  string
		login codes.Code
	}{
		{wire.ErrPermissionDenied, codes.PermissionDenied, "Permission denied", codes.PermissionDenied},
		{fmt.Errorf("%w: x", wire.ErrPermissionDenied), codes.PermissionDenied, "Permission denied: x", codes.PermissionDenied},
		{wire.RemoteError("rpc error making call: Permission denied"), codes.PermissionDenied, "rpc error making call: Permission denied", codes.PermissionDenied}, // from another server
		{fmt.Errorf(`%w: auth method "x" not found`, wire.ErrACLNotFound), codes.Unauthenticated, `ACL not found: auth method "x" not found`, codes.InvalidArgument},
		{wire.ErrACLDisabled, codes.FailedPrecondition, "ACL support disabled", codes.FailedPrecondition},
		{messages.ErrNoLeader, codes.Unavailable, "No cluster leader", codes.Unavailable},
		{errors.New("error parsing token: x"), codes.Internal, "error parsing token: x", codes.Unauthenticated},
		{status.Error(codes.NotFound, "x"), codes.NotFound, "x", codes.Unauthenticated},
	} {
		if s := status.Convert(statusOf(tt.err)); s.Code() != tt.code || s.Message() != tt.text {
			t.Errorf("%v: %v", tt.err, s)
		}
		if got := status.Code(loginError(tt.err)); got != tt.login {
			t.Errorf("%v: a login ends with %v, want %v", tt.err, got, tt.login)
		}
	}
	if err := proxyError(wire.RemoteError("rpc error making call: node not found")); status.Code(err) != codes.NotFound || status.Convert(err).Message() != endpoint.ErrNodeNotFound.Error() {
		t.Error(err)
	}
	if noTenancy("default", "") != nil || status.Code(noTenancy("", "x")) != codes.InvalidArgument {
		t.Error("a partition of Consul Enterprise is not refused, or the default one is")
	}
}

// TestNewerClients reads a field that only newer clients send.
func TestNewerClients(t *testing.T) {
	req := new(pbdataplane.GetEnvoyBootstrapParamsRequest)
	if err := proto.Unmarshal([]byte("\x12\x01n\x38\x07\x32\x03web"), req); err != nil { // node_name, field 7 with a number, and proxy_id
		t.Fatal(err)
	}
	if got := stringField(req, proxyIDField); got != "web" || req.GetNodeName() != "n" {
		t.Errorf("%q, %v", got, req)
	}
	if got := stringField(new(pbdataplane.GetEnvoyBootstrapParamsRequest), proxyIDField); got != "" {
		t.Errorf("%q in an empty request", got)
	}
}

// TestNumberedFields checks that clients of any version can decode the fields that only some versions have.
func TestNumberedFields(t *testing.T) {
	reply := &pbdataplane.GetEnvoyBootstrapParamsResponse{Service: "web"}
	setNumberedFields(reply, pbdataplane.ServiceKind_SERVICE_KIND_MESH_GATEWAY, "id")
	raw, err := proto.Marshal(reply)
	if want := "\x12\x03web" + "\x08\x03" + "\x3a\x02id" + "\x52\x03web"; err != nil || string(raw) != want { // service, service_kind, node_id, identity
		t.Errorf("got %q, want %q: %v", raw, want, err)
	}
	if got := stringField(reply, 2); got != "web" {
		t.Errorf("a field that the type knows is %q", got)
	}
}

func TestAccessLogs(t *testing.T) {
	const begin = `{"name":"Consul Listener Filter Log","typedConfig":{"@type":"type.googleapis.com/envoy.extensions.access_loggers.`
	for _, tt := range []struct {
		config wire.AccessLogsConfig
		want   string
	}{
		{wire.AccessLogsConfig{TextFormat: "x"}, ""},
		{wire.AccessLogsConfig{Enabled: true, TextFormat: "%START_TIME%"}, begin + `stream.v3.StdoutAccessLog","logFormat":{"textFormatSource":{"inlineString":"%START_TIME%\n"}}}}`},
		{wire.AccessLogsConfig{Enabled: true, Type: "file", Path: "/x", JSONFormat: `{"a": "%B%"}`}, begin + `file.v3.FileAccessLog","logFormat":{"jsonFormat":{"a":"%B%"}},"path":"/x"}}`},
		{wire.AccessLogsConfig{Enabled: true, Type: "stderr"}, begin + `stream.v3.StderrAccessLog","logFormat":{"jsonFormat":{"authority":"%REQ(:AUTHORITY)%","bytes_received":`},
	} {
		got, err := accessLogs(&tt.config)
		if text := strings.Join(got, "\n"); err != nil || !strings.HasPrefix(text, tt.want) || tt.want == "" && text != "" {
			t.Errorf("%+v: %v, %v", tt.config, got, err)
		}
	}
	for _, wrong := range []wire.AccessLogsConfig{{Enabled: true, Type: "x"}, {Enabled: true, JSONFormat: "x"}} {
		if _, err := accessLogs(&wrong); err == nil {
			t.Errorf("%+v is accepted", wrong)
		}
	}
}

// TestLatestReply delivers a reply and then an error before the stream reads either. A transient error must not hide the reply.
func TestLatestReply(t *testing.T) {
	for _, err := range []error{messages.ErrNoLeader, wire.ErrPermissionDenied} {
		latest := make(watch.Latest[watch.Update[int]], 1)
		deliver := deliverTo(latest)
		for i := range 3 {
			deliver(watch.Update[int]{Reply: &i})
		}
		deliver(watch.Update[int]{Err: err})
		switch u := <-latest; {
		case isTransient(err) && (u.Reply == nil || *u.Reply != 2):
			t.Errorf("after %v, the stream takes %+v, want the last reply", err, u)
		case !isTransient(err) && !errors.Is(u.Err, err):
			t.Errorf("the stream takes %+v, want the error %v", u, err)
		}
	}
}
