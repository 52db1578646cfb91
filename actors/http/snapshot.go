package http

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/snapshot: https://developer.hashicorp.com/consul/api-docs/snapshot.

// typeArchive is the content type that net/http detects for an archive. Consul sends this one.
const typeArchive = "application/x-gzip"

// streamedBody marks a verb whose handler reads the body itself, as a stream. The size is not
// limited, because an archive is as large as the state.
func streamedBody(v verb) verb { return withBody(v, noBody) }

// snapshotSave answers with an archive of the state. The archive is complete before the first
// byte is sent, so that an error can still set the status.
func snapshotSave(r *request) (*answer, error) {
	saved, err := r.access().Snapshot(r.Context(), r.snapshot(wire.SnapshotSave), nil)
	if err != nil {
		return nil, err
	}
	header := http.Header{"Content-Type": {typeArchive}}
	if saved.Size >= 0 {
		header.Set("Content-Length", strconv.FormatInt(saved.Size, 10)) // the client notices an incomplete archive
	}
	return &answer{
		meta:   &saved.QueryMeta,
		header: header,
		stream: func(w http.ResponseWriter) { r.sendSnapshot(w, saved) },
	}, nil
}

// sendSnapshot sends an archive. It allows WriteTimeout for each part, not for the whole archive.
func (r *request) sendSnapshot(w http.ResponseWriter, saved *dispatch.SavedSnapshot) {
	defer saved.Archive.Close()
	t := r.chunkTimeout(r.api.cfg.Limits.WriteTimeout)
	w.WriteHeader(http.StatusOK)
	if _, err := io.Copy(&timeoutWriter{w, t}, saved.Archive); err != nil {
		panic(http.ErrAbortHandler) // close the connection, so that the client notices that the archive is incomplete
	}
	_ = t.control.SetWriteDeadline(time.Time{}) // an error means that the connection is closed
}

// snapshotStored makes the status count a downloaded snapshot as a backup. Consul has no such route.
func snapshotStored(r *request) (*answer, error) {
	err := dispatch.Do(r.Context(), r.access(), operations.SnapshotStored, &wire.DCSpecificRequest{Datacenter: r.datacenter()}, &struct{}{})
	if err != nil && wire.IsUnknownMethod(err) {
		return nil, errOlderServerOnPath()
	}
	return emptyAnswer, err
}

// snapshotRestore replaces the state of all servers by that of the archive in the body.
func snapshotRestore(r *request) (*answer, error) {
	t := r.chunkTimeout(r.api.cfg.Limits.BodyTimeout)
	body := &timeoutReader{ctx: r.Context(), body: r.Body, chunkTimeout: t}
	restored, err := r.access().Snapshot(r.Context(), r.snapshot(wire.SnapshotRestore), body)
	if err != nil {
		if body.stalled() {
			err = incompleteBody(fmt.Errorf("no data arrived for %s (http_config.read_timeout)", t.timeout))
		}
		return nil, err
	}
	_ = t.control.SetReadDeadline(time.Time{}) // tests have no connection to set it on
	if undo := restored.Undo; undo != nil {
		r.out.Header().Set(wire.SnapshotUndoServerHeader, undo.Server)
		r.out.Header().Set(wire.SnapshotUndoFileHeader, undo.File)
	}
	return emptyAnswer, nil
}

var snapshotIsolation = query[wire.DCSpecificRequest, wire.SnapshotIsolation]{
	read: endpoint.SnapshotIsolation, args: datacenterArgs,
	show: replyAsJSON[wire.SnapshotIsolation],
}.handle

// snapshotActivate ends the isolation of a snapshot from other servers, and lists what was isolated.
func snapshotActivate(r *request) (*answer, error) {
	reply := new(wire.SnapshotIsolation)
	if err := r.access().Invoke(r.Context(), &endpoint.SnapshotActivate, &wire.SnapshotActivateRequest{Datacenter: r.datacenter()}, reply); err != nil {
		return nil, err
	}
	return jsonAnswer(reply), nil
}

// snapshot returns the arguments to save or restore a snapshot.
func (r *request) snapshot(op wire.SnapshotOp) *wire.SnapshotRequest {
	return &wire.SnapshotRequest{Datacenter: r.datacenter(), AllowStale: r.flag("stale"), Op: op, Confirms: r.Header.Get(wire.SnapshotConfirmsHeader) == "true"}
}

// chunkTimeout is the time for each read or write of an archive. The whole archive may take longer,
// as long as the transfer makes progress.
type chunkTimeout struct {
	control *http.ResponseController
	timeout time.Duration
}

func (r *request) chunkTimeout(timeout time.Duration) chunkTimeout {
	return chunkTimeout{control: http.NewResponseController(r.out), timeout: timeout}
}

// timeoutWriter sets the write deadline before each write.
type timeoutWriter struct {
	w io.Writer
	chunkTimeout
}

// Write implements io.Writer.
func (w *timeoutWriter) Write(p []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(w.timeout)) // tests have no connection to set it on
	return w.w.Write(p)
}

// timeoutReader sets the read deadline before each read of the body. It fails after the request
// has been answered, because the connection then belongs to the next request.
type timeoutReader struct {
	ctx  context.Context
	body io.Reader
	chunkTimeout
	deadline atomic.Pointer[time.Time] // of the read that is in progress or has failed
}

// Read implements io.Reader.
func (r *timeoutReader) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	deadline := time.Now().Add(r.timeout)
	r.deadline.Store(&deadline)
	_ = r.control.SetReadDeadline(deadline) // tests have no connection to set it on
	n, err := r.body.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		r.deadline.Store(nil)
	}
	return n, err
}

// stalled reports whether a read has timed out. That read may not have returned yet, because net/http cancels the request first.
func (r *timeoutReader) stalled() bool {
	deadline := r.deadline.Load()
	return deadline != nil && !time.Now().Before(*deadline)
}
