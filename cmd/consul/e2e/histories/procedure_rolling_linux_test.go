package histories

import (
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// roll runs a passage on each server in turn. While one is down, the others must accept writes, even if the operator starts on the next.
func (o *operator) roll(servers []*machine, p passage, placeholders ...string) {
	for _, m := range servers {
		o.onStop = func(stopped *machine) {
			if stopped == m {
				others := o.model.Names(func(n *model.Node) bool { return n.Up && n.Name.MayVote() })
				o.tooEarly(o.machines[others[0]], p, placeholders...)
			}
			if o.Habit != hurried {
				_, err := o.awaitWrite(agenttest.Patience)
				o.must(accepts, err)
			}
		}
		o.do(m, p, placeholders...)
		o.onStop = nil
		if o.Habit == careful && !m.process.Ended() {
			o.settle()
		}
	}
}

// someServers returns the servers that a wavering operator finishes before giving up.
func (o *operator) someServers() []*machine {
	if o.Habit != wavering {
		return nil
	}
	return o.servers()[:1+o.random.IntN(3)]
}

func (o *operator) restartServers() {
	o.roll(o.someServers(), restartServer)
	o.roll(o.servers(), restartServer)
}

func (o *operator) replaceServer() {
	old := o.shuffledServers()[0]
	if o.Habit == wavering {
		o.retire(o.grow())
	}
	if o.Habit == early {
		o.retire(old)
		o.grow()
		return
	}
	o.grow()
	o.retire(old)
}

func (o *operator) grow() *machine {
	m := o.newServer()
	o.record(story.Add, m)
	o.do(m, addServer)
	return m
}

func (o *operator) retire(m *machine) {
	o.do(m, retireServer)
	o.lose(m)
	if o.story.Shape.Secure {
		o.do(o.servers()[0], removeNode, "web", string(m.name))
	}
}

func (o *operator) replaceFailedServer() {
	all := o.shuffledServers()
	o.lose(all[0])
	next := o.replaceLost(all[1], all[:1], pruneFailed)
	if o.Habit == wavering {
		o.roll(next, stopForRebuild)
		o.lose(next...)
		o.replaceLost(all[1], next, pruneFailed)
	}
}

// replaceLost adds a server for each lost one, and removes the names that are no longer in use.
func (o *operator) replaceLost(via *machine, lost []*machine, remove passage) (next []*machine) {
	if o.story.Shape.Secure {
		remove = removeLost
	}
	var names []string
	for _, m := range lost {
		removed := o.tooEarly(via, remove, "NAME", string(m.name))
		successor := o.successor(m)
		o.do(successor, addServer)
		next = append(next, successor)
		if !removed && !o.SameName {
			names = append(names, string(m.name))
		}
	}
	for _, name := range names {
		o.do(via, remove, "NAME", name)
	}
	return next
}

func (o *operator) rebuildServers() {
	o.SameName = true
	for _, m := range o.shuffledServers() {
		o.roll([]*machine{m}, stopForRebuild)
		if o.Habit == wavering && o.coin() {
			o.standIn(m, "systemctl start consul")
			o.roll([]*machine{m}, stopForRebuild)
		}
		o.lose(m)
		o.standIn(o.successor(m), "systemctl start consul")
		if o.Habit == careful {
			o.settle()
		}
	}
}

func (o *operator) upgradeAndRollBack() {
	some := o.someServers()
	o.roll(some, upgradeServer)
	o.roll(some, rollBackServer, "VERSION", "previous")

	all := o.servers()
	o.roll(all[:2], upgradeServer)
	o.do(all[2], transferLeader)
	o.roll(all[2:], upgradeServer)
	o.do(o.machines["c1"], upgradeClient)
	o.settle()

	o.do(o.machines["c1"], upgradeClient, "VERSION", "previous")
	o.roll(o.servers(), rollBackServer, "VERSION", "previous")
}

func (o *operator) migrateAndRollBack() {
	some := o.someServers()
	o.roll(some, migrateServer, "raft.before", "raft.1")
	o.roll(some, migrateServer, "raft.before", "raft.2", "install ./consul", "install previous")

	o.roll(o.servers(), migrateServer)
	o.settle()
	o.roll(o.servers(), migrateServer, "raft.before", "raft.3", "install ./consul", "install previous")
}
