package histories

import (
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// cutOverAndBack moves from Consul to new machines or, with SameAddress, to the same ones. It then returns to Consul.
func (o *operator) cutOverAndBack() {
	old := o.servers()
	o.do(o.machines["c1"], rehearse, "10.0.0.1", o.ip(old[0].name), "-token-file=management.token", "")
	next := old
	if !o.SameAddress {
		next = o.separateServers()
	}
	steps := o.stepsBeforeRestore(old, next)
	if o.Habit == wavering {
		for _, step := range steps[:1+o.random.IntN(len(steps))] {
			step()
		}
		o.goBack(old, next)
	}
	for _, step := range steps {
		step()
	}
	o.tooEarly(next[0], activateFinal)
	o.do(next[0], restoreFinal)
	o.do(next[0], activateFinal)
	if !o.SameAddress {
		o.switchTo(next, old)
		o.forEach(old, next[0], pruneOld)
	}
	o.settle()
	o.returnToConsul(next)
}

func (o *operator) stepsBeforeRestore(old, next []*machine) []func() {
	moveLogs := func() { o.onEach(old, moveLog) }
	start := func() {
		for _, m := range next {
			m.previous = false
		}
		o.startAllWaiting(next)
	}
	if o.SameAddress {
		return []func(){o.fence, moveLogs, start}
	}
	fence := func() {
		o.tooEarly(next[0], joinClients, "CLIENT...", o.ip("c1"))
		o.fence()
	}
	return []func(){start, fence, moveLogs, func() { o.do(next[0], joinClients, "CLIENT...", o.ip("c1")) }}
}

func (o *operator) onEach(machines []*machine, p passage, placeholders ...string) {
	for _, m := range machines {
		o.do(m, p, placeholders...)
	}
}

// separateServers returns three machines that join only each other.
func (o *operator) separateServers() []*machine {
	all := []*machine{o.newServer(), o.newServer(), o.newServer()}
	for _, m := range all {
		m.seeds = []string{o.ip(all[0].name), o.ip(all[1].name), o.ip(all[2].name)}
	}
	return all
}

// fence saves the final snapshot, and stops each server when the command asks for it.
func (o *operator) fence() {
	all := o.servers()
	o.dropApplications(true)
	o.model.Recovering()
	o.onOutput = func(line string) {
		if strings.Contains(line, "Now stop this server") {
			o.do(all[2], stopOld)
		} else if strings.Contains(line, "Now stop") {
			o.onEach(all[:2], stopOld)
		}
	}
	res := o.try(o.machines["c1"], saveFinal, "LEADER", o.ip(all[2].name))
	o.onOutput = nil
	if !o.Silent || res.status != 2 {
		o.expect(res, 0)
	}
}

func (o *operator) goBack(old, next []*machine) {
	for _, m := range next {
		if !m.previous {
			o.do(m, discardNew)
		}
	}
	for _, m := range old {
		m.previous = true
		o.do(m, resumeOld)
	}
	o.settle()
}

// switchTo makes the restored servers the cluster's servers.
func (o *operator) switchTo(next, old []*machine) {
	for _, m := range next {
		o.record(story.Add, m)
		o.model.Node(m.name).Previous = m.previous
		o.writer.use(m.process)
	}
	o.lose(old...)
	o.updateClients()
}

// forEach runs a passage on one machine, with the name of each of the others.
func (o *operator) forEach(named []*machine, via *machine, p passage) {
	for _, m := range named {
		o.do(via, p, "NAME", string(m.name))
	}
}

func (o *operator) returnToConsul(old []*machine) {
	next := o.separateServers()
	for _, m := range next {
		m.previous = true
		o.startUnit(m)
	}
	o.onEach(next, addServer)
	o.fence()
	o.onEach(old, moveLog, "raft.before", "raft.after")
	o.do(next[0], restoreConsul)
	o.onEach(next, awaitKey, "KEY", "locks/"+o.machines["c1"].lock.session)
	o.do(next[0], joinClients, "CLIENT...", o.ip("c1"))
	o.switchTo(next, old)
	o.forEach(old, o.machines["c1"], pruneStopped)
}
