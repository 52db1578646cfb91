//go:build !linux

package health

import (
	"context"
	"os/exec"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// processGroup is a program with the processes that it starts.
type processGroup struct {
	cmd *exec.Cmd
	*platform.Group
}

// startGroup starts a program in its own process group.
func startGroup(cmd *exec.Cmd) (processGroup, error) {
	group, err := platform.StartGroup(cmd, false)
	return processGroup{cmd, group}, err
}

// wait waits until a program ends or ctx ends, and then kills what is left of its group. On
// Unix, processes that have left the group go on: to find them needs Linux.
func (g processGroup) wait(ctx context.Context) error {
	ended := make(chan error, 1)
	go func() { ended <- g.cmd.Wait() }()
	select {
	case err := <-ended:
		_ = g.Kill() // it fails if the processes that are left belong to another user
		return err
	case <-ctx.Done():
		_ = g.Kill() // as above
		return <-ended
	}
}
