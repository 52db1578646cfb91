package snapshot

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// dryRun previews the restore of a snapshot with the objects then on servers with the objects now.
func dryRun(t *testing.T, now, then state.Amendment) (out, warnings string) {
	t.Helper()
	save := func(objects state.Amendment) []byte {
		objects.Policies = []wire.ACLPolicy{*state.ACLBuiltinPolicies()[0], *state.ACLBuiltinPolicies()[1]}
		records, _ := objects.Records(7)
		content, saved := append(snapshottest.State(t), records...), new(bytes.Buffer)
		if err := archive.Write(saved, &raft.SnapshotMeta{Version: 1, Index: 7, Size: int64(len(content))}, bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		return saved.Bytes()
	}
	path := filepath.Join(t.TempDir(), "a.snap")
	if err := os.WriteFile(path, save(then), 0o600); err != nil {
		t.Fatal(err)
	}
	out, warnings, status := (&snapshottest.Agent{Archive: save(now)}).Serve(t)(newSnapshotRestoreCommand, "-dry-run", path)
	if status != 0 {
		t.Fatal(warnings)
	}
	return out, warnings
}

func secureWith(cluster *enroll.Cluster, nodes ...string) (objects state.Amendment) {
	objects.Metadata = append(objects.Metadata, *enroll.Clusters.Put("", cluster).Entry)
	for _, name := range nodes {
		id := name + "0000000-0000-0000-0000-000000000000"
		objects.Metadata = append(objects.Metadata, *enroll.Nodes.Put(name, &enroll.Node{Name: name, NodeID: id, Identity: name}).Entry)
		objects.Members = append(objects.Members, state.Member{Node: &wire.Node{Node: name, ID: id}, Check: &wire.HealthCheck{Node: name, CheckID: wire.SerfCheckID}})
	}
	return objects
}

func TestDryRunOmitsNodesThatStayRemoved(t *testing.T) {
	running := &enroll.Cluster{ID: "running", Roots: []string{"ca"}}
	for origin, added := range map[string]bool{"running": false, "other": true} {
		out, _ := dryRun(t, secureWith(running, "a", "c"), secureWith(&enroll.Cluster{ID: origin}, "a", "b"))
		if strings.Contains(out, "+ Register b") != added || strings.Contains(out, "- Register") {
			t.Errorf("a snapshot of the cluster %q:\n%s", origin, out)
		}
	}
}

func TestDryRunWarnsAboutTheLastManagementToken(t *testing.T) {
	manager := func(secret string) wire.ACLToken {
		return wire.ACLToken{AccessorID: "of " + secret, SecretID: secret, Policies: []wire.ACLLink{{ID: acl.GlobalManagement.ID}}}
	}
	with := func(tokens ...wire.ACLToken) state.Amendment { return state.Amendment{Tokens: tokens} }
	cluster := &enroll.Cluster{ID: "running", Roots: []string{"ca"}}
	secure := secureWith(cluster)
	secure.Tokens = []wire.ACLToken{manager("initial")}
	secure.Tokens[0].AccessorID = cluster.ManagementAccessor()
	for name, tt := range map[string]struct {
		now, then state.Amendment
		want      string
	}{
		"replaced":           {with(manager("a")), with(manager("b")), "have one from the snapshot"},
		"without its policy": {with(manager("a")), with(wire.ACLToken{AccessorID: "of a", SecretID: "a"}), "the snapshot has none"},
		"one remains":        {with(manager("a"), manager("b")), with(manager("b")), ""},
		"no ACLs":            {with(), with(manager("b")), ""},
		"a secure cluster's": {secure, with(manager("b")), ""},
	} {
		if _, warnings := dryRun(t, tt.now, tt.then); !strings.Contains(warnings, tt.want) || (warnings == "") != (tt.want == "") {
			t.Errorf("%s: the warnings are %q, want %q", name, warnings, tt.want)
		}
	}
}

func TestDryRunOmitsKeptMeshCA(t *testing.T) {
	ca := func(cluster string, roots ...wire.CARoot) state.Amendment {
		return state.Amendment{CARoots: roots, CAConfig: &wire.CAConfiguration{ClusterID: cluster}}
	}
	rotated := ca("a", wire.CARoot{ID: "old", RotatedOutAt: time.Now()}, wire.CARoot{ID: "new", Active: true})
	for cluster, kept := range map[string]bool{"a": true, "b": false} {
		out, _ := dryRun(t, rotated, ca(cluster, wire.CARoot{ID: "old", Active: true}))
		if strings.Contains(out, "keep their mesh CA") != kept || strings.Contains(out, "ConnectCA") == kept {
			t.Errorf("a snapshot of the cluster %s: %s", cluster, out)
		}
	}
}
