package e2e

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cloud/s3/s3test"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestBackupInS3 follows docs/reference/backups.md: it saves an archive to a bucket, downloads it, and restores it. An agent that
// has the configuration of the snapshot agent, too, shows no secret of it.
func TestBackupInS3(t *testing.T) {
	bucket := s3test.Start(t)
	settings := filepath.Join(t.TempDir(), "backup.hcl")
	text := fmt.Sprintf(`snapshot_agent {
		snapshot { interval = "0s" }
		aws_storage {
			s3_bucket         = %q
			s3_region         = %q
			s3_endpoint       = %q
			access_key_id     = %q
			secret_access_key = %q
		}
	}`, s3test.Bucket, s3test.Region, bucket.URL, s3test.AccessKey, s3test.SecretKey)
	if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	a := agenttest.StartServer(t, agenttest.Options{Name: "web", Args: []string{"-config-file", settings, "-log-level=trace"}})
	consul := func(want string, args ...string) {
		t.Helper()
		stdout, stderr, status := a.Consul(args...)
		if status != 0 || !strings.Contains(stdout+stderr, want) || strings.Contains(stdout+stderr, s3test.SecretKey) {
			t.Fatalf("consul %s: exit status %d\n%s%s\nwant %s", strings.Join(args, " "), status, stdout, stderr, want)
		}
	}
	consul("Success", "kv", "put", "app/port", "80")
	consul("Saved snapshot", "snapshot", "agent", "-config-file", settings)

	keys := bucket.Keys()
	if len(keys) != 1 {
		t.Fatalf("the bucket has %q", keys)
	}
	data, _ := bucket.Get(keys[0])
	archive := filepath.Join(t.TempDir(), "backup.snap")
	if err := os.WriteFile(archive, data, 0o600); err != nil {
		t.Fatal(err)
	}
	consul("Success", "kv", "put", "app/port", "81")
	consul("KVS", "snapshot", "inspect", archive)
	consul("~ KVS app/port", "snapshot", "restore", "-dry-run", archive)
	consul("Restored snapshot", "snapshot", "restore", archive)
	consul("80", "kv", "get", "app/port")

	for _, path := range []string{"/v1/agent/self", "/v1/agent/metrics"} {
		answer, err := a.HTTPClient().Get("http://" + a.HTTPAddr + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || len(body) == 0 || strings.Contains(string(body), s3test.SecretKey) {
			t.Errorf("%s has a secret, or nothing: %d bytes, %v", path, len(body), err)
		}
	}
	if strings.Contains(a.Output(), s3test.SecretKey) {
		t.Error("the log of the agent has a secret")
	}
}
