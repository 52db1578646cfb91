package router

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The rules for DNS without a leader. A member's status is a reason to ping its machine, and never a reason to omit it.
// docs/design/dns.md gives the reasons, and state_pings.go has the pings.

const (
	// catchUpTime is how long the reports outlast an outage, so that the leader can mark the failed nodes, and the replica can follow.
	catchUpTime = time.Minute
	// newsTime is how long a new leader or a write may take to reach all servers.
	newsTime = 2 * time.Second
)

// machine is what this agent knows about a node at one address.
type machine struct {
	omitted.Machine
	name   string
	port   uint16
	status messages.MemberStatus // in gossip; failed if the member has moved or was reaped

	gone     bool // its agent does not respond, or has reported its own leave
	replaced bool // a different machine, or another cluster's agent, responds at its address
	retired  bool // it may have left before the outage, so it is not rejoined
	tag      string
	earlier  []earlierTag // they still apply

	pinged, turn, read time.Time // when it last had a ping of each kind, and when its pool was last read
}

// earlierTag is a tag that its agent has replaced. Either the check has recovered, or the agent has reached a leader.
type earlierTag struct {
	tag   string
	until time.Time
}

func machineOf(m messages.Member) omitted.Machine {
	return omitted.Machine{NodeID: identity.Fold(m.Tags["id"]), Addr: m.Addr}
}

func (m *machine) gossipAddr() netip.AddrPort { return netip.AddrPortFrom(m.Addr, m.port) }

// runs records that the machine's agent is running, and advertises a tag. As with a leader, an agent that was gone stays out of DNS
// until it has confirmed its checks, and an ordinary restart has no effect.
func (m *machine) runs(as messages.Member, mayAdd bool, now time.Time) {
	tag, returns := as.Tags[healthtag.Name], m.gone
	m.name, m.port, m.gone, m.replaced = as.Name, as.Port, false, false
	switch {
	case tag == healthtag.Starting && returns:
		tag, mayAdd = healthtag.AllCritical, true
	case tag == healthtag.Starting, tag == m.tag:
		return
	}
	if m.tag != "" && m.tag != tag {
		m.earlier = append(m.earlier, earlierTag{m.tag, now})
	}
	if m.tag = ""; mayAdd {
		m.tag = tag
	}
}

// outage tracks the machines from the loss of the leader until the catalog has caught up.
type outage struct {
	leaderless bool
	checked    time.Time // when the latest check began that found no leader, or else the first one that found one
	machines   map[omitted.Machine]*machine
	nextTurn   time.Time
}

func (o *outage) leaderChecked(msg *messages.LeaderChecked) {
	if o.leaderless || !msg.Found {
		o.leaderless, o.checked = !msg.Found, msg.Began
	}
}

// update applies the members' states. With a leader, it only removes reports. current means that this agent's catalog is up to date.
func (o *outage) update(pool *messages.PoolView, current bool, now time.Time) {
	if len(o.machines) == 0 || !o.leaderless && now.Sub(o.checked) >= catchUpTime {
		o.machines = nil
		return
	}
	live := make(map[omitted.Machine]messages.Member, len(pool.Members))
	for _, m := range pool.Members {
		if m.Status == messages.MemberAlive {
			live[machineOf(m)] = m
		}
	}
	settled := o.settled(current, now)
	for key, m := range o.machines {
		member, known := live[key] // perhaps with a new name
		if !known {
			member, known = pool.Member(m.name) // perhaps with a new node ID
		}
		switch {
		case known && member.Addr == m.Addr:
			m.status = member.Status
		case m.status != messages.MemberLeft:
			m.status = messages.MemberFailed
		}
		if m.status == messages.MemberAlive {
			m.runs(member, o.leaderless, now)
		}
		m.earlier = slices.DeleteFunc(m.earlier, func(e earlierTag) bool { return e.until.Add(newsTime).Before(settled) })
	}
}

// addMachines tracks the pool's members, and the agents' nodes in the catalog. The catalog also has the machines that have moved, were
// reaped, or died before this agent started. A member that has left is retired, unless the catalog still has it.
func (o *outage) addMachines(pool *messages.PoolView, nodes []*wire.Node, hasCatalog bool) {
	add := func(m *machine) {
		if o.machines == nil {
			o.machines = map[omitted.Machine]*machine{}
		}
		if m.NodeID != "" && m.Addr.IsValid() && o.machines[m.Machine] == nil {
			o.machines[m.Machine] = m
		}
	}
	for _, m := range pool.Members {
		if m.Status != messages.MemberLeft {
			add(&machine{Machine: machineOf(m), name: m.Name, port: m.Port})
		}
	}
	self, _ := pool.Member(pool.Local)
	for _, n := range nodes {
		m, _ := pool.Member(n.Node)
		add(&machine{Machine: omitted.MachineOf(n), name: n.Node, port: cmp.Or(m.Port, self.Port)})
	}
	for _, m := range pool.Members {
		if m.Status == messages.MemberLeft && !hasCatalog { // the servers' responses may have it
			add(&machine{Machine: machineOf(m), name: m.Name, port: m.Port, retired: true})
		}
	}
}

// settled returns the time up to which this agent's catalog has every write: there was no leader then, or the catalog is up to date.
func (o *outage) settled(current bool, now time.Time) time.Time {
	switch {
	case o.leaderless:
		return o.checked
	case current:
		return now
	default:
		return time.Time{}
	}
}

// reports returns the set that DNS should omit.
func (o *outage) reports() omitted.Set {
	set := omitted.Set{}
	for key, m := range o.machines {
		var r omitted.Report
		if m.gone {
			r.Gone = messages.MemberFailed
		}
		if m.gone && m.status == messages.MemberLeft {
			r.Gone = messages.MemberLeft
		}
		for _, e := range m.earlier {
			r.Tags = append(r.Tags, e.tag)
		}
		if m.tag != "" {
			r.Tags = append(r.Tags, m.tag)
		}
		if m.gone || len(r.Tags) > 0 {
			set[key] = r
		}
	}
	return set
}
