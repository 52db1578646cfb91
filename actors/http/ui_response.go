package http

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/http/ui"
)

// handleWith returns a handler that answers with what an http.Handler writes. Headers that the user has
// configured win.
func handleWith(h http.Handler) handler {
	return func(r *request) (*answer, error) {
		page := &pageMemory{request: r}
		if err := page.takeForm(); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithCancel(ui.WithMemory(r.Context(), page))
		defer cancel()
		if r.has("live") { // a page that waits for a change
			defer context.AfterFunc(r.api.draining, cancel)()
		}
		control := http.NewResponseController(r.out)
		_ = control.SetReadDeadline(bodyDeadline(r)) // tests have no connection to set it on
		r.Header.Del("Range")                        // the whole response is compressed
		out := &recorder{request: r, header: http.Header{}, status: http.StatusOK}
		h.ServeHTTP(out, r.WithContext(ctx))
		if out.streams {
			_ = control.SetWriteDeadline(time.Time{}) // an error means that the connection is closed
			return &answer{stream: func(http.ResponseWriter) {}}, nil
		}
		out.yield()
		r.memory.Keep(int64(out.body.Cap())) // until the client has read the page
		contentType := out.header.Get("Content-Type")
		out.header.Del("Content-Type")
		return &answer{status: out.status, header: out.header, raw: &raw{contentType, out.body.Bytes()}}, nil
	}
}

// bodyDeadline returns when a form must have arrived. Requests without a body have no deadline: net/http
// would take its end for that of the connection.
func bodyDeadline(r *request) time.Time {
	if r.ContentLength == 0 {
		return time.Time{}
	}
	return time.Now().Add(r.api.cfg.Limits.BodyTimeout)
}

// recorder is an http.ResponseWriter that keeps the response, so that it can be compressed. Once the handler
// flushes it, the response is a stream: it goes to the browser as it is written.
type recorder struct {
	request *request
	header  http.Header
	status  int
	body    bytes.Buffer
	streams bool
}

// yield removes the headers that the user has configured.
func (r *recorder) yield() {
	for name := range r.request.api.settings.Load().ResponseHeaders {
		r.header.Del(name)
	}
}

// Header implements http.ResponseWriter.
func (r *recorder) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *recorder) WriteHeader(status int) { r.status = status }

// Write implements http.ResponseWriter.
func (r *recorder) Write(p []byte) (int, error) {
	if !r.streams {
		return r.body.Write(p)
	}
	r.extendDeadline()
	return r.request.out.Write(p)
}

// FlushError is what http.ResponseController calls.
func (r *recorder) FlushError() error {
	if !r.streams {
		r.streams = true
		r.yield()
		maps.Copy(r.request.out.Header(), r.header)
		r.extendDeadline()
		r.request.out.WriteHeader(r.status)
		if _, err := r.request.out.Write(r.body.Bytes()); err != nil {
			return err
		}
		r.body = bytes.Buffer{}
	}
	r.extendDeadline()
	return http.NewResponseController(r.request.out).Flush()
}

// extendDeadline allows WriteTimeout for the next write.
func (r *recorder) extendDeadline() {
	control := http.NewResponseController(r.request.out)
	_ = control.SetWriteDeadline(time.Now().Add(r.request.api.cfg.Limits.WriteTimeout)) // if this fails, the write fails, too
}
