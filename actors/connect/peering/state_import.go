package peering

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// This file converts the instances that a peer sends into catalog writes.

// received checks and completes the instances that a peer has sent for a service.
func received(peer, service string, instances wire.CheckServiceNodes) error {
	for _, n := range instances {
		if err := checkInstance(service, n); err != nil {
			return err
		}
		if _, err := uuid.ParseUUID(n.Node.ID); err != nil {
			n.Node.ID = "" // Consul servers could not store it
		}
		s := n.Service
		s.PeerName, s.TaggedAddresses = peer, withoutVirtual(s.TaggedAddresses)
		if s.Weights == nil || wire.ValidateWeights(s.Weights) != nil {
			s.Weights = &wire.Weights{Passing: 1, Warning: 1}
		}
		for _, c := range n.Checks {
			c.PeerName, c.Node, c.ServiceID, c.ServiceName, c.Status = peer, n.Node.Node, s.ID, s.Service, knownStatus(c.Status)
		}
		slices.SortFunc(n.Checks, func(a, b *wire.HealthCheck) int {
			return cmp.Compare(identity.Fold(a.CheckID), identity.Fold(b.CheckID))
		})
	}
	return nil
}

func checkInstance(service string, n wire.CheckServiceNode) error {
	switch {
	case n.Node == nil || n.Service == nil:
		return errors.New("an instance has no node or no service")
	case !identity.Equal(n.Service.Service, service):
		return fmt.Errorf("an instance belongs to a different service, %.100q", n.Service.Service)
	case n.Service.Kind != wire.ServiceKindTypical && n.Service.Kind != wire.ServiceKindConnectProxy:
		return fmt.Errorf("an instance has the unsupported kind %.100q", n.Service.Kind)
	}
	names := []string{service, n.Node.Node, n.Service.ID}
	if n.Service.Kind == wire.ServiceKindConnectProxy {
		names = append(names, n.Service.Proxy.DestinationServiceName)
	}
	for _, c := range n.Checks {
		names = append(names, c.CheckID)
	}
	for _, name := range names {
		if name == "" || strings.ContainsRune(name, 0) {
			return fmt.Errorf("an instance has the invalid name or ID %.100q", name)
		}
	}
	return nil
}

// instanceKey identifies an instance in the catalog.
type instanceKey struct{ node, id string }

func keyOf(n wire.CheckServiceNode) instanceKey {
	return instanceKey{identity.Fold(n.Node.Node), identity.Fold(n.Service.ID)}
}

// sentFields encodes the fields of an instance that a peer sends.
func sentFields(n wire.CheckServiceNode) []byte {
	s := *n.Service
	s.TaggedAddresses, n.Service = withoutVirtual(s.TaggedAddresses), &s
	return wire.PeerInstancesFormat.Marshal(&wire.PeerInstances{Nodes: wire.CheckServiceNodes{n}})
}

// storedSize estimates the space that instances take, in bytes. It omits their statuses, so that a health change is never growth.
func storedSize(instances ...wire.CheckServiceNode) (size int64) {
	const rowOverhead = 700 // for a node, a service or a check
	for _, n := range instances {
		size += int64(len(sentFields(n)) + 2*rowOverhead)
		for _, c := range n.Checks {
			size += int64(rowOverhead - len(c.Status))
		}
	}
	return size
}

// withoutGrowth returns the sent instances without the new ones. An instance that has grown keeps its stored registration and, if
// the new ones are larger, its checks.
func withoutGrowth(stored, sent wire.CheckServiceNodes) (kept wire.CheckServiceNodes) {
	known := byKey(stored)
	for _, n := range sent {
		was, ok := known[keyOf(n)]
		if !ok {
			continue
		}
		if storedSize(n) > storedSize(was) {
			n.Node, n.Service = was.Node, was.Service
		}
		if storedSize(n) > storedSize(was) {
			n = was
		}
		kept = append(kept, n)
	}
	return kept
}

// registrations returns the log entries for a service's new and changed instances.
func registrations(catalog state.Imported, peer, service string, instances wire.CheckServiceNodes) (entries []*wire.RegisterRequest) {
	_, all := catalog.CheckServiceTagNodes(nil, service, nil)
	stored := byKey(all)
	for _, n := range instances {
		if was, known := stored[keyOf(n)]; known && bytes.Equal(sentFields(was), sentFields(n)) {
			continue
		}
		entries = append(entries, &wire.RegisterRequest{
			PeerName: peer, Datacenter: n.Node.Datacenter, ID: n.Node.ID, Node: n.Node.Node, Address: n.Node.Address,
			TaggedAddresses: n.Node.TaggedAddresses, NodeMeta: n.Node.Meta, Locality: n.Node.Locality, Service: n.Service, Checks: n.Checks,
		})
	}
	return entries
}

// deregistrations returns the log entries that remove a service's instances and checks that the peer no longer lists. A node is
// removed with its last instance.
func deregistrations(catalog state.Imported, peer, service string, instances wire.CheckServiceNodes) (entries []*wire.DeregisterRequest) {
	_, stored := catalog.CheckServiceTagNodes(nil, service, nil)
	sent, remaining := byKey(instances), map[string]int{}
	for _, was := range stored {
		node := was.Node.Node
		if n, stays := sent[keyOf(was)]; stays {
			for _, c := range was.Checks {
				if !slices.ContainsFunc(n.Checks, func(other *wire.HealthCheck) bool { return identity.Equal(other.CheckID, c.CheckID) }) {
					entries = append(entries, &wire.DeregisterRequest{PeerName: peer, Node: node, CheckID: c.CheckID})
				}
			}
			continue
		}
		if _, counted := remaining[node]; !counted {
			_, on := catalog.NodeServices(nil, node)
			remaining[node] = len(on.Services)
		}
		entry := &wire.DeregisterRequest{PeerName: peer, Node: node}
		if remaining[node]--; remaining[node] > 0 {
			entry.ServiceID = was.Service.ID
		}
		entries = append(entries, entry)
	}
	return entries
}

func byKey(instances wire.CheckServiceNodes) map[instanceKey]wire.CheckServiceNode {
	all := make(map[instanceKey]wire.CheckServiceNode, len(instances))
	for _, n := range instances {
		all[keyOf(n)] = n
	}
	return all
}

// unexported returns the stored services that are no longer exported, and are not an exported service's proxies.
func unexported(stored, exported []string) []string {
	stays := map[identity.Key]bool{}
	for _, name := range exported {
		stays[identity.KeyOf(name)], stays[identity.KeyOf(name+proxySuffix)] = true, true
	}
	return slices.DeleteFunc(stored, func(name string) bool { return stays[identity.KeyOf(name)] })
}
