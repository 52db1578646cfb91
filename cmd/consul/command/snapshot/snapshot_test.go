package snapshot

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSnapshotSave(t *testing.T) {
	dir := t.TempDir()
	f := &snapshottest.Agent{Version: "1.19.2"}
	run := f.Serve(t)
	path := filepath.Join(dir, "backup.snap")
	out, errs, status := run(newSnapshotSaveCommand, "-stale", "-datacenter=dc2", "-token=secret", path)
	if out != "Saved and verified snapshot to index 7\n" || errs != "" || status != 0 {
		t.Fatalf("save = %d, %q, %q", status, out, errs)
	}
	if got := f.Requests[0]; got != "GET /v1/snapshot?dc=dc2&stale=" || f.Token != "secret" {
		t.Errorf("request %s with the token %q", got, f.Token)
	}
	if got := f.Requests[1:]; len(got) != 1 || got[0] != "PUT /v1/snapshot/stored?dc=dc2" {
		t.Errorf("the requests after the download are %q", got)
	}
	saved, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(saved, f.Archive) {
		t.Errorf("the file differs from the archive, %v", err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info.Mode(), err)
	}
	if _, errs, status := run(newSnapshotSaveCommand, "-append-filename=dc,version", path); status != 0 {
		t.Errorf("save under a longer name = %d, %q", status, errs)
	}
	if got, want := snapshottest.Files(t, dir), "backup-1.19.2-dc1.snap backup.snap"; got != want {
		t.Errorf("files %q, want %q", got, want)
	}
}

func TestSnapshotSaveLeavesNothing(t *testing.T) {
	good := snapshottest.Archive(t)
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	tests := []struct {
		name  string
		agent snapshottest.Agent
		args  []string
		want  string
	}{
		{name: "refused", agent: snapshottest.Agent{Err: "Permission denied"}, want: "Error saving snapshot: Unexpected response code: 500 (Permission denied)"},
		{name: "garbage", agent: snapshottest.Agent{Archive: []byte("garbage")}, want: "Error saving snapshot: the archive from the agent is invalid and was not saved: failed to decompress snapshot: unexpected EOF"},
		{name: "damaged", agent: snapshottest.Agent{Archive: flipped}, want: "Error saving snapshot: the archive from the agent is invalid and was not saved: the archive is damaged"},
		{name: "cut_off", agent: snapshottest.Agent{Archive: good[:len(good)-4]}, want: "Error saving snapshot: the archive from the agent is invalid and was not saved: the archive is truncated"},
		{name: "connection_lost", agent: snapshottest.Agent{Length: "100000"}, want: "Error saving snapshot: the archive download is incomplete: unexpected EOF"},
		{name: "hostile_version", agent: snapshottest.Agent{Version: "/../../etc/x"}, args: []string{"-append-filename=version"}, want: `Error connecting to Consul agent: the agent returned "/../../etc/x" as its version, which cannot be part of a file name`},
		{name: "unknown_word", args: []string{"-append-filename=dc,node"}, want: `consul snapshot save: invalid -append-filename "node"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "backup.snap")
			if err := os.WriteFile(path, []byte("yesterday's"), 0o600); err != nil {
				t.Fatal(err)
			}
			out, errs, status := tt.agent.Serve(t)(newSnapshotSaveCommand, append(tt.args, path)...)
			if out != "" || status != 1 || !strings.HasPrefix(errs, tt.want) {
				t.Errorf("save = %d, %q, %q; want %q", status, out, errs, tt.want)
			}
			if text, err := os.ReadFile(path); err != nil || string(text) != "yesterday's" || snapshottest.Files(t, dir) != "backup.snap" {
				t.Errorf("the file has %q, %v; the directory has %s", text, err, snapshottest.Files(t, dir))
			}
		})
	}
}

func TestSnapshotSaveNeedsAFile(t *testing.T) {
	dir := t.TempDir()
	run := (&snapshottest.Agent{}).Serve(t)
	for path, want := range map[string]string{
		dir:                                "Error saving snapshot: " + dir + " exists and is not a regular file",
		os.DevNull:                         "Error saving snapshot: " + os.DevNull + " exists and is not a regular file",
		filepath.Join(dir, "no", "b.snap"): "Error saving snapshot: open " + filepath.Join(dir, "no"),
	} {
		if _, errs, status := run(newSnapshotSaveCommand, path); status != 1 || !strings.HasPrefix(errs, want) {
			t.Errorf("%s: %d, %q; want %q", path, status, errs, want)
		}
	}
}

func TestConsulRecords(t *testing.T) {
	summary := &archive.Summary{Types: []archive.Usage{
		{Type: byte(wire.PeeringWriteType), Count: 2}, {Type: byte(wire.KVSRequestType), Count: 9}, {Type: 99, Count: 1}, {Type: byte(wire.ResourceOperationType), Count: 3},
	}}
	if got, want := consulRecords(summary), "Resource (3), Unknown(99) (1)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestSnapshotRestore(t *testing.T) {
	dir := t.TempDir()
	f := &snapshottest.Agent{}
	run := f.Serve(t)
	good, bad := filepath.Join(dir, "good.snap"), filepath.Join(dir, "bad.snap")
	if err := errors.Join(os.WriteFile(good, f.Archive, 0o600), os.WriteFile(bad, f.Archive[:100], 0o600)); err != nil {
		t.Fatal(err)
	}
	out, errs, status := run(newSnapshotRestoreCommand, "-datacenter=dc2", good)
	if out != "Restored snapshot\n" || errs != "" || status != 0 || !bytes.Equal(f.Restored, f.Archive) || f.Requests[0] != "PUT /v1/snapshot?dc=dc2" {
		t.Errorf("restore = %d, %q, %q, by %v", status, out, errs, f.Requests)
	}
	f.Requests = nil
	want := "Error opening snapshot file: " + bad + ": the archive is truncated: it ends in "
	if _, errs, status := run(newSnapshotRestoreCommand, bad); status != 1 || !strings.HasPrefix(errs, want) || f.Requests != nil {
		t.Errorf("restore of half an archive = %d, %q by %v; want %q", status, errs, f.Requests, want)
	}
	f.Err = "No cluster leader"
	want = "Error restoring snapshot: Unexpected response code: 500 (No cluster leader)"
	if _, errs, status := run(newSnapshotRestoreCommand, good); status != 1 || !strings.HasPrefix(errs, want) {
		t.Errorf("restore refused by the agent = %d, %q; want %q", status, errs, want)
	}
}

func TestByteSize(t *testing.T) {
	for bytes, want := range map[int64]string{
		0: "0", 1: "1B", 1023: "1023B", 1024: "1KB", 1741: "1.7KB", 5141: "5KB",
		1 << 20: "1MB", 1 << 30: "1GB", 1 << 40: "1TB", 1 << 50: "1024TB",
	} {
		if got := byteSize(bytes); got != want {
			t.Errorf("byteSize(%d) = %s, want %s", bytes, got, want)
		}
	}
}
