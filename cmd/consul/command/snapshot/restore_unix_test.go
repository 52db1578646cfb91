//go:build unix

package snapshot

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages"
)

func TestRestoreSaysWhenItMayStillTakeEffect(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup.snap")
	if err := os.WriteFile(path, snapshottest.Archive(t), 0o600); err != nil {
		t.Fatal(err)
	}
	fail := func(text string, status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, status) }
	}
	interrupt := func(_ http.ResponseWriter, r *http.Request) {
		if err := clitest.SignalSelf(syscall.SIGTERM); err != nil {
			t.Error(err)
			return
		}
		<-r.Context().Done()
	}
	tests := []struct {
		name    string
		respond http.HandlerFunc
		unknown bool
	}{
		{"interrupted", interrupt, true},
		{"connection closed", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true},
		{"leadership lost", fail(messages.ErrLeadershipLost.Error(), http.StatusInternalServerError), true},
		{"server died", fail(messages.ErrOutcomeUnknown.Error()+": read the response: EOF", http.StatusInternalServerError), true},
		{"no leader", fail("No cluster leader", http.StatusInternalServerError), false},
		{"denied", fail("Permission denied", http.StatusForbidden), false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				tt.respond(w, r)
			}))
			defer agent.Close()
			run := new(snapshottest.Agent).Serve(t)
			_, errs, status := run(newSnapshotRestoreCommand, "-http-addr="+agent.URL, path)
			if advised := strings.Contains(errs, "may still do so"); status != 1 || advised != tt.unknown {
				t.Errorf("restore = %d, %q; want 1, and advice about an unknown outcome: %t", status, errs, tt.unknown)
			}
		})
	}
}
