package histories

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var (
	rotateCA       = citeCommand("credentials", "Rotate credentials", "rotate-ca")
	rejoinRemoved  = cite("credentials", "Remove a node", "systemctl")
	raiseRejoinAge = cite("credentials", "After a long outage", "server_rejoin_age_max")
	resetRejoinAge = cite("credentials", "After a long outage", "list-peers")
	renewJoinToken = cite("credentials", "After a long outage", "join-token create")
)

// rotateAndRemove rotates both keys, removes the client agent, and lets its machine join again with the same join token.
func (o *operator) rotateAndRemove() {
	via, m := o.shuffledServers()[0], o.machines["c1"]
	if o.Habit == wavering {
		o.do(via, rotateCA, "rotate-ca", "rotate-ca -detach") // like an interrupted command
	}
	o.do(via, rotateKeys)
	o.settleIfCareful()

	o.record(story.Kill, m)
	if o.coin() {
		o.stopUnit(m)
	}
	o.do(via, removeNode, "web", "c1")
	m.kill()
	if !o.SameName {
		delete(o.machines, m.name)
		o.model.Node("c1").Name, m.name, o.machines["c2"] = "c2", "c2", m
	}
	if !o.SameAddress {
		o.assignHost(m)
	}
	o.do(m, rejoinRemoved)
	o.must(works, o.registerServices())
	o.await(func() error { return listsService(via.process, m.name) })
}

// returnFromOutage starts a cluster whose servers last ran a month ago. In an aged one, the client agent has also missed rotations.
func (o *operator) returnFromOutage() {
	all, client := o.shuffledServers(), o.machines["c1"]
	client.seeds = o.retryJoin(client)
	o.stopUnit(client)
	if o.Aged {
		o.do(all[0], rotateKeys)
	}
	o.dropApplications(true)
	for _, m := range all {
		o.stopUnit(m)
		o.writeFile(m.dataDir()+"/server_metadata.json", fmt.Sprintf(`{"last_seen_unix": %d}`, time.Now().AddDate(0, -1, 0).Unix()))
		if !o.SameAddress {
			o.record(story.Move, m)
			o.assignHost(m)
		}
	}
	switch o.Habit {
	case early:
		o.startUnit(client)
		o.startUnit(all[0])
		if all[0].process.Wait() == 0 || !strings.Contains(all[0].process.Output(), "server_rejoin_age_max") {
			o.must(explains, errors.New(all[0].process.lastLines()))
		}
	case wavering:
		o.do(all[0], raiseRejoinAge)
		o.must(works, all[0].process.awaitReady(agenttest.Patience))
		o.stopUnit(all[0])
	}
	o.onEach(all, raiseRejoinAge)
	o.onEach(all, resetRejoinAge)
	o.startUnit(client)
	if !o.SameAddress {
		o.do(all[0], renewJoinToken)
		o.copyFile("client.token", o.tokenFile(false))
	}
}
