package handler

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
)

// A journal is a file to which handlers append their output.
type journal string

func newJournal(t *testing.T) journal { return journal(filepath.Join(t.TempDir(), "journal")) }

func (j journal) watch(script string) *messages.Watch {
	w := keyWatch()
	w.Args = []string{"sh", "-c", `exec >>"$0" 2>/dev/null; ` + script, string(j)}
	return w
}

func (j journal) String() string {
	text, _ := os.ReadFile(string(j)) // it does not exist before the first run
	return strings.Join(strings.Fields(string(text)), " ")
}

func (j journal) await(t *testing.T, want string) {
	t.Helper()
	if !realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return j.String() == want }) {
		t.Fatalf("the handlers wrote %q, want %q", j, want)
	}
}
