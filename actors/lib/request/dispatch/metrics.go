package dispatch

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// timed maps a method to the metric for its duration, measured on the server that executes it.
var timed = map[string]metric.Timer{
	"ACL.AuthMethodDelete":        metric.ACLAuthMethodDelete,
	"ACL.AuthMethodSet":           metric.ACLAuthMethodUpsert,
	"ACL.BindingRuleDelete":       metric.ACLBindingRuleDelete,
	"ACL.BindingRuleSet":          metric.ACLBindingRuleUpsert,
	"ACL.Login":                   metric.ACLLogin,
	"ACL.Logout":                  metric.ACLLogout,
	"ACL.OIDCCallback":            metric.ACLLogin,
	"ACL.PolicyDelete":            metric.ACLPolicyDelete,
	"ACL.PolicySet":               metric.ACLPolicyUpsert,
	"ACL.RoleDelete":              metric.ACLRoleDelete,
	"ACL.RoleSet":                 metric.ACLRoleUpsert,
	"ACL.TokenClone":              metric.ACLTokenClone,
	"ACL.TokenDelete":             metric.ACLTokenDelete,
	"ACL.TokenSet":                metric.ACLTokenUpsert,
	"Catalog.Register":            metric.CatalogRegister,
	"Catalog.Deregister":          metric.CatalogDeregister,
	"ConfigEntry.Apply":           metric.ConfigEntryApply,
	"ConfigEntry.Delete":          metric.ConfigEntryDelete,
	"ConfigEntry.Get":             metric.ConfigEntryGet,
	"ConfigEntry.List":            metric.ConfigEntryList,
	"Intention.Apply":             metric.IntentionApply,
	"Intention.ApplyByName":       metric.IntentionApply,
	"KVS.Apply":                   metric.KVSApply,
	"PreparedQuery.Apply":         metric.QueryApply,
	"PreparedQuery.Execute":       metric.QueryExecute,
	"PreparedQuery.ExecuteRemote": metric.QueryExecuteRemote,
	"PreparedQuery.Explain":       metric.QueryExplain,
	"Session.Apply":               metric.SessionApply,
	"Session.Renew":               metric.SessionRenew,
	"Txn.Apply":                   metric.TxnApply,
	"Txn.Read":                    metric.TxnRead,
}

// ofService maps the reads that are counted by service to their counters: those for the instances, and
// those for proxies and others that take part in a service mesh.
var ofService = map[string]struct{ instances, connect metric.Lookups }{
	"Catalog.ServiceNodes": {metric.CatalogService, metric.CatalogConnect},
	"Health.ServiceNodes":  {metric.HealthService, metric.HealthConnect},
}

// countRead counts a read that was answered.
func countRead(m endpoint.Method, args wire.Request, reply any) {
	metric.RPCQuery.Add(1)
	if _, ok := args.(*wire.ServiceSpecificRequest); !ok {
		return // serviceCounters has a large frame, which would grow the stack of each HTTP/2 request
	}
	for _, c := range serviceCounters(m, args, reply) {
		c.Add(1)
	}
}

// countCached is countRead for an answer from the query cache.
func countCached(m endpoint.Method, args wire.Request, a *querycache.Answer) {
	metric.RPCQuery.Add(1)
	a.Count(func() []metric.Counter { return serviceCounters(m, args, a.Reply) })
}

// serviceCounters returns the per-service counters of a read with this reply.
func serviceCounters(m endpoint.Method, args wire.Request, reply any) []metric.Counter {
	kinds, ok := ofService[m.Name()]
	if !ok {
		return nil
	}
	asked, ok := args.(*wire.ServiceSpecificRequest)
	if !ok || asked.ServiceName == "" {
		return nil
	}
	counters := kinds.instances
	if asked.Connect {
		counters = kinds.connect
	}
	all := []metric.Counter{counters.All.With(asked.ServiceName)}
	if tags := asked.Tags(); len(tags) > 0 {
		all = append(all, counters.Tagged.With(asked.ServiceName, strings.Join(slices.Sorted(slices.Values(tags)), ",")))
	}
	var found int
	switch r := reply.(type) {
	case *wire.IndexedServiceNodes:
		found = len(r.ServiceNodes)
	case *wire.IndexedCheckServiceNodes:
		found = len(r.Nodes)
	}
	if found == 0 {
		all = append(all, counters.None.With(asked.ServiceName))
	}
	return all
}

// Waiting returns how many blocking queries wait here at this moment.
func (inv *Invoker) Waiting() int64 { return inv.waiting.Load() }
