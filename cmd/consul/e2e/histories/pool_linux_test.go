package histories

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// meetingTime is how long the operator waits for the agents to find each other, before reading the status.
const meetingTime = 5 * time.Second

// checkPool waits until the running agents form one gossip pool. The operator helps only if the model does not promise that.
func (r *run) checkPool() *violation {
	servers := r.model.Count(func(n *model.Node) bool { return n.Up && n.Name.MayVote() && !n.Empty })
	if r.story.Shape.Recipe.ListsAll() || !r.model.Faultless() || servers == 0 {
		return nil
	}
	meet := func() error { return errors.Join(r.joinNewMachines(), r.observePool()) }
	err := eventually(meetingTime, meet)
	if err == nil {
		return nil
	}
	r.journal.note("pool: a join may be needed: %t; %v", r.model.Scattered(), err)
	return violated(findsPool, eventually(agreementTimeout, func() error {
		err := meet()
		if err != nil && r.model.Scattered() {
			return errors.Join(err, r.joinAsAdvised())
		}
		return err
	}))
}

// observePool tells the model if all working agents have met, and otherwise returns an error.
func (r *run) observePool() error {
	for _, p := range r.working(anyNode) {
		missing, err := r.unseenBy(p)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return fmt.Errorf("%s does not see %s as alive", p.Name, missing[0].Name)
		}
		err = r.hasSavedPeers(p)
		if err != nil {
			return err
		}
	}
	r.model.Met(r.model.Names((*model.Node).Works))
	return nil
}

// unseenBy returns the working agents that are not alive in an agent's gossip pool, voters first.
func (r *run) unseenBy(p *process) ([]*process, error) {
	members, err := get[[]api.AgentMember](p, "agent/members")
	return r.working(func(n *model.Node) bool { return string(n.Name) != p.Name && !r.isAlive(members, n.Name) }), err
}

func (r *run) isAlive(members []api.AgentMember, name story.Name) bool {
	return slices.ContainsFunc(members, func(m api.AgentMember) bool {
		return m.Name == r.nodeName(name) && m.Addr == r.ip(name) && m.Status == agenttest.Alive
	})
}

// hasSavedPeers reads Serf's snapshot, which an agent writes shortly after its members have changed.
func (r *run) hasSavedPeers(p *process) error {
	content, err := os.ReadFile(filepath.Join(p.DataDir, "serf", "local.snapshot"))
	if err != nil {
		return err
	}
	last := func(line string) int { return strings.LastIndex("\n"+string(content), "\n"+line) }
	for _, o := range r.working(anyNode) {
		if o != p && last("alive: "+o.nodeName+" "+o.Addr+":") <= max(last("not-alive: "+o.nodeName), last("leave")) {
			return fmt.Errorf("%s has not saved the address of %s", p.Name, o.Name)
		}
	}
	return nil
}
