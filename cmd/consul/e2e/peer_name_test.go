package e2e

import (
	"archive/zip"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestDataWithPeerNames opens a data directory and a backup that release 0.3.0 wrote and cannot read. Transactions gave the
// instance web2 and the check c a PeerName before both of the server's snapshots. The key "after" and the instance web3 are only in
// the log.
func TestDataWithPeerNames(t *testing.T) {
	t.Parallel()
	archive, err := zip.OpenReader("testdata/peer_name/data.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := t.TempDir()
	if err := os.CopyFS(dir, archive); err != nil {
		t.Fatal(err)
	}
	a := agenttest.Start(t, agenttest.Options{Name: "n1", DataDir: dir, Args: agenttest.Bootstrap()})
	a.AwaitLeader()
	expect := func(when string, want ...string) {
		t.Helper()
		if got := keysAndInstances(t, a.Client()); !slices.Equal(got, want) {
			t.Errorf("%s: the server has %q, want %q", when, got, want)
		}
	}
	expect("after the start", "after", "before", "between", "web", "web/c", "web2", "web3")

	if _, errs, status := a.Consul("snapshot", "restore", "testdata/peer_name/backup.snap"); status != 0 {
		t.Fatal(errs)
	}
	expect("after the restore", "before", "between", "web", "web/c", "web2")
}

// keysAndInstances lists all keys, followed by the instances of web and their checks.
func keysAndInstances(t *testing.T, client *api.Client) []string {
	t.Helper()
	all, _, err := client.KV().Keys("", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	instances, _, err := client.Health().Service("web", "", false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range instances {
		all = append(all, i.Service.ID)
		for _, c := range i.Checks {
			all = append(all, i.Service.ID+"/"+c.CheckID)
		}
	}
	return all
}
