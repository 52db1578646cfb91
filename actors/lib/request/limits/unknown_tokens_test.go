package limits

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestUnknownTokens has clients send requests with unknown tokens.
func TestUnknownTokens(t *testing.T) {
	const shop, attacker, home, next = "10.0.0.7", "192.0.2.1", "2001:db8::1", "2001:db8::2"
	core, logs := observer.New(zap.InfoLevel)
	var told []string
	synctest.Test(t, func(t *testing.T) {
		u := NewUnknownTokens(zap.New(core), "text")
		for _, s := range []struct {
			name    string
			after   time.Duration // since the last step
			from    string
			n       int
			refused int // how many of them are too many
		}{
			{"a few", 0, shop, tokenLine - 1, 0},
			{"the burst", 0, shop, tokenBurst - tokenLine + 1, 0},
			{"beyond it", 0, shop, 7, 7},
			{"another client", 0, attacker, 3, 0},
			{"a second later", time.Second, shop, 12, 2},
			{"one each second", time.Second, shop, 1, 0},
			{"after the pause of the log", tokenLineEvery, shop, 1, 0},
			{"an IPv6 client", 0, home, tokenBurst, 0},
			{"its other address", 0, next, 1, 1},
		} {
			time.Sleep(s.after)
			refused := 0
			for range s.n {
				if u.Refused(netip.MustParseAddr(s.from)) {
					refused++
				}
			}
			if refused != s.refused {
				t.Errorf("%s: %d are too many, want %d", s.name, refused, s.refused)
			}
		}
	})
	for _, l := range logs.All() {
		told = append(told, fmt.Sprint(l.ContextMap()["client"], " ", l.ContextMap()["requests"]))
	}
	if want := []string{"10.0.0.7 10", "10.0.0.7 111", "2001:db8:: 10"}; !slices.Equal(told, want) {
		t.Errorf("told %q, want %q", told, want)
	}
}

// TestManyClientsWithUnknownTokens: clients beyond the limit are counted together, until others have been
// silent for a while.
func TestManyClientsWithUnknownTokens(t *testing.T) {
	clients, now := tokenClients{}, time.Unix(0, 0)
	address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }
	for i := range 10 * maxTokenClients {
		clients.add(address(i), now)
	}
	if len(clients) != maxTokenClients+1 {
		t.Errorf("%d clients are remembered, want %d and one for all others", len(clients), maxTokenClients)
	}
	last := address(10 * maxTokenClients)
	if client, _, tooMany := clients.add(last, now); client.IsValid() || !tooMany {
		t.Errorf("a further client is counted as %v, too many: %t", client, tooMany)
	}
	if client, _, tooMany := clients.add(last, now.Add(tokenLineEvery)); client != last || tooMany {
		t.Errorf("later it is counted as %v, too many: %t", client, tooMany)
	}
}
