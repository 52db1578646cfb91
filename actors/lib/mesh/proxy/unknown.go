package proxy

import (
	"cmp"
	"maps"
	"slices"
)

// WithLastKnown returns a snapshot in which the proxy's previous one, which may be nil, fills in unknown instances and pending
// upstreams. After a restart, an agent knows less about an unreachable datacenter than its proxies do.
func (snap *Snapshot) WithLastKnown(last *Snapshot) *Snapshot {
	if last == nil {
		return snap
	}
	next := *snap
	next.Upstreams = make([]*Upstream, 0, len(snap.Upstreams))
	for _, u := range snap.Upstreams {
		next.Upstreams = append(next.Upstreams, u.withLastKnown(last.Upstream(u.ID)))
	}
	for _, pending := range snap.Pending {
		if before := last.Upstream(pending.ID); before != nil && snap.Upstream(pending.ID) == nil {
			u := *before
			u.Settings = pending.Settings
			next.Upstreams = append(next.Upstreams, &u)
		}
	}
	slices.SortStableFunc(next.Upstreams, func(a, b *Upstream) int { return cmp.Compare(a.ID, b.ID) })
	return &next
}

func (u *Upstream) withLastKnown(last *Upstream) *Upstream {
	if last == nil {
		return u
	}
	next := *u
	next.Targets = maps.Clone(u.Targets)
	for id, t := range u.Targets {
		before := last.Targets[id]
		if t.Instances != nil || before == nil || (t.Peer == nil) != (before.Peer == nil) || u.filterOf(id) != last.filterOf(id) {
			continue
		}
		filled := *t
		filled.Instances = before.Instances
		if !MayKeep(before.Instances.Origin(), u.Unanswered) {
			filled.Instances = &Instances{}
		}
		if t.Gateways != nil && len(t.Gateways.Nodes) == 0 {
			filled.Gateways = cmp.Or(before.Gateways, t.Gateways)
		}
		next.Targets[id] = &filled
	}
	return &next
}

// filterOf returns the filter of a target's subset.
func (u *Upstream) filterOf(id string) string {
	if u.Chain == nil || u.Chain.Targets[id] == nil {
		return ""
	}
	return u.Chain.Targets[id].Subset.Filter
}

// Origin returns the datacenter or peer in which a prepared query has found its instances, or "" if there are none. found may be nil.
func (found *Instances) Origin() string {
	switch {
	case found == nil || len(found.Nodes) == 0:
		return ""
	case found.Nodes[0].Node.PeerName != "":
		return "peer:" + found.Nodes[0].Node.PeerName
	}
	return found.Nodes[0].Node.Datacenter
}

// MayKeep reports whether a proxy keeps its instances from an origin while the current ones are unknown. It drops them if a prepared
// query has only lacked responses from other datacenters.
func MayKeep(origin string, unanswered []string) bool {
	return origin == "" || len(unanswered) == 0 || slices.Contains(unanswered, origin)
}
