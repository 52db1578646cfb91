package credentialrpc

import (
	"strconv"
	"strings"
	"time"
)

// Role names a kind of node.
func Role(server, ephemeral bool) string {
	switch {
	case server:
		return "server"
	case ephemeral:
		return "ephemeral client"
	default:
		return "client"
	}
}

// Role names the kind of node that the token enrolls.
func (t JoinToken) Role() string { return Role(t.Server, t.FailedTTL > 0) }

// State says whether a machine can join with the token.
func (t JoinToken) State(now time.Time) string {
	switch {
	case !now.Before(t.Expires):
		return "expired"
	case t.MaxUses > 0 && t.Uses >= t.MaxUses:
		return "used up"
	case t.Outdated:
		return "outdated"
	default:
		return "valid"
	}
}

// UsesText formats the number of uses and its limit.
func (t JoinToken) UsesText() string {
	if t.MaxUses == 0 {
		return strconv.Itoa(t.Uses)
	}
	return strconv.Itoa(t.Uses) + "/" + strconv.Itoa(t.MaxUses)
}

// Role names the kind of node, which is unknown unless it has enrolled.
func (n NodeStatus) Role() string {
	if n.Enrolled.IsZero() {
		return "-"
	}
	return Role(n.Server, n.Ephemeral)
}

// KeysText says whether the node has the latest keys, and whether a rotation waits for it.
func (n NodeStatus) KeysText() string {
	text := "behind"
	switch {
	case n.Enrolled.IsZero():
		text = "not enrolled"
	case n.Current:
		text = "current"
	}
	if n.Awaited {
		text += ", awaited"
	}
	return text
}

// Names names the selected keys.
func (k Keys) Names() string {
	var names []string
	if k.CA {
		names = append(names, "CA")
	}
	if k.GossipKey {
		names = append(names, "gossip key")
	}
	return strings.Join(names, " and ")
}
