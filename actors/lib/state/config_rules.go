package state

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Config entries must fit together. Every server checks a write when it applies the log
// entry, as servers of Consul do: the entries may have changed since the leader has proposed
// it. The texts of the errors are Consul's.

var errServiceName = errors.New("serviceName is required")

// proposedEntries are the config entries as they would be after a write.
type proposedEntries struct {
	*Queries
	discoverychain.Entries
	kind, name string           // of the entry that is written
	entry      wire.ConfigEntry // nil if it is deleted
	isCurrent  bool             // entry is the present one: nothing is written
	asConsul   bool             // check every chain that Consul checks, even if the write cannot change it
}

// proposed returns the config entries as they would be with another one of this kind and name, or without it.
func (q *Queries) proposed(kind, name string, entry wire.ConfigEntry) proposedEntries {
	return proposedEntries{Queries: q, kind: kind, name: name, entry: entry, Entries: func(k, n string) wire.ConfigEntry {
		if k == kind && identity.Equal(n, name) {
			return entry
		}
		return q.findEntry(k, n)
	}}
}

// findEntry returns a config entry, or nil. It implements discoverychain.Entries.
func (q *Queries) findEntry(kind, name string) wire.ConfigEntry {
	if row := first[configEntry](q.tx, tableConfigEntries, byID, kind, name); row != nil {
		return row.ConfigEntry
	}
	return nil
}

// storedEntries implements configentry.Stored.
type storedEntries struct{ q *Queries }

// Entry implements configentry.Stored.
func (s storedEntries) Entry(kind, name string) wire.ConfigEntry { return s.q.findEntry(kind, name) }

// Entries implements configentry.Stored.
func (s storedEntries) Entries(kind string) iter.Seq[wire.ConfigEntry] {
	return func(yield func(wire.ConfigEntry) bool) {
		for row := range scan[configEntry](s.q.tx, tableConfigEntries, byKind, kind) {
			if !yield(row.ConfigEntry) {
				return
			}
		}
	}
}

// checkConfigEntry returns an error if the config entries would not fit together after a
// write. next is nil if the entry is deleted, existing is nil if it is new.
func (q *Queries) checkConfigEntry(kind, name string, next, existing wire.ConfigEntry, rules wire.ChainRules) error {
	if e, ok := next.(*api.ProxyConfigEntry); ok && rules == wire.ConsulChainRulesWithoutProtocol {
		next = withoutProtocol(e)
	}
	p := q.proposed(kind, name, next)
	p.asConsul = rules != wire.OwnChainRules
	if name == "" {
		return errServiceName
	}
	if kind == api.ProxyDefaults && name != api.ProxyConfigGlobal { // no proxy uses it
		return nil
	}
	if err := configentry.Conflicts(storedEntries{p.Queries}, kind, name, next, existing); err != nil {
		return err
	}
	after := p.invalidChains()
	if len(after) == 0 || p.asConsul {
		return p.refusal(after)
	}
	// Earlier releases accepted entries that do not fit. These must not keep users from mending
	// them one by one.
	current := q.proposed(kind, name, existing)
	current.isCurrent = true
	before := map[string]bool{}
	for _, b := range current.invalidChains() {
		before[b.err.Error()] = true
	}
	wasBroken := func(b broken) bool { return before[b.err.Error()] }
	after = slices.DeleteFunc(after, wasBroken)
	if e, ok := next.(*api.ProxyConfigEntry); ok && len(after) > 0 {
		// Consul tries these entries without their protocol. What it accepts is accepted here, too: programs write entries in an order
		// that works there. InvalidChains says what is broken meanwhile.
		p = q.proposed(kind, name, withoutProtocol(e))
		if len(slices.DeleteFunc(p.invalidChains(), wasBroken)) == 0 {
			return nil
		}
	}
	return p.refusal(after)
}

// AdmitConfigEntry sets a request's WithConsul field before the leader proposes it. It rejects the writes that must stay out of the log
// because some servers would apply them: one that breaks a distant chain, and one that only Consul's servers would reject, since
// earlier releases ignore the field.
func (q *Queries) AdmitConfigEntry(r *wire.ConfigEntryRequest, withConsul bool) error {
	r.WithConsul = withConsul
	kind, name, next := r.Entry.GetKind(), r.Entry.GetName(), wire.PlainEntry(r.Entry)
	if ok, err := indexMatches(r, first[configEntry](q.tx, tableConfigEntries, byID, kind, name)); !ok {
		return err
	}
	existing := q.findEntry(kind, name)
	if r.Op == wire.ConfigEntryDelete || r.Op == wire.ConfigEntryDeleteCAS {
		if next = nil; existing == nil {
			return nil
		}
	}
	distant := q.proposed(kind, name, next).checkDistantChains()
	switch {
	case withConsul:
		return cmp.Or(q.checkConfigEntry(kind, name, next, existing, wire.ConsulChainRules), distant)
	case distant != nil: // Consul's message comes first
		return cmp.Or(q.checkConfigEntry(kind, name, next, existing, wire.OwnChainRules), distant)
	}
	return nil
}

// checkDistantChains returns an error if the write breaks a working chain that passes its service at any distance. When servers apply
// the log, they check only the service's neighbors, as Consul does.
func (p proposedEntries) checkDistantChains() error {
	if p.kind != api.ServiceDefaults && !slices.Contains(configentry.RoutingKinds, p.kind) {
		return nil
	}
	passing := p.chainsThrough(p.name)
	delete(passing, identity.Fold(p.name))
	if len(passing) == 0 {
		return nil
	}
	var all []broken
	current, exported := p.proposed(p.kind, p.name, p.findEntry(p.kind, p.name)), p.exportedServices()
	for _, service := range slices.Sorted(maps.Values(passing)) {
		if err := p.checkChain(service, exported[service]); err != nil && current.checkChain(service, exported[service]) == nil {
			all = append(all, broken{service: service, err: err})
		}
	}
	return p.refusal(all)
}

// checkChain returns an error if a service's chain is invalid, or unusable for its peers or its ingress gateways.
func (p proposedEntries) checkChain(service string, exported bool) error {
	c, err := discoverychain.Check(p.Entries, service)
	if err == nil && exported {
		err = p.checkLocal(service)
	}
	for row := range scan[configEntry](p.tx, tableConfigEntries, byTarget, identity.Fold(service)) {
		if e, ok := row.ConfigEntry.(*api.IngressGatewayConfigEntry); ok && err == nil {
			err = discoverychain.CheckIngress(e, map[string]*discoverychain.Outline{service: c}, false)
		}
	}
	return err
}

func withoutProtocol(e *api.ProxyConfigEntry) *api.ProxyConfigEntry {
	plain := *e
	plain.Config = maps.Clone(e.Config)
	maps.DeleteFunc(plain.Config, func(key string, _ any) bool { return strings.EqualFold(key, "protocol") })
	return &plain
}

// proposedOf returns all entries of a kind, sorted by name.
func proposedOf[E wire.ConfigEntry](p proposedEntries, kind string) (all []E) {
	for row := range scan[configEntry](p.tx, tableConfigEntries, byKind, kind) {
		if e, ok := row.ConfigEntry.(E); ok && (p.kind != kind || !identity.Equal(p.name, e.GetName())) {
			all = append(all, e)
		}
	}
	if e, ok := p.entry.(E); ok && p.kind == kind {
		all = append(all, e)
	}
	return all
}

// affected is what a write can make invalid.
type affected struct {
	services   map[string]bool // their chains
	ingresses  []*api.IngressGatewayConfigEntry
	intentions []*wire.ServiceIntentions
}

// affected returns what the write can make invalid.
func (p proposedEntries) affected() *affected {
	a := &affected{services: map[string]bool{}}
	switch p.kind {
	case api.ProxyDefaults:
		for _, kind := range configentry.RoutingKinds {
			for _, e := range proposedOf[wire.ConfigEntry](p, kind) {
				a.services[e.GetName()] = true
			}
		}
		a.ingresses = proposedOf[*api.IngressGatewayConfigEntry](p, api.IngressGateway)
		a.intentions = proposedOf[*wire.ServiceIntentions](p, api.ServiceIntentions)
	case api.ServiceIntentions:
		if e, ok := p.entry.(*wire.ServiceIntentions); ok {
			a.intentions = append(a.intentions, e)
		}
	case api.IngressGateway:
		if e, ok := p.entry.(*api.IngressGatewayConfigEntry); ok {
			a.ingresses = append(a.ingresses, e)
		}
	default:
		p.addAffectedBy(p.name, a)
		if !p.asConsul {
			return a
		}
		a.intentions = proposedOf[*wire.ServiceIntentions](p, api.ServiceIntentions)
	}
	for _, e := range a.ingresses {
		for _, service := range relatedServices(e) {
			a.services[service] = true
		}
	}
	for _, e := range a.intentions {
		a.services[e.Name] = true
	}
	return a
}

// addAffectedBy adds what a change of one service can make invalid. The services behind the same gateway are not among it,
// unless their chains pass that service: there may be thousands.
func (p proposedEntries) addAffectedBy(service string, a *affected) {
	a.services[service] = true
	for row := range scan[configEntry](p.tx, tableConfigEntries, byTarget, identity.Fold(service)) { // as they are before the write
		for name := range configentry.Related(row.ConfigEntry) {
			if name != service {
				continue
			}
			if e, ok := row.ConfigEntry.(*api.IngressGatewayConfigEntry); ok {
				a.ingresses = append(a.ingresses, e)
			} else {
				a.services[row.GetName()] = true
			}
			break
		}
	}
	passing := p.chainsThrough(service)
	for _, e := range a.ingresses {
		for name := range configentry.Related(e) {
			if passing[identity.Fold(name)] != "" {
				a.services[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(passing)) {
		if row := first[configEntry](p.tx, tableConfigEntries, byID, api.ServiceIntentions, name); row != nil {
			e := row.ConfigEntry.(*wire.ServiceIntentions)
			a.intentions = append(a.intentions, e)
			a.services[e.Name] = true
		}
	}
}

// chainsThrough returns the services whose chains may pass a service: itself, and all that lead to it. The keys are in lower case.
func (p proposedEntries) chainsThrough(service string) map[string]string {
	all := map[string]string{}
	for _, name := range reachable([]string{service}, func(name string) (from []string) {
		for row := range scan[configEntry](p.tx, tableConfigEntries, byTarget, identity.Fold(name)) {
			if row.GetKind() != api.IngressGateway {
				from = append(from, row.GetName())
			}
		}
		return from
	}) {
		all[identity.Fold(name)] = name
	}
	return all
}

// targetKeys returns by which names an entry is found from the services that it leads to. Each name is there once.
func targetKeys(e wire.ConfigEntry) []string {
	names := relatedServices(e)
	for i, name := range names {
		names[i] = identity.Fold(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// relatedServices returns the other services that an entry leads to.
func relatedServices(e wire.ConfigEntry) []string { return slices.Collect(configentry.Related(e)) }

// invalidChains returns an error for each discovery chain that is invalid after the write, or
// that does not have the protocol that a gateway or an intention needs.
func (p proposedEntries) invalidChains() (invalid []broken) {
	add := func(service, gateway string, err error) bool {
		if err != nil {
			invalid = append(invalid, broken{service, gateway, err})
		}
		return err != nil
	}
	switch {
	case p.kind == api.MeshConfig, p.entry == nil && (p.kind == api.ServiceIntentions || p.kind == api.IngressGateway):
		return nil
	case p.kind == api.ExportedServices:
		if p.entry != nil {
			for _, service := range slices.Sorted(maps.Keys(p.exportedServices())) {
				add(service, "", p.checkLocal(service))
			}
		}
		return invalid
	}
	a := p.affected()
	exported := p.exportedServices()
	chains := map[string]*discoverychain.Outline{}
	for _, service := range slices.Sorted(maps.Keys(a.services)) {
		c, err := discoverychain.Check(p.Entries, service)
		if add(service, "", err) {
			continue
		}
		chains[service] = c
		if exported[service] {
			add(service, "", p.checkExportedChain(service, c))
		}
	}
	for _, e := range a.ingresses {
		add("", e.Name, discoverychain.CheckIngress(e, chains, p.kind == api.IngressGateway && !p.isCurrent))
	}
	for _, e := range a.intentions {
		if c := chains[e.Name]; c != nil && e.Name != wire.WildcardName && hasPermissions(e) && !discoverychain.IsHTTP(c.Protocol) {
			add(e.Name, "", fmt.Errorf("service %q has protocol %q, which is incompatible with L7 intentions permissions", e.Name, c.Protocol))
		}
	}
	return invalid
}

func hasPermissions(e *wire.ServiceIntentions) bool {
	return slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool { return len(s.Permissions) > 0 })
}

// exportedServices returns the services that peers can see.
func (p proposedEntries) exportedServices() map[string]bool {
	names := map[string]bool{}
	export := discoverychain.Find[*api.ExportedServicesConfigEntry](p.Entries, api.ExportedServices, "default")
	if export == nil {
		return names
	}
	for _, s := range export.Services {
		switch {
		case !slices.ContainsFunc(s.Consumers, func(c api.ServiceConsumer) bool { return c.Peer != "" }):
		case s.Name != wire.WildcardName:
			names[s.Name] = true
		default:
			for _, kind := range configentry.RoutingKinds {
				for _, e := range proposedOf[wire.ConfigEntry](p, kind) {
					names[e.GetName()] = true
				}
			}
		}
	}
	return names
}

// checkLocal returns an error if the chain of an exported service leads to another
// datacenter or peer.
func (p proposedEntries) checkLocal(exported string) error {
	splitters := []string{exported}
	if r := p.Router(exported); r != nil {
		splitters = relatedServices(r)
	}
	resolvers := reachable(splitters, func(service string) []string {
		if s := p.Splitter(service); s != nil {
			return relatedServices(s)
		}
		return nil
	})
	resolvers = reachable(resolvers, func(service string) []string {
		if r := p.Resolver(service); r != nil {
			return relatedServices(r)
		}
		return nil
	})
	for _, service := range resolvers {
		if to := elsewhere(p.Resolver(service)); to != "" {
			return fmt.Errorf("peer exported service %q contains %s", exported, to)
		}
	}
	return nil
}

// reachable returns the names, and all that next leads to.
func reachable(names []string, next func(string) []string) (all []string) {
	seen := map[string]bool{}
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		if !seen[name] {
			seen[name] = true
			all, names = append(all, name), append(names, next(name)...)
		}
	}
	return all
}

// elsewhere returns what leads from a resolver to another datacenter or peer, or nothing.
func elsewhere(r *api.ServiceResolverConfigEntry) string {
	switch {
	case r == nil:
		return ""
	case r.Redirect != nil && r.Redirect.Datacenter != "":
		return "cross-datacenter resolver redirect"
	case r.Redirect != nil && r.Redirect.Peer != "":
		return "cross-peer resolver redirect"
	}
	for _, f := range r.Failover {
		if len(f.Datacenters) > 0 || slices.ContainsFunc(f.Targets, func(t api.ServiceResolverFailoverTarget) bool { return t.Datacenter != "" }) {
			return "cross-datacenter failover"
		}
	}
	return ""
}

// checkExportedChain returns an error if peers could no longer reach an exported service.
// They know the targets of a TCP service by the names in their certificates.
func (p proposedEntries) checkExportedChain(service string, c *discoverychain.Outline) error {
	if err := p.checkLocal(service); err != nil {
		return err
	}
	if discoverychain.IsHTTP(c.Protocol) {
		return nil
	}
	was, err := discoverychain.Check(p.findEntry, service)
	if err != nil {
		return fmt.Errorf("error compiling current discovery chain for %q: %w", service, err)
	}
	type certificate struct{ service, datacenter string }
	known := map[certificate]bool{}
	for _, t := range was.Targets {
		known[certificate{t.Service, t.Datacenter}] = true
	}
	for _, t := range c.Targets {
		if !known[certificate{t.Service, t.Datacenter}] {
			return fmt.Errorf("peer exported service %q uses protocol=%q and cannot introduce new discovery chain targets like %q", service, c.Protocol, t.ID)
		}
	}
	return nil
}
