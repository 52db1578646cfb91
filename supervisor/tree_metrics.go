package supervisor

import (
	"strconv"

	"github.com/actor-consul/consul/actors/connect/peering"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// reportMetrics sets the gauges for the size of the state and of the cluster.
func (b *builder) reportMetrics() {
	set := func(g metric.Gauge, value int, labels ...string) {
		g.With(append([]string{b.cfg.Node.Datacenter}, labels...)...).Set(float64(value))
	}
	view := b.fsm.View()
	peering.ReportMetrics(view, b.peerStreams.Load())
	counts := countCatalog(b.counted.Load(), view)
	b.counted.Store(counts)
	usage := counts.usage
	set(metric.StateNodes, usage.Nodes)
	set(metric.StateServices, usage.Services)
	set(metric.StateInstances, usage.ServiceInstances)
	set(metric.StateBillable, usage.BillableServiceInstances)
	set(metric.StateKeys, view.KVCount())
	for _, status := range statuses {
		set(metric.StateChecks, counts.checks[status], status)
	}
	for _, kind := range configentry.ReadableKinds {
		set(metric.StateConfig, view.ConfigEntryCount(kind), kind)
	}
	for kind, n := range usage.ConnectServiceInstances {
		set(metric.StateConnect, n, kind)
	}
	alive, failed := b.countMembers()
	set(metric.MembersServers, alive["server"])
	set(metric.MembersClients, alive["client"])
	for _, role := range []string{"server", "client"} {
		set(metric.MembersFailed, failed[role], role)
	}
	metric.RPCBlocking.Set(float64(b.invoker.Waiting()))
	metric.Version.With(b.cfg.Version.Compat, "").Set(1)
	b.reportRaft()
	leads := b.raft.Load().Leads()
	metric.ServerIsLeader.SetBool(leads)
	b.reportCA(view, leads)
}

var statuses = []string{wire.HealthPassing, wire.HealthWarning, wire.HealthCritical}

// counted has the numbers of what is in the catalog. Counting reads all of it, so it is only done
// after a change.
type counted struct {
	store  <-chan struct{} // Abandoned of the state that was counted
	index  uint64          // of its last change
	usage  wire.ServiceUsage
	checks map[string]int // by status
}

// countCatalog returns the numbers in a view, and those from before if nothing has changed.
func countCatalog(before *counted, view *state.View) *counted {
	now := &counted{store: view.Abandoned(), index: view.CatalogIndex(), checks: map[string]int{}}
	if before != nil && before.store == now.store && before.index == now.index {
		return before
	}
	_, now.usage = view.ServiceUsage(nil)
	for _, status := range statuses {
		now.checks[status] = view.CheckCount(status)
	}
	return now
}

// reportRaft sets the gauges for the log of this server.
func (b *builder) reportRaft() {
	status := b.raft.Load()
	if status == nil {
		return
	}
	metric.RaftAppliedIndex.Set(float64(status.AppliedIndex()))
	if last, err := strconv.ParseFloat(status.Stats()["last_log_index"], 64); err == nil {
		metric.RaftLastIndex.Set(last)
	}
}

// countMembers counts the members of the LAN pool that are alive, and those that have failed, by role.
func (b *builder) countMembers() (alive, failed map[string]int) {
	alive, failed = map[string]int{}, map[string]int{}
	pool := b.lan.Load()
	if pool == nil {
		return alive, failed
	}
	for _, m := range pool.Members {
		role := "client"
		if m.Tags["role"] == "consul" {
			role = "server"
		}
		switch m.Status {
		case messages.MemberAlive:
			alive[role]++
		case messages.MemberFailed:
			failed[role]++
		}
	}
	return alive, failed
}
