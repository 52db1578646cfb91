package clock

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestMain is also the main function of the process whose clock is set. For each line of its
// input, the process prints the wall clock and how long it has run by the monotonic clock.
func TestMain(m *testing.M) {
	if os.Getenv("CLOCK_TELL") == "" {
		os.Exit(m.Run())
	}
	start := time.Now()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		now := time.Now()
		fmt.Println(now.Unix(), int64(now.Sub(start).Seconds()))
	}
}

// TestSet sets the clock of another process forward and backward, and checks that the clock of
// this process does not change.
func TestSet(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "CLOCK_TELL=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Error(err)
		}
	})
	lines := bufio.NewScanner(out)
	readClocks := func() []string {
		if _, err := fmt.Fprintln(in); err != nil || !lines.Scan() {
			t.Fatal(err, lines.Err())
		}
		return strings.Fields(lines.Text())
	}
	readClocks() // Start can return before the kernel has mapped the vDSO.
	for _, offset := range []time.Duration{0, time.Hour, -24 * time.Hour, 0} {
		switch err := Set(cmd.Process.Pid, offset); {
		case errors.Is(err, ErrUnsupported), errors.Is(err, os.ErrPermission):
			agenttest.Require(t, fmt.Errorf("%w; run it as root on Linux: make e2e", err))
		case err != nil:
			t.Fatal(err)
		}
		words := readClocks()
		wall, _ := strconv.ParseInt(words[0], 10, 64)
		uptime, _ := strconv.ParseInt(words[1], 10, 64)
		if d := time.Duration(wall-time.Now().Unix()) * time.Second; d < offset-time.Minute || d > offset+time.Minute {
			t.Errorf("the clock of the process differs by %v, want %v", d, offset)
		}
		if uptime < 0 || uptime > 600 {
			t.Errorf("by its monotonic clock, the process has run for %d s", uptime)
		}
	}
}
