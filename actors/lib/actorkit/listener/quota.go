package listener

import (
	"net"
	"net/netip"
	"sync"
)

// Quota counts connections or requests, in total and per client address. The zero value is ready, and safe for concurrent use.
type Quota struct {
	mu      sync.Mutex
	total   int
	clients map[netip.Addr]int
}

// Take counts one more for a client. It returns false if that would exceed a limit. A limit of 0 is no limit.
func (q *Quota) Take(client netip.Addr, perClient, total int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if perClient > 0 && q.clients[client] >= perClient || total > 0 && q.total >= total {
		return false
	}
	if q.clients == nil {
		q.clients = map[netip.Addr]int{}
	}
	q.total++
	q.clients[client]++
	return true
}

// Release undoes a successful Take.
func (q *Quota) Release(client netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total--
	if q.clients[client]--; q.clients[client] <= 0 {
		delete(q.clients, client)
	}
}

// Count returns the current count of a client.
func (q *Quota) Count(client netip.Addr) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.clients[client]
}

// ClientOf returns the IP address of a connection's client, or the zero Addr for a unix socket.
func ClientOf(nc net.Conn) netip.Addr {
	if tcp, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
