package serverrpc

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// randomArchive returns an archive of size random bytes, which gzip cannot compress.
func randomArchive(t testing.TB, size int) []byte {
	t.Helper()
	state := make([]byte, size)
	_, _ = rand.Read(state)
	var b bytes.Buffer
	meta := &raft.SnapshotMeta{Version: 1, ID: "2-9-1", Index: 9, Term: 2, Size: int64(size)}
	if err := archive.Write(&b, meta, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// saveSnapshot saves the state through the server at addr.
func (s *testServer) saveSnapshot(t *testing.T, addr string, args wire.SnapshotRequest) ([]byte, *wire.SnapshotResponse, error) {
	t.Helper()
	var reply wire.SnapshotResponse
	in, err := s.pool.Snapshot(t.Context(), addr, &args, nil, &reply)
	if err != nil {
		return nil, &reply, err
	}
	defer in.Close()
	content, err := io.ReadAll(in)
	if a, ok := in.(*client.Archive); !ok || a.Size() != int64(len(content)) {
		t.Errorf("%T is not an Archive with the right size", in)
	}
	return content, &reply, err
}

// restoreSnapshot restores an archive through the server at addr.
func (s *testServer) restoreSnapshot(t *testing.T, addr string, in io.Reader) error {
	t.Helper()
	done, err := s.pool.Snapshot(t.Context(), addr, &wire.SnapshotRequest{Op: wire.SnapshotRestore}, in, &wire.SnapshotResponse{})
	if err != nil {
		return err
	}
	return done.Close()
}

// TestSnapshot saves and restores a snapshot, through the leader and through a follower.
func TestSnapshot(t *testing.T) {
	leader, follower := startServer(t, nil), startServer(t, nil)
	leader.savedArchive = randomArchive(t, 1<<18)
	follower.becomeFollower(leader.addr())
	follower.store.Advance(1)
	follower.savedArchive = randomArchive(t, 1<<10)
	for _, to := range []*testServer{leader, follower} {
		content, reply, err := leader.saveSnapshot(t, to.addr(), wire.SnapshotRequest{})
		if !bytes.Equal(content, leader.savedArchive) || err != nil || reply.Index != 9 || !reply.KnownLeader {
			t.Errorf("saved %d bytes, %+v, %v", len(content), reply, err)
		}
		if err := leader.restoreSnapshot(t, to.addr(), bytes.NewReader(content)); err != nil {
			t.Error(err)
		}
		if got := receive(t, leader.restored); !bytes.Equal(got.content, content) || got.err != nil {
			t.Errorf("restored %d bytes, %v", len(got.content), got.err)
		}
	}
	content, _, err := leader.saveSnapshot(t, follower.addr(), wire.SnapshotRequest{AllowStale: true})
	if !bytes.Equal(content, follower.savedArchive) || err != nil {
		t.Errorf("a stale snapshot of the follower: %d bytes, %v", len(content), err)
	}
	if n := len(leader.drainLog()) + len(follower.drainLog()); n > 0 {
		t.Errorf("%d lines were logged", n)
	}
}

// In TestSnapshotSurvivesLateHalfClose, the client's last bytes arrive after the server has read the request, as TLS's alert can.
func TestSnapshotSurvivesLateHalfClose(t *testing.T) {
	s := startServer(t, nil)
	s.savedArchive = make([]byte, 16<<20) // more than the buffers of the sockets hold
	nc := s.dial(t, byte(frame.Snapshot))
	if err := wire.NewEncoder(nc).Encode(&wire.SnapshotRequest{}); err != nil {
		t.Fatal(err)
	}
	if _, err := wire.ReadValue(nc, nil, 1<<10); err != nil {
		t.Fatal(err)
	}
	write(t, nc, "alert")
	_ = frame.CloseWrite(nc)
	slowly := make([]byte, 256)
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{nc}, slowly)
	if n != int64(len(s.savedArchive)) || err != nil {
		t.Errorf("received %d of %d bytes: %v", n, len(s.savedArchive), err)
	}
}

// TestSnapshotRefused checks that a client gets the reason of a refusal although it is still sending
// a large archive.
func TestSnapshotRefused(t *testing.T) {
	s := startServer(t, nil)
	large := make([]byte, 16<<20)
	var reply wire.SnapshotResponse
	for _, tt := range []struct {
		name string
		args wire.SnapshotRequest
		want string
	}{
		{"stale", wire.SnapshotRequest{Op: wire.SnapshotRestore, AllowStale: true}, "stale not allowed for restore"},
		{"unknown_datacenter", wire.SnapshotRequest{Op: wire.SnapshotRestore, Datacenter: "mars"}, "No path to datacenter"},
		{"unknown_operation", wire.SnapshotRequest{Op: 7}, "unknown snapshot operation 7: a snapshot can only be saved or restored"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := s.pool.Snapshot(t.Context(), s.addr(), &tt.args, bytes.NewReader(large), &reply)
			var remote client.RemoteError
			if !errors.As(err, &remote) || string(remote) != tt.want {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
		})
	}
}

// TestSnapshotErrors checks which errors are an Unsent.
func TestSnapshotErrors(t *testing.T) {
	s := startServer(t, nil)
	var unsent *dispatch.Unsent
	in := bytes.NewReader(randomArchive(t, 100))
	if err := s.restoreSnapshot(t, agenttest.FreeAddr(t).String(), in); !errors.As(err, &unsent) || in.Len() != int(in.Size()) {
		t.Errorf("no server at the address: %v, and %d of %d bytes are unread", err, in.Len(), in.Size())
	}
	readErr := errors.New("the client is gone")
	if err := s.restoreSnapshot(t, s.addr(), io.MultiReader(strings.NewReader("begun"), iotest.ErrReader(readErr))); !errors.Is(err, readErr) || errors.As(err, &unsent) {
		t.Errorf("the archive cannot be read to its end: %v", err)
	}
	if got := receive(t, s.restored); string(got.content) != "begun" { // raft would notice that the archive is incomplete
		t.Errorf("the server got %q, %v", got.content, got.err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.pool.Snapshot(ctx, s.addr(), &wire.SnapshotRequest{}, nil, &wire.SnapshotResponse{}); !errors.Is(err, context.Canceled) {
		t.Errorf("with a cancelled context: %v", err)
	}
}

// TestDamagedSnapshot receives archives that are incomplete or damaged.
func TestDamagedSnapshot(t *testing.T) {
	s := startServer(t, nil)
	whole := randomArchive(t, 1<<16)
	for name, saved := range map[string][]byte{"cut": whole[:len(whole)-100], "empty": nil, "damaged": append(bytes.Clone(whole[:5000]), make([]byte, len(whole)-5000)...)} {
		s.savedArchive = saved
		_, _, err := s.saveSnapshot(t, s.addr(), wire.SnapshotRequest{})
		if err == nil || !strings.Contains(err.Error(), "verify the received archive: ") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestInvalidSnapshotRequest sends an invalid or incomplete request.
func TestInvalidSnapshotRequest(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"nothing", "", ""},
		{"no_request", "\xc1", "cannot read the request"},
		{"endless", "\xdb\x7f\xff\xff\xff" + strings.Repeat("x", 2*maxSnapshotRequest), "cannot read the request"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t, nil)
			nc := s.dial(t, byte(frame.Snapshot))
			write(t, nc, tt.text)
			_ = frame.CloseWrite(nc)
			_, _ = io.Copy(io.Discard, nc)
			if tt.want != "" {
				s.awaitLog(t, tt.want)
			}
		})
	}
}

// TestSnapshotStalls checks the timeout for a client that stops sending an archive, and for one that
// stops reading it.
func TestSnapshotStalls(t *testing.T) {
	s := startServer(t, func(cfg *Config) { cfg.StallTimeout = 20 * time.Millisecond })
	nc := s.dial(t, byte(frame.Snapshot))
	if err := wire.NewEncoder(nc).Encode(&wire.SnapshotRequest{Op: wire.SnapshotRestore}); err != nil {
		t.Fatal(err)
	}
	write(t, nc, "begun")
	if got := receive(t, s.restored); string(got.content) != "begun" || got.err == nil {
		t.Errorf("restored %q, %v", got.content, got.err)
	}
	var reply wire.SnapshotResponse
	if err := wire.NewDecoder(nc).Decode(&reply); err != nil || reply.Error == "" {
		t.Errorf("the answer is %+v, %v", reply, err)
	}
	_ = nc.Close()

	s.savedArchive = make([]byte, 32<<20) // more than the buffers of the sockets hold
	taker := s.dial(t, byte(frame.Snapshot))
	if err := wire.NewEncoder(taker).Encode(&wire.SnapshotRequest{}); err != nil {
		t.Fatal(err)
	}
	s.awaitLog(t, "the client did not read the response")
}

// TestTooManySnapshots checks the limit for concurrent snapshots.
func TestTooManySnapshots(t *testing.T) {
	s := startServer(t, nil)
	for range maxSnapshots {
		nc := s.dial(t, byte(frame.Snapshot))
		if err := wire.NewEncoder(nc).Encode(&wire.SnapshotRequest{Op: wire.SnapshotRestore}); err != nil {
			t.Fatal(err)
		}
		write(t, nc, "x")
	}
	for range maxSnapshots {
		receive(t, s.restoreBegan) // all are in progress
	}
	if _, _, err := s.saveSnapshot(t, s.addr(), wire.SnapshotRequest{}); err == nil || err.Error() != messages.ErrOverloaded.Error()+" (limit: rpc_snapshots, caller: address 127.0.0.1)" {
		t.Errorf("one more: %v", err)
	}
}
