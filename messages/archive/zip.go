package archive

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"io"
	"runtime"
)

const (
	// partSize is how many bytes are compressed at a time. That takes a few milliseconds, so requests soon get the processor back.
	partSize = 256 << 10
	// maxParts is how many parts are compressed at the same time. More would wait for the checksum of the state.
	maxParts = 8
)

// zipHeader begins a gzip stream without a name and a time, at the fastest level.
//
// Source: RFC 1952
var zipHeader = []byte{0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 255}

// zipWriter writes a single gzip stream, and compresses its parts on several processors. The blocks of deflate can follow each
// other if each part ends at a whole byte and refers to no earlier part.
type zipWriter struct {
	w       io.Writer
	err     error
	crc     uint32
	size    uint32  // the format has only the lowest bits
	filling *part   // gets the next bytes
	pending []*part // are being compressed; the oldest first
}

type part struct {
	plain  []byte
	packed bytes.Buffer
	packer *flate.Writer
	done   chan struct{} // closed when packed is complete
}

// newZipWriter begins a stream. The comment is optional, and must be ASCII without NUL.
func newZipWriter(w io.Writer, comment string) *zipWriter {
	header := bytes.Clone(zipHeader)
	if comment != "" {
		const flags, hasComment = 3, 1 << 4
		header[flags] |= hasComment
		header = append(header, comment+"\x00"...)
	}
	z := &zipWriter{w: w, filling: new(part)}
	z.write(header)
	return z
}

// Write implements io.Writer.
func (z *zipWriter) Write(b []byte) (int, error) {
	z.crc, z.size = crc32.Update(z.crc, crc32.IEEETable, b), z.size+uint32(len(b))
	for rest := b; len(rest) > 0 && z.err == nil; {
		p := z.filling
		n := min(len(rest), partSize-len(p.plain))
		if p.plain, rest = append(p.plain, rest[:n]...), rest[n:]; len(p.plain) < partSize {
			break
		}
		z.start((*flate.Writer).Flush)
		if len(z.pending) > min(2*runtime.GOMAXPROCS(0), maxParts) {
			z.filling = z.finishOldest()
		} else {
			z.filling = new(part)
		}
	}
	if z.err != nil {
		return 0, z.err
	}
	return len(b), nil
}

// Close ends the stream. It does not close the writer below.
func (z *zipWriter) Close() error {
	z.start((*flate.Writer).Close)
	for len(z.pending) > 0 {
		z.finishOldest()
	}
	z.write(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, z.crc), z.size))
	return z.err
}

// start begins to compress the part that was being filled. end ends the part, or the whole stream.
func (z *zipWriter) start(end func(*flate.Writer) error) {
	p := z.filling
	p.done, z.pending = make(chan struct{}), append(z.pending, p)
	go func() {
		defer close(p.done)
		if p.packer == nil {
			p.packer, _ = flate.NewWriter(nil, flate.BestSpeed) // half the CPU time, for a file that is 6 % larger
		}
		p.packer.Reset(&p.packed)
		_, _ = p.packer.Write(p.plain) // a buffer has no errors
		_ = end(p.packer)
	}()
}

// finishOldest writes the oldest part, and returns it empty.
func (z *zipWriter) finishOldest() *part {
	p := z.pending[0]
	z.pending = z.pending[1:]
	<-p.done
	z.write(p.packed.Bytes())
	p.plain = p.plain[:0]
	p.packed.Reset()
	return p
}

func (z *zipWriter) write(b []byte) {
	if z.err == nil {
		_, z.err = z.w.Write(b)
	}
}
