package mesh

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/envoy"
)

// dialAgent returns the built-in proxy's connection to its agent.
func dialAgent(at envoy.Agent, flags *grpcFlags) (*grpc.ClientConn, error) {
	target, creds := "passthrough:///"+net.JoinHostPort(at.IP, strconv.Itoa(at.Port)), insecure.NewCredentials()
	if at.Socket != "" {
		target = "unix:" + at.Socket
	}
	if at.TLS {
		creds = &reloadingTLS{flags.trusting(at.CAs, at.IP), flags, at.IP}
	}
	retry := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	retry.Backoff.MaxDelay = 5 * time.Second // the default would delay new intentions by two minutes after a long outage
	return grpc.NewClient(target, grpc.WithTransportCredentials(creds), grpc.WithConnectParams(retry))
}

// reloadingTLS reads the CAs again for each handshake. If they are unreadable, as a pipe is by then, it uses the initial ones.
type reloadingTLS struct {
	credentials.TransportCredentials
	flags *grpcFlags
	ip    string
}

// ClientHandshake implements credentials.TransportCredentials.
func (r *reloadingTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	creds := r.TransportCredentials
	if r.flags.caFile == "" || isFile(r.flags.caFile) { // opening a named pipe would block
		cas, err := readCAs(r.flags.caFile, r.flags.caPath)
		if err == nil && cas != "" {
			creds = r.flags.trusting(cas, r.ip)
		}
	}
	return creds.ClientHandshake(ctx, authority, conn)
}

// trusting accepts the address as well as -tls-server-name, because HTTPS and gRPC may have different certificates.
func (g *grpcFlags) trusting(cas, ip string) credentials.TransportCredentials {
	verify := func(state tls.ConnectionState) error {
		opts := x509.VerifyOptions{DNSName: cmp.Or(ip, "localhost"), Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		opts.Roots.AppendCertsFromPEM([]byte(cas))
		leaf := state.PeerCertificates[0]
		for _, cert := range state.PeerCertificates[1:] {
			opts.Intermediates.AddCert(cert)
		}
		if i := slices.IndexFunc(g.names, func(name string) bool { return name != "" && leaf.VerifyHostname(name) == nil }); i >= 0 {
			opts.DNSName = g.names[i]
		}
		_, err := leaf.Verify(opts)
		return err
	}
	//nolint:gosec // verify checks the chain and the name
	return credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: verify})
}

// rereadHTTPCAs does for the HTTP client what reloadingTLS does for gRPC. The client must not have sent a request yet.
func rereadHTTPCAs(client *api.Config) {
	cas, transport := api.TLSConfig{CAFile: client.TLSConfig.CAFile, CAPath: client.TLSConfig.CAPath}, client.Transport
	if !isFile(cas.CAFile) && (cas.CAFile != "" || cas.CAPath == "") {
		return
	}
	transport.DialTLSContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: transport.TLSHandshakeTimeout}, Config: transport.TLSClientConfig.Clone()}
		current, err := cli.LoadTLS(cas)
		if err == nil {
			dialer.Config.RootCAs = current.RootCAs
		}
		return dialer.DialContext(ctx, network, addr)
	}
}
