package gossip

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

// A client agent has only just admitted a server when a new cluster replaces it. No event follows the old server's departure.
func TestClientFollowsAQuickReplacement(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		old, next := start(t, serverOn(at[0], "old", "A")), start(t, serverOn(at[1], "new", ""))
		c := start(t, configOn(at[2], "c", "node"))
		c.join(t, old)
		c.join(t, next)
		setCluster(next, "B")
		time.Sleep(time.Second)
		wantPool(t, c, "A", "c new old")
		expired := time.Now().Add(adoptionTime)

		old.leave(t)
		old.kill(t)
		c.awaitChange(t, messages.Left, "old")
		wantPool(t, c, "A", "c new")

		time.Sleep(time.Until(expired))
		synctest.Wait()
		wantPool(t, c, "B", "c new")
		c.awaitChange(t, messages.Updated, "new") // without it, the router would keep ignoring that server
	})
}
