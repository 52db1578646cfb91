package gossip

import (
	"testing"

	"github.com/actor-consul/consul/messages"
)

// TestMissedLeave has a member leave before a server starts. The server learns of it
// from another agent and has to deregister the node.
func TestMissedLeave(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	b.leave(t)
	a.awaitChange(t, messages.Left, "b")
	cfg := config("c")
	deregistered := recordDeregistered(&cfg)
	start(t, cfg).join(t, a)
	deregistered.await(t, "b")
}
