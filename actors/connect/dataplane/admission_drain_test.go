package dataplane

import (
	"net"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// closeRecorder is a connection that can only be closed.
type closeRecorder struct {
	net.Conn
	closed atomic.Bool
}

func (c *closeRecorder) Close() error {
	c.closed.Store(true)
	return nil
}

// TestRevertedIntention checks that a denied connection drains, and stays open if its denial is reverted within the drain time.
func TestRevertedIntention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &sidecar{cfg: &Config{Drain: time.Second}, log: zap.NewNop()}
		denyOnly := func(source string) {
			snap := *apiPlan().Snapshot
			snap.Inbound = []*proxy.Inbound{{Service: "api", Intentions: &proxy.Intentions{List: []*wire.Intention{{SourceName: source, DestinationName: "api", Action: "deny"}}}}}
			plan := &activePlan{Plan: traffic.New(&snap, nil)}
			p.active.Publish(plan)
			p.reauthorize(plan)
		}
		denyOnly("nobody")
		var web, other closeRecorder
		drained := map[string]bool{}
		for source, c := range map[string]net.Conn{"web": &web, "other": &other} {
			c = &acceptedConn{Conn: c, drain: func() { drained[source] = true }}
			id := &url.URL{Scheme: "spiffe", Host: "own.consul", Path: "/ns/default/dc/dc1/svc/" + source}
			defer p.admit(c, id, ownService, (*traffic.Inbound).MayConnect).release()
		}
		denyOnly("other")
		if !drained["other"] || drained["web"] {
			t.Errorf("%v are told to reconnect, want only the denied client", drained)
		}
		time.Sleep(p.cfg.Drain - time.Millisecond)
		denyOnly("web")
		time.Sleep(p.cfg.Drain)
		synctest.Wait()
		if !web.closed.Load() || other.closed.Load() {
			t.Errorf("web's connection is closed: %t, and the other: %t; want only web's", web.closed.Load(), other.closed.Load())
		}
	})
}
