//go:build unix

package automation

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/lib/platform"
)

// TestKillWholeGroup stops a shell whose own child ignores SIGTERM. That process must not outlive the lock.
func TestKillWholeGroup(t *testing.T) {
	tier.Long(t)
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd := exec.Command("sh", "-c", `(trap "" TERM; echo ready; sleep 60; echo survived) & wait`)
	cmd.Stdout = input
	group, err := platform.StartGroup(cmd, false)
	if input.Close(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	lines := bufio.NewReader(output)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := kill(group, ended); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(lines); len(rest) > 0 || err != nil {
		t.Errorf("after the kill, the group printed %q (error: %v)", rest, err)
	}
}
