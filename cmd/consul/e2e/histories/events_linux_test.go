package histories

import (
	"errors"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// outcome is the result of an event.
type outcome struct {
	rejection error // an operator's request has failed, which is allowed
	failure   error // an agent did not exit as it should
}

// finisher completes an event, concurrently with the other events of its step. It must not use the model.
type finisher func() outcome

// begin starts an event, before the model knows of it. It returns an error if nothing has happened.
func (r *run) begin(e story.Event) (finisher, error) {
	switch {
	case e.Verb.IsBlock():
		return nil, nil // see filterPackets
	case e.Verb == story.Heal:
		for _, m := range r.machines {
			m.heal()
		}
		return nil, nil
	case !e.Verb.HasNodes():
		return r.operateOnCluster(e.Verb)
	}
	m := r.machines[e.Nodes[0]]
	switch e.Verb {
	case story.Add:
		return r.add(e.Nodes[0]), nil
	case story.Start:
		return r.start(m), nil
	case story.Clone:
		return nil, r.clone(m)
	case story.Kill, story.Destroy, story.Upgrade:
		m.kill()
	case story.Wipe:
		r.wipe(m)
	case story.Move:
		r.move(m)
	case story.Rename:
		m.kill()
		m.renames++
	case story.Reap:
		return r.reap(m), nil
	case story.Rebuild:
		return nil, r.rebuild(m)
	case story.FailCheck:
		return nil, m.process.operate(http.MethodPut, "agent/check/fail/service:web", "")
	case story.PassCheck:
		return nil, m.process.operate(http.MethodPut, "agent/check/pass/service:web", "")
	case story.Stop:
		return m.process.signalToExit(syscall.SIGTERM)
	case story.Interrupt:
		return m.process.signalToExit(os.Interrupt)
	case story.Leave:
		return m.process.leave, nil
	case story.Repoint:
		r.repoint(m, true)
	default:
		if !e.Verb.IsFault() {
			return r.operateOnNode(e, m)
		}
		m.endFault = r.inject(e.Verb, m)
	}
	return nil, nil
}

func (r *run) add(name story.Name) finisher {
	m := r.newMachine(name)
	m.bootstrapExpect = r.safeBootstrapExpect()
	return r.start(m)
}

// safeBootstrapExpect returns the value for one more empty server. It is the original value, unless enough servers are then empty
// to form a new cluster, which is what that setting asks for.
func (r *run) safeBootstrapExpect() int {
	empty := 1 + r.model.Count(func(n *model.Node) bool { return n.Empty && n.Name.MayVote() })
	if empty >= r.story.Shape.Servers || addsEnoughForCluster(r.story) {
		return 0
	}
	return r.story.Shape.Servers
}

// addsEnoughForCluster looks ahead, because a server with bootstrap_expect also counts later servers that lack the setting. The model
// allows too few wipes to form a cluster without an added server.
func addsEnoughForCluster(s story.Story) bool {
	events := map[story.Verb]int{}
	for _, step := range s.Steps {
		for _, e := range step.Split() {
			if len(e.Nodes) > 0 && e.Nodes[0].MayVote() {
				events[e.Verb]++
			}
		}
	}
	return events[story.Add] > 0 && events[story.Add]+events[story.Wipe] >= s.Shape.Servers
}

// startTimeout is how long a start waits for the agent. An agent with a join token needs a leader, so the history goes on without it.
const startTimeout = 15 * time.Second

func (r *run) start(m *machine) finisher {
	node := r.model.Node(m.name)
	m.repointed = node != nil && node.Repointed // a server without a cluster may join any
	var failure error
	if r.model.MustExposeSplit(m.name) {
		failure = r.startSecondCluster(m)
	}
	m.settings = r.model.SettingsFor(m.name)
	p := r.launch(m)
	if m.settings.Bootstrap && (node == nil || node.Empty) { // the next event may hide the cluster from it
		failure = p.awaitBootstrapDecision()
	}
	return func() outcome { return outcome{rejection: p.awaitReady(startTimeout), failure: failure} }
}

func (r *run) wipe(m *machine) {
	m.kill()
	m.formerIDs = append(m.formerIDs, r.nodeID(m))
	agenttest.Check(r.t, os.RemoveAll(m.dataDir()))
	m.founder, m.joined, m.bootstrapExpect = false, false, r.safeBootstrapExpect()
}

// move also updates retry_join on the running agents, as the manual asks.
func (r *run) move(m *machine) {
	m.kill()
	r.assignHost(m)
	for _, name := range r.model.Names(func(n *model.Node) bool { return n.Works() && n.Name != m.name }) {
		r.reload(r.machines[name])
	}
}

func (p *process) signalToExit(signal os.Signal) (finisher, error) {
	err := p.awaitReady(0)
	if err != nil {
		return nil, err
	}
	p.Signal(signal)
	return func() outcome { return outcome{failure: p.awaitExit()} }, nil
}

// leave tells the agent to leave. If it responds with an error, or has not started yet, it keeps running.
func (p *process) leave() outcome {
	err := p.awaitReady(0)
	if err != nil {
		return outcome{rejection: err}
	}
	_, err = p.send(exitTimeout, http.MethodPut, "agent/leave", nil)
	if errors.As(err, new(*statusError)) {
		return outcome{rejection: err}
	}
	return outcome{failure: p.awaitExit()}
}
