package federation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/outbound"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
)

// A Dialer opens connections to the servers of other datacenters, through mesh gateways. It is safe for concurrent use.
type Dialer struct {
	Datacenter, Primary string
	View                func() *state.View
	Seeds               *messages.Published[[]string] // see Config
	// TLS returns the configuration for connecting to a server, with the SNI that gateways route by.
	TLS func(server, datacenter string) (*tls.Config, error)
	// Source is the local address of the connections; see outbound.Dial. Optional.
	Source netip.Addr
}

// headStart is how long a gateway has before the next one is tried in parallel. A gateway on a host that is down does not refuse
// the connection, and counts as healthy until its agent is marked as failed.
const headStart = time.Second

// defaultPort applies to a primary_gateways address without a port. It is the gateways' default.
const defaultPort = "8443"

// attempt is the result of a connection through one gateway.
type attempt struct {
	conn net.Conn
	err  error
}

// Dial is a messages.GatewayDial. It returns the first connection whose handshake succeeds.
func (d *Dialer) Dial(ctx context.Context, server, datacenter, protocol string) (net.Conn, error) {
	conf, err := d.TLS(server, datacenter)
	if err != nil {
		return nil, err
	}
	conf.NextProtos = []string{protocol}
	gateways := d.candidatesFor(datacenter).inOrder(func(s []string) { rand.Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] }) })
	if len(gateways) == 0 {
		return nil, d.noGateway(datacenter)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, done := make(chan attempt), make(chan struct{})
	defer close(done)
	var failures []string
	for started := 0; len(failures) < len(gateways); {
		var next <-chan time.Time
		if started < len(gateways) {
			go d.try(ctx, gateways[started], conf, results, done)
			started, next = started+1, time.After(headStart)
		}
		select {
		case <-next:
		case a := <-results:
			if a.err == nil {
				return a.conn, nil
			}
			failures = append(failures, a.err.Error())
		}
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

func (d *Dialer) candidatesFor(datacenter string) gatewayCandidates {
	view := d.View()
	e := gatewayCandidates{datacenter: d.Datacenter}
	_, local := view.MeshGateways(nil)
	isolation := view.Isolation(nil)
	e.local = slices.DeleteFunc(local, isolation.BlocksGateway)
	if datacenter != d.Primary {
		return e
	}
	if _, s := view.FederationState(nil, datacenter); s != nil && !isolation.BlocksFederation(s) {
		e.primary = s.MeshGateways
	}
	if seeds := d.Seeds.Load(); seeds != nil {
		for _, address := range *seeds {
			if _, _, err := net.SplitHostPort(address); err != nil {
				address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
			}
			e.seeds = append(e.seeds, address)
		}
	}
	return e
}

func (d *Dialer) noGateway(datacenter string) error {
	view := d.View()
	if _, local := view.MeshGateways(nil); slices.ContainsFunc(local, view.Isolation(nil).BlocksGateway) {
		return fmt.Errorf("cannot use the mesh gateways to reach the datacenter %s: %w", datacenter, endpoint.ErrIsolated)
	}
	if datacenter == d.Primary {
		return fmt.Errorf("no known mesh gateway in the primary datacenter %s: set primary_gateways", datacenter)
	}
	return fmt.Errorf("datacenter %s has no mesh gateway for its servers: start one with `consul connect proxy -gateway=mesh -register -expose-servers`", d.Datacenter)
}

// try connects through a gateway and sends the result. It closes the connection if that is no longer needed.
func (d *Dialer) try(ctx context.Context, gateway string, conf *tls.Config, results chan<- attempt, done <-chan struct{}) {
	conn, err := d.dialTLS(ctx, gateway, conf)
	if err != nil {
		err = fmt.Errorf("mesh gateway %s: %w", gateway, explain(err, conf.ServerName))
	}
	select {
	case results <- attempt{conn, err}:
	case <-done:
		if err == nil {
			_ = conn.Close()
		}
	}
}

// explain adds a remedy to a handshake error.
func explain(err error, name string) error {
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("%w; give that server a certificate from `consul tls cert create -server -node NAME`", err)
	case errors.Is(err, io.EOF), errors.Is(err, platform.ErrConnReset):
		return fmt.Errorf("the connection did not reach %s; check that both datacenters have a running gateway with -expose-servers", name)
	}
	return err
}

func (d *Dialer) dialTLS(ctx context.Context, gateway string, conf *tls.Config) (net.Conn, error) {
	tcp, err := outbound.Dial(ctx, net.Dialer{}, d.Source, gateway)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(tcp, conf)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = tcp.Close()
		return nil, err
	}
	return conn, nil
}
