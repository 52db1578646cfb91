package frame

import "sync"

// maxKeptBuffer is the size up to which a buffer is used again. It has room for a page of the catalog, which all agents may ask
// for at once.
const maxKeptBuffer = 1 << 20

// buffer has bytes on their way from or to a connection. All connections share the buffers: a server has a stream for each
// blocking query, and a stream that waits needs none.
type buffer struct{ b []byte }

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// newBuffer returns an empty buffer.
func newBuffer() *buffer { return buffers.Get().(*buffer) }

// free ends the use of a buffer, which may be nil.
func (b *buffer) free() {
	if b != nil && cap(b.b) <= maxKeptBuffer {
		b.b = b.b[:0]
		buffers.Put(b)
	}
}
