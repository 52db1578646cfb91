package upgrade

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestSecureDataOfRelease050 starts a secure cluster from the whole data directories that release 0.5.0 wrote. Never regenerate them.
//
// The server s1 and the client agent c1 ran on the first two hosts of a test network, and were killed. The cluster had rotated both keys
// and removed the node "removed". The key "before" is in a snapshot, and "after" is only in the log. c1 has the service web. The
// agents' certificates have expired, but the CAs and join.token are valid until after 2100. server_rejoin_age_max does not apply,
// because s1 bootstraps.
func TestSecureDataOfRelease050(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n, err := network.New(t, 4)
	agenttest.Require(t, err)
	dir := unzip(t, "testdata/secure-0.5.0.zip")
	management, err := os.ReadFile(filepath.Join(dir, "s1/secure/management.token"))
	agenttest.Check(t, err)
	secret := strings.TrimSpace(string(management))
	on := func(host int, name string, args ...string) agenttest.Options {
		return agenttest.Options{
			Name: name, DataDir: filepath.Join(dir, name), Host: n.Hosts[host], Addr: n.Hosts[host].IP, Client: "127.0.0.1",
			Token: secret, Ports: agenttest.Ports{SerfWAN: -1}, Args: args,
		}
	}
	server := agenttest.StartServer(t, on(0, "s1", "-secure"))
	stored := readCredentials(t, server)
	server.AwaitRegistered(1)
	if keys := run(t, server, "kv", "get", "-token", secret, "-recurse"); keys != "after:2\nbefore:1\n" {
		t.Errorf("the keys are %q", keys)
	}

	_, err = server.Manager().Catalog().Deregister(&api.CatalogDeregistration{Node: "c1"}, nil) // so that only c1's disk has the service
	agenttest.Check(t, err)
	client := agenttest.Start(t, on(1, "c1", "-secure"))
	agenttest.Retry(t, "c1 registers its stored service", func() error {
		found, _, err := client.Manager().Health().Service("web", "", true, nil)
		if len(found) != 1 {
			return errors.Join(err, errors.New("web has no healthy instance"))
		}
		return nil
	})
	joined := agenttest.Start(t, on(2, "c2", "-join-token-file", filepath.Join(dir, "join.token")))
	awaitSynced(joined)
	agenttest.Launch(t, on(3, "removed", "-secure")).AwaitOutput("an operator has removed this node")

	run(t, server, "credentials", "rotate-ca", "-token", secret)
	run(t, server, "credentials", "rotate-gossip-key", "-token", secret)
	for _, a := range []*agenttest.Agent{server, client, joined} {
		agenttest.Retry(t, "only new keys at "+a.Name, func() error { return readCredentials(t, a).replace(stored) })
		run(t, a, "kv", "put", "-token", secret, "through/"+a.Name)
	}
}

// TestInitialSecretsOfRelease060 uses the initial secrets and the cluster ID that release 0.6.0 wrote. Never regenerate them.
//
// The tokens are valid until after 2100. The server s1 and the client agent c1 used them on the first two hosts of a test network, stored
// the key "before", and were killed.
func TestInitialSecretsOfRelease060(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := unzip(t, "testdata/initial-0.6.0.zip")
	read := func(file string) string {
		text, err := os.ReadFile(filepath.Join(dir, file))
		agenttest.Check(t, err)
		return strings.TrimSpace(string(text))
	}
	secret, id := read("management.token"), read("s1/raft/cluster-id")
	start := func(server, client string) *agenttest.Agent {
		n, err := network.New(t, 2)
		agenttest.Require(t, err)
		on := func(host int, name, token string, args ...string) agenttest.Options {
			return agenttest.Options{
				Name: name, DataDir: filepath.Join(dir, name), Host: n.Hosts[host], Addr: n.Hosts[host].IP, Client: "127.0.0.1", Token: secret,
				Ports: agenttest.Ports{SerfWAN: -1}, Args: append(args, "-join-token-file", filepath.Join(dir, token), "-retry-join", n.Hosts[0].IP),
			}
		}
		agenttest.Start(t, on(0, server, "server.token", "-server", "-bootstrap-expect=1", "-hcl", `server_rejoin_age_max = "1000000h"`))
		a := agenttest.Start(t, on(1, client, "client.token"))
		awaitSynced(a)
		return a
	}

	client := start("s1", "c1")
	if value := run(t, client, "kv", "get", "-token", secret, "before"); value != "1\n" {
		t.Errorf("the stored key is %q", value)
	}
	if members := run(t, client, "members", "-token", secret, "-detailed"); !strings.Contains(members, "cluster="+id) || read("c1/serf/local.cluster") != id {
		t.Errorf("the cluster ID is no longer %s:\n%s", id, members)
	}
	run(t, start("new-server", "new-client"), "kv", "put", "-token", secret, "founded")
}

// TestBackupAndCursorsOfRelease070 uses an encrypted backup and two key cursors that release 0.7.0 wrote. Never regenerate them.
//
// The backup has the keys app/a and app/b. One cursor is from the middle of their listing, and one from its end.
func TestBackupAndCursorsOfRelease070(t *testing.T) {
	t.Parallel()
	dir, server := unzip(t, "testdata/backup-0.7.0.zip"), agenttest.StartServer(t, agenttest.Options{})
	run(t, server, "snapshot", "restore", "-age-identity-file", filepath.Join(dir, "backup.key"), filepath.Join(dir, "backup.snap.age"))
	cursors, err := os.ReadFile(filepath.Join(dir, "cursors"))
	agenttest.Check(t, err)
	middle, end, _ := strings.Cut(strings.TrimSpace(string(cursors)), "\n")
	for _, cursor := range []string{middle, end} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+server.HTTPAddr+"/v1/kv/app/?recurse&since="+cursor, nil)
		agenttest.Check(t, err)
		resp, err := server.HTTPClient().Do(req)
		agenttest.Check(t, err)
		var page struct {
			Reset   bool
			Entries []api.KVPair
		}
		agenttest.Check(t, errors.Join(json.NewDecoder(resp.Body).Decode(&page), resp.Body.Close()))
		if !page.Reset || len(page.Entries) != 2 || string(page.Entries[1].Value) != "2" {
			t.Errorf("after the restore, the cursor %q returns %+v", cursor, page)
		}
	}
}

func unzip(t *testing.T, file string) (dir string) {
	archive, err := zip.OpenReader(file)
	agenttest.Check(t, err)
	defer archive.Close()
	dir = t.TempDir()
	agenttest.Check(t, os.CopyFS(dir, archive))
	return dir
}
