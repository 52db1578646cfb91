package http

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// encoding is an answer in the form in which it is sent. It may be cached and sent to many
// clients, so it is never changed.
type encoding struct {
	err         error // if set, the other fields are not used
	status      int   // 0 is 200
	header      http.Header
	contentType string
	body        []byte
	memory      memory.Shared // of the body, while it is sent

	compressing sync.Once
	compressed  atomic.Pointer[[]byte]
}

// gzipped returns the compressed body. The first call compresses it.
func (e *encoding) gzipped() []byte {
	e.compressing.Do(func() { e.compressed.Store(new(gzipBytes(e.body))) })
	return *e.compressed.Load()
}

// needsGzip reports whether the body still has to be compressed for a request.
func (e *encoding) needsGzip(r *request) bool {
	return e.err == nil && e.compressed.Load() == nil && wantsGzip(e.header, r.Request, e.body)
}

// newEncoding encodes the answer of show. It leaves out what is different for each request, such
// as the headers of a read.
func newEncoding(ctx context.Context, r *request, marshal marshaler, show func() (*answer, error)) *encoding {
	ans, err := show()
	if err != nil {
		return &encoding{err: err}
	}
	e := &encoding{status: ans.status, header: ans.header}
	e.body, e.contentType, e.err = ans.encode(ctx, marshal, r.flag("pretty"))
	return e
}

// newSharedEncoding is newEncoding for an answer that other clients get, too. It does not end with this client.
func newSharedEncoding(r *request, show func() (*answer, error)) *encoding {
	account := r.openAccount()
	defer account.Close()
	return newEncoding(memory.With(context.WithoutCancel(r.Context()), &account), r, render.JSON, show)
}

// size estimates the memory that the encoding uses. The compressed body is about an eighth of
// the body. It is negative if there was no memory, so that the next client tries again.
func (e *encoding) size() int {
	if errors.Is(e.err, messages.ErrOverloaded) {
		return -1
	}
	return len(e.body) + len(e.body)/8
}

// encodeOwn encodes an answer for this request alone. Encoding a small KV entry costs less than a second turn of the scheduler.
func (r *request) encodeOwn(ans *answer) *encoding {
	show := func() (*answer, error) { return ans, nil }
	encode := func() *encoding { return newEncoding(r.Context(), r, render.PooledJSON, show) }
	if entries, ok := ans.json.(wire.DirEntries); ok && len(entries) == 1 && memory.SizeOf(ans.json) < minCompressSize && r.share.HadTurn() {
		return encode()
	}
	return r.encodeInTurn(encode)
}

// encodeInTurn calls encode in a turn of the scheduler, and also compresses the body there if the client will get it compressed.
func (r *request) encodeInTurn(encode func() *encoding) (e *encoding) {
	err := r.share.Run(r.Request.Context(), func() {
		if e = encode(); e.needsGzip(r) {
			e.gzipped()
		}
	})
	if err != nil {
		return &encoding{err: err}
	}
	return e
}
