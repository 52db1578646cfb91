package gossip

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

// Only the client agent remembers the leave, because the other server has restarted since.
func TestClientAcceptsReturnedServer(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "A", at[0]))
		c := start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(2 * time.Second)
		b.leave(t)
		c.awaitChange(t, messages.Left, "b")
		b.kill(t)
		time.Sleep(2 * time.Second)
		a.kill(t)

		at[0].down.Store(false)
		start(t, serverOn(at[0], "a", "A", at[2]))
		time.Sleep(2 * time.Second)
		at[1].down.Store(false)
		start(t, serverOn(at[1], "b", "A", at[0]))
		time.Sleep(2 * time.Second)
		wantPool(t, c, "A", "a b c")
	})
}
