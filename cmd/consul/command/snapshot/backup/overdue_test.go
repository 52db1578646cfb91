package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
)

func TestBackupAge(t *testing.T) {
	now, denied := time.Unix(1600000000, 0), errors.New("denied")
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	twice := func(at time.Time) lockFailure {
		return lockFailure{}.next(denied, at.Add(-time.Minute), time.Minute).next(denied, at, time.Minute)
	}
	for name, tt := range map[string]struct {
		started time.Time
		report  snapshotHealth
		want    string
	}{
		"just started":         {now, snapshotHealth{}, "passing"},
		"never saved":          {ago(3), snapshotHealth{}, "passing critical"},
		"one snapshot is late": {ago(9), snapshotHealth{saved: ago(2), leads: true}, "passing"},
		"saving hangs":         {ago(9), snapshotHealth{saved: ago(3), leads: true}, "passing critical"},
		"restarted":            {now, snapshotHealth{saved: ago(3)}, "passing critical"},
		"time in the future":   {ago(3), snapshotHealth{saved: ago(-99)}, "passing critical"},
		"gave up the lock":     {now, snapshotHealth{saved: ago(1), exhausted: now}, "passing critical"},
		"saved since then":     {now, snapshotHealth{saved: now, exhausted: ago(1)}, "passing"},
		"never gets the lock":  {ago(3), snapshotHealth{lock: twice(now)}, "warning critical"},
		"one lock failure":     {now, snapshotHealth{lock: twice(ago(1)).next(denied, now, time.Minute)}, "passing"},
		"two lock failures":    {now, snapshotHealth{lock: twice(now)}, "warning"},
		"waiting again":        {ago(1), snapshotHealth{lock: twice(ago(1))}, "passing"},
	} {
		age := backupAge{interval: time.Hour, started: tt.started}
		age.record(announcement{Saved: tt.report.saved}, now)
		tt.report.alive.status = api.HealthPassing
		h := age.judge(tt.report, now)
		got := h.alive.status
		if h.saving != nil {
			got += " " + h.saving.status
		}
		if got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}

// TestStandbyHealth runs a daemon whose own archive is old, while a different session holds the lock.
func TestStandbyHealth(t *testing.T) {
	recent := string(announcement{time.Now().Add(-time.Hour), time.Hour}.encode())
	for name, tt := range map[string]struct {
		announced, interval, want string
		denied                    bool
	}{
		"the holder saves":         {recent, "1h", `"passing","Output":"waiting for the lock`, false},
		"the holder saves nothing": {"{}", "1h", `"critical","Output":"the backup is overdue`, false},
		"the holder is slower":     {recent, "1s", `"passing","Output":"waiting for the lock`, false},
		"the lock has no value":    {"", "1h", `"critical","Output":"the backup is overdue`, false},
		"sessions are denied":      {recent, "10ms", `cannot obtain the lock consul-snapshot/lock: create a session`, true},
	} {
		t.Run(name, func(t *testing.T) {
			closed := make(chan struct{})
			stop := clitest.SignalSelfOnce(t, syscall.SIGTERM)
			timeout := time.AfterFunc(time.Minute, stop)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if bytes.Contains(body, []byte("critical")) && !strings.Contains(tt.want, "critical") {
					t.Errorf("a check is critical: %s", body)
				}
				switch {
				case r.URL.Path == "/v1/snapshot":
					_, _ = w.Write(snapshottest.Archive(t))
				case r.URL.Path == "/v1/session/create" && tt.denied:
					w.WriteHeader(http.StatusForbidden)
				case r.URL.Path == "/v1/session/create":
					_, _ = io.WriteString(w, `{"ID": "s1"}`)
				case r.URL.Query().Has("index"):
					<-closed
				case strings.HasPrefix(r.URL.Path, "/v1/kv/"):
					w.Header().Set("X-Consul-Index", "5")
					_ = json.NewEncoder(w).Encode(api.KVPairs{{Flags: api.LockFlagValue, Session: "other", Value: []byte(tt.announced)}})
				case bytes.Contains(body, []byte(tt.want)):
					stop()
				}
			}))
			defer server.Close()
			defer close(closed)
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "consul-1600000000000000000-dc1-3f9a61c07be2.snap"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			var log bytes.Buffer
			Commands.Run([]string{"snapshot", "agent", "-http-addr=" + server.URL, "-local-path=" + dir, "-interval=" + tt.interval}, io.Discard, &log)
			if !timeout.Stop() {
				t.Errorf("no check has reported %s: %.500s", tt.want, &log)
			}
		})
	}
}
