package http

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/actor-consul/consul/actors/lib/memory"
	"github.com/actor-consul/consul/messages"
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
	gzipped     func() []byte // the compressed body; the first call compresses it
}

// newEncoding encodes the answer of show. It leaves out what is different for each request, such
// as the headers of a read.
func newEncoding(ctx context.Context, r *request, show func() (*answer, error)) *encoding {
	ans, err := show()
	if err != nil {
		return &encoding{err: err}
	}
	e := &encoding{status: ans.status, header: ans.header}
	e.body, e.contentType, e.err = ans.encode(ctx, r.flag("pretty"))
	e.gzipped = sync.OnceValue(func() []byte { return gzipBytes(e.body) })
	return e
}

// newSharedEncoding is newEncoding for an answer that other clients get, too. It does not end with this client.
func newSharedEncoding(r *request, show func() (*answer, error)) *encoding {
	account := r.openAccount()
	defer account.Close()
	return newEncoding(memory.With(context.WithoutCancel(r.Context()), &account), r, show)
}

// size estimates the memory that the encoding uses. The compressed body is about an eighth of
// the body. It is negative if there was no memory, so that the next client tries again.
func (e *encoding) size() int {
	if errors.Is(e.err, messages.ErrOverloaded) {
		return -1
	}
	return len(e.body) + len(e.body)/8
}

// encodeInTurn calls encode in a turn of the scheduler, and also compresses the body there if the client will get it compressed.
func (r *request) encodeInTurn(encode func() *encoding) (e *encoding) {
	err := r.share.Run(r.Request.Context(), func() {
		if e = encode(); e.err == nil && wantsGzip(e.header, r.Request, e.body) {
			e.gzipped()
		}
	})
	if err != nil {
		return &encoding{err: err}
	}
	return e
}
