package limits

import (
	"maps"
	"net/netip"
	"time"
)

const (
	// tokenBurst is how many requests with unknown tokens a client may send at once, and tokenRate how
	// many in each second for ever. A program with a wrong token that tries again after a while stays
	// below that.
	tokenBurst = 100
	tokenRate  = 10
	// tokenLine is how many of these requests a client sends before the log names it: everybody makes
	// a mistake now and then. tokenLineEvery is the shortest time between two lines about one client.
	tokenLine      = 10
	tokenLineEvery = 10 * time.Minute
	// maxTokenClients is how many clients are remembered. Further ones count as one client.
	maxTokenClients = 256
)

// tokenClients has the clients that have sent unknown tokens of late.
type tokenClients map[netip.Addr]*tokenClient

type tokenClient struct {
	spent  float64   // of the burst, at the time last
	last   time.Time // of the newest request
	count  int       // requests since the last line in the log
	logged time.Time // when that was; zero: never
}

// add counts a request. lines is the number of requests that a log line must report now, or 0; tooMany
// says that the client has spent its burst. client is the one that the request is counted for.
func (t tokenClients) add(from netip.Addr, now time.Time) (client netip.Addr, line int, tooMany bool) {
	client = tokenNetwork(from)
	if t[client] == nil && !t.room(now) {
		client = netip.Addr{}
	}
	c := t[client]
	if c == nil {
		c = &tokenClient{last: now}
		t[client] = c
	}
	c.spent = max(0, c.spent-now.Sub(c.last).Seconds()*tokenRate)
	c.last = now
	c.count++
	if c.count >= tokenLine && (c.logged.IsZero() || now.Sub(c.logged) >= tokenLineEvery) {
		line, c.count, c.logged = c.count, 0, now
	}
	if c.spent+1 > tokenBurst {
		return client, line, true
	}
	c.spent++
	return client, line, false
}

// room reports whether one more client can be remembered. Clients are forgotten when there is none, if
// they have been silent long enough.
func (t tokenClients) room(now time.Time) bool {
	if len(t) >= maxTokenClients {
		maps.DeleteFunc(t, func(_ netip.Addr, c *tokenClient) bool { return now.Sub(c.last) >= tokenLineEvery })
	}
	return len(t) < maxTokenClients
}

// tokenNetwork returns what counts as one client: an IPv4 address, or the network of an IPv6 address, since
// a machine can use every address of its network.
func tokenNetwork(from netip.Addr) netip.Addr {
	from = from.Unmap().WithZone("")
	if !from.Is6() {
		return from
	}
	p, _ := from.Prefix(64)
	return p.Addr()
}
