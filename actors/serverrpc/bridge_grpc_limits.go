package serverrpc

import (
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/fair"
)

const (
	// maxIncomingCalls limits the gRPC calls of one address whose request has not arrived yet. A real client sends the request
	// together with the headers.
	maxIncomingCalls = 1024
	// slotBytes is how many bytes of headers and request one slot of server.requests covers.
	slotBytes = 8 << 10
)

// receiveCall reads the request of a gRPC call. The call counts among the requests of this server, like those in msgpack, until
// release is called. release must also be called after an error.
func (s *server) receiveCall(nc net.Conn, r *http.Request, resp *callResponse) (message []byte, release func(), err error) {
	taken, caller := 0, fair.Caller{Address: clientAddr(nc)}
	release = func() {
		for range taken {
			s.requests.Release(caller)
		}
	}
	size := len(r.URL.Path) + len(r.URL.RawQuery) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value)
		}
	}
	take := func() error {
		for ; taken <= size/slotBytes; taken++ {
			if !s.requests.Take(caller) {
				return s.limits.Reject("rpc_requests", caller, errBusy)
			}
		}
		return nil
	}
	client := clientAddr(nc)
	if !s.incoming.Take(client, maxIncomingCalls, 0) {
		why := fmt.Errorf("too many calls from your address have not sent their request, the limit is %d", maxIncomingCalls)
		return nil, release, &status{codeResourceExhausted, s.limits.Reject("rpc_incoming_calls", fair.Caller{Address: client}, why).Error()}
	}
	defer s.incoming.Release(client)
	if err := take(); err != nil {
		return nil, release, err
	}
	_ = resp.ctl.SetReadDeadline(time.Now().Add(requestTimeout))
	if message, err = readMessage(r.Body); err != nil {
		return nil, release, err
	}
	_ = resp.ctl.SetReadDeadline(time.Time{})
	_ = r.Body.Close() // further data is discarded, not buffered
	size += len(message)
	return message, release, take()
}
