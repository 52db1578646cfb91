package histories

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// electionTime is how long a check waits for a leader that the model does not demand. Such a leader must also have all writes.
const electionTime = 3 * time.Second

// check compares the cluster with the model, and updates the model's knowledge.
func (r *run) check() *violation {
	v := firstViolation(r.checkAlive, r.checkVotersKept, r.checkCopy, r.checkPool, r.checkAtRest, r.checkLeader, r.checkServing,
		r.checkForgotten, r.checkStatus, r.checkDNS, r.checkApplications)
	if v == nil {
		r.startApplications()
	}
	return cmp.Or(r.checkAlive(), r.checkApart(), v) // the first two explain most other violations
}

func firstViolation(checks ...func() *violation) *violation {
	for _, check := range checks {
		v := check()
		if v != nil {
			return v
		}
	}
	return nil
}

func (r *run) checkAlive() *violation {
	for _, n := range r.model.Nodes {
		p := r.machines[n.Name].process
		if n.Up && p.Ended() {
			return violated(keepsAlive, fmt.Errorf("%s exited with status %d: %s", n.Name, p.Wait(), p.lastLines()))
		}
	}
	return nil
}

// checkApart looks for traces of this cluster in the second one.
func (r *run) checkApart() *violation {
	if !r.story.Shape.Neighbour {
		return nil
	}
	neighbour := r.machines[story.Neighbour].process
	var keys []string
	var members []api.AgentMember
	err := eventually(agenttest.Patience, func() error {
		var keysErr, membersErr error
		keys, keysErr = writtenKeys(neighbour, "stale")
		members, membersErr = get[[]api.AgentMember](neighbour, "agent/members")
		return errors.Join(keysErr, membersErr)
	})
	own := 1 + r.countRebuilt()
	switch {
	case len(keys) > 0:
		err = fmt.Errorf("the second cluster has %d of the first one's keys, such as %s", len(keys), keys[0])
	case len(members) > own:
		err = fmt.Errorf("the second cluster's gossip pool has %d members instead of %d", len(members), own)
	}
	return violated(staysApart, err)
}

// checkLeader waits for a write, and then checks what needs a leader.
func (r *run) checkLeader() *violation {
	if r.story.Shape.ExactDNS && !r.model.MayLead() {
		return nil // checkAtRest has already waited
	}
	must, timeout := r.model.MustLead(), electionTime
	if must {
		timeout = agenttest.Patience
	}
	via, err := r.awaitWrite(timeout)
	r.journal.note("check: a leader is required: %t; write: %v", must, err)
	switch {
	case err == nil:
		return cmp.Or(r.checkWrites(via), r.checkClients(via), r.checkDeadVoters(via), r.observePeers(via))
	case must:
		return cmp.Or(r.checkVotersKept(), violated(accepts, err))
	}
	return r.checkVotersKept()
}

// awaitWrite returns the first working agent that acknowledges a write.
func (r *run) awaitWrite(timeout time.Duration) (via *process, err error) {
	all := r.working(anyNode)
	if len(all) == 0 {
		return nil, errNoContact
	}
	type result struct {
		via *process
		err error
	}
	err = eventually(timeout, func() (failures error) {
		results := make(chan result, len(all))
		for _, p := range all {
			go func() { results <- result{p, r.writer.write(p)} }()
		}
		for range all {
			res := <-results
			if res.err == nil {
				via = res.via
				return nil
			}
			failures = errors.Join(failures, res.err)
		}
		return failures
	})
	return via, err
}

// checkWrites reads all keys. If the leader has gone again, a later check finds what is missing.
func (r *run) checkWrites(via *process) *violation {
	keys := r.writer.acknowledged()
	found, err := writtenKeys(via, "consistent")
	if err != nil {
		return nil
	}
	return violated(keepsWrites, lacks(via, keys, found))
}

func (r *run) checkServing() *violation {
	for _, name := range r.model.MustServe() {
		err := eventually(agenttest.Patience, func() error { return r.writer.write(r.machines[name].process) })
		if err != nil {
			return violated(serves, err)
		}
	}
	return nil
}

// status is the part of GET /v1/operator/status that the test reads.
type status struct {
	Problems []struct {
		Cause   string
		Entries []struct{ Node, Detail string }
	}
}

// problems returns an error if an agent reports problems, or cannot report. Fewer than three servers cannot tolerate a failure.
// A history may cause frequent elections, and that warning outlasts the repairs. So does the warning about a rejected second cluster,
// which an agent meets if it contacts a rebuilt machine.
func (r *run) problems(p *process) error {
	s, err := get[status](p, "operator/status")
	small := r.model.Count(func(n *model.Node) bool { return n.Name.MayVote() && n.Up }) < 3
	for _, problem := range s.Problems {
		expected := problem.Cause == "elections-frequent" || problem.Cause == "no-failure-tolerance" && small ||
			problem.Cause == "foreign-cluster" && r.countRebuilt() > 0
		if !expected {
			err = errors.Join(err, fmt.Errorf("%s reports %s: %v", p.Name, problem.Cause, problem.Entries))
		}
	}
	return err
}

func (r *run) checkStatus() *violation {
	broken := r.model.Broken()
	witnesses := r.working(func(n *model.Node) bool { return n.Vote == model.Voter && !slices.Contains(broken, n.Name) })
	if len(broken) == 0 || len(witnesses) == 0 {
		return nil
	}
	return violated(reports, eventually(agenttest.Patience, func() error {
		if r.problems(witnesses[0]) == nil {
			return fmt.Errorf("%s reports no problem, although these are down, paused or cut off: %v", witnesses[0].Name, broken)
		}
		return nil
	}))
}
