package histories

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// form starts the story's shape, and waits until it is healthy, with s1 as the leader.
func (r *run) form() error {
	shape := r.story.Shape
	for _, name := range shape.Names() {
		r.newMachine(name).bootstrapExpect = shape.Servers
	}
	if shape.Neighbour {
		r.newMachine(story.Neighbour).bootstrapExpect = 1
	}
	for _, try := range []func() error{r.launchAll, r.awaitAgreement, r.makeFirstLeader, r.registerServices, r.saveFirstSnapshot} {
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
	if r.story.Shape.Secure {
		err = r.found(r.machines["s1"])
	}
	for _, m := range r.machines {
		if err == nil && m.enrolling {
			err = eventually(agenttest.Patience, func() error { return r.writeJoinToken(m, r.machines["s1"].process) })
		}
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

// found starts a secure cluster's first server.
func (r *run) found(m *machine) error {
	m.founder, m.enrolling = true, false
	err := r.launch(m).awaitReady(agenttest.Patience)
	if err != nil {
		return err
	}
	token, err := os.ReadFile(filepath.Join(m.dataDir(), "secure", "management.token"))
	r.token = strings.TrimSpace(string(token))
	m.process.token.Store(new(r.token))
	return err
}

func (r *run) writeJoinToken(m *machine, via *process) error {
	created, err := call[struct{ Token string }](via, http.MethodPut, "join-tokens", fmt.Sprintf(`{"Server": %t}`, !m.name.IsClient()))
	if err != nil {
		return err
	}
	m.enrolling = false
	return os.WriteFile(m.tokenFile(), []byte(created.Token), 0o600)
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

// registerServices gives each client agent a service, which it keeps in its data directory.
func (r *run) registerServices() error {
	return eventually(agenttest.Patience, func() (err error) {
		for _, m := range r.machines {
			if m.name.IsClient() {
				m.hasService = true
				err = errors.Join(err, m.process.operate(http.MethodPut, "agent/service/register", `{"Name": "web", "Port": 80}`))
			}
		}
		return err
	})
}

func (r *run) saveFirstSnapshot() error {
	return eventually(agenttest.Patience, func() error { return r.save(r.machines["s1"].process) })
}
