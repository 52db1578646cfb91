package histories

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// form starts the story's shape, and waits until it is healthy, with s1 as the leader.
func (r *run) form() error {
	shape := r.story.Shape
	r.founding = shape.Recipe == story.JoinTokens
	for _, name := range shape.Names() {
		r.newMachine(name).bootstrapExpect = shape.Servers
	}
	if shape.Neighbour {
		r.newMachine(story.Neighbour).bootstrapExpect = 1
	}
	for _, try := range []func() error{
		r.launchAll, r.joinNewMachines, r.registerServices, r.awaitAgreement, r.endFounding, r.makeFirstLeader, r.saveFirstSnapshot,
	} {
		err := try()
		if err != nil {
			return err
		}
	}
	v := r.check()
	if v != nil {
		return fmt.Errorf("%s: %w", v.rule, v.err)
	}
	return nil
}

func (r *run) launchAll() (err error) {
	if r.story.Shape.Init {
		err = r.initSecrets()
	} else if r.story.Shape.Secure {
		err = r.found(r.machines["s1"])
	}
	for _, m := range r.machines {
		if err == nil && m.process == nil {
			r.launch(m)
		}
	}
	for _, m := range r.machines {
		if err == nil {
			err = m.process.awaitReady(agenttest.Patience)
		}
	}
	return err
}

// makeFirstLeader lets a story name the leader. With zones, s1 may be a standby, and then the leader stays.
func (r *run) makeFirstLeader() error {
	first := r.machines["s1"]
	return eventually(agenttest.Patience, func() error {
		peers, err := peerSet(first.process)
		for _, p := range peers {
			if p.ID == r.nodeID(first) && p.Voter && !p.Leader {
				return errors.Join(errors.New("s1 is not the leader"), first.process.operate(http.MethodPost, transferPath+p.ID, ""))
			}
		}
		return err
	})
}

// registerServices gives each client agent a service, which it keeps in its data directory. An ephemeral one has it in its configuration.
func (r *run) registerServices() error {
	return eventually(agenttest.Patience, func() (err error) {
		for _, m := range r.machines {
			if m.name.IsClient() && !r.story.Shape.Ephemeral {
				err = errors.Join(err, m.process.operate(http.MethodPut, "agent/service/register", r.serviceDefinition(m)))
			}
		}
		return err
	})
}

func (r *run) saveFirstSnapshot() error {
	return eventually(agenttest.Patience, func() error { return r.save(r.machines["s1"].process) })
}
