package http

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	typeEventStream = "text/event-stream"
	// maxCompressedStreams limits the streams that have a compressor, which takes about 1 MiB. Further streams are not compressed.
	maxCompressedStreams = 32
	// leaveWriteTimeout is how long a client may delay a graceful leave by not reading its stream.
	leaveWriteTimeout = time.Second
)

// eventWriter writes server-sent events. It sends the headers with the first event, so that an earlier error still gets a status.
// The write timeout applies to each write, and not to the time between events.
type eventWriter struct {
	request    *request
	control    *http.ResponseController
	out        io.Writer    // nil until the first event
	compressor *gzip.Writer // nil if the stream is not compressed
	stopDrain  func()       // stops watching for a graceful leave
}

func newEventWriter(r *request) *eventWriter {
	w := &eventWriter{request: r, control: http.NewResponseController(r.out)}
	done := make(chan struct{})
	stop := context.AfterFunc(r.api.draining, func() {
		defer close(done)
		w.extendDeadline() // shortens it for a write that is blocked
	})
	w.stopDrain = func() {
		if !stop() {
			<-done // the response must not be used after the handler has returned
		}
	}
	return w
}

func (w *eventWriter) start() {
	r, h := w.request, w.request.out.Header()
	h.Set("Content-Type", typeEventStream)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // for nginx
	w.out = r.out
	if acceptsGzip(r.Header.Values("Accept-Encoding")) && r.api.compressedStreams.Take() {
		h.Set("Content-Encoding", "gzip")
		// At this level, an event can refer to the earlier events; BestSpeed sees only the previous flush.
		w.compressor, _ = gzip.NewWriterLevel(r.out, gzip.DefaultCompression) // the level is valid
		w.out = w.compressor
	}
	r.out.WriteHeader(http.StatusOK)
}

// write writes an event, whose data must be one line. The ID is optional.
func (w *eventWriter) write(event, id string, data []byte) error {
	if w.out == nil {
		w.start()
	}
	if id != "" {
		id = "id: " + id + "\n"
	}
	w.extendDeadline()
	_, err := fmt.Fprintf(w.out, "event: %s\n%sdata: %s\n\n", event, id, data)
	return err
}

// flush sends the events that have been written.
func (w *eventWriter) flush() error {
	defer w.request.share.Flush()
	w.extendDeadline()
	defer w.setDeadline(time.Time{}) // HTTP/2 would also reset an idle stream
	if w.compressor != nil {
		if err := w.compressor.Flush(); err != nil {
			return err
		}
	}
	return w.control.Flush()
}

// close completes the response.
func (w *eventWriter) close() {
	if w.compressor != nil {
		w.extendDeadline()
		_ = w.compressor.Close() // an error means that the client is gone
		w.compressor = nil
		w.request.api.compressedStreams.Release()
	}
	if w.out != nil {
		_ = w.flush() // as above
	}
	w.stopDrain()
}

func (w *eventWriter) extendDeadline() {
	a := w.request.api
	if a.draining.Err() == nil {
		w.setDeadline(time.Now().Add(a.cfg.Limits.WriteTimeout))
	}
	if a.draining.Err() != nil { // checked again, in case the leave began in between
		w.setDeadline(time.Now().Add(leaveWriteTimeout))
	}
}

func (w *eventWriter) setDeadline(t time.Time) {
	_ = w.control.SetWriteDeadline(t) // if this fails, the next write also fails
}
