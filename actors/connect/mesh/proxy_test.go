package mesh

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
)

// staggered wraps a proxy's actor. It delivers each watch result at a different time, and counts the snapshot builds.
type staggered struct {
	inner   actor.Actor
	delayed map[*resultReceived]bool
	builds  *atomic.Int32
}

func (s *staggered) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *update:
		s.builds.Add(1)
	case *resultReceived:
		if !s.delayed[msg] {
			s.delayed[msg] = true
			self := mailbox.Self(ctx)
			time.AfterFunc(time.Duration(len(s.delayed))*time.Millisecond, func() { self.Tell(msg) })
			return
		}
	}
	s.inner.Receive(ctx)
}

func TestBuildsDoNotGrowWithUpstreams(t *testing.T) {
	buildsFor := func(upstreams int) int32 {
		var builds atomic.Int32
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, false, func(cfg *Config) {
				cfg.Guard = func(produce actor.Producer) actor.Producer {
					return func() actor.Actor { return &staggered{produce(), map[*resultReceived]bool{}, &builds} }
				}
			})
			var names []string
			for i := range upstreams {
				names = append(names, fmt.Sprintf("db%02d", i))
			}
			f.register("n1", sidecar(names...))
			f.watch("n1", "web").want("at first", time.Second, "port 21000 "+strings.Join(names, "=0 ")+"=0")
		})
		return builds.Load()
	}
	if few, many := buildsFor(2), buildsFor(20); many != few {
		t.Errorf("the first snapshot takes %d builds with 20 upstreams, and %d with 2", many, few)
	}
}
