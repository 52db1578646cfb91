package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestFullDisk limits the size of files to one byte for a running server, so that it cannot write, and later removes the
// limit. The first write must wait, since its outcome is unknown; all others must fail with the reason, and reads must
// succeed. After the limit is removed, the server must accept writes again.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{Name: "full"})
	a.AwaitOutput(`Synced node info$`)
	kv := a.Client().KV()
	put := func(key string) error {
		_, err := kv.Put(&api.KVPair{Key: key, Value: []byte(key)}, nil)
		return err
	}
	check(t, put("before"))

	limit(t, a, 1)
	first := make(chan error, 1)
	go func() { first <- put("first") }()
	a.AwaitOutput(`\[ERR\] raft: the raft log cannot be written: writes are rejected, reads continue; raise the agent's file size limit \(ulimit -f\) path=\S+/raft/wal .*error=.*file too large`)
	err := put("second")
	var refusal api.StatusError
	if !errors.As(err, &refusal) || refusal.Code != 500 || !strings.HasPrefix(refusal.Body, "the raft log cannot be written: ") {
		t.Errorf("the second write: %v", err)
	}
	for what, read := range map[string]func() error{
		"default":    func() error { _, _, err := kv.Get("before", nil); return err },
		"consistent": func() error { _, _, err := kv.Get("before", &api.QueryOptions{RequireConsistent: true}); return err },
		"stale":      func() error { _, _, err := kv.Get("before", &api.QueryOptions{AllowStale: true}); return err },
		"catalog":    func() error { _, _, err := a.Client().Catalog().Nodes(nil); return err },
	} {
		if err := read(); err != nil {
			t.Errorf("%s read: %v", what, err)
		}
	}

	limit(t, a, unix.RLIM_INFINITY)
	a.AwaitOutput(`\[INFO\] raft: the raft log is writable again; accepting writes$`)
	a.Await("accept writes again", func() bool { return put("after") == nil })
	acknowledged := []string{"before", "after"}
	if err := <-first; err == nil {
		acknowledged = append(acknowledged, "first")
	}
	a.Restart()
	a.AwaitLeader()
	for _, key := range acknowledged {
		if pair, _, err := kv.Get(key, nil); err != nil || pair == nil {
			t.Errorf("%s is %v, %v after a restart", key, pair, err)
		}
	}
}

// limit limits the size of the files that the agent may write.
func limit(t *testing.T, a *agenttest.Agent, size uint64) {
	t.Helper()
	check(t, unix.Prlimit(a.Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil))
}
