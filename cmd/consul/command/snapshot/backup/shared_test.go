package backup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cloud/s3/s3test"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
)

// TestClustersShareALocation saves several clusters' snapshots with -retain=1, beside a file whose name has no cluster.
func TestClustersShareALocation(t *testing.T) {
	const unlabeled = "consul-1479360073448728784.snap"
	archives := [][]byte{
		snapshottest.ArchiveOf(t, "dc2-aaa", "a"),
		snapshottest.ArchiveOf(t, "dc1-bbb", "b"),
		snapshottest.ArchiveOf(t, "", "c1", "c2"), // Consul
		snapshottest.ArchiveOf(t, "", "d"),
		snapshottest.ArchiveOf(t, "", "e"),
		snapshottest.ArchiveOf(t, "dc1-eee", "e"),  // upgraded
		snapshottest.ArchiveOf(t, "dc1-eee", "e2"), // its server was replaced
		snapshottest.ArchiveOf(t, "", "c2", "c3"),
	}
	const want = "consul.snap consul-dc2-aaa.snap consul-dc1-bbb.snap consul-d.snap consul-dc1-eee.snap consul-c3.snap"
	agent, bucket := &snapshottest.Agent{}, s3test.Start(t)
	run, dir := agent.Serve(t), filepath.Dir(snapshottest.File(t, unlabeled, ""))
	bucket.Set(unlabeled, nil)
	for _, agent.Archive = range archives {
		for _, args := range [][]string{{"-local-path=" + dir}, toBucket(t, bucket, "-aws-s3-key-prefix=")} {
			if _, errs, status := run(newSnapshotAgentCommand, append(args, "-interval=0", "-retain=1")...); status != 0 {
				t.Fatal(errs)
			}
		}
	}
	for _, names := range []string{snapshottest.Files(t, dir), strings.Join(bucket.Keys(), " ")} {
		if got := regexp.MustCompile(`-\d{19}`).ReplaceAllString(names, ""); got != want {
			t.Errorf("the files are %s, want %s", got, want)
		}
	}
}

func TestOnlyOwnArchiveIsTheLatest(t *testing.T) {
	(&snapshottest.Agent{}).Serve(t)
	agent, err := api.NewClient(api.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	store := archiveStore{dir: t.TempDir()}
	for _, name := range []string{"1500000000000000000-" + snapshottest.Cluster, "1600000000000000000-dc1-other", "1700000000000000000"} {
		if err := os.WriteFile(filepath.Join(store.dir, "consul-"+name+".snap"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := store.newest(t.Context(), (&source{agent: agent}).origin); err != nil || !got.Equal(time.Unix(1500000000, 0)) {
		t.Errorf("the latest archive is from %s: %v", got, err)
	}
}
