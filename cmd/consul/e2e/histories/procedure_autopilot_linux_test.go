package histories

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var (
	startReplica = cite("servers", "Add a read replica", "read_replica")
	setZone      = cite("servers", "Redundancy zones", "node_meta")
	enableZones  = cite("servers", "Redundancy zones", "tag=zone")
	disableZones = cite("servers", "Redundancy zones", `tag=""`)

	prepareUpgrade  = cite("upgrade", "Before you upgrade", "migrate check")
	labelOld        = cite("servers", "Upgrade with new servers", "reload")
	setVersionTag   = cite("servers", "Upgrade with new servers", "tag=release")
	startLabelled   = cite("servers", "Upgrade with new servers", "systemctl start")
	awaitDemotion   = cite("servers", "Upgrade with new servers", "await-server-removal")
	retireLabelled  = cite("servers", "Upgrade with new servers", "disable")
	clearVersionTag = cite("servers", "Upgrade with new servers", `tag=""`)
)

func (o *operator) addReadReplica() {
	var m *machine
	o.withWayBack(func() { o.retire(m) }, func() {
		retired, name := m, story.Name("r1")
		if retired != nil && !o.SameName {
			name = "r2"
		}
		m = o.newMachine(name)
		if retired != nil && o.SameAddress {
			m.host = retired.host
		}
		o.model.Nodes = append(o.model.Nodes, &model.Node{Name: name, Empty: true})
		o.do(m, startReplica)
	})
	o.settleIfCareful()
	o.roll(o.shuffledServers()[:1], restartServer) // the check must not count the replica
}

func (o *operator) useZones() {
	all := o.shuffledServers()
	o.model.Shape.Zones = true
	o.model.Recovering()
	o.tooEarly(all[0], enableZones)
	label := func() {
		for _, m := range all {
			o.do(m, setZone, "ZONE", m.name.Zone())
		}
	}
	enable := func() {
		o.model.Shape.Zones = true
		o.model.Recovering()
		o.await(func() error {
			types := o.try(all[0], enableZones).output
			if strings.Count(types, "zone-voter") != 3 || strings.Count(types, "zone-standby") != len(all)-3 {
				return fmt.Errorf("the zones do not have one voter each: %s", types)
			}
			return nil
		})
	}
	o.withWayBack(func() {
		o.do(all[0], disableZones)
		o.model.Shape.Zones = false
	}, label, enable)
	o.settle()

	voter := all[slices.IndexFunc(all, func(m *machine) bool { return o.model.Node(m.name).Vote == model.Voter })]
	o.stopUnit(voter)
	o.await(func() error { return o.hasAllPeers(o.working(anyNode)[0]) })
	o.model.Recovering() // an extra voter is demoted when its zone returns
	o.standIn(voter, "systemctl start consul")
}

func (o *operator) upgradeWithNewServers() {
	old, client := o.shuffledServers(), o.machines["c1"]
	var next, left []*machine
	start := func() {
		m := o.newServer()
		next = append(next, m)
		o.model.Recovering()
		o.record(story.Add, m)
		o.do(m, startLabelled)
	}
	leave := func(servers []*machine) {
		for _, m := range servers {
			o.do(m, retireLabelled)
			o.lose(m)
		}
		left = append(left, servers...)
	}
	back := func() {
		o.do(client, clearVersionTag)
		leave(next)
		next = nil
	}
	o.do(old[0], prepareUpgrade)
	o.tooEarly(client, setVersionTag)
	o.withWayBack(back, func() { o.onEach(old, labelOld) }, func() { o.do(client, setVersionTag) }, start, start, start,
		func() { o.do(client, awaitDemotion) })
	o.await(func() error {
		peers, err := o.committedPeers(client.process)
		if slices.ContainsFunc(old, func(m *machine) bool { return slices.Contains(peers.Voters, m.name) }) {
			return errors.New("an old server still votes")
		}
		return err
	})
	o.updateClients()
	leave(old)
	o.do(client, clearVersionTag)
	o.do(client, upgradeClient)
	if o.story.Shape.Secure {
		o.forEach(left, next[0], removeLost)
	}
}
