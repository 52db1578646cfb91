package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/messages/wire"
)

func keyOf(e wire.ConfigEntry) entryplan.Key { return entryplan.KeyOf(e.GetKind(), e.GetName()) }

func (s *entrySection) plan(ctx context.Context, p *plan) error {
	local := entryplan.Set{}
	for _, o := range s.cluster.byPath {
		local[keyOf(o.value)] = o.value
	}
	view, known := state.ViewOfEntries(slices.Collect(maps.Values(local))), len(p.problems)
	s.prepare(p, func(next, _ *entryObject) error {
		alone := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsertCAS, Entry: wire.EntryContent(next.value)}
		wire.SetConfigEntryIndex(alone.Entry, wire.RaftIndex{ModifyIndex: noIndex}) // skips the rules that involve other entries
		_, err := endpoint.ConfigEntryApply.Prepare(leaderEnv(view), alone, new(bool))
		return err
	})
	manages := func(o *entryObject) bool { return s.kinds[o.value.GetKind()] && p.has(o.path) }
	changes := entryplan.Set{}
	for _, c := range s.compare(p, manages, showContent) {
		changes[keyOf(c.object().value)] = valueOf(c.next)
	}
	if len(changes) == 0 || len(p.problems) > known {
		return nil
	}
	planned := entryplan.New(view, local, local.With(changes), entryplan.Options{AsClient: true})
	if rejected, ok := errors.AsType[*entryplan.Rejection](planned.Err); ok {
		err := rejected.Err
		if len(s.hidden) > 0 {
			err = fmt.Errorf("%w\nThe cause may be an entry that ACLs hide from the token: %s", err, strings.Join(s.hidden, ", "))
		}
		return s.objectOf(rejected.Key).fail(err)
	}
	for _, gateways := range planned.Reached.MismatchedListeners() {
		for _, key := range slices.DeleteFunc(gateways, func(key entryplan.Key) bool { return changes[key] == nil }) {
			p.notes = append(p.notes, s.objectOf(key).path+" has a TCP listener for a service that is not TCP; check the listener's Protocol")
		}
	}
	steps := s.steps(p.cluster, planned.Writes)
	p.steps = append(p.steps, steps...)
	return cmp.Or(s.checkTemporary(p, steps, manages), s.checkProxyDefaults(ctx, p.cluster, local, planned.Writes))
}

// objectOf returns the object that an error about an entry should name.
func (s *entrySection) objectOf(key entryplan.Key) *entryObject {
	path := kindDir(key.Kind) + key.Name
	return cmp.Or(s.source.get(path), s.cluster.get(path), &entryObject{path: path})
}

// checkTemporary returns an error if a temporary version of an entry could stay for good, and otherwise announces it. After an
// interruption, only the source can repair the entry. And a hidden entry could make the servers reject a later write.
func (s *entrySection) checkTemporary(p *plan, steps []step, manages func(*entryObject) bool) error {
	announced := map[string]bool{}
	for _, step := range steps {
		w := step.writes[0]
		if !w.temporary || announced[w.path] {
			continue
		}
		problem := "these config entries can only be changed with a temporary change to " + w.path
		stored := s.cluster.get(w.path)
		switch {
		case s.source.get(w.path) == nil && (!p.prune || stored == nil || !manages(stored)):
			return fmt.Errorf("%s, which is not among the selected files; add it, or apply the changes separately", problem)
		case len(s.hidden) > 0:
			return fmt.Errorf("%s, and ACLs hide entries that may depend on it; use a token that can read all of %s", problem, strings.Join(s.hidden, ", "))
		}
		announced[w.path] = true
		note := "The change needs a temporary version of " + w.path
		if isWithin(w.path, kindDir(api.MeshConfig)) {
			note += ", which allows enabling permissive mTLS"
		}
		p.notes = append(p.notes, note)
	}
	return nil
}

// checkProxyDefaults returns an error if a Consul 1.16 server would reject a write of proxy-defaults. That version validates the entry as
// if it had no protocol.
func (s *entrySection) checkProxyDefaults(ctx context.Context, c *cluster, local entryplan.Set, writes []*wire.ConfigEntryRequest) error {
	others := maps.Clone(local)
	for _, r := range writes {
		key := keyOf(r.Entry)
		others[key] = r.Entry
		if key.Kind == api.ProxyDefaults || r.Op == wire.ConfigEntryDelete {
			delete(others, key)
		}
		if key.Kind != api.ProxyDefaults {
			continue
		}
		if names, err := state.InvalidChainsAmong(slices.Collect(maps.Values(others))); err != nil && c.hasServer(ctx, "1.16.") {
			return s.objectOf(key).fail(fmt.Errorf("Consul 1.16 rejects this write while routing depends on the entry's protocol; "+
				"in a separate run, first give the services their own Protocol in service-defaults (affected: %s)", names))
		}
	}
	return nil
}

// hasServer reports whether the token can see a server whose version has a prefix, in the datacenter that owns config entries.
func (c *cluster) hasServer(ctx context.Context, version string) bool {
	servers, _, _ := c.Catalog().Service("consul", "", c.query(ctx, c.primary))
	return slices.ContainsFunc(servers, func(s *api.CatalogService) bool { return strings.HasPrefix(s.ServiceMeta["version"], version) })
}
