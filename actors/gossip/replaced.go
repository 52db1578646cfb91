package gossip

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// A ping names only the member. If its machine was rebuilt for another cluster with its name and address, the new agent responds, and the
// leader would never confirm the failure.

// identityTime is how long the identity of a responder is remembered.
const identityTime = time.Minute

// pingOwn implements messages.PoolView.Ping. It identifies a failed member's responder in the background, one at a time, so the first
// pings still succeed.
func (l *library) pingOwn(m messages.Member) bool {
	responded := l.pingMember(m)
	if !responded || m.Status != messages.MemberFailed {
		return responded
	}
	at := address(m)
	replaced, known := l.replaced.Load(at)
	if !known && l.identifying.CompareAndSwap(false, true) {
		go func() {
			defer l.identifying.Store(false)
			pool, _ := l.readPool(at) // without a result, the response keeps counting
			own := clusterOf(l.joinDelegate.holders.Load().self)
			l.replaced.Store(at, slices.ContainsFunc(pool, func(n messages.Member) bool { return n.Name == m.Name && inOtherCluster(n, own) }))
			time.AfterFunc(identityTime, func() { l.replaced.Delete(at) })
		}()
	}
	return replaced != true
}
