package histories

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// relockTime is how long a check waits for a disturbed client agent to recover. If it takes longer, a later check tries again.
const relockTime = 5 * time.Second

// disturbingOverload is how much overload between two checks can make a client agent look failed.
const disturbingOverload = 4 * time.Second

// heldLock is a client agent's lock. Its key is named after its session.
type heldLock struct {
	session    string
	overloaded time.Duration // when it was last seen
}

func (l heldLock) path() string { return "kv/locks/" + l.session }

// errLost marks an error that shows a loss, and not only a failed request.
var errLost = errors.New("lost")

// checkClients checks the undisturbed client agents, and gives the others a new lock once nothing disturbs them.
func (r *run) checkClients(via *process) *violation {
	for _, n := range r.model.Nodes {
		m := r.machines[n.Name]
		switch {
		case !n.Name.IsClient(), n.Failing:
		case !n.Disturbed:
			err := errors.Join(holdsLock(via, m), offersService(via, m.nodeName()))
			switch {
			case err == nil:
				m.lock.overloaded = overloaded()
			case errors.Is(err, errLost) && overloaded()-m.lock.overloaded < disturbingOverload:
				return violated(keepsLocks, err)
			case errors.Is(err, errLost):
				r.journal.note("excused by overload: %v", err)
				n.Disturbed = true
			}
		case n.Works() && r.model.Faultless():
			err := eventually(relockTime, func() error { return r.relock(m) })
			r.journal.note("new lock at %s: %v", n.Name, err)
			if err == nil {
				n.Locked()
			}
		}
	}
	return nil
}

func holdsLock(via *process, m *machine) error {
	pairs, err := get[[]api.KVPair](via, m.lock.path()+"?consistent")
	if isNotFound(err) || err == nil && pairs[0].Session != m.lock.session {
		return fmt.Errorf("%s has %w its lock", m.name, errLost)
	}
	return err
}

func offersService(via *process, name string) error {
	entries, err := get[[]api.ServiceEntry](via, "health/service/web?passing&consistent")
	if err == nil && !slices.ContainsFunc(entries, func(e api.ServiceEntry) bool { return e.Node.Node == name }) {
		return fmt.Errorf("%s has %w its healthy service", name, errLost)
	}
	return err
}

// notFailed returns an error while a server lists a client agent as failed. The leader takes 0.2 s to confirm a failure, so the catalog
// can still be healthy when a block ends, although the failure is about to destroy the node's sessions.
func (r *run) notFailed(name story.Name) error {
	failed := func(m api.AgentMember) bool { return m.Name == r.nodeName(name) && m.Status == agenttest.Failed }
	for _, server := range r.working(func(n *model.Node) bool { return n.Name.MayVote() }) {
		members, err := get[[]api.AgentMember](server, "agent/members")
		if err != nil {
			return err
		}
		if slices.ContainsFunc(members, failed) {
			return fmt.Errorf("%s lists %s as failed", server.Name, name)
		}
	}
	return nil
}

// relock acquires a new lock through a client agent, once it is alive and its service is healthy.
func (r *run) relock(m *machine) error {
	err := errors.Join(r.notFailed(m.name), offersService(m.process, m.nodeName()))
	if err != nil {
		return err
	}
	session, err := call[api.SessionEntry](m.process, http.MethodPut, "session/create", "{}")
	if err != nil {
		return err
	}
	m.lock = heldLock{session.ID, overloaded()}
	acquired, err := call[bool](m.process, http.MethodPut, m.lock.path()+"?acquire="+session.ID, "")
	if err == nil && !acquired {
		return fmt.Errorf("%s did not acquire a free lock", m.name)
	}
	return err
}
