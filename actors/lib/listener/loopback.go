package listener

import "net"

// Loopback is the additional address of a listener with the AlsoLoopback setting.
const Loopback = "127.0.0.1"

// OnLoopback returns Loopback with the port of a valid host:port.
func OnLoopback(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(Loopback, port)
}

// WithLoopback lists the addresses that a listener binds.
func WithLoopback(addr string, alsoLoopback bool) []string {
	if alsoLoopback {
		return []string{addr, OnLoopback(addr)}
	}
	return []string{addr}
}
