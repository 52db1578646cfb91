package histories

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// journal merges the test's notes and the output of all agents. It is safe for concurrent use.
type journal struct {
	began time.Time

	mu      sync.Mutex
	text    strings.Builder
	dropped []string // the IDs of servers that a leader has removed or demoted
}

// dropPattern matches the Raft library's log line. Reading the peer set alone would miss a server that is added back immediately.
var dropPattern = regexp.MustCompile(`raft: updating configuration command=(?:RemoveServer|DemoteVoter) server-id=([-0-9a-f]+)`)

func (j *journal) note(format string, args ...any) {
	j.add("==", fmt.Sprintf(format, args...))
}

func (j *journal) add(source story.Name, line string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	fmt.Fprintf(&j.text, "%7.3f %s %s\n", time.Since(j.began).Seconds(), source, line)
	match := dropPattern.FindStringSubmatch(line)
	if match != nil {
		j.dropped = append(j.dropped, match[1])
	}
}

// takeDropped returns the IDs of the servers that were removed or demoted since the last call.
func (j *journal) takeDropped() (ids []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ids, j.dropped = j.dropped, nil
	return ids
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// lineWriter adds a process's output to a journal.
type lineWriter struct {
	journal *journal
	source  story.Name
	partial []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	lines := bytes.Split(append(w.partial, p...), []byte("\n"))
	for _, line := range lines[:len(lines)-1] {
		w.journal.add(w.source, string(line))
	}
	w.partial = lines[len(lines)-1]
	return len(p), nil
}
