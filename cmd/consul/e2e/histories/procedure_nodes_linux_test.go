package histories

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var (
	restartClient    = cite("operations", "Restart a client agent", "leave_on_terminate")
	beginMaintenance = citeCommand("operations", "Maintenance mode", "-enable")
	endMaintenance   = citeCommand("operations", "Maintenance mode", "-disable")
	beginRemote      = citeCommand("operations", "Remote and timed maintenance", "enable=true")
	endRemote        = citeCommand("operations", "Remote and timed maintenance", "enable=false")
	setName          = cite("servers", "Rename a node", "node_name")
	pruneName        = cite("servers", "Rename a node", "force-leave")
	stopForMove      = cite("servers", "Change IP addresses", "stop")
	startMoved       = cite("servers", "Change IP addresses", "bind_addr")

	withoutCheck = []string{"consul operator ok-to-stop -wait=5m NAME && ", ""}
)

// maintainClient restarts a client agent during its maintenance. Either the agent or a server begins and ends the maintenance.
func (o *operator) maintainClient() {
	client, server := o.machines["c1"], o.shuffledServers()[0]
	either := func(local, remote passage) {
		if o.coin() {
			o.do(client, local)
			return
		}
		o.do(server, remote, "server-2", "c1", "curl", "curl -H 'X-Consul-Token: "+o.token+"'")
	}
	hidden := func() error {
		err := server.process.resolves("udp", "web.service.consul.", o.ip("c1"))
		if !errors.Is(err, errWrongResponse) {
			return errors.Join(errors.New("DNS still has the service"), err)
		}
		return listsService(server.process, "c1")
	}
	begin := func() {
		either(beginMaintenance, beginRemote)
		o.await(hidden)
	}
	restart := func() {
		o.onStop = func(*machine) { o.await(hidden) }
		o.do(client, restartClient)
		o.onStop = nil
		o.await(hidden)
	}
	end := func() { either(endMaintenance, endRemote) }

	o.do(client, restartClient)
	o.settle()
	o.tooEarly(client, endMaintenance)
	o.withWayBack(end, begin, restart)
	end()
}

// listsService returns an error unless the catalog has the service on one node only, whatever its health.
func listsService(via *process, name story.Name) error {
	all, err := get[[]api.CatalogService](via, "catalog/service/web?consistent")
	if err == nil && (len(all) != 1 || all[0].Node != string(name)) {
		return fmt.Errorf("want one instance, on %s, but the catalog has %+v", name, all)
	}
	return err
}

func (o *operator) renameNodes() {
	all, client := o.shuffledServers(), o.machines["c1"]
	server, via, name := all[0], all[1], all[0].name
	o.withWayBack(func() {
		o.rename(server, name, via)
		o.rename(client, "c1", via, withoutCheck...)
	}, func() { o.rename(server, "s4", via) }, func() { o.rename(client, "c2", via, withoutCheck...) })
	o.await(func() error { return listsService(via.process, "c2") })
}

func (o *operator) rename(m *machine, name story.Name, via *machine, placeholders ...string) {
	old := m.name
	if old == name {
		return
	}
	o.do(m, setName, "NEW", string(name))
	o.onStop = func(*machine) {
		o.model.Node(m.name).Name = name
		delete(o.machines, m.name)
		m.name, m.omitted, o.machines[name] = name, []string{"-node"}, m
	}
	o.do(m, restartServer, placeholders...)
	o.onStop = nil
	o.tooEarly(via, pruneFailed, "NAME", string(old))
	o.do(via, pruneName, "OLD", string(old))
	o.settleIfCareful()
}

// changeAddresses moves a server, the client agent, and then all servers together.
func (o *operator) changeAddresses() {
	all, client := o.shuffledServers(), o.machines["c1"]
	m, home := all[0], all[0].host
	o.withWayBack(func() {
		if !m.process.Ended() {
			o.do(m, stopForMove)
		}
		m.host = home
		o.startAtAddress(m)
	}, func() { o.roll(all[:1], stopForMove) }, func() { o.relocate(m) })
	o.settleIfCareful()

	o.do(client, stopForMove, withoutCheck...)
	o.relocate(client)
	o.settle()

	o.dropApplications(true)
	o.onEach(all, stopForMove, withoutCheck...)
	o.relocate(all...)
}

// relocate starts stopped machines at unused addresses.
func (o *operator) relocate(machines ...*machine) {
	for _, m := range machines {
		o.assignHost(m)
	}
	o.startAtAddress(machines...)
}

func (o *operator) startAtAddress(machines ...*machine) {
	for _, m := range machines {
		o.record(story.Move, m)
		m.omitted = []string{"-bind"}
		o.do(m, startMoved, "ADDRESS", o.ip(m.name))
	}
	for _, m := range machines {
		o.must(works, m.process.awaitReady(commandTimeout))
	}
}
