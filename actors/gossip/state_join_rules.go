package gossip

import (
	"fmt"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// maxNameLen is Serf's limit for the name of a node, in bytes.
const maxNameLen = 128

// checkName returns an error if name cannot be the name of a node.
func checkName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("node name is empty")
	case len(name) > maxNameLen:
		return fmt.Errorf("node name %q... is %d bytes long, the limit is %d", name[:20], len(name), maxNameLen)
	case !utf8.ValidString(name):
		return fmt.Errorf("node name %q is not valid UTF-8", name)
	}
	for _, r := range name {
		if unicode.IsControl(r) {
			return fmt.Errorf("node name %q contains a control character", name)
		}
	}
	return nil
}

// joinRules decides which nodes may join the pool.
type joinRules struct {
	pool       messages.Pool
	datacenter string
}

// holders has the members that currently hold a name and an ID. A member that has
// failed or left holds neither: a node may always come back with a new name or a new
// ID.
type holders struct {
	self  messages.Member
	names map[string]messages.Member
	ids   map[string]messages.Member

	servers []messages.Member // self first, if it is a server
}

// newHolders returns the holders among members. It always includes self.
func newHolders(self messages.Member, members []messages.Member) *holders {
	h := &holders{self: self, names: make(map[string]messages.Member, len(members)), ids: make(map[string]messages.Member, len(members))}
	h.add(self)
	for _, m := range members {
		if m.Name != self.Name && announcedStatus(m.Status) == messages.MemberAlive {
			h.add(m)
		}
	}
	return h
}

func (h *holders) add(m messages.Member) {
	h.names[m.Name] = m
	if isServer(m) {
		h.servers = append(h.servers, m)
	}
	if id := m.Tags["id"]; id != "" {
		if _, taken := h.ids[id]; !taken {
			h.ids[id] = m
		}
	}
}

// check returns an error if the newcomer may not join.
//
// A name and an ID are each held by one node. If the newcomer has the address of the
// holder, the holder is gone, because two processes cannot use one port: memberlist has
// just not detected that yet. So the newcomer may take over name and ID.
//
// An agent that joins a pool also checks the members of that pool. If joining is set
// and the agent knows no other member yet, the agent itself is the newcomer in a
// conflict.
func (r joinRules) check(newcomer messages.Member, known *holders, joining bool) error {
	if err := checkName(newcomer.Name); err != nil {
		return fmt.Errorf("rejected the agent at %s: %w", address(newcomer), err)
	}
	if err := r.checkRole(newcomer); err != nil {
		return err
	}
	id := newcomer.Tags["id"]
	holder, taken := known.names[newcomer.Name]
	if taken && id != "" {
		cutover := addressClaim{known: holder, claimed: newcomer}.isCutover() // probes decide; see joinDelegate.checkCutover
		if theirs := holder.Tags["id"]; theirs != "" && theirs != id && !sameAddress(holder, newcomer) && !cutover {
			held, claimed := known.describeConflict(holder, newcomer, joining)
			return fmt.Errorf("node name %q is held by %s and claimed by %s; give the latter another name, or wait until the former is seen as failed",
				newcomer.Name, held, claimed)
		}
		if holder.Tags["id"] == id {
			return nil // a known member
		}
	}
	if holder, taken := known.ids[id]; taken && holder.Name != newcomer.Name && !sameAddress(holder, newcomer) {
		held, claimed := known.describeConflict(holder, newcomer, joining)
		return fmt.Errorf("node ID %s is held by %s and claimed by %s; on the latter, unset node_id, remove the file node-id from the data directory and start it again, or wait until the former is seen as failed",
			printable(id), held, claimed)
	}
	return nil
}

// describeConflict describes the two nodes of a conflict and says which of them is this
// agent. It returns the node that holds the name or ID first, and then the one that has
// to give way.
func (h *holders) describeConflict(holder, newcomer messages.Member, joining bool) (held, claimed string) {
	alone := len(h.names) == 1
	switch {
	case holder.Name != h.self.Name:
		return describe(holder), describe(newcomer)
	case joining && alone:
		return describe(newcomer), "this agent, " + identify(holder)
	default:
		return "this agent, " + identify(holder) + ",", describe(newcomer)
	}
}

// checkRole keeps the pools apart. The LAN pool has the agents of one datacenter, the
// WAN pool has servers only. A member that is no Consul agent, such as a plain Serf,
// may join the LAN pool, as in Consul.
func (r joinRules) checkRole(m messages.Member) error {
	role := m.Tags["role"]
	if r.pool == messages.WAN {
		if role != "consul" {
			return fmt.Errorf("%s is not a server; only servers are members of the WAN pool, and clients join the LAN pool with -join", describe(m))
		}
		return nil
	}
	if err := identity.Partition.Check(m.Tags["ap"]); err != nil {
		return fmt.Errorf("%s cannot join: %w", describe(m), err)
	}
	if (role == "consul" || role == "node") && m.Tags["dc"] != r.datacenter {
		return fmt.Errorf("%s is in datacenter %q but this LAN pool is in %q; to federate two datacenters, join their servers with -join-wan",
			describe(m), m.Tags["dc"], r.datacenter)
	}
	return nil
}

func sameAddress(a, b messages.Member) bool { return a.Addr == b.Addr && a.Port == b.Port }

func describe(m messages.Member) string { return "agent " + identify(m) }

func identify(m messages.Member) string {
	id := m.Tags["id"]
	if id == "" {
		id = "none"
	}
	return fmt.Sprintf("%q (ID %s, %s)", m.Name, printable(id), address(m))
}

// printable escapes text from the network, so that its control characters do not act on
// a terminal.
func printable(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}
