package quota

import (
	"cmp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Report returns the largest key prefixes and services and the fullest quotas that the caller may read. It scans the state in order,
// so its memory does not depend on the number of prefixes or services.
func Report(view *state.View, cfg *messages.Quotas, caller acl.Rights) *toprpc.Storage {
	r := &report{view: view, rules: newRules(cfg), caller: caller}
	r.Prefixes, r.Services, r.Quotas = []toprpc.StoredData{}, []toprpc.StoredData{}, []toprpc.QuotaUsage{}
	used, kinds := amounts{}, map[string]amount{}
	for _, object := range (state.Contents{}).Diff(view.Contents()) {
		r.rules.charge(object, func(s scope, a amount) {
			if s.kind != toprpc.ServiceQuota {
				used.add(s, a)
			}
			if s == wholeState {
				kind := kindOf(object)
				kinds[kind] = kinds[kind].plus(amount{a.bytes, 1})
			}
		})
	}
	for name, a := range kinds {
		r.Kinds = largest(r.Kinds, toprpc.StoredData{Name: name, Bytes: a.bytes, Count: a.count})
	}
	r.StateBytes = used[wholeState].bytes
	for s := range r.rules.limits {
		unusedService := s.kind == toprpc.ServiceQuota && s.name != "*" && !view.ServiceExists(s.name)
		if s == wholeState || s.kind == toprpc.KVQuota && r.may(acl.KeyRead(s.name)) || unusedService && r.may(acl.ServiceRead(s.name)) {
			r.addQuota(s, used[s])
		}
	}
	r.addPrefixes()
	r.addServices()
	return &r.Storage
}

func kindOf(object any) string {
	switch object.(type) {
	case *wire.DirEntry:
		return "keys"
	case *wire.Node, *wire.NodeService, *wire.HealthCheck:
		return "catalog"
	case *wire.Session:
		return "sessions"
	case *wire.PreparedQuery:
		return "prepared queries"
	case wire.ConfigEntry:
		return "config entries"
	case *wire.ACLToken:
		return "ACL tokens"
	}
	return "other"
}

type report struct {
	toprpc.Storage
	view   *state.View
	rules  rules
	caller acl.Rights
}

func (r *report) may(right acl.Right) bool {
	allowed := r.caller.Allows(right)
	r.FilteredByACLs = r.FilteredByACLs || !allowed
	return allowed
}

// addPrefixes ranks the prefixes of one and two segments. Keys without a slash are grouped under the empty name.
func (r *report) addPrefixes() {
	var open [3]toprpc.StoredData // by number of segments
	add := func(depth int, prefix string, a amount) {
		group := &open[depth]
		if group.Name != prefix {
			r.Prefixes, *group = largest(r.Prefixes, *group), toprpc.StoredData{Name: prefix}
		}
		group.Bytes, group.Count = group.Bytes+a.bytes, group.Count+a.count
	}
	for e := range r.view.KeysWithPrefix("") {
		if !r.may(acl.KeyRead(e.Key)) {
			continue
		}
		first := strings.IndexByte(e.Key, '/') + 1
		add(min(first, 1), e.Key[:first], measure(e))
		if second := strings.IndexByte(e.Key[first:], '/') + 1; second > 0 {
			add(2, e.Key[:first+second], measure(e))
		}
	}
	for _, group := range open {
		r.Prefixes = largest(r.Prefixes, group)
	}
}

func (r *report) addServices() {
	var name string
	var sum amount
	finish := func() {
		if sum.count == 0 {
			return
		}
		_, checks := r.view.ServiceChecks(nil, name, nil)
		for _, c := range checks {
			if c.ServiceID != "" {
				sum = sum.plus(measure(c))
			}
		}
		r.Services = largest(r.Services, toprpc.StoredData{Name: name, Bytes: sum.bytes, Count: sum.count})
		if name != wire.ConsulServiceName { // the leader's own writes are exempt
			r.addQuota(serviceScope(name), sum)
		}
	}
	for s := range r.view.InstancesByService() {
		if !r.may(acl.ServiceRead(s.Service)) {
			continue
		}
		if serviceScope(s.Service) != serviceScope(name) {
			finish()
			name, sum = s.Service, amount{}
		}
		sum = sum.plus(measure(s))
	}
	finish()
}

func (r *report) addQuota(s scope, used amount) {
	limit := r.rules.limit(s)
	if limit == (amount{}) {
		return
	}
	q := toprpc.QuotaUsage{Kind: s.kind, Name: s.name, Bytes: used.bytes, Count: used.count, MaxBytes: limit.bytes, MaxCount: limit.count}
	r.Quotas = ranked(r.Quotas, q, func(a, b toprpc.QuotaUsage) int {
		return cmp.Or(cmp.Compare(b.Percent(), a.Percent()), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

func largest(list []toprpc.StoredData, group toprpc.StoredData) []toprpc.StoredData {
	if group.Count == 0 {
		return list
	}
	return ranked(list, group, func(a, b toprpc.StoredData) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
}

// ranked inserts a row into a sorted list, and keeps the first toprpc.MaxRows.
func ranked[T any](list []T, row T, compare func(a, b T) int) []T {
	at, _ := slices.BinarySearchFunc(list, row, compare)
	list = slices.Insert(list, at, row)
	return list[:min(len(list), toprpc.MaxRows)]
}
