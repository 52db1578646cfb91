package catalog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages/wire"
)

// The records of a snapshot are decoded in batches, by as many goroutines as there are
// processors. They are added to the state in their order, by the goroutine that reads the
// snapshot.

// batchSize is the usual size of a batch in bytes.
const batchSize = 128 << 10

// batch has some of the records.
type batch struct {
	raw     []byte
	err     error         // why there are no more records after these; io.EOF: the snapshot ends
	decoded chan struct{} // closed when the records are decoded
	records []record      // their values are parts of raw
}

// freeBatches has batches that are not in use. Without them, a restore would leave as much garbage as the snapshot has bytes.
var freeBatches = sync.Pool{New: func() any { return new(batch) }}

// release is called when the records are in the state.
func (b *batch) release() {
	clear(b.records)
	if cap(b.raw) <= 2*batchSize {
		freeBatches.Put(b)
	}
}

// record is a record that can be added to the state.
type record struct {
	Type   wire.MessageType
	value  []byte
	add    func() error // nil: the state does not know the type
	chunks *chunkRecord // only for ChunkingStateType
	err    error        // why the value cannot be decoded

	foreign foreignTenants
}

// decodeBatches decodes the records that r has after the header. The caller must call stop,
// which ends the goroutines.
func decodeBatches(r io.Reader, to *state.Restorer) (batches <-chan *batch, stop func()) {
	all, stopped := make(chan *batch, threads.Max()), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		defer close(all)
		s := recordSplitter{r: r}
		for {
			b := freeBatches.Get().(*batch)
			b.decoded = make(chan struct{})
			err := s.next(b)
			b.err = err
			select {
			case all <- b:
			case <-stopped:
				return
			}
			running.Go(func() { b.decode(to) })
			if err != nil {
				return
			}
		}
	})
	return all, func() {
		close(stopped)
		running.Wait()
	}
}

func (b *batch) decode(to *state.Restorer) {
	defer close(b.decoded)
	for i := range b.records {
		b.records[i].decode(to)
	}
}

func (r *record) decode(to *state.Restorer) {
	defer func() {
		if p := recover(); p != nil { // a bug in this program: invalid records return errors
			r.err = panics.Error(p)
		}
	}()
	decode := func(v any) error {
		err := wire.Decode(r.value, MaxRecord, v)
		if err == nil {
			r.foreign = foreignIn(r.Type, r.value, v)
		}
		return err
	}
	if r.Type == wire.ChunkingStateType {
		r.chunks = &chunkRecord{}
		r.err = decode(r.chunks)
		return
	}
	r.add, r.err = to.Decode(r.Type, decode)
}

// recordSplitter splits a snapshot into batches of whole records.
type recordSplitter struct {
	r    io.Reader
	rest []byte // what it has read of the next batch
}

// next fills a batch with the next records. The error says why there are no more after these; it is io.EOF
// at the end of the snapshot.
func (s *recordSplitter) next(b *batch) error {
	b.raw, b.records = append(b.raw[:0], s.rest...), b.records[:0]
	for size := batchSize; ; size *= 2 {
		err := b.fill(s.r, size)
		rest := b.split()
		switch {
		case errors.Is(err, io.EOF) && len(rest) > 0:
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		case len(b.records) > 0:
			s.rest = append(s.rest[:0], rest...)
			return nil
		case size > MaxRecord:
			return fmt.Errorf("%w: the limit is %d bytes", wire.ErrTooLarge, MaxRecord)
		}
	}
}

// fill reads until the batch has size bytes.
func (b *batch) fill(r io.Reader, size int) error {
	b.raw = slices.Grow(b.raw, max(0, size-len(b.raw)))
	for len(b.raw) < size {
		n, err := r.Read(b.raw[len(b.raw):size])
		b.raw = b.raw[:len(b.raw)+n]
		if err != nil {
			return err
		}
	}
	return nil
}

// split finds the records that are complete, and returns the bytes after them.
func (b *batch) split() (rest []byte) {
	for rest = b.raw; len(rest) > 0; {
		size, whole := wire.ValueSize(rest[1:])
		if !whole {
			break
		}
		b.records = append(b.records, record{Type: wire.MessageType(rest[0]), value: rest[1 : 1+size]})
		rest = rest[1+size:]
	}
	return rest
}
