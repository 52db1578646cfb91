package histories

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// cutOverWithOldNames moves to new machines that have the old servers' node names. The model knows them by other names until the
// restore.
func (o *operator) cutOverWithOldNames() {
	o.SameAddress = false
	old, next := o.servers(), o.separateServers()
	for i, m := range next {
		m.omitted = append(m.omitted, "-node")
		o.writeFile(m.dir+"/name.hcl", fmt.Sprintf("node_name = %q", old[i].name))
	}
	o.cutOver(old, next, o.stepsBeforeRestore(old, next))
	o.lose(old...)
	for i, m := range next {
		delete(o.machines, m.name)
		m.name, m.process.Name, o.machines[old[i].name] = old[i].name, string(old[i].name), m
	}
	o.switchTo(next, nil)
}

// federate gives every server a WAN pool, and the first host as its retry_join_wan.
func (o *operator) federate() {
	o.hosts++
	o.provision = func(m *machine) {
		if !m.name.IsClient() {
			m.omitted = append(m.omitted, "-serf-wan-port")
			o.writeFile(m.dir+"/wan.hcl", fmt.Sprintf(`retry_join_wan = [%q], retry_interval_wan = "1s"`, o.network.Hosts[0].IP))
		}
	}
}

// cutOverFederated cuts over while a second datacenter runs Consul. That must not learn of a new machine before the restore.
func (o *operator) cutOverFederated() {
	host := o.network.Hosts[0]
	remote := newProcess(o.t, agenttest.StartServer(o.t, agenttest.Options{
		Name: "remote", Binary: o.previous, Host: host, Addr: host.IP, Client: "127.0.0.1", Args: []string{"-datacenter", "dc2"},
	}), "")
	writeBothWays := func() {
		o.await(func() error { return remote.operate(http.MethodPut, "kv/federated?dc=dc1", "") })
		o.await(func() error { return o.machines["c1"].process.operate(http.MethodPut, "kv/federated?dc=dc2", "") })
	}
	writeBothWays()
	old := o.servers()
	next := old
	if !o.SameAddress {
		next = o.separateServers()
	}
	o.cutOver(old, next, append(o.stepsBeforeRestore(old, next), func() {
		members, err := get[[]api.AgentMember](remote, "agent/members?wan=1")
		if slices.ContainsFunc(members, func(m api.AgentMember) bool { return m.Tags[messages.OwnTag] != "" }) {
			err = fmt.Errorf("the second datacenter sends requests to servers that wait for a restore: %v", members)
		}
		o.must(works, err)
	}))
	o.finishCutover(old, next)
	writeBothWays()
}
