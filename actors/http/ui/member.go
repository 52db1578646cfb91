package ui

import (
	"net"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/util/agentversion"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// member is a member of a gossip pool, as /v1/agent/members describes it.
type member struct {
	Name   string
	Addr   string
	Port   int
	Tags   map[string]string
	Status int

	ProtocolCur, DelegateCur int
}

// State returns the status in Serf's words.
func (m *member) State() string { return string(messages.MemberStatusOf(m.Status)) }

// Address returns where the other members reach it.
func (m *member) Address() string { return net.JoinHostPort(m.Addr, strconv.Itoa(m.Port)) }

// badness orders members: failed, leaving, left, alive.
func (m *member) badness() int {
	switch messages.MemberStatus(m.State()) {
	case messages.MemberFailed:
		return 3
	case messages.MemberLeaving:
		return 2
	case messages.MemberLeft:
		return 1
	default:
		return 0
	}
}

// Health returns the status as one of health, for its shape and colour.
func (m *member) Health() string {
	switch m.badness() {
	case 0:
		return wire.HealthPassing
	case 3:
		return wire.HealthCritical
	default:
		return wire.HealthWarning
	}
}

// Word returns the name as a word of a command.
func (m *member) Word() string { return statusrpc.ShellWord(m.Name) }

// Role returns server or client.
func (m *member) Role() string {
	if m.Tags["role"] == "consul" {
		return "server"
	}
	return "client"
}

// Version returns its agent's version as `consul status` prints it, or "" if m is nil.
func (m *member) Version() string {
	if m == nil {
		return ""
	}
	return agentversion.Of(m.Tags[messages.VersionTag], m.Tags["build"])
}

// members returns the members that this agent knows in the datacenter of the page: all agents of its own
// datacenter, and the servers of others.
func (r *pageRequest) members() (all []*member, err error) {
	if r.isOwn() {
		err = r.read(&all, "/v1/agent/members", "")
		return all, err
	}
	if err = r.read(&all, "/v1/agent/members", "", "wan", "1"); err != nil {
		return nil, err
	}
	dc := r.Datacenter()
	all = slices.DeleteFunc(all, func(m *member) bool { return m.Tags["dc"] != dc })
	for _, m := range all {
		m.Name = m.Name[:max(0, len(m.Name)-len("."+dc))]
	}
	return all, nil
}

// membersByName indexes members. It returns nil if this agent does not know the pool: a client agent knows no other datacenter.
func (r *pageRequest) membersByName() map[string]*member {
	all, err := r.members()
	if err != nil {
		return nil
	}
	byName := make(map[string]*member, len(all))
	for _, m := range all {
		byName[m.Name] = m
	}
	return byName
}

// isOwn reports that the page is about the datacenter of this agent.
func (r *pageRequest) isOwn() bool { return r.Datacenter() == r.ui.cfg.Datacenter }
