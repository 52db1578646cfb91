package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestDefaultRPCPortTaken checks that an agent starts even if the default RPC port is in use. It retries in the
// background; actors/rpc tests that.
func TestDefaultRPCPortTaken(t *testing.T) {
	t.Parallel()
	const addr = "127.0.0.84" // no other test uses it, so port 8400 is free there
	holder, err := net.Listen("tcp", addr+":8400")
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	a := agenttest.Start(t, agenttest.Options{Addr: addr, Ports: agenttest.Ports{RPC: agenttest.Default}})
	a.AwaitOutput(`\[WARN\] agent\.rpc: could not bind an RPC address; continuing without it and retrying every=\S+ ` +
		`error="RPC address 127\.0\.0\.84:8400 is in use, perhaps by another agent; `)
	if _, err := a.Client().Agent().Self(); err != nil {
		t.Error(err)
	}
}

// TestDamagedLog damages the files of a server. The server must then either start with all acknowledged writes, or exit with
// an error that names the damaged file.
func TestDamagedLog(t *testing.T) {
	t.Parallel()
	keeper := killedServer(t)
	whole := readTree(t, keeper.DataDir)
	tests := []struct {
		name   string
		damage func(t *testing.T, raft string) // raft is the path of the raft folder
		err    string                          // a regular expression for the error; empty if the server must start
	}{
		{name: "nothing", damage: func(*testing.T, string) {}},
		{name: "meta_garbled", err: `raft/wal/wal-meta\.db is damaged: `, damage: func(t *testing.T, raft string) {
			overwrite(t, filepath.Join(raft, "wal/wal-meta.db"), 0, 100_000)
		}},
		{name: "meta_empty", err: `raft/wal/wal-meta\.db is damaged: it is empty`, damage: func(t *testing.T, raft string) {
			check(t, os.Truncate(filepath.Join(raft, "wal/wal-meta.db"), 0))
		}},
		{name: "meta_gone", err: `raft/wal/wal-meta\.db is damaged: it is missing`, damage: func(t *testing.T, raft string) {
			check(t, os.Remove(filepath.Join(raft, "wal/wal-meta.db")))
		}},
		{name: "segment_head_garbled", err: `\.wal is damaged: `, damage: func(t *testing.T, raft string) {
			overwrite(t, segment(t, raft), 0, 32)
		}},
		{name: "segment_garbled", err: `\.wal is damaged: checksum mismatch`, damage: func(t *testing.T, raft string) {
			overwrite(t, segment(t, raft), 100, 200)
		}},
		{name: "segment_cut_off", err: `\.wal is damaged: it was truncated`, damage: func(t *testing.T, raft string) {
			check(t, os.Truncate(segment(t, raft), 200))
		}},
		{name: "peers_garbled", err: `raft/peers\.json exists but is invalid: `, damage: func(t *testing.T, raft string) {
			check(t, os.WriteFile(filepath.Join(raft, "peers.json"), []byte("rubbish"), 0o600))
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { // not in parallel, since all use the same port
			dir := filepath.Join(t.TempDir(), "data")
			whole.write(t, dir)
			tt.damage(t, filepath.Join(dir, "raft"))
			o := agenttest.Options{Name: keeper.Name, DataDir: dir, Ports: agenttest.Ports{Server: keeper.Ports.Server}, Args: agenttest.Bootstrap()}
			if tt.err == "" {
				a := agenttest.Start(t, o)
				a.AwaitLeader()
				hasAll(t, a)
				return
			}
			a := agenttest.Launch(t, o)
			if status := a.Wait(); status != 1 {
				t.Errorf("exit status = %d, want 1", status)
			}
			last := lastLine(a.Output())
			if !regexp.MustCompile(`^==> Error starting agent: raft: .*` + tt.err).MatchString(last) {
				t.Errorf("the last line of the output is %s", last)
			}
		})
	}
}

const written = 20 // the number of keys that killedServer writes

// killedServer returns a server that has acknowledged some writes and was killed.
func killedServer(t *testing.T) *agenttest.Agent {
	t.Helper()
	a := agenttest.StartServer(t, agenttest.Options{Name: "keeper"})
	for i := range written {
		if _, err := a.Client().KV().Put(&api.KVPair{Key: fmt.Sprint("k", i), Value: bytes.Repeat([]byte("v"), 100)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	a.Kill()
	return a
}

func hasAll(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	pairs, _, err := a.Client().KV().List("k", &api.QueryOptions{RequireConsistent: true})
	if err != nil || len(pairs) != written {
		t.Errorf("%d of %d keys, %v", len(pairs), written, err)
	}
}

func segment(t *testing.T, raft string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(raft, "wal/*.wal"))
	if err != nil || len(all) != 1 {
		t.Fatalf("segments: %q, %v", all, err)
	}
	return all[0]
}

// overwrite overwrites n bytes of a file with garbage.
func overwrite(t *testing.T, path string, at int64, n int) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()
	_, err = f.WriteAt(bytes.Repeat([]byte{0xa5}, n), at)
	check(t, err)
}

// tree is a copy of a directory in memory.
type tree map[string]content

// content is the content of a file without the zeros at its end. Log files have many of them, since their space is
// allocated in advance.
type content struct {
	text []byte
	size int64
}

func readTree(t *testing.T, dir string) tree {
	t.Helper()
	all := tree{}
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		all[path] = content{bytes.TrimRight(text, "\x00"), int64(len(text))}
		return err
	}))
	return all
}

func (all tree) write(t *testing.T, dir string) {
	t.Helper()
	for path, c := range all {
		path = filepath.Join(dir, path)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, c.text, 0o600))
		check(t, os.Truncate(path, c.size))
	}
}

var check = agenttest.Check

func lastLine(text string) string {
	text = strings.TrimSuffix(text, "\n")
	return text[strings.LastIndex(text, "\n")+1:]
}
