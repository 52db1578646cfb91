package mesh

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/cmd/consul/envoy"
)

// dialAgent returns the built-in proxy's connection to its agent.
func dialAgent(at envoy.Agent, flags *grpcFlags) (*grpc.ClientConn, error) {
	target, creds := "passthrough:///"+net.JoinHostPort(at.IP, strconv.Itoa(at.Port)), insecure.NewCredentials()
	if at.Socket != "" {
		target = "unix:" + at.Socket
	}
	if at.TLS {
		creds = &reloadingTLS{trusting(at.CAs), flags}
	}
	retry := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	retry.Backoff.MaxDelay = 5 * time.Second // the default would delay new intentions by two minutes after a long outage
	return grpc.NewClient(target, grpc.WithTransportCredentials(creds), grpc.WithConnectParams(retry))
}

// reloadingTLS reads the CAs again for each handshake. If they are unreadable, as a pipe is by then, it uses the initial ones.
type reloadingTLS struct {
	credentials.TransportCredentials
	flags *grpcFlags
}

// ClientHandshake implements credentials.TransportCredentials.
func (r *reloadingTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	creds := r.TransportCredentials
	if r.flags.caFile == "" || isFile(r.flags.caFile) { // opening a named pipe would block
		cas, err := readCAs(r.flags.caFile, r.flags.caPath)
		if err == nil && cas != "" {
			creds = trusting(cas)
		}
	}
	return creds.ClientHandshake(ctx, authority, conn)
}

func trusting(cas string) credentials.TransportCredentials {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cas))
	return credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots})
}

// rereadHTTPCAs does for the HTTP client what reloadingTLS does for gRPC. The client must not have sent a request yet.
func rereadHTTPCAs(client *api.Config) {
	cas, transport := api.TLSConfig{CAFile: client.TLSConfig.CAFile, CAPath: client.TLSConfig.CAPath}, client.Transport
	if !isFile(cas.CAFile) && (cas.CAFile != "" || cas.CAPath == "") {
		return
	}
	transport.DialTLSContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: transport.TLSHandshakeTimeout}, Config: transport.TLSClientConfig.Clone()}
		current, err := api.SetupTLSConfig(&cas)
		if err == nil {
			dialer.Config.RootCAs = current.RootCAs
		}
		return dialer.DialContext(ctx, network, addr)
	}
}
