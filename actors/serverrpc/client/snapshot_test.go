package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

func TestReceivedArchiveIsEncryptedOnDisk(t *testing.T) {
	var sent bytes.Buffer
	if err := archive.Write(&sent, &raft.SnapshotMeta{Version: 1, Size: 6}, strings.NewReader("secret")); err != nil {
		t.Fatal(err)
	}
	received, err := (&transfer{pool: &Pool{cfg: Config{Dir: t.TempDir()}}}).receive(bytes.NewReader(sent.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	defer received.Close()
	read, readErr := io.ReadAll(received)
	stored := make([]byte, sent.Len())
	_, err = received.(*Archive).Closer.(*archive.Scratch).ReadAt(stored, 0)
	if errors.Join(readErr, err) != nil || !bytes.Equal(read, sent.Bytes()) || bytes.Equal(stored, read) {
		t.Errorf("read %x (%v) from a file with %x (%v)", read, readErr, stored, err)
	}
}

// failedWithoutEffect reports whether err is final, and has the words that the backup guide quotes.
func failedWithoutEffect(err error) bool {
	return err != nil && strings.Contains(err.Error(), "nothing was restored") && !errors.As(err, new(*dispatch.Unsent))
}

func TestSnapshotAtAStalledServer(t *testing.T) {
	stalled, err := net.Listen("tcp", "127.0.0.1:0") // only the kernel accepts its connections
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Close()
	pool := NewPool(Config{Logger: zap.NewNop(), DialTimeout: 100 * time.Millisecond})
	defer pool.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	address, in := stalled.Addr().String(), strings.NewReader("archive")
	_, err = pool.Snapshot(ctx, address, &wire.SnapshotRequest{Op: wire.SnapshotRestore}, in, new(wire.SnapshotResponse))
	if !failedWithoutEffect(err) || in.Len() != len("archive") {
		t.Errorf("restore: %v, with %d bytes unread; want a failure without effect that is not retried", err, in.Len())
	}
	ctx, cancel = context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	_, err = pool.Snapshot(ctx, address, &wire.SnapshotRequest{Op: wire.SnapshotSave}, nil, new(wire.SnapshotResponse))
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("save: %v; want it to wait as long as its caller", err)
	}
}

func TestRestoreAtAServerThatDies(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		if conn, err := server.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 1)) // the kind of connection
			_ = server.Close()
			_ = conn.Close()
		}
	}()
	pool := NewPool(Config{Logger: zap.NewNop()})
	defer pool.Close()
	restore := func() error {
		args := &wire.SnapshotRequest{Op: wire.SnapshotRestore}
		_, err := pool.Snapshot(t.Context(), server.Addr().String(), args, strings.NewReader("archive"), new(wire.SnapshotResponse))
		return err
	}
	if err := restore(); !failedWithoutEffect(err) {
		t.Errorf("while it dies: %v; want a failure without effect that is not retried", err)
	}
	if err := restore(); !errors.As(err, new(*dispatch.Unsent)) {
		t.Errorf("once it is down: %v; want a request that can go to another server", err)
	}
}
