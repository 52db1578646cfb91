package secure

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestLastBackupSurvivesItsServer kills a server before its next status report.
func TestLastBackupSurvivesItsServer(t *testing.T) {
	t.Parallel()
	for name, stored := range map[string]bool{"stored": true, "downloaded": false} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 3, 0)
			var err error
			if stored {
				_, err = c.servers[0].consul("snapshot", "save", filepath.Join(t.TempDir(), "backup.snap"))
			} else {
				err = downloadLocalSnapshot(c.servers[0].Manager())
			}
			if err != nil {
				t.Fatal(err)
			}
			c.servers[0].Kill()
			for _, s := range c.servers[1:] {
				s.Await("report the backup", func() bool {
					var status statusrpc.Status
					_, err := s.Manager().Raw().Query("/v1/operator/status", &status, nil)
					return err == nil && status.LastBackup != nil && (status.LastStored != nil) == stored
				})
			}
		})
	}
}

func downloadLocalSnapshot(server *api.Client) error {
	archive, _, err := server.Snapshot().Save(&api.QueryOptions{AllowStale: true})
	if err != nil {
		return err
	}
	defer archive.Close()
	_, err = io.Copy(io.Discard, archive)
	return err
}
