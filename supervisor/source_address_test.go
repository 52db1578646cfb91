package supervisor

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestSourceAddress checks that Raft and RPC connections come from the bind address.
func TestSourceAddress(t *testing.T) {
	agenttest.RequireLoopback(t, "127.0.0.2")
	cfg := newSite(t).cfg
	cfg.Logger, cfg.ServerRPC.Bind = zap.NewNop(), "127.0.0.2:8300"
	b := newBuilder(cfg, actortest.System(t))
	defer b.end()
	defer b.pool.Close()
	b.dialer.TLS = func(string) (*tls.Config, error) { return nil, nil } // the certs actor does not run

	for name, dial := range map[string]func(ctx context.Context, address string){
		"RPC": func(ctx context.Context, address string) { _, _ = b.pool.RaftStats(ctx, address) },
		"Raft": func(ctx context.Context, address string) {
			if conn, err := b.dialer.Raft(ctx, address); err == nil {
				_ = conn.Close()
			}
		},
	} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go dial(t.Context(), ln.Addr().String())
		conn, err := ln.Accept()
		_ = ln.Close()
		if err != nil {
			t.Fatal(err)
		}
		if host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()); host != "127.0.0.2" {
			t.Errorf("the %s connection comes from %s", name, host)
		}
		_ = conn.Close()
	}
}
