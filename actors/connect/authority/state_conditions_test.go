package authority

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

func TestExpiryConditions(t *testing.T) {
	start := time.Now()
	hour := func(n time.Duration) time.Time { return start.Add(n * time.Hour) }
	ca := &connectca.State{Roots: []*wire.CARoot{{NotBefore: hour(-9), NotAfter: start}, {Active: true, NotBefore: start, NotAfter: hour(100)}}}
	for _, tc := range []struct {
		now, next time.Duration
		want      string
	}{{1, 75, ""}, {75, 100, "mesh-ca-expiring"}, {100, 999, "mesh-ca-expired"}} {
		all, next := expiryConditions(ca, hour(tc.now), hour(999))
		if got := actortest.Causes(all); got != tc.want || !next.Equal(hour(tc.next)) {
			t.Errorf("hour %d: got %q until %v, want %q until hour %d", tc.now, got, next.Sub(start), tc.want, tc.next)
		}
	}
}
