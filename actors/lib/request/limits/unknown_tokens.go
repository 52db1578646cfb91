package limits

import (
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"
)

// UnknownTokens counts the requests with tokens that do not exist, for each client, and names these clients in
// the log. It knows no token.
type UnknownTokens struct {
	log     *zap.Logger
	text    string
	mu      sync.Mutex
	clients tokenClients
}

// NewUnknownTokens returns UnknownTokens that log to log. The text of a line says who the client is, and what
// to do about it.
func NewUnknownTokens(log *zap.Logger, text string) *UnknownTokens {
	return &UnknownTokens{log: log, text: text, clients: tokenClients{}}
}

// Refused counts one more request of a client that was refused because its token does not exist. It reports
// whether the client has sent too many of them.
func (u *UnknownTokens) Refused(from netip.Addr) (tooMany bool) {
	u.mu.Lock()
	client, line, tooMany := u.clients.add(from, time.Now())
	u.mu.Unlock()
	if line > 0 {
		address := client.String()
		if !client.IsValid() {
			address = "several, or a unix socket"
		}
		u.log.Warn(u.text, zap.String("client", address), zap.Int("requests", line))
	}
	return tooMany
}
