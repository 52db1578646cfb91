package client

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// snapshotTimeout is how long a server may take to save its state, or to restore an
	// archive after it has received all of it.
	snapshotTimeout = 10 * time.Minute
	// maxSnapshotResponse is the maximum length of the answer that precedes the archive, in
	// bytes.
	maxSnapshotResponse = 64 << 10
	// refusalTimeout is how long to wait for the reason when a server does not accept the
	// rest of an archive.
	refusalTimeout = 5 * time.Second
)

// errNotRestored means that a server accepted the connection for a restore, but did not respond. It got no request.
var errNotRestored = errors.New("nothing was restored, because the server is stalled or has closed the connection; try again")

// Archive is a snapshot that was received from a server and verified. It is in a temporary
// file, which Close removes.
type Archive struct {
	io.Reader
	io.Closer
	size int64
}

// Size returns the length of the archive in bytes.
func (a *Archive) Size() int64 { return a.size }

// Snapshot asks the server at address (host:port) to save its state, or to restore the archive
// in. It uses a connection of its own. reply is a pointer to a zero value.
//
// A saved archive is returned after all of it has arrived and its checksums are verified. The
// requester closes it. After a restore there is nothing to read, only to close. in is not read
// after Snapshot has returned.
//
// The errors are those of Call; see the package comment. dispatch.Unsent is returned for a save
// without an answer, and for a restore if nothing of in was read, except after awaitServer has failed.
func (p *Pool) Snapshot(ctx context.Context, address string, args *wire.SnapshotRequest, in io.Reader, reply *wire.SnapshotResponse) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()

	t := &transfer{pool: p, address: address, args: args, in: &trackedReader{r: in}}
	saved, err := t.run(ctx, reply)
	switch remote := new(RemoteError); {
	case err == nil:
		return saved, nil
	case ctx.Err() != nil && p.ctx.Err() != nil:
		return nil, ErrClosed
	case errors.As(err, remote):
		return nil, err
	case t.in.err != nil:
		return nil, fmt.Errorf("read the archive to be restored: %w", t.in.err)
	case t.answered && ctx.Err() == nil: // not Unsent: another server would do no better
		return nil, fmt.Errorf("snapshot from the server at %s: %w", address, err)
	}
	err = fmt.Errorf("snapshot on the server at %s: %w", address, err)
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %w", err, context.Cause(ctx))
	case errors.Is(err, errNotRestored): // not Unsent: the caller may have given up, and another server would restore for nobody
		return nil, err
	case args.Op == wire.SnapshotSave || !t.in.started:
		return nil, &dispatch.Unsent{Err: err}
	default:
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}

// transfer is one call of Snapshot.
type transfer struct {
	pool    *Pool
	address string
	args    *wire.SnapshotRequest
	in      *trackedReader

	answered bool // the server has accepted a save; the archive follows
}

// trackedReader records whether its reader was used, and its error.
type trackedReader struct {
	r       io.Reader
	started bool
	err     error
}

// Read implements io.Reader.
func (c *trackedReader) Read(b []byte) (int, error) {
	c.started = true
	n, err := c.r.Read(b)
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}

func (t *transfer) run(ctx context.Context, reply *wire.SnapshotResponse) (io.ReadCloser, error) {
	conn, err := t.pool.dialKind(ctx, t.address, frame.Snapshot)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if t.args.Op == wire.SnapshotRestore { // a late save is harmless, and this may be the only server
		if err := t.awaitServer(ctx); err != nil {
			return nil, errNotRestored
		}
	}

	wait := snapshotTimeout
	parts := frame.TimeoutConn{Conn: conn, Timeout: t.pool.cfg.StallTimeout}
	sendErr := t.send(parts)
	switch {
	case t.in.err != nil:
		return nil, sendErr
	case sendErr != nil:
		wait = refusalTimeout // the server may have sent the reason
	}
	_ = conn.SetReadDeadline(time.Now().Add(wait))
	answer, err := wire.ReadValue(conn, nil, maxSnapshotResponse)
	if err == nil {
		err = wire.Decode(answer, maxSnapshotResponse, reply)
	}
	switch {
	case err == nil && reply.Error != "":
		return nil, RemoteError(reply.Error)
	case sendErr != nil:
		return nil, sendErr
	case err != nil:
		return nil, fmt.Errorf("read the response: %w", err)
	case t.args.Op == wire.SnapshotRestore:
		return io.NopCloser(nil), nil
	}
	t.answered = true
	return t.receive(parts)
}

// awaitServer waits until the server responds on a second connection. The kernel of a stalled server still accepts a connection and
// buffers an archive. The server would restore it when it resumes, long after the caller has given up.
//
// It does not call Status.Ping, which resolves the anonymous token, and so may wait for the primary datacenter.
func (t *transfer) awaitServer(ctx context.Context) error {
	return t.pool.connectAndClose(ctx, t.address, 2*t.pool.cfg.DialTimeout)
}

// send sends the request and the archive to be restored, and closes the connection for writing.
func (t *transfer) send(to frame.TimeoutConn) error {
	if err := wire.NewEncoder(to).Encode(t.args); err != nil {
		return fmt.Errorf("send the request: %w", err)
	}
	if t.args.Op == wire.SnapshotRestore {
		if _, err := io.Copy(writerOnly{to}, t.in); err != nil {
			return fmt.Errorf("send the archive: %w", err)
		}
	}
	return frame.CloseWrite(to.Conn)
}

// writerOnly hides ReadFrom from io.Copy, so that the data go through Write, which sets the
// deadlines.
type writerOnly struct{ io.Writer }

// receive stores the archive in a file and verifies it. This is needed because a broken
// connection can look like the end of the archive. The file is encrypted with a single-use key,
// so that the cluster's secrets do not reach a client agent's disk.
func (t *transfer) receive(from io.Reader) (_ io.ReadCloser, err error) {
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	keystream := func() cipher.Stream { return cipher.NewCTR(block, make([]byte, aes.BlockSize)) }
	file, err := archive.NewScratch(t.pool.cfg.Dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
		}
	}()
	if _, err := io.Copy(writerOnly{file}, cipher.StreamReader{S: keystream(), R: from}); err != nil {
		return nil, fmt.Errorf("receive the archive: %w", err)
	}
	size, err := file.Rewind()
	if err != nil {
		return nil, err
	}
	if _, err := archive.Verify(cipher.StreamReader{S: keystream(), R: file}, archive.Limits{}); err != nil {
		return nil, fmt.Errorf("verify the received archive: %w", err)
	}
	if _, err := file.Rewind(); err != nil {
		return nil, err
	}
	return &Archive{cipher.StreamReader{S: keystream(), R: file}, file, size}, nil
}
