package peering

import (
	"hash/maphash"
	"slices"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Services are sent separately, but share rows at the importer: their nodes, and instance IDs, which can move between services. A
// slow stream skips states, so a change that is undone can reach the importer through one service only. It would stay there,
// because the other services look unchanged. The exporter therefore sends a service again when another one has overwritten its rows.

// claim says that a row of the importer has a value. Both are hashes.
type claim struct{ row, value uint64 }

var claimSeed = maphash.MakeSeed()

// claimsOf returns the claims that the instances of a service make.
func claimsOf(service string, instances wire.CheckServiceNodes) (all []claim) {
	hash := func(kind, a, b string) uint64 {
		return maphash.Comparable(claimSeed, [3]string{kind, identity.Fold(a), identity.Fold(b)})
	}
	for _, n := range instances {
		node := wire.PeerInstancesFormat.Marshal(&wire.PeerInstances{Nodes: wire.CheckServiceNodes{{Node: n.Node}}})
		all = append(all,
			claim{hash("node", n.Node.Node, ""), maphash.Bytes(claimSeed, node)},
			claim{hash("instance", n.Node.Node, n.Service.ID), hash("service", service, "")})
		if n.Node.ID != "" {
			all = append(all, claim{hash("node ID", n.Node.ID, ""), hash("node", n.Node.Node, "")})
		}
	}
	return all
}

// claims holds the claims of the latest sent version of each service.
type claims struct {
	rows      map[uint64]claimedRow
	byService map[string][]claim
}

type claimedRow struct {
	value    uint64
	services []string
}

func newClaims() claims {
	return claims{rows: map[uint64]claimedRow{}, byService: map[string][]claim{}}
}

// record replaces the claims of a service. It drops and returns the other services whose claims they contradict.
func (c claims) record(service string, all []claim) (overwritten []string) {
	c.drop(service)
	for _, claim := range all {
		if row := c.rows[claim.row]; row.value != claim.value {
			for _, other := range slices.Clone(row.services) {
				if other != service {
					c.drop(other)
					overwritten = append(overwritten, other)
				}
			}
		}
		services := c.rows[claim.row].services
		if !slices.Contains(services, service) {
			services = append(services, service)
		}
		c.rows[claim.row] = claimedRow{claim.value, services}
	}
	c.byService[service] = all
	return overwritten
}

func (c claims) drop(service string) {
	for _, claim := range c.byService[service] {
		row := c.rows[claim.row]
		if row.services = slices.DeleteFunc(row.services, func(s string) bool { return s == service }); len(row.services) > 0 {
			c.rows[claim.row] = row
		} else {
			delete(c.rows, claim.row)
		}
	}
	delete(c.byService, service)
}
