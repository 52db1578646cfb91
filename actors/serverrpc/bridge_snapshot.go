package serverrpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxSnapshots is how many snapshots may be saved or restored at the same time.
	maxSnapshots = 8
	// maxSnapshotRequest is the maximum length of the arguments, in bytes. Their longest
	// part is an ACL token.
	maxSnapshotRequest = 16 << 10
	// snapshotLingerTimeout is how long the server discards input after its response: a rejected
	// archive, or the alert with which TLS half-closes. Closing with unread input resets the
	// connection, and drops the part of the response that is not sent yet.
	snapshotLingerTimeout = 10 * time.Second
)

// serveSnapshot serves a connection for snapshots, which carries one request. The client sends
// the arguments and, for a restore, the archive until it closes the connection for writing. The
// server sends the answer and, for a save, the archive until it closes the connection.
func (s *server) serveSnapshot(ctx context.Context, nc net.Conn) {
	defer nc.Close()
	_ = nc.SetReadDeadline(time.Now().Add(requestTimeout))
	args := new(wire.SnapshotRequest)
	request, err := wire.ReadValue(nc, nil, maxSnapshotRequest)
	if err == nil {
		err = wire.Decode(request, maxSnapshotRequest, args)
	}
	if err != nil {
		if !isDisconnect(err) && ctx.Err() == nil {
			s.warn(nc, "closed a snapshot connection: cannot read the request", zap.Error(err))
		}
		return
	}
	conn := frame.TimeoutConn{Conn: nc, Timeout: s.cfg.StallTimeout}
	release, err := s.admitSnapshot(fair.NewCaller(s.cfg.Invoker.Accessor(args.Token), clientAddr(nc), false))
	if err == nil {
		defer release()
	}
	saved, err := s.executeSnapshot(ctx, args, conn, err)
	if saved != nil {
		defer saved.Archive.Close()
	}
	if err := writeSnapshot(conn, saved, err); err != nil {
		s.warn(nc, "closed a snapshot connection: the client did not read the response", zap.Error(err))
		return
	}
	_ = frame.CloseWrite(nc)
	_ = nc.SetReadDeadline(time.Now().Add(snapshotLingerTimeout))
	_, _ = io.Copy(io.Discard, nc)
}

// admitSnapshot counts a snapshot that begins, or returns an error if there are too many or the
// agent is leaving. release is called at its end.
func (s *server) admitSnapshot(caller fair.Caller) (release func(), err error) {
	switch {
	case !s.snapshots.Take():
		return nil, s.limits.Reject("rpc_snapshots", caller, messages.ErrOverloaded)
	case !s.inFlight.Enter():
		s.snapshots.Release()
		return nil, messages.ErrLeaving
	default:
		return func() { s.inFlight.Leave(); s.snapshots.Release() }, nil
	}
}

// executeSnapshot saves or restores the state through the Invoker. If the request was refused, it
// returns that error.
func (s *server) executeSnapshot(ctx context.Context, args *wire.SnapshotRequest, in io.Reader, refused error) (*dispatch.SavedSnapshot, error) {
	switch {
	case refused != nil:
		return nil, refused
	case args.Op != wire.SnapshotSave && args.Op != wire.SnapshotRestore:
		return nil, fmt.Errorf("unknown snapshot operation %d: a snapshot can only be saved or restored", args.Op)
	default:
		return s.cfg.Invoker.As(acl.Token(args.Token)).Snapshot(ctx, args, in)
	}
}

// writeSnapshot writes the answer and, after a save, the archive.
func writeSnapshot(to io.Writer, saved *dispatch.SavedSnapshot, why error) error {
	var reply wire.SnapshotResponse
	switch {
	case why != nil:
		reply.Error = why.Error()
	case saved != nil:
		reply.QueryMeta, reply.Undo = saved.QueryMeta, saved.Undo
	}
	if err := wire.NewEncoder(to).Encode(&reply); err != nil || why != nil || saved == nil {
		return err
	}
	_, err := io.Copy(to, saved.Archive)
	return err
}
