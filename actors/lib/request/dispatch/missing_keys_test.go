package dispatch_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// TestWaitForMissingKeys checks that a wait for keys that do not exist ends some seconds after a write of another
// key: programs that wait for several prefixes in turn rely on it.
func TestWaitForMissingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		g.policy("p", "none/")
		g.token("s", "p")
		g.put("a")
		read := func(index uint64) (next uint64, took time.Duration) {
			start := time.Now()
			args := &wire.KeyRequest{Key: "none/", QueryOptions: wire.QueryOptions{AllowStale: true, Token: "s", MinQueryIndex: index, MaxQueryTime: time.Minute}}
			result, err := dispatch.ReadShared(t.Context(), g.inv.As(acl.Token("s")), endpoint.KVList, args, true)
			if err != nil || len(result.Reply.Entries) > 0 {
				t.Errorf("%d entries, %v", len(result.Reply.Entries), err)
			}
			return result.Meta.Index, time.Since(start)
		}
		first, _ := read(0)
		if _, took := read(first); took < time.Minute {
			t.Errorf("without a write, the wait took %s", took)
		}

		go func() { time.Sleep(10 * time.Second); g.put("b") }()
		second, took := read(first)
		if took < 12*time.Second || took > 13*time.Second || second <= first {
			t.Errorf("with a write after 10 s, the wait took %s, and the index went from %d to %d", took, first, second)
		}
		if _, took := read(first); took > time.Second {
			t.Errorf("a client that has not seen the write waits for %s", took)
		}
		if _, took := read(second); took < time.Minute {
			t.Errorf("a client that has seen the write waits for %s", took)
		}

		// While others write all the time, a client asks every other second.
		go func() {
			for i := range 600 {
				g.put(fmt.Sprint("busy/", i))
				time.Sleep(100 * time.Millisecond)
			}
		}()
		answers, start := 0, time.Now()
		for next := second; time.Since(start) < time.Minute; answers++ {
			next, _ = read(next)
		}
		if answers > 31 || answers < 15 {
			t.Errorf("%d answers in a minute of writes, want about 29", answers)
		}
		time.Sleep(time.Minute)
	})
}
