package histories

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// joinNewMachines runs the one `consul join` that the by-hand recipe prescribes for each new machine.
func (r *run) joinNewMachines() (failures error) {
	servers := r.working(func(n *model.Node) bool { return n.Name.MayVote() && !n.Empty })
	if r.story.Shape.Recipe != story.ByHand || len(servers) == 0 {
		return nil
	}
	for _, name := range r.model.Names((*model.Node).Works) {
		m := r.machines[name]
		if !m.joined {
			_, err := r.command(m.process, "consul join "+servers[0].Addr)
			m.joined, failures = err == nil, errors.Join(failures, err)
		}
	}
	return failures
}

// endFounding restarts a secure cluster's first server without bootstrap mode, and gives all agents retry_join.
func (r *run) endFounding() error {
	if !r.founding {
		return nil
	}
	first := r.machines[story.First]
	first.process.Signal(syscall.SIGINT)
	err := first.process.awaitExit()
	if err != nil {
		return err
	}
	r.founding = false
	for _, m := range r.machines {
		r.reload(m)
	}
	r.launch(first)
	return r.awaitAgreement()
}

// awaitBootstrapDecision waits until a server in bootstrap mode has a peer set, or has decided not to create one.
func (p *process) awaitBootstrapDecision() error {
	return eventually(agenttest.Patience, func() error {
		peers, err := get[[]string](p, "status/peers")
		if len(peers) > 0 || strings.Contains(p.Output(), "ignores bootstrap mode") {
			return nil
		}
		return errors.Join(fmt.Errorf("%s has neither found nor created a cluster: %s", p.Name, p.lastLines()), err)
	})
}

// startSecondCluster starts a rebuilt first server with its old command, and moves its data directory aside when it is told to. The
// server must exit with that remedy. If it had left the peer set, the status may print it instead. It gets no writes, which it would lose.
func (r *run) startSecondCluster(m *machine) error {
	r.spawn(m)
	p, left := m.process, r.model.Node(m.name).Left
	joined := func() bool { return strings.Contains(p.Output(), "ignores bootstrap mode") } // another agent has found it in time
	err := eventually(agenttest.Patience, func() error {
		exited := p.Ended() && p.Wait() != 0 && strings.Contains(p.Output(), "move "+m.dataDir()+" aside, and start it with -retry-join")
		if exited || joined() {
			return nil
		}
		text := r.advice(p)
		if left && strings.Contains(text, "move its data directory aside and start it without bootstrap") {
			return nil
		}
		return fmt.Errorf("%s has created a second cluster, and names no remedy: %s", m.name, text)
	})
	m.kill()
	if joined() {
		return err
	}
	return errors.Join(err, os.RemoveAll(m.dataDir()))
}
