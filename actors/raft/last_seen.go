package raft

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// lastSeenFile is the file in the data directory that says when this server was last running. Consul
// has the same one.
const lastSeenFile = "server_metadata.json"

// seenInterval is the time between two writes of that file, as in Consul.
const seenInterval = time.Hour

// lastSeen is the content of the file.
type lastSeen struct {
	Unix int64 `json:"last_seen_unix"`
}

// seenDue is the message of the timer for the next write.
type seenDue struct{}

// CheckLastSeen returns an error if the server of a data directory has not been running for longer
// than maxAge. The cluster may have replaced it, and its old state would only do harm.
func CheckLastSeen(dataDir string, maxAge time.Duration, now time.Time) error {
	text, err := os.ReadFile(filepath.Join(dataDir, lastSeenFile))
	var seen lastSeen
	if err != nil || json.Unmarshal(text, &seen) != nil {
		return nil // a new server, or a crash while the file was written
	}
	last := time.Unix(seen.Unix, 0)
	if now.Sub(last) <= maxAge {
		return nil
	}
	return fmt.Errorf("refusing to rejoin cluster because server has been offline for more than the configured server_rejoin_age_max (%s): it was last running on %s; "+
		"raise server_rejoin_age_max if the cluster still expects this server or all servers were off (-hcl 'server_rejoin_age_max=\"%.0fh\"'), "+
		"or else empty the data directory %s",
		maxAge, last.Format("2006-01-02 15:04"), now.Sub(last).Hours()+24, dataDir)
}

func (a *raftActor) armSeen() { a.setTimer(seenTimer, seenInterval, &seenDue{}) }

// noteSeen writes the file. A server that cannot write it goes on, because it may still be able to
// write its log.
func noteSeen(cfg Config) {
	if cfg.DataDir == "" {
		return
	}
	if err := writeLastSeen(cfg.DataDir, time.Now()); err != nil {
		cfg.Logger.Named("raft").Error("cannot record this server's last-seen time; see server_rejoin_age_max", zap.Error(err))
	}
}

func writeLastSeen(dir string, now time.Time) error {
	text, err := json.Marshal(lastSeen{now.Unix()})
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, lastSeenFile), text, 0o600)
}
