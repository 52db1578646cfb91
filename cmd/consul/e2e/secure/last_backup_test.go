package secure

import (
	"path/filepath"
	"testing"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// TestLastBackupSurvivesItsServer kills a server before its next status report.
func TestLastBackupSurvivesItsServer(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 0)
	if _, err := c.servers[0].consul("snapshot", "save", filepath.Join(t.TempDir(), "backup.snap")); err != nil {
		t.Fatal(err)
	}
	c.servers[0].Kill()
	for _, s := range c.servers[1:] {
		s.Await("report the backup", func() bool {
			var status statusrpc.Status
			_, err := s.Manager().Raw().Query("/v1/operator/status", &status, nil)
			return err == nil && status.LastStored != nil
		})
	}
}
