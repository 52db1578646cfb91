package rpc

import (
	"context"
	"fmt"
	"net"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/messages"
)

// server has the sockets of one life of the actor, and a goroutine for each. Only the actor
// calls its methods, unless they say otherwise. The goroutines of connections read the
// fields that do not change.
type server struct {
	cfg      Config
	log      *zap.Logger
	limits   *limits.Refusals
	commands commands

	ctx        context.Context // ends with the server, and ends all connections
	cancel     context.CancelFunc
	conns      listener.Quota
	inFlight   listener.InFlight // commands
	monitors   listener.InFlight // the log streams that report the stop
	draining   context.Context   // ends when a drain begins
	startDrain context.CancelFunc

	listeners []net.Listener
}

func newServer(cfg Config, log *zap.Logger) *server {
	s := &server{cfg: cfg, log: log, limits: limits.New(log), commands: commands{cfg}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.draining, s.startDrain = context.WithCancel(context.Background())
	return s
}

// listen binds an address and starts to accept connections.
func (s *server) listen(l messages.Listener) error {
	ln, err := listener.Listen(l, s.cfg.Socket)
	if err != nil {
		return err
	}
	s.listeners = append(s.listeners, ln)
	go listener.Accept(s.ctx, ln, s.log, s.admit)
	return nil
}

// cannotListen adds to an error why an address cannot be bound, and how to choose another.
func cannotListen(l messages.Listener, err error) error {
	address := "RPC address " + l.Address
	why := listener.Causes{
		Taken:  address + " is in use, perhaps by another agent",
		Absent: address + " is not a local address",
		Denied: "no permission to listen on " + address,
		Other:  "listen on " + address,
	}
	return fmt.Errorf("%s; choose another with -rpc-addr, or with ports.rpc and addresses.rpc in the configuration: %w", why.Of(err), err)
}

// addrs returns the addresses of the sockets.
func (s *server) addrs() []net.Addr {
	var all []net.Addr
	for _, ln := range s.listeners {
		all = append(all, ln.Addr())
	}
	return all
}

// drain closes the sockets. From then on, connections refuse new commands.
func (s *server) drain() {
	for _, ln := range s.listeners {
		_ = ln.Close()
	}
	s.listeners = nil
	s.startDrain()
}

// close closes all sockets and connections. It does not wait for their goroutines, which
// hold nothing that the actor needs after a restart.
func (s *server) close() {
	s.cancel() // first, so that no monitor reports a restart as a graceful stop
	s.drain()
}

// admit serves a connection, or closes it if there are too many. It runs on the goroutine of the socket.
func (s *server) admit(nc net.Conn) {
	client, perClient := listener.ClientOf(nc), maxConnsPerClient
	if ofHTTP := int(s.cfg.httpConns.Load()); ofHTTP > 0 && client.IsValid() {
		perClient = min(perClient, ofHTTP)
	}
	if !s.conns.Take(client, perClient, s.cfg.MaxConns) {
		s.limits.Refused("cli_rpc_conns", "too many RPC connections; closing new ones",
			fromField(nc), zap.Int("most_per_client", perClient), zap.Int("most", s.cfg.MaxConns))
		_ = nc.Close()
		return
	}
	s.log.Info("accepted client", fromField(nc))
	go func() {
		defer s.conns.Release(client)
		newConn(s, nc).serve()
	}()
}

// fromField returns the log field with the address of the client.
func fromField(nc net.Conn) zap.Field { return zap.Stringer("from", nc.RemoteAddr()) }
