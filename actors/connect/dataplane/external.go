package dataplane

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
)

// dialExternal connects to an instance outside the mesh, with TLS if the gateway's config entry asks for it. The TLS files are on
// this host.
func (p *sidecar) dialExternal(ctx context.Context, to *traffic.Target, address string) (net.Conn, error) {
	d, begun := net.Dialer{Timeout: to.ConnectTimeout}, time.Now()
	if k := to.External.KeepAlive; k != nil {
		d.KeepAliveConfig = net.KeepAliveConfig{
			Enable: true, Idle: time.Duration(k.KeepAliveTime) * time.Second, Interval: time.Duration(k.KeepAliveInterval) * time.Second, Count: k.KeepAliveProbes,
		}
	}
	plain, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conn := p.stats.to(to).measure(plain)
	if to.External.Link.CAFile == "" {
		return conn, nil
	}
	secure, err := p.externalClient(to, address, conn)
	if err == nil {
		err = p.bursts.handshake(ctx, address, begun, to.ConnectTimeout, secure.HandshakeContext)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// externalClient returns the TLS client for a connection to an instance outside the mesh. The instance's certificate must be valid for
// the config entry's SNI, or else for the host in its address.
func (p *sidecar) externalClient(to *traffic.Target, address string, conn net.Conn) (*tls.Conn, error) {
	link := to.External.Link
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	files, _ := p.files.LoadOrStore([3]string{link.CAFile, link.CertFile, link.KeyFile}, &externalTLSFiles{caBundle{file: link.CAFile}, keyPair{cert: link.CertFile, key: link.KeyFile}})
	of := files.(*externalTLSFiles)
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: cmp.Or(link.SNI, host), NextProtos: []string{"http/1.1"}}
	if to.External.HTTP2 {
		config.NextProtos = []string{"h2"}
	}
	if config.RootCAs, err = of.ca.get(); err != nil {
		return nil, err
	}
	if link.CertFile != "" && link.KeyFile != "" {
		pair, err := of.own.get()
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	return tls.Client(conn, config), nil
}

// externalTLSFiles holds the files that a gateway uses for TLS to a service outside the mesh.
type externalTLSFiles struct {
	ca  caBundle
	own keyPair
}
