package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A wiped server can return at its address as a new cluster before gossip notices. It would acknowledge writes that were meant for the
// old one, so the first request on a connection asks for the server's cluster.

var errForeign = errors.New("the server belongs to another cluster")

// checkedStream is stream for a method that only this agent's cluster may execute.
func (p *Pool) checkedStream(ctx context.Context, address, method string) (*stream, error) {
	s, err := p.stream(ctx, address)
	if err != nil || isInquiry(method) {
		return s, err
	}
	if err := s.conn.checkServer(ctx); err != nil {
		s.conn.keepStream(s)
		p.release(s.conn)
		return nil, err
	}
	return s, nil
}

// checkServer returns an error if requests must not go to the connection's server. A server that is starting rejects them anyway, and
// does not know its cluster yet.
func (c *serverConn) checkServer(ctx context.Context) error {
	if known := c.identity.Load(); known != nil {
		return c.pool.checkCluster(c.address, known)
	}
	if c.pool.ownCluster() == "" {
		return nil
	}
	s, err := c.stream(ctx)
	if err != nil {
		return err
	}
	pong := new(wire.PingResponse)
	err = s.call(ctx, "Status.Ping", wire.NewProbeRequest(false), pong)
	switch {
	case err != nil:
		return err
	case pong.Problem == messages.ProblemStarting:
		return fmt.Errorf("%w: %s", messages.ErrImpaired, pong.Problem)
	}
	c.identity.Store(pong)
	return c.pool.checkCluster(c.address, pong)
}

func (p *Pool) ownCluster() string {
	if pool := p.cfg.LAN.Load(); pool != nil {
		return pool.Cluster
	}
	return ""
}

// checkCluster returns an error if a response is from a different cluster with this datacenter's name.
func (p *Pool) checkCluster(address string, pong *wire.PingResponse) error {
	own := p.ownCluster()
	if own == "" || pong.Cluster == "" || own == pong.Cluster || pong.Datacenter != p.cfg.Datacenter {
		return nil
	}
	p.cfg.GossipLAN.Tell(&messages.ForeignServerFound{Address: address, Cluster: pong.Cluster})
	return fmt.Errorf("%w: its cluster ID is %q, and this agent's is %q", errForeign, pong.Cluster, own)
}

// isInquiry reports whether a method finds out what a server is, so that it may also go to another cluster.
func isInquiry(method string) bool {
	return method == "Status.Ping" || method == "Status.RaftStats" || method == "Operator.RaftGetConfiguration"
}
