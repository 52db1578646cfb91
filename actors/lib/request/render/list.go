// Package render encodes replies as the HTTP API's JSON.
//
// The agent that received a request for a list lets the server call List and JSON, and sends the resulting bytes to its client. That
// saves encoding and decoding each item as msgpack. With a server that cannot do this, the agent calls the same functions itself.
package render

import (
	"cmp"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// List returns the list in a reply as the HTTP API shows it, or the object for a few other replies. health selects among service
// instances. The result is nil if the reply is empty, or of another type. List does not modify the reply.
func List(reply wire.Reply, health wire.HealthFilterType) any {
	switch r := reply.(type) {
	case *wire.IndexedNodes:
		return nonEmpty(r.Nodes)
	case *wire.IndexedServices:
		if len(r.Services) > 0 {
			return r.Services
		}
	case *wire.IndexedServiceNodes:
		return nonEmpty(MapItems(r.ServiceNodes, instanceWithTags))
	case *wire.IndexedHealthChecks:
		return nonEmpty(MapItems(r.HealthChecks, Check))
	case *wire.IndexedCheckServiceNodes:
		return nonEmpty(instances(r.Nodes, health))
	case *wire.IndexedNodeDump:
		return nonEmpty(MapItems(slices.Concat(r.Dump, r.ImportedDump), NodeInfo))
	case *wire.IndexedNodesWithGateways:
		return cmp.Or(nonEmpty(r.Summaries), nonEmpty(r.Briefs))
	case *wire.IndexedCoordinates:
		return nonEmpty(r.Coordinates)
	case *wire.IndexedDirEntries:
		return nonEmpty(MapItems(r.Entries, Entry))
	case *wire.IndexedKeyList:
		return nonEmpty(r.Keys)
	case *wire.IndexedSessions:
		return nonEmpty(r.Sessions)
	case *wire.IndexedPreparedQueries:
		return nonEmpty(r.Queries)
	case *wire.IndexedConfigEntries:
		return nonEmpty(configentry.RenderAll(r.Entries))
	case *wire.IndexedIntentions:
		return nonEmpty(Intentions(r.Intentions))
	case *wire.ACLTokenListResponse:
		return nonEmpty(r.Tokens)
	case *wire.ACLPolicyListResponse:
		return nonEmpty(r.Policies)
	case *wire.ACLRoleListResponse:
		return nonEmpty(r.Roles)
	case *wire.ACLBindingRuleListResponse:
		return nonEmpty(r.BindingRules)
	}
	return object(reply)
}

func object(reply wire.Reply) any {
	switch r := reply.(type) {
	case *wire.IndexedNodeServices:
		if r.NodeServices != nil {
			services := make(map[string]*wire.NodeService, len(r.NodeServices.Services))
			for id, s := range r.NodeServices.Services {
				services[id] = Service(s)
			}
			return &wire.NodeServices{Node: r.NodeServices.Node, Services: services}
		}
	case *wire.IndexedNodeServiceList:
		if list := r.NodeServices; list.Node != nil {
			list.Services = MapItems(list.Services, Service)
			return &list
		}
	case *wire.IndexedMeshMap:
		if r.MeshMap != nil && len(r.MeshMap.Services) > 0 {
			return r.MeshMap
		}
	case *wire.ConfigEntryResponse:
		if r.Entry != nil {
			return configentry.Render(r.Entry)
		}
	}
	return nil
}

func nonEmpty[S ~[]T, T any](list S) any {
	if len(list) == 0 {
		return nil
	}
	return list
}

func instances(all wire.CheckServiceNodes, health wire.HealthFilterType) wire.CheckServiceNodes {
	shown := make(wire.CheckServiceNodes, 0, len(all))
	for _, n := range all {
		if health.Allows(n.Checks) {
			shown = append(shown, Instance(n))
		}
	}
	return shown
}

// Clients expect an empty list where the state has nil, which JSON shows as null. The state's objects are shared, so the functions
// below copy an object before they change it.

// MapItems returns the list with convert applied to each item, and an empty list for nil. It copies the list only if an item changes.
func MapItems[S ~[]T, T comparable](list S, convert func(T) T) S {
	if list == nil {
		return S{}
	}
	copied := false
	for i, item := range list {
		converted := convert(item)
		if converted == item {
			continue
		}
		if !copied {
			list, copied = slices.Clone(list), true
		}
		list[i] = converted
	}
	return list
}

// Entry returns a KV entry with null instead of an empty value. Clients use null to recognize a folder.
func Entry(e *wire.DirEntry) *wire.DirEntry {
	if e.Value == nil || len(e.Value) > 0 {
		return e
	}
	withNull := *e
	withNull.Value = nil
	return &withNull
}

// Instance returns an instance with empty lists instead of nil.
func Instance(n wire.CheckServiceNode) wire.CheckServiceNode {
	n.Checks, n.Service = MapItems(n.Checks, Check), Service(n.Service)
	return n
}

// NodeInfo returns a node with empty lists instead of nil.
func NodeInfo(n *wire.NodeInfo) *wire.NodeInfo {
	shown := *n
	shown.Services, shown.Checks = append([]*wire.NodeService{}, n.Services...), append(wire.HealthChecks{}, n.Checks...)
	return &shown
}

func instanceWithTags(s *wire.ServiceNode) *wire.ServiceNode {
	if s.ServiceTags != nil {
		return s
	}
	withTags := *s
	withTags.ServiceTags = []string{}
	return &withTags
}

// Service returns a service with an empty list of tags instead of nil.
func Service(s *wire.NodeService) *wire.NodeService {
	if s.Tags != nil {
		return s
	}
	withTags := *s
	withTags.Tags = []string{}
	return &withTags
}

// Check returns a check with an empty list of tags instead of nil.
func Check(c *wire.HealthCheck) *wire.HealthCheck {
	if c.ServiceTags != nil {
		return c
	}
	withTags := *c
	withTags.ServiceTags = []string{}
	return &withTags
}
