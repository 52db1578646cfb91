package peering

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

var seeds = flag.Uint64("peering-seeds", 10, "the number of histories in TestImportsEqualExports")

var generatedServices = []string{"web", "db", "cache"}

// TestImportsEqualExports mixes generated writes with restores, elections and partitions on both sides. After each quiet period, each
// cluster must have exactly what the other one exports.
func TestImportsEqualExports(t *testing.T) {
	tier.Long(t)
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, r := peered(t), rand.New(rand.NewPCG(seed, 0))
				restores := []func(){w.east.save(), w.west.save()}
				for round := 0; round < 20 && !t.Failed(); round++ {
					cut := r.IntN(4) == 0
					if cut {
						w.cut()
					}
					for range 1 + r.IntN(20) {
						switch c := oneOf(r, w.east, w.west); r.IntN(25) {
						case 0:
							restores = append(restores, c.save())
						case 1:
							oneOf(r, restores...)()
						case 2:
							c.elect()
						default:
							c.writeAtRandom(r)
						}
					}
					if cut {
						w.repair()
					}
					time.Sleep(10 * time.Second)
					synctest.Wait()
					w.east.hasExportsOf(w.west, round)
					w.west.hasExportsOf(w.east, round)
				}
				w.noDuplicateLogged()
			})
		})
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// writeAtRandom uses few names, so that instances move between services, and nodes are renamed. The state may reject a write.
func (c *cluster) writeAtRandom(r *rand.Rand) {
	try := func(t wire.MessageType, body any) {
		entry, err := wire.Encode(t, body)
		c.must(err)
		c.apply(entry)
	}
	node, id := oneOf(r, "a", "b", "c"), oneOf(r, "one", "two")
	switch r.IntN(12) {
	case 0:
		try(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: node})
	case 1:
		try(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: node, ServiceID: id})
	case 2:
		try(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: node, CheckID: id})
	case 3:
		c.export(oneOf(r, []string{wire.WildcardName}, generatedServices[:1], generatedServices[1:])...)
	case 4:
		_, roots, config := c.View().CARoots(nil)
		root, _, err := connectca.New(config, time.Now())
		c.must(err)
		root.Active = true
		try(wire.ConnectCARequestType, &wire.CARequest{Op: wire.CASetRoots, Index: roots[0].ModifyIndex, Roots: []*wire.CARoot{root}})
	default:
		request := &wire.RegisterRequest{
			Node: node, ID: oneOf(r, "", "", "00000000-0000-4000-8000-000000000001"), Address: oneOf(r, "192.0.2.1", "192.0.2.2"),
			NodeMeta: oneOf(r, nil, map[string]string{"rack": "1"}),
			Service:  &wire.NodeService{ID: id, Service: oneOf(r, generatedServices...), Port: oneOf(r, 80, 81), Tags: oneOf(r, nil, []string{"v2"})},
		}
		if r.IntN(2) == 0 {
			request.Check = &wire.HealthCheck{Node: node, CheckID: id, ServiceID: oneOf(r, id, ""), Status: oneOf(r, wire.HealthPassing, wire.HealthCritical)}
		}
		try(wire.RegisterRequestType, request)
	}
}

func describe(instances wire.CheckServiceNodes) (lines []string) {
	for _, n := range instances {
		var statuses []string
		for _, check := range n.Checks {
			statuses = append(statuses, check.Status)
		}
		slices.Sort(statuses) // the worst one first
		lines = append(lines, fmt.Sprintln(n.Service.Service, n.Service.ID, n.Service.Port, n.Service.Tags, n.Node.Node, n.Node.Address, n.Node.Meta, statuses[:min(1, len(statuses))]))
	}
	return lines
}

func (c *cluster) hasExportsOf(peer *cluster, round int) {
	c.Helper()
	var got, want []string
	source, imported := peer.View(), c.View().Imported(peer.name)
	_, entry := source.ConfigEntry(nil, api.ExportedServices, "default")
	for _, name := range generatedServices {
		if slices.ContainsFunc(wire.PlainEntry(entry).(*api.ExportedServicesConfigEntry).Services, func(s api.ExportedService) bool {
			return s.Name == name || s.Name == wire.WildcardName
		}) {
			_, instances := source.CheckServiceNodes(nil, name)
			want = append(want, describe(instances)...)
		}
		_, instances := imported.CheckServiceTagNodes(nil, name, nil)
		got = append(got, describe(instances)...)
	}
	_, nodes := imported.NodeDump(nil)
	for _, n := range nodes {
		if len(n.Services) == 0 {
			got = append(got, "the node "+n.Node+" without services\n")
		}
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		c.Errorf("round %d: %s has imported\n%swant\n%s", round, c.name, strings.Join(got, ""), strings.Join(want, ""))
	}
	_, roots, _ := source.CARoots(nil)
	if bundle := c.View().TrustBundle(peer.name); bundle == nil || !slices.Equal(bundle.RootPEMs, []string{roots[0].RootCert}) {
		c.Errorf("round %d: %s does not have the current CA root of %s", round, c.name, peer.name)
	}
}

func TestClaims(t *testing.T) {
	on := func(node, address, id string) wire.CheckServiceNodes {
		return wire.CheckServiceNodes{{Node: &wire.Node{Node: node, Address: address}, Service: &wire.NodeService{ID: id}}}
	}
	c := newClaims()
	for i, step := range []struct {
		service   string
		instances wire.CheckServiceNodes
		want      []string
	}{
		{"web", on("a", "1", "one"), nil},
		{"db", on("a", "1", "two"), nil},
		{"db", on("a", "2", "two"), []string{"web"}}, // the node's address
		{"web", on("a", "2", "one"), nil},
		{"db", on("a", "2", "one"), []string{"web"}}, // the instance's ID
		{"db", nil, nil},
	} {
		if got := c.record(step.service, claimsOf(step.service, step.instances)); !slices.Equal(got, step.want) {
			t.Errorf("step %d overwrites %v, want %v", i, got, step.want)
		}
	}
	if len(c.rows) > 0 {
		t.Errorf("%d rows are left", len(c.rows))
	}
}

func TestEmptyNodeIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := peered(t)
		w.east.write(wire.RegisterRequestType, &wire.RegisterRequest{PeerName: "west", Node: "empty", Address: "192.0.2.9"})
		w.east.imports("nothing@empty", web)
		w.east.elect()
		w.east.imports(web)
	})
}
