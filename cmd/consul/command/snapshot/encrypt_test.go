package snapshot

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

const ageChunk, ageTag = 64 << 10, 16

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// largeArchive spans three of age's chunks.
func largeArchive(t *testing.T) []byte {
	value := make([]byte, 2*ageChunk)
	rand.Read(value)
	state := bytes.NewBuffer(append(snapshottest.State(t), byte(wire.KVSRequestType)))
	must(t, wire.NewEncoder(state).Encode(&wire.DirEntry{Key: "large", Value: value}))
	var b bytes.Buffer
	must(t, archive.Write(&b, &raft.SnapshotMeta{Version: 1, Index: 7, Size: int64(state.Len())}, state))
	return b.Bytes()
}

func runSnapshot(args ...string) (stdout, stderr string, status int) {
	var out, errs bytes.Buffer
	status = Commands.Run(append([]string{"snapshot"}, args...), &out, &errs)
	return out.String(), errs.String(), status
}

func saveWith(t *testing.T, flags ...string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.snap.age")
	_, errs, status := runSnapshot(append([]string{"save", path}, flags...)...)
	if status != 0 {
		t.Fatalf("save = %d, %q", status, errs)
	}
	return snapshottest.Read(t, path)
}

func TestSaveEncrypts(t *testing.T) {
	agent := &snapshottest.Agent{Archive: largeArchive(t)}
	agent.Serve(t)
	a, b, c, dir := snapshottest.NewKey(t), snapshottest.NewKey(t), snapshottest.NewKey(t), t.TempDir()
	out, errs, status := runSnapshot("save", "-age-recipient", a.Public, "-age-recipient", b.Public, "-age-recipients-file", c.PublicFile,
		"-append-filename=dc", dir+"/backup.snap.age")
	if out != "Saved and verified snapshot to index 7\n" || errs != "" || status != 0 {
		t.Fatalf("save = %d, %q, %q", status, out, errs)
	}
	for i, key := range []snapshottest.Key{a, b, c} {
		if !bytes.Equal(key.Decrypt(t, snapshottest.Read(t, dir+"/backup-dc1.snap.age")), agent.Archive) {
			t.Errorf("recipient %d gets a different archive", i)
		}
	}
	_, errs, status = runSnapshot("save", dir+"/plain.age")
	if status != 1 || !strings.Contains(errs, "must be encrypted") {
		t.Errorf("save without recipients = %d, %q", status, errs)
	}
	agent.Archive = agent.Archive[:len(agent.Archive)-1]
	_, errs, status = runSnapshot("save", "-age-recipient", a.Public, dir+"/truncated")
	if status != 1 || !strings.Contains(errs, "the archive is truncated") || snapshottest.Files(t, dir) != "backup-dc1.snap.age" {
		t.Errorf("save of a truncated archive = %d, %q, and left %s", status, errs, snapshottest.Files(t, dir))
	}
}

func TestFinalSaveEncrypts(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer port.Close()
	stopped, err := net.Dial("tcp", port.Addr().String()) // reserves a port on which nothing listens
	must(t, err)
	defer stopped.Close()
	archived, key := snapshottest.Archive(t), snapshottest.NewKey(t)
	var polls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/status/leader":
			fmt.Fprintf(w, "%q", port.Addr())
		case "/v1/agent/self":
			state, poll := "Leader", polls.Add(1)
			if poll > 1 {
				state = "Candidate"
				port.Close()
			}
			fmt.Fprintf(w, `{"Stats":{"raft":{"state":%q}}}`, state)
		case "/v1/snapshot":
			_, _ = w.Write(archived)
		default:
			fmt.Fprintf(w, `{"Servers":[{"Address":%q,"Voter":true}]}`, stopped.LocalAddr())
		}
	}))
	defer server.Close()
	saved := saveWith(t, "-final", "-http-addr", server.URL, "-age-recipient", key.Public)
	if !bytes.Equal(key.Decrypt(t, saved), archived) {
		t.Error("the file differs from the archive")
	}
}

func TestSaveRejectsRecipients(t *testing.T) {
	agent, key, dir := &snapshottest.Agent{}, snapshottest.NewKey(t), t.TempDir()
	agent.Serve(t)
	hybrid, err := age.GenerateHybridIdentity()
	must(t, err)
	for _, tt := range []struct{ flag, want string }{
		{"-age-recipient=", "no recipients found"},
		{"-age-recipient=" + key.Public[:30], "malformed recipient"},
		{"-age-recipient=ssh-ed25519 AAAA", "use a public key (age1...)"},
		{"-age-recipient=" + key.Private, "found a private key"},
		{"-age-recipient=" + key.Public + " " + key.Private, "found a private key"},
		{"-age-recipient=" + key.Public + "\n" + hybrid.Recipient().String(), "of the same type"},
		{"-age-recipients-file=", "the file name is empty"},
		{"-age-recipients-file=" + dir + "/missing", "invalid age recipients file: open "},
		{"-age-recipients-file=" + snapshottest.File(t, "empty", "# none\n"), "no recipients found"},
		{"-age-recipients-file=" + key.PrivateFile, "found a private key"},
		{"-age-recipients-file=" + key.Private, "found a private key"},
	} {
		out, errs, status := runSnapshot("save", tt.flag, dir+"/backup")
		if status != 1 || !strings.Contains(errs, tt.want) || strings.Contains(out+errs, key.Private) || agent.Requests != nil || snapshottest.Files(t, dir) != "" {
			t.Errorf("%.80s: %d, %q after %v; want %q", tt.flag, status, errs, agent.Requests, tt.want)
		}
	}
}

// eachReader calls check for each command that reads a snapshot, with data in a file and in a pipe.
func eachReader(t *testing.T, data []byte, check func(command string, args []string)) {
	path := snapshottest.File(t, "backup", string(data))
	defer func(stdin *os.File) { os.Stdin = stdin }(os.Stdin)
	for _, command := range []string{"inspect", "decode", "restore -dry-run", "restore"} {
		check(command, append(strings.Fields(command), path))
		r, w, err := os.Pipe()
		must(t, err)
		go func() { _, _ = w.Write(data); w.Close() }()
		os.Stdin = r
		check(command, append(strings.Fields(command), "-"))
		r.Close()
	}
}

func TestReadEncrypted(t *testing.T) {
	agent, key := &snapshottest.Agent{Archive: largeArchive(t)}, snapshottest.NewKey(t)
	agent.Serve(t)
	hybrid, err := age.GenerateHybridIdentity()
	must(t, err)
	identities := []string{"-age-identity-file", snapshottest.File(t, "hybrid", hybrid.String()), "-age-identity-file", key.PrivateFile}
	saved := saveWith(t, "-age-recipient", key.Public)
	var armored bytes.Buffer
	w := armor.NewWriter(&armored)
	_, err = w.Write(saved)
	must(t, err)
	must(t, w.Close())
	want := map[string]string{}
	eachReader(t, agent.Archive, func(command string, args []string) { want[command], _, _ = runSnapshot(args...) })
	for name, data := range map[string][]byte{
		"binary": saved, "armored": armored.Bytes(), "hybrid": saveWith(t, "-age-recipient", hybrid.Recipient().String()), "plain": agent.Archive,
	} {
		eachReader(t, data, func(command string, args []string) {
			agent.Restored = nil
			out, errs, status := runSnapshot(append(args, identities...)...)
			if status != 0 || out != want[command] || strings.Contains(errs, "is not encrypted") != (name == "plain") {
				t.Errorf("%s: %v = %d, %.200q, %q", name, args, status, out, errs)
			}
			if bytes.Equal(agent.Restored, agent.Archive) != (command == "restore") {
				t.Errorf("%s: %v restored %d bytes", name, args, len(agent.Restored))
			}
		})
	}
}

func TestUndecryptableSnapshotSendsNothing(t *testing.T) {
	agent, key := &snapshottest.Agent{Archive: largeArchive(t)}, snapshottest.NewKey(t)
	agent.Serve(t)
	saved := saveWith(t, "-age-recipient", key.Public)
	agent.Requests = nil
	fails := func(data []byte, want string, flags ...string) {
		eachReader(t, data, func(_ string, args []string) {
			out, errs, status := runSnapshot(append(args, flags...)...)
			if status != 1 || out != "" || !strings.Contains(errs, want) || strings.Contains(errs, key.Private) || agent.Requests != nil {
				t.Errorf("%v of %d bytes = %d, %.200q, %q after %v; want %q", args, len(data), status, out, errs, agent.Requests, want)
			}
		})
	}
	const identity, damaged = "-age-identity-file", "the encrypted snapshot is truncated or damaged"
	fails(saved, "pass its private key with -age-identity-file")
	fails(saved, "no key in -age-identity-file decrypts", identity, snapshottest.NewKey(t).PrivateFile)
	fails(saved, "use a file from `age-keygen`", identity, key.PublicFile)
	fails(saved, "the file name is empty", identity, "")
	fails(saved, "instead of a file name", identity, key.Private)
	header, chunk := len(saved)-len(agent.Archive)-3*ageTag, ageChunk+ageTag
	for _, size := range []int{30, header - 1, header, header + 1, header + chunk, header + 2*chunk, len(saved) - ageTag, len(saved) - 1} {
		fails(saved[:size], damaged, identity, key.PrivateFile)
	}
	fails(append(bytes.Clone(saved), 0), damaged, identity, key.PrivateFile)
	flipped := bytes.Clone(saved)
	flipped[header+chunk+1] ^= 1
	fails(flipped, damaged, identity, key.PrivateFile)
}

func TestSpoolStoresNoPlaintext(t *testing.T) {
	const secret = "the management token"
	in, err := spool(strings.NewReader(secret), func(r io.Reader) error { _, err := io.ReadAll(r); return err })
	must(t, err)
	defer in.Close()
	read, err := io.ReadAll(in)
	must(t, err)
	stored, err := io.ReadAll(io.NewSectionReader(in.file, 0, 1<<20))
	must(t, err)
	if string(read) != secret || bytes.Contains(stored, read) {
		t.Errorf("read %q from a file with %q", read, stored)
	}
}

func TestKeyFilesFromEditors(t *testing.T) {
	(&snapshottest.Agent{}).Serve(t)
	key := snapshottest.NewKey(t)
	for name, edit := range map[string]func(string) string{
		"byte order mark": func(s string) string { return "\ufeff" + s + "\r\n" },
		"UTF-16":          func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"spaces":          func(s string) string { return " # backups\n \n\t" + s + " \n" },
	} {
		saved := saveWith(t, "-age-recipients-file", snapshottest.File(t, "key.pub", edit(key.Public)))
		_, errs, status := runSnapshot("inspect", "-age-identity-file", snapshottest.File(t, "key", edit(key.Private)), snapshottest.File(t, "a", string(saved)))
		if status != 0 {
			t.Errorf("%s: %s", name, errs)
		}
	}
}
