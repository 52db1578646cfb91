package supervisor

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/server/session"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// TestHungLeaderHandsOver hangs the session actor on the leader of three servers.
func TestHungLeaderHandsOver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hangable := func(tree []child) {
		c := &tree[slices.IndexFunc(tree, func(c child) bool { return c.name == session.Name })]
		produce := c.produce
		c.produce = func() actor.Actor {
			inner := produce()
			return actor.ReceiveFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*hang); ok {
					<-t.Context().Done()
					return
				}
				inner.Receive(ctx)
			})
		}
	}
	first := newSite(t)
	first.start(hangable)
	for i := range 2 {
		s := newSite(t)
		s.cfg.Node.Name, s.cfg.Node.ID = fmt.Sprint("follower", i), fmt.Sprint("6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0b0", i)
		s.cfg.Raft.Bootstrap, s.follows = false, true
		s.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{first.at("lan")}}}
		s.start()
	}
	get := func(path string) string {
		_, body := first.ask(t, http.MethodGet, path, "", "")
		return body
	}
	first.await("three voters", func() bool { return strings.Count(get("/v1/operator/raft/configuration"), `"Voter":true`) == 3 })
	first.tell(session.Name, &hang{})
	first.await("the report", func() bool { return strings.Contains(get("/v1/agent/actors"), `"Name":"session","State":"hung"`) })
	first.await("another leader", func() bool {
		leader := get("/v1/status/leader")
		return strings.Contains(leader, ":") && !strings.Contains(leader, first.at("serverrpc"))
	})
	first.await("the stack in the log", func() bool { return strings.Contains(first.log.String(), "hang_cluster_test.go") })
}
