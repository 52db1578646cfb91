package supervisor

import "github.com/actor-consul/consul/actors/http"

// waitingSize is the memory of a request that waits: a client of a client agent, or an agent at a server.
const waitingSize = 40 << 10

// waiting returns how many requests one listener may have in flight: most, or fewer if half of the memory is not
// enough for them.
func (b *builder) waiting(most int) int {
	if b.cfg.Memory == 0 {
		return most
	}
	return min(most, int(b.cfg.Memory/2/waitingSize))
}

// httpsWaitingSize is the memory of a blocking query on its own TLS connection.
const httpsWaitingSize = 52 << 10

// httpRequests returns how many requests the HTTP listener may have in flight.
func (b *builder) httpRequests() int {
	most := b.waiting(http.DefaultLimits().MaxRequests)
	if b.cfg.Memory == 0 || len(b.cfg.HTTP.TLSAddrs) == 0 {
		return most
	}
	return min(most, int(b.cfg.Memory/2/httpsWaitingSize))
}
