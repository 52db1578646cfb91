package certs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// A leaf certificate is renewed at a random point between these fractions of its lifetime, so that certificates issued together
	// are not renewed together. The values are Consul's.
	renewFrom, renewUntil = 0.6, 0.9
	// leafRetry is the delay after a failed renewal. The old certificate is used meanwhile.
	leafRetry = 30 * time.Second
	// maxLeaves limits the cached certificates that no client is waiting on, because clients choose the service names.
	maxLeaves = 16384
	// minLeaves certificates stay cached however long they are idle, so that their proxies can restart while the servers are down. Beyond
	// that, each new service checks leavesChecked random certificates, and evicts any that was idle for maxLeafIdle.
	minLeaves, leavesChecked = 512, 16
	maxLeafIdle              = 5 * time.Minute
	// expiredShown is how long a certificate that could not be renewed stays listed after it expires.
	expiredShown = 24 * time.Hour
)

// leafKey identifies what a leaf certificate is for.
type leafKey struct {
	datacenter, service string
	names               string // separated by spaces
	gateway             bool
}

func keyOf(r *messages.GetLeaf) leafKey {
	return leafKey{r.Datacenter, r.Service, strings.Join(r.Names, " "), r.MeshGateway}
}

// activeRoot is a datacenter's active CA root, and the index at which it was read.
type activeRoot struct {
	id    string
	index uint64
}

// latest returns the root that was read at the higher index.
func (r activeRoot) latest(other activeRoot) activeRoot {
	if other.index > r.index {
		return other
	}
	return r
}

// leaf is the certificate of a service in the mesh. Only usedAt changes.
type leaf struct {
	cert     *wire.IssuedCert
	root     activeRoot // the active root when it was issued
	renewAt  time.Time
	usedAt   time.Time // when a request last began or ended
	overdue  bool      // a renewal has failed
	failedAt time.Time // of the last failed renewal, also after the certificate has expired
}

// leaves holds each service's latest certificate.
type leaves map[leafKey]*leaf

// current returns a service's certificate, or nil if a new one must be issued. root may come from a stale server, so it counts
// only if its index is newer.
func (l leaves) current(key leafKey, root activeRoot, at time.Time) *leaf {
	have := l[key]
	if have == nil || !at.Before(have.renewAt) || root.id != have.root.id && root.index > have.root.index {
		return nil
	}
	return have
}

// add stores a new certificate, with a higher index than the previous one. chance is in [0, 1). A certificate that is already due
// for renewal comes from a server with a wrong clock, and is still used for leafRetry.
func (l leaves) add(key leafKey, cert *wire.IssuedCert, root activeRoot, at time.Time, chance float64) *leaf {
	own := *cert
	if before := l[key]; before != nil {
		own.ModifyIndex = max(own.ModifyIndex, before.cert.ModifyIndex+1)
	}
	own.CreateIndex = own.ModifyIndex
	life := own.ValidBefore.Sub(own.ValidAfter)
	part := renewFrom + chance*(renewUntil-renewFrom)
	next := &leaf{cert: &own, root: root, usedAt: at, renewAt: own.ValidAfter.Add(time.Duration(part * float64(life)))}
	if soonest := at.Round(0).Add(leafRetry); next.renewAt.Before(soonest) { // wall time, without a monotonic reading
		next.renewAt = soonest
	}
	l[key] = next
	return next
}

// keep returns the old certificate after a failed renewal, or nil if it has expired. The next attempt follows after leafRetry.
func (l leaves) keep(key leafKey, rootIndex uint64, at time.Time) *leaf {
	have := l[key]
	if have == nil {
		return nil
	}
	next := *have
	next.failedAt, l[key] = at, &next
	if !at.Before(have.cert.ValidBefore) {
		return nil
	}
	next.renewAt, next.overdue = at.Round(0).Add(leafRetry), true
	next.root.index = max(have.root.index, rootIndex) // otherwise every request would retry immediately
	return &next
}

// evictIdle keeps services that no longer exist from filling the cache. An overdue certificate stays, because it is listed.
func (l leaves) evictIdle(next leafKey, needed func(leafKey) bool, at time.Time) {
	left := leavesChecked
	for key, have := range l {
		if left--; left < 0 || len(l) < minLeaves || l[next] != nil {
			return
		}
		if at.Sub(have.usedAt) >= maxLeafIdle && !have.overdue && !needed(key) {
			delete(l, key)
		}
	}
}

// makeRoom evicts the certificate with the earliest renewal if the cache is full. It keeps any certificate that a client is
// waiting for, because the agent would have to reissue it.
func (l leaves) makeRoom(next leafKey, awaited func(leafKey) bool) {
	if l[next] != nil || len(l) < maxLeaves {
		return
	}
	var oldest leafKey
	for key, have := range l {
		if first := l[oldest]; (first == nil || have.renewAt.Before(first.renewAt)) && !awaited(key) {
			oldest = key
		}
	}
	delete(l, oldest)
}

// list returns each certificate that a client is waiting for or whose renewal has failed.
func (l leaves) list(awaited func(leafKey) bool, at time.Time) []messages.LeafState {
	all := []messages.LeafState{}
	for key, have := range l {
		if end := have.cert.ValidBefore; awaited(key) || have.overdue && at.Before(end.Add(expiredShown)) {
			all = append(all, messages.LeafState{Service: key.service, Datacenter: key.datacenter, ValidBefore: end, RenewAt: have.renewAt, Overdue: have.overdue})
		}
	}
	slices.SortFunc(all, func(a, b messages.LeafState) int {
		return cmp.Or(a.ValidBefore.Compare(b.ValidBefore), strings.Compare(a.Service, b.Service))
	})
	return all
}

// firstExpiry returns the earliest expiry among the certificates that clients are waiting on.
func (l leaves) firstExpiry(awaited func(leafKey) bool) (end time.Time, ok bool) {
	for key, have := range l {
		if awaited(key) && (!ok || have.cert.ValidBefore.Before(end)) {
			end, ok = have.cert.ValidBefore, true
		}
	}
	return end, ok
}
