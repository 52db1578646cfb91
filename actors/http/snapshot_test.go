package http

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	consul "github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// newSnapshotAgent returns a testAgent whose fake raft actor saves and restores snapshots.
func newSnapshotAgent(t *testing.T) *testAgent {
	t.Helper()
	s := newTestAgent(t)
	keeper := actortest.NewProbeFunc(t, s.sys, "keeper", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.SaveSnapshot:
			msg.Settle(s.saveSnapshot())
		case *messages.RestoreSnapshot:
			go func() { msg.Settle(messages.SnapshotRestored{}, s.restoreSnapshot(msg.Archive)) }()
		default:
			return s.raft(ctx)
		}
		return true
	}).Address[messages.Raft](s.sys)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: keeper, QueryConfig: messages.QueryConfig{Hold: 50 * time.Millisecond},
	})
	return s
}

func (s *testAgent) saveSnapshot() (*messages.SnapshotSaved, error) {
	var state, packed bytes.Buffer
	view := s.fsm.View()
	err := catalog.WriteState(&state, view)
	meta := &raft.SnapshotMeta{Version: 1, Index: view.LastIndex(), Size: int64(state.Len())}
	err = errors.Join(err, archive.Write(&packed, meta, &state))
	return &messages.SnapshotSaved{Index: meta.Index, Size: int64(packed.Len()), Archive: io.NopCloser(&packed)}, err
}

func (s *testAgent) restoreSnapshot(from io.Reader) error {
	var state bytes.Buffer
	if _, err := archive.Read(from, &state, archive.Limits{}); err != nil {
		return err
	}
	return s.fsm.Restore(io.NopCloser(&state))
}

// TestOfficialSnapshotClient follows the test of Consul's Go client for snapshots.
func TestOfficialSnapshotClient(t *testing.T) {
	c := officialClient(t, newSnapshotAgent(t))
	put := func(value []byte) {
		t.Helper()
		if _, err := c.KV().Put(&consul.KVPair{Key: "k", Value: value}, nil); err != nil {
			t.Fatal(err)
		}
	}
	large := bytes.Repeat([]byte("hello"), 50_000) // larger than the buffers on the way
	put(large)
	snap, meta, err := c.Snapshot().Save(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	if meta.LastIndex == 0 || !meta.KnownLeader || meta.RequestTime == 0 || meta.LastContact != 0 {
		t.Errorf("meta: %+v", meta)
	}
	put([]byte("goodbye"))
	if err := c.Snapshot().Restore(nil, snap); err != nil {
		t.Fatal(err)
	}
	if pair, _, err := c.KV().Get("k", nil); err != nil || !bytes.Equal(pair.Value, large) {
		t.Errorf("restored: %+v, %v", pair, err)
	}
	if _, _, err := c.Snapshot().Save(&consul.QueryOptions{Datacenter: "nope"}); !hasText(err, "No path to datacenter") {
		t.Errorf("another datacenter: %v", err)
	}
	if err := c.Snapshot().Restore(&consul.WriteOptions{Datacenter: "nope"}, strings.NewReader("")); !hasText(err, "No path to datacenter") {
		t.Errorf("another datacenter: %v", err)
	}
	stale, _, err := c.Snapshot().Save(&consul.QueryOptions{AllowStale: true})
	if err != nil {
		t.Fatal(err)
	}
	stale.Close()
	if err := c.Snapshot().Restore(nil, strings.NewReader("foo")); !isStatus(err, http.StatusInternalServerError) || !hasText(err, "failed to decompress snapshot: unexpected EOF") {
		t.Errorf("garbage: %v", err)
	}
}

func hasText(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

func TestSnapshotHeaders(t *testing.T) {
	s := newSnapshotAgent(t)
	a := s.api(t)
	call(a, "PUT", "/v1/kv/k", "v")
	got := call(a, "GET", "/v1/snapshot", "", "Accept-Encoding", "gzip")
	if got.Code != http.StatusOK {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	for name, want := range map[string]string{
		"Content-Type": "application/x-gzip", "Content-Length": strconv.Itoa(got.Body.Len()), "Content-Encoding": "",
		"X-Consul-Index": "2", "X-Consul-KnownLeader": "true", "X-Consul-LastContact": "0", "X-Consul-Effective-Consistency": "",
	} {
		if value := got.Header().Get(name); value != want {
			t.Errorf("%s is %q, want %q", name, value, want)
		}
	}
	if meta, err := archive.Verify(got.Body, archive.Limits{}); err != nil || meta.Index != 2 {
		t.Errorf("the archive: %+v, %v", meta, err)
	}
}

func TestSnapshotRefusals(t *testing.T) {
	s := newSnapshotAgent(t)
	a := s.api(t)
	call(a, "PUT", "/v1/kv/k", "v")
	s.follow(3 * time.Second)
	stale := call(a, "GET", "/v1/snapshot?stale", "")
	if stale.Code != http.StatusOK || stale.Header().Get("X-Consul-LastContact") < "3000" {
		t.Errorf("a stale archive of a follower: %d, %v", stale.Code, stale.Header())
	}
	tests := []struct {
		name, method, target, body string
		leads                      bool
		status                     int
		want                       string
	}{
		{name: "save_without_a_leader", method: "GET", status: 500, want: "No cluster leader"},
		{name: "restore_without_a_leader", method: "PUT", body: "foo", status: 500, want: "No cluster leader"},
		{name: "stale_restore", method: "PUT", target: "?stale", body: "foo", leads: true, status: 500, want: "stale not allowed for restore"},
		{name: "no_body", method: "PUT", leads: true, status: 500, want: "failed to decompress snapshot: EOF"},
		{name: "garbage", method: "PUT", body: "foo", leads: true, status: 500, want: "failed to decompress snapshot: unexpected EOF"},
		{name: "long_garbage", method: "PUT", body: strings.Repeat("foo", 1<<20), leads: true, status: 500, want: "failed to decompress snapshot: gzip: invalid header"},
		{name: "cut_off", method: "PUT", body: stale.Body.String()[:100], leads: true, status: 500, want: "the archive is truncated"},
		{name: "another_method", method: "DELETE", leads: true, status: 405, want: "method DELETE not allowed"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if tt.leads {
				s.lead()
			} else {
				s.follow(0)
			}
			got := call(a, tt.method, "/v1/snapshot"+tt.target, tt.body)
			if got.Code != tt.status || !strings.HasPrefix(got.Body.String(), tt.want) {
				t.Errorf("%d %q, want %d %q", got.Code, got.Body, tt.status, tt.want)
			}
		})
	}
	s.lead()
	if got := call(a, "GET", "/v1/kv/k?raw", ""); got.Body.String() != "v" {
		t.Errorf("afterwards: %d %q", got.Code, got.Body)
	}
}

// TestSnapshotIncomplete has the archive fail while it is sent. The client must notice that it is
// incomplete, with and without a Content-Length header.
func TestSnapshotIncomplete(t *testing.T) {
	for name, size := range map[string]int64{"with_content_length": 1 << 20, "without_content_length": -1} {
		t.Run(name, func(t *testing.T) {
			s := newTestAgent(t)
			a := s.api(t)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) {
				r := &request{Request: hr, api: a, out: &writer{ResponseWriter: w}}
				if size >= 0 {
					w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
				}
				r.sendSnapshot(r.out, &dispatch.SavedSnapshot{Size: size, Archive: io.NopCloser(io.MultiReader(
					io.LimitReader(zeros{}, 100<<10), errorReader{},
				))})
			}))
			defer server.Close()
			resp, err := server.Client().Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if n, err := io.Copy(io.Discard, resp.Body); err == nil {
				t.Errorf("%d bytes looked like a complete archive", n)
			}
		})
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

type errorReader struct{}

func (errorReader) Read([]byte) (int, error) { return 0, errors.New("broken") }
