package http

import (
	"net/http"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/limits"
)

const (
	// tokenPause is how long a client that has sent too many unknown tokens waits for each further
	// refusal. A client agent asks a server about each unknown token, so the pause protects servers, too.
	tokenPause = time.Second
	// maxTokenPauses is how many requests wait like this at the same time. Further ones are refused at
	// once, and their connections closed.
	maxTokenPauses = 256
)

// unknownTokens slows down clients whose tokens do not exist. Requests with other tokens from the same address
// are not affected.
type unknownTokens struct {
	clients *limits.UnknownTokens
	pauses  listener.Slots
}

func newUnknownTokens(log *zap.Logger) *unknownTokens {
	return &unknownTokens{
		clients: limits.NewUnknownTokens(log, "a client sent an unknown ACL token: give it a valid one, see `consul acl token list`"),
		pauses:  make(listener.Slots, maxTokenPauses),
	}
}

// slowDown returns the error for the client of a request that has failed. It waits first if the client has sent
// too many unknown tokens.
func (u *unknownTokens) slowDown(r *request, err error) error {
	if asHTTPError(err).status != http.StatusForbidden || r.token() == "" || !r.access().TokenUnknown() {
		return err
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // a unix socket has no address
	if !u.clients.Refused(from.Addr()) {
		return err
	}
	err = r.reject("http_unknown_tokens", errTooManyUnknownTokens)
	if !u.pauses.Take() {
		r.out.Header().Set("Connection", "close")
		return err
	}
	defer u.pauses.Release()
	pause := time.NewTimer(tokenPause)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-r.Context().Done():
	case <-r.api.draining.Done():
	}
	return err
}
