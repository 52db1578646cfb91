package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// gap records that the state lacks an entry. Replaying the log finds a gap again, but a snapshot hides it, so it is stored in a file
// with each snapshot. It cannot be part of the snapshot, which other servers also load.
type gap struct {
	Detail string // of the latest missing entry; empty: the state is complete
	// This server's snapshots from the log index Since to Until lack an entry.
	Since, Until uint64
}

// KeepGaps sets the file that records a missing entry across restarts. It is called before raft starts.
func (f *FSM) KeepGaps(path string) { f.gapFile = gapFile(path) }

// omitted records an event of the log entry or snapshot at an index, and reports it.
func (f *FSM) omitted(index uint64, event fsmEvent) {
	if detail := missing(event); detail != "" {
		if f.gap.Detail == "" {
			f.gap.Since = index
		}
		f.gap.Detail = detail
	}
	f.notify(event)
}

// gapFile is the path of the stored gap; empty: there is none.
type gapFile string

// write stores the gap of a snapshot, if it has one. Raft's ID of the snapshot begins with its term and its index.
func (f gapFile) write(snapshotID string, g gap) error {
	if f == "" || g.Detail == "" {
		return nil
	}
	if _, err := fmt.Sscanf(snapshotID, "%d-%d-", new(uint64), &g.Until); err != nil {
		return err
	}
	text, err := json.Marshal(g)
	if err != nil {
		return err
	}
	return durable.WriteFile(string(f), text, 0o600)
}

// read returns the gap of the snapshot at an index. A snapshot from the leader or an operator has a later index than the stored gap.
func (f gapFile) read(snapshot uint64) gap {
	text, err := os.ReadFile(string(f))
	if f == "" || errors.Is(err, fs.ErrNotExist) {
		return gap{}
	}
	var g gap
	if err != nil || json.Unmarshal(text, &g) != nil {
		return gap{Detail: fmt.Sprintf("%s records a missing entry, but cannot be read", f), Since: snapshot}
	}
	if snapshot < g.Since || snapshot > g.Until {
		return gap{}
	}
	return g
}
