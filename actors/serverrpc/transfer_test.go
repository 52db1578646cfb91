package serverrpc

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/yamux"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestTransferLeaderByGRPC asks a server like Consul's to transfer the leadership: it knows that
// method by gRPC only. This server answers the gRPC call.
func TestTransferLeaderByGRPC(t *testing.T) {
	s := startCatalogServerWith(t, "dc1", func(cfg *dispatch.Config) {
		cfg.Rights = func(c acl.Caller) acl.Rights {
			if c == acl.Token("operator") {
				return acl.Everything
			}
			return acl.Nothing
		}
	}, nil)
	consul := withoutCalls(t, s.addr())
	for _, tt := range []struct{ token, id, err string }{
		{token: "operator"},
		{token: "operator", id: "b", err: "server b (10.0.0.2:8300) is a non-voter and cannot become leader"},
		{token: "operator", id: "ä%", err: "Could not find address for server id ä%"},
		{token: "other", err: "Permission denied"},
	} {
		args := &wire.TransferLeaderRequest{ID: tt.id, WriteRequest: wire.WriteRequest{Token: tt.token}}
		err := s.pool.Call(t.Context(), consul, dispatch.TransferLeader.Name(), args, &struct{}{})
		if (err == nil) != (tt.err == "") || !strings.HasPrefix(fmt.Sprint(err), tt.err) && err != nil {
			t.Errorf("%+v: %v", tt, err)
		}
	}
	actortest.Next[*messages.TransferLeadership](t, s.raft)
	if more := s.raft.Messages(); len(more) > 0 {
		t.Errorf("raft was also asked %v", more)
	}
	resp, err := s.grpcClient(t, nil).call(t, frame.TransferLeader, withPrefix([]byte{0xff}))
	if err != nil || resp.Header.Get("Grpc-Status") != "3" {
		t.Errorf("an invalid request: %v, %v", resp, err)
	}
}

// withoutCalls returns the address of a server that knows no method. It passes gRPC connections on
// to the server at addr.
func withoutCalls(t *testing.T, addr string) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	t.Cleanup(func() { _ = ln.Close() })
	running.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = nc.Close() })
			running.Go(func() {
				defer nc.Close()
				kind := make([]byte, 1)
				if _, err := io.ReadFull(nc, kind); err != nil {
					return
				}
				if frame.Kind(kind[0]) == frame.GRPC {
					passOn(t, nc, addr)
					return
				}
				refuseCalls(nc)
			})
		}
	})
	return ln.Addr().String()
}

// passOn connects a client to the gRPC of the server at addr.
func passOn(t *testing.T, client net.Conn, addr string) {
	server, err := net.Dial("tcp", addr)
	if err != nil {
		t.Error(err)
		return
	}
	defer server.Close()
	if _, err := server.Write([]byte{byte(frame.GRPC)}); err != nil {
		t.Error(err)
		return
	}
	var back sync.WaitGroup
	back.Go(func() { _, _ = io.Copy(client, server); _ = client.Close() })
	_, _ = io.Copy(server, client)
	_ = server.Close()
	back.Wait()
}

// refuseCalls answers the first request of each stream as Consul does for an unknown method.
func refuseCalls(nc net.Conn) {
	mux, err := yamux.Server(nc, quietYamux())
	if err != nil {
		panic(err)
	}
	for {
		stream, err := mux.Accept()
		if err != nil {
			return
		}
		in := frame.NewReader(stream, frame.RequestLimits(1<<10))
		var req frame.RequestHeader
		if in.Header(&req) != nil {
			return
		}
		if _, err := in.Body(); err != nil {
			return
		}
		refusal, err := frame.Marshal(&frame.ResponseHeader{Seq: req.Seq, Error: "rpc: can't find method " + req.ServiceMethod}, struct{}{})
		if err != nil {
			panic(err)
		}
		_, _ = stream.Write(refusal)
		_ = stream.Close()
	}
}
