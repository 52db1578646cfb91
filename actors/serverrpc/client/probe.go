package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// How long a server may send nothing while a probe waits for it. A TLS connection to another datacenter takes five round trips.
const (
	LANSilence = time.Second
	WANSilence = 3 * time.Second
)

var errSilent = errors.New("the server sends nothing; check the firewall and the MTU on the path to it")

// Probe requests the Raft stats of the server at address, with full-size packets in both directions. It fails only if the server
// does not respond. If the server rejects the request, the stats are empty.
func (p *Pool) Probe(ctx context.Context, address string) (*wire.RaftStats, error) {
	var stats wire.RaftStats
	err := p.callUnlessSilent(ctx, address, LANSilence, func(ctx context.Context) error {
		request := wire.NewProbeRequest(true)
		request.WithPeers = true
		return p.Call(ctx, address, "Status.RaftStats", request, &stats)
	})
	if err != nil && !errors.As(err, new(RemoteError)) {
		return nil, err
	}
	return &stats, nil
}

// Check returns why requests should avoid the server at address, or nil. The server may be silent for the given time. padded also
// tests full-size packets.
func (p *Pool) Check(ctx context.Context, address string, silence time.Duration, padded bool) error {
	var pong wire.PingResponse
	err := p.callUnlessSilent(ctx, address, silence, func(ctx context.Context) error {
		return p.Call(ctx, address, "Status.Ping", wire.NewProbeRequest(padded), &pong)
	})
	if err == nil {
		err = p.checkCluster(address, &pong)
	}
	if err == nil && pong.Problem != "" {
		return fmt.Errorf("%w: %s", messages.ErrImpaired, pong.Problem)
	}
	if err == nil {
		p.diskLatency.Store(int64(pong.DiskLatency))
	}
	return err
}

// DiskLatency returns the disk latency of the server that has last passed a Check.
func (p *Pool) DiskLatency() time.Duration { return time.Duration(p.diskLatency.Load()) }

// KnowsLeader reports whether the server at address knows a leader. Consul's servers do not report a missing one to Check.
func (p *Pool) KnowsLeader(ctx context.Context, datacenter, address string) bool {
	var leader string
	err := p.callUnlessSilent(ctx, address, WANSilence, func(ctx context.Context) error {
		return p.Call(ctx, address, "Status.Leader", &wire.DCSpecificRequest{Datacenter: datacenter}, &leader)
	})
	return err == nil && leader != ""
}

// callUnlessSilent cancels a call when nothing at all has arrived from its server for some time. A plain timeout would mistake a
// busy connection for a broken one, because the response may be queued behind large ones.
func (p *Pool) callUnlessSilent(ctx context.Context, address string, silence time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var check func()
	check = func() {
		if left := time.Until(p.lastHeard(address).Add(silence)); left > 0 && ctx.Err() == nil {
			time.AfterFunc(left, check)
		} else {
			cancel(errSilent)
		}
	}
	defer time.AfterFunc(silence, check).Stop()
	return call(ctx)
}

// lastHeard returns when data last arrived from address, or the zero time if there is no connection.
func (p *Pool) lastHeard(address string) time.Time {
	p.mu.Lock()
	c := p.conns[address]
	p.mu.Unlock()
	if c == nil || !c.hasDialed() || c.mux == nil {
		return time.Time{}
	}
	return c.mux.LastHeard()
}

// InUse reports whether a call is waiting for the server at address.
func (p *Pool) InUse(address string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.conns[address]
	return c != nil && c.users > 0
}
