package snapshot

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCompareStates(t *testing.T) {
	id := func(name string) recordID { return recordID{kind: wire.KVSRequestType, name: name} }
	state := func(names ...string) *stateSummary {
		s := &stateSummary{records: map[recordID][32]byte{}}
		for _, n := range names {
			s.records[id(n[:1])] = [32]byte{n[1]}
		}
		return s
	}
	if got, want := compareStates(state("a1", "b1", "c1"), state("d1", "c2", "a1")), []string{"- KVS b", "~ KVS c", "+ KVS d"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestDryRunOmitsManagedCredentials(t *testing.T) {
	withNode := func(name string) *stateSummary {
		node := &enroll.Node{Identity: name}
		agent, _ := node.Accessors()
		records, _ := (&state.Amendment{
			Metadata: []wire.SystemMetadataEntry{*enroll.Nodes.Put(name, node).Entry}, Tokens: []wire.ACLToken{{AccessorID: agent}, {AccessorID: name}},
		}).Records(7)
		content, saved := append(snapshottest.State(t), records...), new(bytes.Buffer)
		if err := archive.Write(saved, &raft.SnapshotMeta{Version: 1, Index: 7, Size: int64(len(content))}, bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		s, err := summarize(saved)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if got, want := compareStates(withNode("a"), withNode("b")), []string{"- ACLToken a", "+ ACLToken b"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRecordName(t *testing.T) {
	for want, record := range map[string]struct {
		kind wire.MessageType
		data any
	}{
		"app/port":                   {wire.KVSRequestType, &wire.DirEntry{Key: "app/port"}},
		"alder":                      {wire.RegisterRequestType, &wire.RegisterRequest{Node: "alder"}},
		"alder, service web":         {wire.RegisterRequestType, &wire.RegisterRequest{Node: "alder", Service: &wire.NodeService{ID: "web"}}},
		"alder, check mem":           {wire.RegisterRequestType, &wire.RegisterRequest{Node: "alder", Check: &wire.HealthCheck{CheckID: "mem"}}},
		"service-defaults/web":       {wire.ConfigEntryRequestType, &api.ServiceConfigEntry{Kind: "service-defaults", Name: "web"}},
		"the accessor and no secret": {wire.ACLTokenSetRequestType, map[string]any{"SecretID": "secret", "AccessorID": "the accessor and no secret"}},
		"adf4238a":                   {wire.SessionRequestType, &wire.Session{ID: "adf4238a-882b-9ddc-4a9d-5b6758e4159e"}},
		"8f246b77":                   {wire.PreparedQueryRequestType, &wire.PreparedQuery{ID: "8f246b77-f3e1-ff88-5b48-8ec93abf3e05"}},
		"":                           {wire.DeprecatedACLRequestType, map[string]any{"ID": "secret"}},
	} {
		if got := recordName(record.kind, record.data); got != want {
			t.Errorf("the name is %q, want %q", got, want)
		}
	}
}

func TestSnapshotDryRun(t *testing.T) {
	f := &snapshottest.Agent{}
	run := f.Serve(t)
	path := filepath.Join(t.TempDir(), "a.snap")
	if err := os.WriteFile(path, bytes.Clone(f.Archive), 0o600); err != nil {
		t.Fatal(err)
	}
	out, errs, status := run(newSnapshotRestoreCommand, "-dry-run", path)
	if want := "Nothing was written. A restore would change 0 records, from index 7 to 7\n"; out != want || errs != "" || status != 0 {
		t.Errorf("dry run = %d, %q, %q", status, out, errs)
	}
	if !slices.Equal(f.Requests, []string{"GET /v1/snapshot"}) || f.Restored != nil {
		t.Errorf("requests %q", f.Requests)
	}
}
