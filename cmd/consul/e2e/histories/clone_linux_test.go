package histories

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// clone starts a snapshot of a client agent's disk on a new machine, once all agents know the original.
func (r *run) clone(m *machine) error {
	err := eventually(operatorTimeout, func() error {
		return firstFailure([]func(*process) error{r.seesAllMembers}, r.working(anyNode))
	})
	if err != nil {
		return err
	}
	clone := &machine{name: m.name, dir: r.t.TempDir(), settings: m.settings, renames: m.renames}
	m.process.Signal(syscall.SIGSTOP)
	output, err := exec.Command("cp", "-a", m.dataDir(), clone.dataDir()).CombinedOutput()
	m.process.Signal(syscall.SIGCONT)
	if err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	r.assignHost(clone)
	r.spawn(clone)
	r.copy = clone
	return nil
}

func (r *run) stopCopy() {
	if r.copy != nil {
		r.copy.kill()
	}
	r.copy = nil
}

// checkCopy waits until the clone has found its original, and then looks the node up.
func (r *run) checkCopy() *violation {
	if r.copy == nil {
		return nil
	}
	name, p := r.copy.name, r.copy.process
	return violated(keepsPlace, eventually(agenttest.Patience, func() error {
		if !strings.Contains(p.Output(), "data directory is a copy") {
			return fmt.Errorf("the copy of %s reports nothing: %s", name, p.lastLines())
		}
		found, err := get[api.CatalogNode](r.contact(), "catalog/node/"+p.nodeName+"?consistent")
		if found.Node == nil || found.Node.Address != r.ip(name) {
			return errors.Join(err, fmt.Errorf("the catalog has %+v, but %s is at %s", found.Node, name, r.ip(name)))
		}
		return nil
	}))
}
