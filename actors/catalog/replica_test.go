package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// replicaReads are the queries that a client agent answers from its replica.
func replicaReads() (all []blockingRead) {
	for _, r := range blockingReads() {
		switch args := r.args.(type) {
		case *wire.ServiceSpecificRequest:
			if args.Connect {
				continue
			}
		case *wire.NodeSpecificRequest, *wire.ChecksInStateRequest, *wire.DCSpecificRequest:
		default:
			continue
		}
		switch r.method.Name() {
		case endpoint.NodeSessions.Name(), endpoint.NodeInfo.Name(), endpoint.ServiceList.Name():
		default:
			all = append(all, r)
		}
	}
	return all
}

// follower is a replica that loads the catalog and applies its changes.
type follower struct {
	*testing.T
	server  *testFSM
	replica *FSM
	copy    *Replica
	index   uint64
}

func newFollower(t *testing.T) *follower {
	replica := NewFSM()
	return &follower{T: t, server: newTestFSM(t), replica: replica, copy: NewReplica(replica)}
}

// load loads the catalog in small pages. Writes may come between them.
func (f *follower) load(meanwhile func()) {
	var pages []*wire.ReplicaSnapshot
	for next := ""; len(pages) == 0 || next != ""; meanwhile() {
		p := new(wire.ReplicaSnapshot)
		p.Index, p.Records, p.Next = f.server.View().Registrations(next, 1, nil)
		pages, next = append(pages, p), p.Next
	}
	if err := f.copy.Load(pages[0].Index, pages); err != nil {
		f.load(func() {})
		return
	}
	f.index = pages[0].Index
}

// follow applies the changes, and loads the catalog again if it has to.
func (f *follower) follow() {
	f.Helper()
	_, changes, ok := f.server.View().ChangesSince(nil, f.index, 1<<20)
	if !ok {
		f.Fatal("the server has forgotten a change")
	}
	for _, c := range changes {
		if err := f.copy.Apply(c.Index, c.Entry); errors.Is(err, state.ErrRenamed) {
			f.load(func() {})
			break
		} else if err != nil {
			f.Fatal(err)
		}
		f.index = c.Index
	}
	if f.copy.Digest() != f.server.View().Digest() {
		f.Fatalf("the digests differ at index %d", f.index)
	}
	f.copy.Publish()
}

// randomTxn returns a transaction that changes two nodes. It has conditions that are true now.
func (f *follower) randomTxn(random *rand.Rand) *wire.TxnRequest {
	var ops wire.TxnOps
	for _, name := range []string{"n1", "n3"} {
		node := wire.Node{Node: name, Address: fmt.Sprint(random.IntN(3))}
		if _, now := f.server.View().Node(nil, name); now != nil {
			node.ID, node.ModifyIndex = now.ID, now.ModifyIndex
		}
		ops = append(ops,
			&wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogCAS, Node: node}},
			&wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogGet, Node: node}},
			&wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: name, Service: wire.NodeService{ID: "1", Service: "web", Port: random.IntN(3)}}})
	}
	return &wire.TxnRequest{Ops: ops}
}

// TestReplicaIsLikeServer reads from a replica and then waits at the server, while both change. The answers must be
// equal when the replica has all changes. A client must be told when it has an old one.
func TestReplicaIsLikeServer(t *testing.T) {
	reads := replicaReads()
	for seed := range uint64(tier.Size(1, 8)) {
		t.Run(fmt.Sprintf("seed_%d", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 3))
			f := newFollower(t)
			f.load(func() {})
			write := func() {
				if random.IntN(4) == 0 {
					f.server.apply(wire.TxnRequestType, f.randomTxn(random))
				} else {
					f.server.apply(randomEntry(random))
				}
			}
			for range 300 {
				write()
				switch random.IntN(10) {
				case 0, 1, 2:
					f.follow()
				case 3:
					f.load(func() {
						for range random.IntN(4) {
							write()
						}
					})
					f.follow()
				}
				_, missing, _ := f.server.View().ChangesSince(nil, f.index, 1<<20)
				if f.replica.View().LastIndex() == 0 {
					continue // it does not answer yet
				}
				for _, c := range reads {
					if random.IntN(10) > 0 {
						continue
					}
					c.poll(t, f.replica)
					now := blockingRead{method: c.method, args: c.args}
					now.poll(t, f.server.FSM)
					same := c.seen == now.seen
					told, _ := c.poll(t, f.server.FSM)
					if !same && (len(missing) == 0 || !told) {
						t.Fatalf("%s: the replica lacks %d changes, and the client is told: %v. The server answers\n%s", &c, len(missing), told, now.seen)
					}
				}
			}
		})
	}
}

// TestReplicaHasVirtualAddresses checks that a replica has the addresses of services that come after it was loaded. Only servers know
// the config entries with which they assign them.
func TestReplicaHasVirtualAddresses(t *testing.T) {
	f := newFollower(t)
	for _, key := range []string{wire.MetadataVirtualIPs, wire.MetadataGatewayVirtualIPs} {
		f.server.apply(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: key, Value: "true"}})
	}
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
	f.load(func() {})
	proxy := func(of string) wire.NodeService {
		return wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: of + "-proxy", Service: of + "-proxy", Port: 20000, Proxy: wire.ConnectProxyConfig{DestinationServiceName: of}}
	}
	web := proxy("web")
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &web})
	f.server.apply(wire.TxnRequestType, &wire.TxnRequest{Ops: wire.TxnOps{{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n", Service: proxy("db")}}}})
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{Kind: wire.ServiceKindTerminatingGateway, ID: "exit", Service: "exit"}})
	f.server.apply(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &api.TerminatingGatewayConfigEntry{
		Kind: api.TerminatingGateway, Name: "exit", Services: []api.LinkedService{{Name: "bank"}},
	}})
	f.follow()
	for service, tag := range map[string]string{"web-proxy": "consul-virtual", "db-proxy": "consul-virtual", "exit": "consul-virtual:bank"} {
		_, want := f.server.View().ServiceNodes(nil, service, nil)
		_, got := f.replica.View().ServiceNodes(nil, service, nil)
		if len(want) != 1 || len(got) != 1 || want[0].ServiceTaggedAddresses[tag].Address == "" || !maps.Equal(got[0].ServiceTaggedAddresses, want[0].ServiceTaggedAddresses) {
			t.Errorf("%s: the replica has %+v, the server %+v", service, got, want)
		}
	}
}

// TestChangesHaveNoSecret writes with a token in each way that replicas follow. They need only the right to read the catalog.
func TestChangesHaveNoSecret(t *testing.T) {
	f := newFollower(t)
	f.server.apply(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataVirtualIPs, Value: "true"},
	})
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "gone", Address: "10.0.0.2"})
	f.load(func() {})
	by := wire.WriteRequest{Token: "the secret of the writer"}
	native := &wire.NodeService{ID: "web", Service: "web", Connect: wire.ServiceConnect{Native: true}}
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", WriteRequest: by})
	f.server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: native, WriteRequest: by})
	f.server.apply(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "gone", WriteRequest: by})
	f.server.apply(wire.TxnRequestType, &wire.TxnRequest{WriteRequest: by, Ops: wire.TxnOps{
		{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n", Service: wire.NodeService{ID: "db", Service: "db"}}},
	}})
	_, changes, _ := f.server.View().ChangesSince(nil, f.index, 1<<20)
	for _, c := range changes {
		if bytes.Contains(c.Entry, []byte(by.Token)) {
			t.Errorf("the change %d has the secret: %q", c.Index, c.Entry)
		}
	}
	f.follow()
	_, gone := f.replica.View().Node(nil, "gone")
	if len(changes) != 4 || gone != nil || !f.replica.View().ServiceExists("web") || !f.replica.View().ServiceExists("db") {
		t.Errorf("%d changes have not brought the replica up to date", len(changes))
	}
}
