package health

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/grpc"
	"github.com/actor-consul/consul/messages/wire"
)

// grpcHealth returns the probe that calls the gRPC health service of a server, for the
// whole server or for one of its services. It passes when the status is SERVING:
// https://github.com/grpc/grpc/blob/master/doc/health-checking.md.
//
// It needs no gRPC library: each message has at most one field.
func grpcHealth(cfg *Config, run *wire.CheckType) probe {
	server, service, _ := strings.Cut(cmp.Or(run.ProxyGRPC, run.GRPC), "/")
	scheme, protocols := "http", new(http.Protocols)
	if run.GRPCUseTLS {
		scheme = "https"
		protocols.SetHTTP2(true)
	} else {
		protocols.SetUnencryptedHTTP2(true)
	}
	target := url.URL{Scheme: scheme, Host: server, Path: "/grpc.health.v1.Health/Check"}
	return func(ctx context.Context) result {
		secure, err := tlsConfig(cfg, run, "h2")
		if err != nil {
			return failing("%s", err)
		}
		// CloseIdleConnections would miss a connection whose request has just timed out.
		running, closeConns := context.WithCancel(context.WithoutCancel(ctx))
		defer closeConns()
		transport := &http.Transport{Protocols: protocols, TLSClientConfig: secure, DialContext: dialUntil(running)}
		defer transport.CloseIdleConnections() // ends TLS cleanly
		status, err := callHealth(ctx, transport, target.String(), service)
		switch {
		case err != nil:
			return failing("%s", err)
		case status != servingStatus:
			return failing("gRPC %s serving status: %s", run.GRPC, statusName(status))
		default:
			return passing("gRPC check %s: success", run.GRPC)
		}
	}
}

// dialUntil returns a dial function whose connections are closed when ctx is done.
func dialUntil(ctx context.Context) func(context.Context, string, string) (net.Conn, error) {
	return func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			context.AfterFunc(ctx, func() { conn.Close() })
		}
		return conn, err
	}
}

// servingStatus is SERVING in grpc.health.v1.HealthCheckResponse.
const servingStatus = 1

func statusName(status uint64) string {
	names := []string{"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"}
	if status < uint64(len(names)) {
		return names[status]
	}
	return strconv.FormatUint(status, 10)
}

func callHealth(ctx context.Context, transport http.RoundTripper, target, service string) (status uint64, err error) {
	answer, err := grpc.Call(ctx, transport, target, http.Header{"User-Agent": {userAgent}}, healthRequest(service))
	if err != nil {
		return 0, err
	}
	return healthStatus(answer)
}

// healthRequest encodes a HealthCheckRequest. Its field 1 is the service.
func healthRequest(service string) []byte {
	if service == "" {
		return nil
	}
	msg := binary.AppendUvarint([]byte{1<<3 | 2}, uint64(len(service)))
	return append(msg, service...)
}

// healthStatus decodes a HealthCheckResponse. Its field 1 is the status; a missing field
// means 0.
func healthStatus(msg []byte) (status uint64, err error) {
	if len(msg) == 0 {
		return 0, nil
	}
	status, n := binary.Uvarint(msg[1:])
	if msg[0] != 1<<3 || n <= 0 {
		return 0, grpc.ErrAnswer
	}
	return status, nil
}
