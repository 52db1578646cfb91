package http

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	typeJSON = "application/json"
	typeText = "text/plain; charset=utf-8"
)

// Values of headers that many answers have in common. They are assigned instead of set, under the names in
// canonical form: setting ten headers takes as long as finding a small answer. Nobody changes them.
var (
	noSniff        = []string{"nosniff"}
	varyByEncoding = []string{"Accept-Encoding"}
	blockingQuery  = []string{"blocking-query"}
)

// writer is an http.ResponseWriter that records whether anything has been written.
type writer struct {
	http.ResponseWriter
	share      *fair.Request // counts the bytes
	started    bool
	flushLater bool // see mayFlushLater
	status     int  // 0: no answer was written
}

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	w.started, w.status = true, status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *writer) Write(p []byte) (int, error) {
	w.started = true
	if w.status == 0 {
		w.status = http.StatusOK
	}
	w.share.Sent(len(p))
	return w.ResponseWriter.Write(p)
}

// Unwrap returns the writer of net/http, for http.ResponseController.
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// respond writes an answer to the client.
func (a *api) respond(w *writer, r *request, ans *answer) {
	if ans.onSent != nil {
		defer ans.onSent()
	}
	h := w.Header()
	if ans.meta != nil {
		setMeta(h, ans.meta, ans.consistency)
	}
	if ans.datacenter != "" {
		h.Set("X-Consul-Datacenter", ans.datacenter)
	}
	maps.Copy(h, ans.header)
	if ans.stream != nil {
		ans.stream(w)
		return
	}
	e := ans.encoding
	switch {
	case e != nil:
	case ans == trueAnswer && !r.flag("pretty"):
		e = trueEncoding
	default:
		e = r.encodeOwn(ans)
	}
	if e.err != nil {
		a.respondError(w, r, e.err)
		return
	}
	maps.Copy(h, e.header)
	if e.contentType != "" {
		h["Content-Type"] = []string{e.contentType}
	}
	if limit := r.share.DelayedBy(); limit != nil {
		h.Set("X-Consul-Delayed", "limit: "+*limit+", caller: "+r.share.Caller().String())
	}
	if ans.encoding != nil {
		defer e.memory.Use(&r.memory, int64(len(e.body)))()
	}
	w.flushLater = (ans.meta != nil || ans == trueAnswer) && a.mayFlushLater(r)
	body := compress(h, r.Request, e)
	transport.LimitSendBuffer(r.Request, len(body))
	a.writeBody(w, cmp.Or(e.status, http.StatusOK), body)
	if r.ProtoMajor == 1 { // after a stream reset, HTTP/2 may still be reading the body
		ans.recycle(e)
	}
}

// recycle returns the buffers that only this answer has used, after its encoding has been sent.
func (ans *answer) recycle(sent *encoding) {
	if ans.meta != nil {
		memory.Recycle(ans.meta.Trailer) // a reply with a trailer is neither shared nor cached
	}
	if _, given := ans.json.(encodedJSON); ans.json != nil && !given {
		memory.Recycle(sent.body)
	}
}

// mayFlushLater reports whether net/http may send a response after the handler has returned. In HTTP/2, an earlier flush costs
// another frame and system call to close the stream. The response must not be lost at the end of a drain.
func (a *api) mayFlushLater(r *request) bool {
	return r.ProtoMajor == 2 && a.draining.Err() == nil
}

// respondText answers with plain text.
func (a *api) respondText(w *writer, status int, text string) {
	w.Header().Set("Content-Type", typeText)
	a.writeBody(w, status, []byte(text))
}

// writeBody writes the status, the headers and the whole body, and flushes them, so that nothing
// is lost if the listener closes next. The write fails if the client reads nothing for
// Limits.WriteTimeout.
func (a *api) writeBody(w *writer, status int, body []byte) {
	w.Header()["Content-Length"] = []string{strconv.Itoa(len(body))}
	w.WriteHeader(status)
	// Errors are ignored: tests have no connection to set a deadline on, and a client that has
	// closed its connection cannot get an error.
	control := http.NewResponseController(w)
	for {
		_ = control.SetWriteDeadline(time.Now().Add(a.cfg.Limits.WriteTimeout))
		n, err := w.Write(body[:min(maxPart, len(body))])
		if body = body[n:]; len(body) == 0 || err != nil {
			break
		}
	}
	if w.flushLater {
		return // the deadline stays until the stream closes
	}
	_ = control.Flush()
	_ = control.SetWriteDeadline(time.Time{})
}

// maxPart is how much of a body a client must read within Limits.WriteTimeout.
const maxPart = 64 << 10

// encode returns the body of an answer and its content type. The type is empty if there is no
// body.
func (ans *answer) encode(ctx context.Context, marshal marshaler, pretty bool) (body []byte, contentType string, err error) {
	switch {
	case ans.json != nil:
		body, err = encodeJSON(ctx, marshal, ans.json, pretty)
		return body, typeJSON, err
	case ans.raw != nil:
		return ans.raw.bytes, ans.raw.contentType, nil
	case ans.text != "":
		return []byte(ans.text), typeText, nil
	default:
		return nil, "", nil
	}
}

// setMeta sets the headers of a read. level is the consistency level; if it is empty, its header
// is left out.
func setMeta(h http.Header, m *wire.QueryMeta, level string) {
	// Never send index 0. A query with ?index=0 does not block, so a client that repeats the
	// index would poll without a pause.
	values := []string{
		strconv.FormatUint(max(m.Index, 1), 10), strconv.FormatBool(m.KnownLeader), strconv.FormatInt(max(m.LastContact, 0).Milliseconds(), 10), level,
	}
	h["X-Consul-Index"], h["X-Consul-Knownleader"], h["X-Consul-Lastcontact"] = values[0:1:1], values[1:2:2], values[2:3:3]
	h["X-Consul-Query-Backend"] = blockingQuery
	if level != "" {
		h["X-Consul-Effective-Consistency"] = values[3:4:4]
	}
	if m.ResultsFilteredByACLs {
		h.Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
}

// redirect answers with status 301 and the cleaned path.
func (a *api) redirect(w *writer, r *request, path string, status int) {
	to := *r.URL
	to.Path, to.RawPath = path, ""
	w.Header().Set("Location", to.RequestURI())
	a.writeBody(w, status, nil)
}
