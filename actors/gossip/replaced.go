package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// A ping names only the member. If its machine was rebuilt for another cluster with its name and address, the new agent responds, and the
// leader would never confirm the failure.

// identityTime is how long the identity of a responder is remembered.
const identityTime = time.Minute

// responders holds the recently identified responders by address. It is immutable.
type responders map[string]responder

type responder struct {
	foreign bool
	expires time.Time
}

// pingOwn implements messages.PoolView.Ping. It identifies a failed member's responder in the background, one at a time, so the first
// pings still succeed.
func (l *library) pingOwn(m messages.Member) bool {
	responded := l.pingMember(m)
	if !responded || m.Status != messages.MemberFailed {
		return responded
	}
	if known := l.responders.Load(); known != nil && time.Now().Before((*known)[address(m)].expires) {
		return !(*known)[address(m)].foreign
	}
	if l.identifying.CompareAndSwap(false, true) {
		go func() {
			defer l.identifying.Store(false)
			foreign := inOtherCluster(l.identify(m), clusterOf(l.joinDelegate.holders.Load().self))
			next := responders{}
			if known := l.responders.Load(); known != nil {
				maps.Copy(next, *known)
			}
			maps.DeleteFunc(next, func(_ string, r responder) bool { return time.Now().After(r.expires) })
			next[address(m)] = responder{foreign, time.Now().Add(identityTime)}
			l.responders.Store(&next)
		}()
	}
	return true
}

// identify returns the holder of a member's name, according to the agent at its address. It is zero if that is unknown. It blocks.
func (l *library) identify(m messages.Member) (current messages.Member) {
	pool, _ := l.readPool(address(m))
	if i := slices.IndexFunc(pool, func(n messages.Member) bool { return n.Name == m.Name }); i >= 0 {
		return pool[i]
	}
	return current
}
