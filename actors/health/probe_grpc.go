package health

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages/wire"
)

// maxGRPCResponse limits a health response, which has a few bytes. It is also the size of the connection's buffers.
const maxGRPCResponse = 4096

// grpcHealth returns the probe that calls the gRPC health service of a server, for the
// whole server or for one of its services. It passes when the status is SERVING:
// https://github.com/grpc/grpc/blob/master/doc/health-checking.md.
func grpcHealth(cfg *Config, run *wire.CheckType) probe {
	server, service, _ := strings.Cut(cmp.Or(run.ProxyGRPC, run.GRPC), "/")
	return func(ctx context.Context) result {
		secure, err := tlsConfig(cfg, run, "h2")
		if err != nil {
			return failing("%s", err)
		}
		creds, defaultPort := insecure.NewCredentials(), "80"
		if run.GRPCUseTLS {
			creds, defaultPort = credentials.NewTLS(secure), "443"
		}
		dial := func(ctx context.Context, _ string) (net.Conn, error) { // the default dialer would use a proxy, and accept unix: addresses
			at := url.URL{Host: server}
			return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(at.Hostname(), cmp.Or(at.Port(), defaultPort)))
		}
		conn, err := grpc.NewClient("passthrough:///"+url.PathEscape(server),
			grpc.WithContextDialer(dial), grpc.WithTransportCredentials(creds), grpc.WithUserAgent(userAgent),
			grpc.WithReadBufferSize(maxGRPCResponse), grpc.WithWriteBufferSize(maxGRPCResponse),
			// The default of 20 seconds would cut a longer timeout short.
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: definition.ProbeTimeout(run) + time.Second}))
		if err != nil {
			return failing("%s", err)
		}
		defer conn.Close()
		request := &grpc_health_v1.HealthCheckRequest{Service: service}
		switch resp, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, request, grpc.MaxCallRecvMsgSize(maxGRPCResponse)); {
		case err != nil:
			return failing("%s", err)
		case resp.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING:
			return failing("gRPC %s serving status: %s", run.GRPC, resp.GetStatus())
		default:
			return passing("gRPC check %s: success", run.GRPC)
		}
	}
}
