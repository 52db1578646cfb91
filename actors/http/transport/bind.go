package transport

import (
	"fmt"
	"net"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// bind listens on every address. If one fails, it closes the others.
func (s *Server) bind(cfg Config) error {
	for _, addr := range cfg.Addrs {
		l, err := bindOne(cfg, addr)
		if err != nil {
			s.StopAccepting()
			return cannotListen("the HTTP API", "http", addr, err)
		}
		s.plain = append(s.plain, l)
	}
	for _, addr := range cfg.TLSAddrs {
		l, err := bindOne(cfg, addr)
		if err != nil {
			s.StopAccepting()
			return cannotListen("the HTTPS API", "https", addr, err)
		}
		s.tls = append(s.tls, l)
	}
	return nil
}

func bindOne(cfg Config, addr string) (net.Listener, error) {
	path, isPath := listener.UnixPath(addr)
	switch {
	case cfg.Listen != nil:
		return cfg.Listen("tcp", addr)
	case isPath:
		return listener.ListenUnix(path, cfg.Socket)
	default:
		return net.Listen("tcp", addr)
	}
}

// cannotListen adds advice to an error of listening on an address. The address is set by
// addresses.KEY, ports.KEY and the flag -KEY-port.
func cannotListen(what, key, addr string, err error) error {
	todo := listener.PortCauses(key, "-"+key+"-port", "another agent")
	if _, isPath := listener.UnixPath(addr); isPath {
		todo = listener.Causes{
			Taken: "the path is in use, perhaps by another agent; remove it, or choose another path with addresses." + key,
			Other: fmt.Sprintf("choose another path with addresses.%s, or see unix_sockets", key),
		}
	}
	return listener.CannotListen(what, addr, err, todo)
}
