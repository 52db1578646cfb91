package grpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/messages"
)

// Limits for clients.
const (
	maxStreams       = 2048     // per connection, as in Consul
	maxMessage       = 4 << 20  // bytes. The largest messages are login credentials of a few kilobytes
	maxHeaders       = 64 << 10 // bytes
	streamWindow     = 64 << 10 // bytes that a client may send on a stream before the handler reads them
	connWindow       = 4 << 20  // bytes in transit on a connection; they take no memory beyond the windows of the streams
	handshakeTimeout = 5 * time.Second
	minPing          = 15 * time.Second // between client pings, as in Consul
	connBuffer       = 4 << 10          // bytes. There may be thousands of mostly idle clients
)

// server holds the sockets of one actor instance. Only the actor and its drain goroutine call its methods.
type server struct {
	cfg        Config
	log        *zap.Logger
	services   *services
	grpc       [2]*grpc.Server // plaintext and TLS
	sockets    [2][]net.Listener
	handshakes *handshakeTracker
}

func newServer(cfg Config, log *zap.Logger) *server {
	s := &server{cfg: cfg, log: log, services: newServices(cfg, log), handshakes: &handshakeTracker{conns: map[*conn]struct{}{}}}
	ping := keepalive.ServerParameters{Time: cfg.KeepaliveInterval, Timeout: cfg.KeepaliveTimeout}
	if ping.Time <= 0 {
		ping.Time = math.MaxInt64
	}
	for i := range s.grpc {
		options := []grpc.ServerOption{
			grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaders), grpc.ConnectionTimeout(handshakeTimeout),
			grpc.ReadBufferSize(connBuffer), grpc.WriteBufferSize(connBuffer),
			grpc.KeepaliveParams(ping), grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing}),
			grpc.StatsHandler(s.handshakes),
			// The library's own windows grow to 16 MiB for each stream, and its pool rounds each frame up to four times its size.
			grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connWindow), experimental.BufferPool(mem.NopBufferPool{}),
			grpc.InTapHandle(s.services.limits.admitCall), grpc.ForceServerCodecV2(passEncoded{encoding.GetCodecV2(proto.Name)}),
			grpc.UnknownServiceHandler(s.services.unknown),
		}
		if i == secure && cfg.TLS != nil {
			options = append(options, grpc.Creds(credentials.NewTLS(cfg.TLS)))
		}
		s.grpc[i] = grpc.NewServer(options...)
		s.services.register(s.grpc[i])
	}
	return s
}

// listen binds an address for the plain or secure port, and starts serving it.
func (s *server) listen(port int, l messages.Listener) error {
	ln, err := listener.Listen(l, s.cfg.Socket)
	if err != nil {
		return err
	}
	s.sockets[port] = append(s.sockets[port], ln)
	go func() {
		if err := s.grpc[port].Serve(trackingListener{ln, s.handshakes, s.services.limits}); err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, grpc.ErrServerStopped) {
			s.log.Error("a socket accepts no more connections", zap.String("address", l.Address), zap.Error(err))
		}
	}()
	return nil
}

// cannotListen adds the likely cause and remedy to a bind error.
func cannotListen(port int, l messages.Listener, err error) error {
	what, key, flag := "gRPC", "grpc", "-grpc-port"
	if port == secure {
		what, key, flag = "gRPC with TLS", "grpc_tls", "-grpc-tls-port"
	}
	return listener.CannotListen(what, l.Address, err, listener.PortCauses(key, flag, "another agent"))
}

func (s *server) addrs() (all [2][]net.Addr) {
	for i, sockets := range s.sockets {
		for _, ln := range sockets {
			all[i] = append(all[i], ln.Addr())
		}
	}
	return all
}

// drain sends all clients to other servers, and waits for their calls to finish.
func (s *server) drain(ctx context.Context) error {
	s.stopAccepting()
	var ended sync.WaitGroup
	for _, g := range s.grpc {
		ended.Go(g.GracefulStop) // sends GOAWAY
	}
	s.services.leave()
	done := make(chan struct{})
	go func() { ended.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	left := s.services.calls.Count()
	s.close()
	<-done
	if left == 0 {
		return nil // only idle connections were left
	}
	return fmt.Errorf("%d calls were still in flight", left)
}

// close closes all sockets and connections.
func (s *server) close() {
	s.stopAccepting()
	s.services.leave()
	for _, g := range s.grpc {
		g.Stop()
	}
}

// stopAccepting closes the sockets, and the connections that are still in their handshake, which the library would wait for.
func (s *server) stopAccepting() {
	for _, sockets := range s.sockets {
		for _, ln := range sockets {
			_ = ln.Close()
		}
	}
	s.handshakes.close()
}
