package dispatch

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The reports about the cluster. Consul has all of them.
var (
	// StatusLeader returns the address of the leader, "" when there is none.
	StatusLeader = &Operation[wire.DCSpecificRequest, string]{Method: "Status.Leader", Needs: Needs[wire.DCSpecificRequest](acl.Anyone), Run: statusLeader, Traits: endpoint.AnyServer}
	// StatusPeers returns the addresses of the peer set.
	StatusPeers = &Operation[wire.DCSpecificRequest, []string]{Method: "Status.Peers", Needs: Needs[wire.DCSpecificRequest](acl.Anyone), Run: statusPeers, Traits: endpoint.AnyServer}
	// ListDatacenters returns the names of the datacenters, the nearest first.
	ListDatacenters = &Operation[wire.DatacentersRequest, []string]{Method: "Catalog.ListDatacenters", Needs: Needs[wire.DatacentersRequest](acl.Anyone), Run: listDatacenters, Traits: endpoint.AnyServer | endpoint.Cached}
	// DatacenterMaps returns the servers of each datacenter with their WAN coordinates.
	DatacenterMaps = &Operation[wire.EmptyReadRequest, []wire.DatacenterMap]{Method: "Coordinate.ListDatacenters", Needs: Needs[wire.EmptyReadRequest](acl.Anyone), Run: datacenterMaps, Traits: endpoint.AnyServer}
)

func statusLeader(_ context.Context, a Access, _ *wire.DCSpecificRequest, reply *string) error {
	if s := a.cfg.Status.Load(); s != nil && !a.AwaitsRestore() {
		*reply = s.LeaderAddr
	}
	return nil
}

func statusPeers(ctx context.Context, a Access, _ *wire.DCSpecificRequest, reply *[]string) error {
	set, err := ask.Do(ctx, a.cfg.Raft, &messages.GetRaftConfiguration{})
	if err != nil {
		return err
	}
	for _, s := range set.Servers {
		*reply = append(*reply, s.Address)
	}
	return nil
}

func listDatacenters(_ context.Context, a Access, _ *wire.DatacentersRequest, reply *[]string) error {
	*reply = a.Datacenters()
	return nil
}

// Datacenters returns the names of the datacenters that this agent knows without asking a
// server: its own first, then the nearest. A client agent knows only its own.
func (inv *Invoker) Datacenters() []string { return byDistance(inv.cfg.Datacenter, inv.wan()) }

func datacenterMaps(_ context.Context, a Access, _ *wire.EmptyReadRequest, reply *[]wire.DatacenterMap) error {
	*reply = mapsOf(a.wan())
	return nil
}

// wan returns the newest view of the WAN pool, an empty one when there is none.
func (inv *Invoker) wan() *messages.PoolView {
	if inv.cfg.WAN != nil {
		if view := inv.cfg.WAN.Load(); view != nil {
			return view
		}
	}
	return &messages.PoolView{}
}

// byDistance returns the names of the datacenters of a WAN pool, our own first, then the
// nearest. The distance of a datacenter is the median of its servers. Datacenters at the
// same distance, or at an unknown one, are sorted by name.
func byDistance(own string, wan *messages.PoolView) []string {
	away := map[string][]float64{}
	for _, m := range wan.Members {
		if dc := m.Tags["dc"]; dc != "" && dc != own && m.Status != messages.MemberLeft {
			away[dc] = append(away[dc], roundTrip(wan, m.Name))
		}
	}
	median := make(map[string]float64, len(away))
	for dc, all := range away {
		slices.Sort(all)
		median[dc] = all[len(all)/2]
	}
	names := slices.SortedFunc(maps.Keys(median), func(a, b string) int {
		return cmp.Or(cmp.Compare(median[a], median[b]), strings.Compare(a, b))
	})
	return append([]string{own}, names...)
}

// roundTrip returns the round-trip time to a member in seconds, infinite if it is unknown.
func roundTrip(view *messages.PoolView, name string) float64 {
	if view.Coordinate == nil {
		return math.Inf(1)
	}
	here, there := view.Coordinate(view.Local), view.Coordinate(name)
	if here == nil || there == nil || !here.IsCompatibleWith(there) {
		return math.Inf(1)
	}
	return here.DistanceTo(there).Seconds()
}

// mapsOf returns the servers of a WAN pool with their coordinates, by the names of
// datacenters.
func mapsOf(wan *messages.PoolView) []wire.DatacenterMap {
	byDC := map[string]wire.Coordinates{}
	for _, m := range wan.Members {
		dc := m.Tags["dc"]
		if dc == "" || m.Status == messages.MemberLeft {
			continue
		}
		if byDC[dc] == nil {
			byDC[dc] = wire.Coordinates{} // an empty list, which is not null in JSON
		}
		if wan.Coordinate == nil {
			continue
		}
		if coord := wan.Coordinate(m.Name); coord != nil {
			byDC[dc] = append(byDC[dc], &wire.Coordinate{
				Node: strings.TrimSuffix(m.Name, "."+dc), Segment: m.Tags["segment"], Coord: coord,
			})
		}
	}
	all := make([]wire.DatacenterMap, 0, len(byDC))
	for _, dc := range slices.Sorted(maps.Keys(byDC)) {
		all = append(all, wire.DatacenterMap{Datacenter: dc, AreaID: "wan", Coordinates: byDC[dc]})
	}
	return all
}
