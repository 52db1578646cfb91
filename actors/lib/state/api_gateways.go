package state

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// APIGatewayUpdates returns the writes that bring the status and bindings of API gateways and routes up to date. It adds
// everything that they depend on to ws. now is the timestamp for new conditions.
func (q *Queries) APIGatewayUpdates(ws memdb.WatchSet, now time.Time) (updates []*wire.ConfigEntryRequest, err error) {
	found := map[string][]*configEntry{}
	total := 0
	for _, kind := range []string{api.APIGateway, api.HTTPRoute, api.TCPRoute, wire.BoundAPIGateway} {
		changes, rows := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, kind)
		watch(ws, changes)
		found[kind] = slices.Collect(rows)
		total += len(found[kind])
	}
	if total == 0 {
		return nil, nil
	}
	for _, kind := range []string{
		api.InlineCertificate, api.FileSystemCertificate, api.ProxyDefaults, api.ServiceDefaults, api.ServiceRouter, api.ServiceSplitter, api.ServiceResolver,
		api.JWTProvider,
	} {
		changes, _ := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, kind)
		watch(ws, changes)
	}
	result := apigateway.Bind(apigateway.Entries{
		Gateways: plain[*api.APIGatewayConfigEntry](found[api.APIGateway]), HTTPRoutes: plain[*api.HTTPRouteConfigEntry](found[api.HTTPRoute]),
		TCPRoutes:      plain[*api.TCPRouteConfigEntry](found[api.TCPRoute]),
		HasCertificate: func(kind, name string) bool { return q.findEntry(kind, name) != nil },
		Provider: func(name string) *api.JWTProviderConfigEntry {
			p, _ := q.findEntry(api.JWTProvider, name).(*api.JWTProviderConfigEntry)
			return p
		},
		Protocol: func(service string) (string, error) {
			outline, err := discoverychain.Check(q.findEntry, service)
			if err != nil {
				return "", err
			}
			return outline.Protocol, nil
		},
	})
	for _, kind := range []string{api.APIGateway, api.HTTPRoute, api.TCPRoute} {
		for _, row := range found[kind] {
			conditions := result.Conditions[apigateway.Reference{Kind: kind, Name: row.GetName()}]
			if e := withConditions(row.ConfigEntry, conditions, now); e != nil {
				updates = append(updates, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsertWithStatusCAS, Entry: wire.WithNewerFields(e, row.whole)})
			}
		}
	}
	served := map[string]bool{}
	for _, b := range result.Bound {
		served[b.Name] = true
		e, err := b.Entry()
		if err != nil {
			return nil, err
		}
		if was := q.findEntry(wire.BoundAPIGateway, b.Name); was == nil || !sameContent(was, e) {
			updates = append(updates, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
		}
	}
	for _, row := range found[wire.BoundAPIGateway] {
		if !served[row.GetName()] {
			updates = append(updates, &wire.ConfigEntryRequest{Op: wire.ConfigEntryDelete, Entry: row.whole})
		}
	}
	return updates, nil
}

func plain[E wire.ConfigEntry](rows []*configEntry) (all []E) {
	for _, row := range rows {
		if e, ok := row.ConfigEntry.(E); ok {
			all = append(all, e)
		}
	}
	return all
}

// withConditions returns a copy of a gateway or route with new conditions, or nil if they are unchanged.
func withConditions(e wire.ConfigEntry, conditions []api.Condition, now time.Time) wire.ConfigEntry {
	index := wire.RaftIndex{CreateIndex: e.GetCreateIndex(), ModifyIndex: e.GetModifyIndex()}
	e = wire.EntryContent(e)
	wire.SetConfigEntryIndex(e, index)
	status := configentry.Status(e)
	if status == nil || apigateway.SameConditions(status.Conditions, conditions) {
		return nil
	}
	conditions = slices.Clone(conditions)
	for i, c := range conditions {
		conditions[i].LastTransitionTime = &now
		for _, was := range status.Conditions {
			if was.LastTransitionTime != nil && apigateway.SameConditions([]api.Condition{was}, []api.Condition{c}) {
				conditions[i].LastTransitionTime = was.LastTransitionTime
			}
		}
	}
	status.Conditions = conditions
	return e
}

// sameContent reports whether two server-written entries are equal, ignoring their indexes.
func sameContent(a, b wire.ConfigEntry) bool {
	x, err := json.Marshal(wire.EntryContent(a))
	if err != nil {
		return false
	}
	y, err := json.Marshal(wire.EntryContent(b))
	return err == nil && bytes.Equal(x, y)
}

// CheckAPIGatewayNodes returns the instances of the API gateways that have a bound route to a service, with health.
func (q *Queries) CheckAPIGatewayNodes(ws memdb.WatchSet, service string) (idx uint64, nodes wire.CheckServiceNodes) {
	for _, kind := range []string{wire.BoundAPIGateway, api.HTTPRoute, api.TCPRoute} {
		changes, _ := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, kind)
		watch(ws, changes)
	}
	idx = q.maxIndex(tableConfigEntries)
	for row := range scan[configEntry](q.tx, tableConfigEntries, byKind, wire.BoundAPIGateway) {
		if !slices.ContainsFunc(apigateway.BoundBy(row.ConfigEntry).Listeners, func(l apigateway.BoundListener) bool {
			return slices.ContainsFunc(l.Routes, func(r apigateway.Reference) bool { return routesTo(q.findEntry(r.Kind, r.Name), service) })
		}) {
			continue
		}
		i, instances := q.CheckServiceNodes(ws, row.GetName())
		idx = max(idx, i)
		for _, n := range instances {
			if n.Service.Kind == wire.ServiceKindAPIGateway {
				nodes = append(nodes, n)
			}
		}
	}
	return idx, nodes
}

// routesTo reports whether an http-route or tcp-route entry names a service as a backend.
func routesTo(route wire.ConfigEntry, service string) bool {
	switch r := route.(type) {
	case *api.TCPRouteConfigEntry:
		return slices.ContainsFunc(r.Services, func(s api.TCPService) bool { return identity.Equal(s.Name, service) })
	case *api.HTTPRouteConfigEntry:
		return slices.ContainsFunc(r.Rules, func(rule api.HTTPRouteRule) bool {
			return slices.ContainsFunc(rule.Services, func(s api.HTTPService) bool { return identity.Equal(s.Name, service) })
		})
	}
	return false
}
