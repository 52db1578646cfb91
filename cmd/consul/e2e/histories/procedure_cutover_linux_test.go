package histories

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// exitTimedOut is the exit status of timeout(1).
const exitTimedOut = 124

// cutOverAndBack moves from Consul to new machines or, with SameAddress, to the same ones. It then returns to Consul.
func (o *operator) cutOverAndBack() {
	old := o.servers()
	next := old
	if !o.SameAddress {
		next = o.separateServers()
	}
	o.cutOver(old, next, o.stepsBeforeRestore(old, next))
	o.finishCutover(old, next)
	o.returnToConsul(next)
}

// cutOver rehearses, runs the steps before the restore, restores and activates.
func (o *operator) cutOver(old, next []*machine, steps []func()) {
	o.do(o.machines["c1"], rehearse, "10.0.0.1", o.ip(old[0].name), "-token-file=management.token", "")
	if o.Habit == wavering {
		o.interruptFence()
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
}

func (o *operator) finishCutover(old, next []*machine) {
	if !o.SameAddress {
		o.switchTo(next, old)
		o.forEach(old, o.machines["c1"], pruneOld)
	}
	o.settle()
}

// stepsBeforeRestore has a step for each machine, so that the operator can give up between any two.
func (o *operator) stepsBeforeRestore(old, next []*machine) []func() {
	var moveLogs, start []func()
	for i := range old {
		moveLogs = append(moveLogs, func() { o.moveDataAside(old[i]) })
		start = append(start, func() {
			next[i].previous = false
			if o.SameAddress {
				o.do(next[i], allowStart)
			}
			o.do(next[i], startWaiting)
			o.must(works, next[i].process.awaitReady(agenttest.Patience))
		})
	}
	start = append(start, func() { o.do(next[0], awaitWaiting) })
	if o.SameAddress {
		return slices.Concat([]func(){o.fence}, moveLogs, start)
	}
	fence := func() {
		o.tooEarly(next[0], joinClients, "CLIENT...", o.ip("c1"))
		o.fence()
	}
	join := func() { o.do(next[0], joinClients, "CLIENT...", o.ip("c1")) }
	return slices.Concat(start, []func(){fence}, moveLogs, []func(){join})
}

// moveDataAside also checks that a mistaken start fails.
func (o *operator) moveDataAside(m *machine, placeholders ...string) {
	o.do(m, moveLog, placeholders...)
	o.spawn(m)
	err := m.process.awaitReady(agenttest.Patience)
	if err == nil || !strings.Contains(m.process.Output(), "not a directory") {
		o.must(works, fmt.Errorf("%s did not refuse to start without its data: %s", m.name, m.process.lastLines()))
	}
	o.writeFile(m.dataDir()+"/server_metadata.json", "") // Consul sometimes exits between truncating and writing it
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
	saved := o.shell(o.machines["c1"], "test -e final.snap")
	if o.Habit == repeats && saved.status != 0 { // the repetition has failed and renamed the file, so the guide starts over
		for _, m := range all {
			o.startUnit(m)
		}
		o.settle()
		o.fence()
	}
}

// interruptFence stops one or two servers, interrupts the final snapshot, and goes back.
func (o *operator) interruptFence() {
	all := o.servers()
	o.dropApplications(true)
	o.model.Recovering()
	o.onOutput = func(line string) {
		if strings.Contains(line, "Now stop") {
			o.onOutput = nil
			o.onEach(all[:1+o.random.IntN(2)], stopOld)
		}
	}
	o.expect(o.try(o.machines["c1"], saveFinal, "LEADER", o.ip(all[2].name), "consul ", "timeout -s INT 10 consul "), exitTimedOut)
	o.onOutput = nil
	o.onEach(all, resumeOld)
	o.settle()
}

func (o *operator) goBack(old, next []*machine) {
	for _, m := range next {
		if !m.previous && m.process != nil {
			o.do(m, discardNew)
		}
	}
	for _, m := range old {
		m.previous = true
		o.do(m, resumeOld)
	}
	o.do(o.machines["c1"], discardFinal)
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
	for _, m := range old {
		o.moveDataAside(m, "raft.before", "raft.after")
	}
	o.do(next[0], restoreConsul)
	o.onEach(next, awaitKey, "KEY", "locks/"+o.machines["c1"].lock.session)
	o.do(next[0], joinClients, "CLIENT...", o.ip("c1"))
	o.switchTo(next, old)
	o.forEach(old, o.machines["c1"], pruneStopped)
}
