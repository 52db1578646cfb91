package state_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestReplicaEqualsServer sends every kind of write, valid and with unusual values, mixed with conditional transactions. After
// each, a replica that follows the changes must have the server's rows and digest, and so must a new copy and a restored snapshot.
// It takes the flags of TestAcceptedWritesCanBeRestored.
func TestReplicaEqualsServer(t *testing.T) {
	for seed := *restoreSeed; seed < *restoreSeed+*restoreRounds; seed++ {
		t.Run(fmt.Sprint("seed_", seed), func(t *testing.T) {
			odd, all := oddValues{rand.New(rand.NewPCG(seed, 1))}, generators()
			all = append(all, slices.Repeat(slices.Concat(catalogGenerators(), txnGenerators()), 20)...)
			odd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			for some := range slices.Chunk(all, writesPerCluster/2) {
				followWrites(newCluster(t, odd), some)
			}
		})
	}
}

func followWrites(c *cluster, generators []*generator) {
	follower := copyOf(c)
	partials := []*partialReplica{
		{filter: func(_, service string) bool { return service != "web" }},
		{filter: func(node, service string) bool { return len(node)%2 == 0 && (service == "" || service == "web") }},
	}
	for _, g := range generators {
		request := g.request(c)
		fields := fieldsOf(reflect.ValueOf(request), nil, nil)[1:]
		_ = g.send(c, request) // a rejected write must not reach the replica either
		c.try(oddWrite{g, pick(c.oddValues, fields...), fields})
		c.prepare(&endpoint.TxnApply, conditionalTxn(c))
		follower.follow(c)
		wantSameCatalog(c, "the replica", follower.fsm.View())
		for _, p := range partials {
			p.follow(c)
		}
	}
	wantSameCatalog(c, "a new copy", copyOf(c).fsm.View())
	var snapshot bytes.Buffer
	restored := catalog.NewFSM()
	if err := catalog.WriteState(&snapshot, c.fsm.View()); err != nil {
		c.t.Fatal(err)
	}
	if err := restored.Restore(io.NopCloser(&snapshot)); err != nil {
		c.t.Fatal(err)
	}
	wantSameCatalog(c, "a restored snapshot", restored.View())
}

// conditionalTxn returns a transaction whose conditions hold on the server.
func conditionalTxn(c *cluster) *wire.TxnRequest {
	name := c.node()
	_, node := c.fsm.View().Node(nil, name)
	_, service := c.fsm.View().NodeService(nil, name, "web")
	_, check := c.fsm.View().NodeCheck(nil, name, "c")
	if check == nil || service == nil {
		return &wire.TxnRequest{}
	}
	n, s, k := *node, *service, *check
	n.Address, n.Meta = pick(c.oddValues, "10.0.0.1", "10.0.0.2"), pick(c.oddValues, nil, map[string]string{})
	s.Tags, k.Status = pick(c.oddValues, nil, []string{}, []string{"a"}), pick(c.oddValues, wire.HealthPassing, wire.HealthWarning)
	verb := func() wire.CatalogOp {
		return pick(c.oddValues, wire.CatalogCAS, wire.CatalogCAS, wire.CatalogGet, wire.CatalogDeleteCAS)
	}
	return &wire.TxnRequest{Ops: wire.TxnOps{
		{Check: &wire.TxnCheckOp{Verb: verb(), Check: k}},
		{Service: &wire.TxnServiceOp{Verb: verb(), Node: name, Service: s}},
		{Node: &wire.TxnNodeOp{Verb: verb(), Node: n}},
	}}
}

// replica is the state of a client agent.
type replica struct {
	fsm   *catalog.FSM
	copy  *catalog.Replica
	index uint64
}

// copyOf loads the catalog through the encoding of port 8300.
func copyOf(c *cluster) *replica { return filteredCopyOf(c, nil) }

func filteredCopyOf(c *cluster, filter state.RowFilter) *replica {
	var sent, page wire.ReplicaSnapshot
	sent.Index, sent.Records, sent.Next = c.fsm.View().Registrations("", 1<<20, filter)
	data, err := wire.Encode(0, &sent)
	if err == nil {
		err = wire.Decode(data[1:], len(data), &page)
	}
	r := &replica{fsm: catalog.NewFSM(), index: page.Index}
	if r.copy = catalog.NewReplica(r.fsm); err == nil {
		err = r.copy.Load(page.Index, []*wire.ReplicaSnapshot{&page})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	r.copy.Publish()
	return r
}

func (r *replica) follow(c *cluster) {
	last, changes, ok := c.fsm.View().ChangesSince(nil, r.index, state.MaxEntry)
	if !ok {
		c.t.Fatal("the server has forgotten a change")
	}
	for _, change := range changes {
		if err := r.copy.Apply(change.Index, change.Entry); err != nil || r.copy.Digest() != change.Digest {
			c.t.Fatalf("change %d gives another digest, or the error %v\nafter %q", change.Index, err, c.recent)
		}
	}
	r.index = last
}

// partialReplica follows the changes that a filter selects. It must always equal a new copy with that filter.
type partialReplica struct {
	*replica
	filter state.RowFilter
}

func (p *partialReplica) follow(c *cluster) {
	fresh := filteredCopyOf(c, p.filter)
	if p.replica == nil {
		p.replica = fresh
	}
	last, changes, _ := c.fsm.View().ChangesSince(nil, p.index, state.MaxEntry)
	for _, change := range changes {
		entry, ok := change.Filtered(p.filter)
		if !ok {
			p.replica = fresh
			return
		}
		if entry != nil {
			if err := p.copy.Apply(change.Index, entry); err != nil {
				c.t.Fatalf("a partial replica rejects change %d: %v\nafter %q", change.Index, err, c.recent)
			}
		}
	}
	if p.index = last; p.copy.Digest() != fresh.copy.Digest() {
		c.t.Fatalf("a partial replica differs from a new copy after %q", c.recent)
	}
}

func wantSameCatalog(c *cluster, name string, view *state.View) {
	want, got := c.fsm.View().ReplicatedRows(), view.ReplicatedRows()
	for _, table := range []string{"nodes", "services", "checks", "instances"} {
		if !reflect.DeepEqual(want[table], got[table]) {
			c.t.Fatalf("%s, table %s: %s\nafter %q", name, table, difference(describe(want[table]), describe(got[table])), c.recent)
		}
	}
	if view.Digest() != c.fsm.View().Digest() {
		c.t.Fatalf("%s has the same rows and another digest\nafter %q", name, c.recent)
	}
}

// TestDigestIsStable pins the digest of a small catalog. Agents of different releases compare their digests, so a release that
// computes another one makes every client agent of the previous release drop its replica.
func TestDigestIsStable(t *testing.T) {
	r := registration("n1")
	r.NodeMeta, r.Service.Proxy.Config = map[string]string{"a": "1", "b": "2"}, map[string]any{"c": 3, "d": []any{"4"}}
	entry, err := wire.Encode(wire.RegisterRequestType, r)
	if err != nil {
		t.Fatal(err)
	}
	fsm := catalog.NewFSM()
	fsm.Apply(&raft.Log{Index: 7, Data: entry})
	if got, want := fsm.View().Digest(), uint64(0x37c43505c852a7bb); got != want {
		t.Errorf("the digest is %#x, want %#x", got, want)
	}
}

// TestReplicaDecodesDeepValues registers ever deeper values at the deepest place of a service. A change and a page wrap the service
// in more levels than the registration does, and the replica must decode every one that the server accepts.
func TestReplicaDecodesDeepValues(t *testing.T) {
	for name, wrap := range map[string]func(any) any{
		"lists": func(v any) any { return []any{v} },
		"maps":  func(v any) any { return map[string]any{"k": v} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, oddValues{rand.New(rand.NewPCG(1, 1))})
			follower, accepted := copyOf(c), 0
			var value any = "x"
			for range wire.MaxDepth {
				r := registration("deep")
				r.Service.Connect.SidecarService = &wire.ServiceDefinition{Proxy: &wire.ConnectProxyConfig{Upstreams: []wire.Upstream{{Config: map[string]any{"k": value}}}}}
				if _, err := c.call(&endpoint.Register, r); err == nil {
					accepted++
				}
				follower.follow(c)
				copyOf(c)
				value = wrap(value)
			}
			if accepted != 48 {
				t.Errorf("%d levels were accepted, want 48", accepted)
			}
		})
	}
}
