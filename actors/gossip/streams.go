package gossip

import (
	"bufio"
	"bytes"
	"compress/lzw"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	msgpack "github.com/actor-consul/consul/messages/wire"
)

// Limits for all streams together, and for the streams of one address, so that one
// address cannot use up everything. For comparison: a push/pull sync in a pool of ten
// thousand members has about five megabytes.
const (
	maxStreams        = 256
	maxStreamsPerAddr = 64
	maxStreamBytes    = 128 << 20

	// nodeBytes is the memory that memberlist allocates for each node that a sync
	// announces.
	nodeBytes = 128
)

var errStreamBytes = fmt.Errorf("gossip streams have reached their shared memory limit of %d bytes", maxStreamBytes)

// streamLimiter limits the number and the memory of gossip streams. Memberlist itself
// starts a goroutine for each inbound stream, and allocates memory for the announced
// length before the data has arrived. The limiter has a lock because memberlist reads
// and closes streams on its own goroutines.
type streamLimiter struct {
	logger    *log.Logger
	plaintext bool                               // unencrypted gossip is accepted
	inspect   func(from netip.Addr, head []byte) // receives the first bytes of each inbound stream; may be nil

	mu          sync.Mutex
	inboundFrom map[netip.Addr]int // open inbound streams by address
	inbound     int                // all of them
	bytes       int64              // reserved by all streams
}

func newStreamLimiter(logger *log.Logger, plaintext bool) *streamLimiter {
	return &streamLimiter{logger: logger, plaintext: plaintext, inboundFrom: map[netip.Addr]int{}}
}

// accept wraps an inbound stream, or closes it when there are too many.
func (l *streamLimiter) accept(conn net.Conn) (s net.Conn, ok bool) {
	from := hostOf(conn.RemoteAddr())
	l.mu.Lock()
	ok = l.inbound < maxStreams && l.inboundFrom[from] < maxStreamsPerAddr
	if ok {
		l.inbound++
		l.inboundFrom[from]++
	}
	l.mu.Unlock()
	if !ok {
		l.logger.Printf("[WARN] memberlist: too many streams, closed one from=%s", conn.RemoteAddr())
		conn.Close()
		return nil, false
	}
	return &stream{Conn: conn, progress: &progress{conn: conn}, limiter: l, from: from, inbound: true}, true
}

// outbound wraps a stream that this agent has opened. The answer counts towards the
// limit, too.
func (l *streamLimiter) outbound(conn net.Conn) net.Conn {
	return &stream{Conn: conn, progress: &progress{conn: conn}, limiter: l}
}

// reserve counts n bytes for a stream, or returns an error if the limit is reached.
func (l *streamLimiter) reserve(s *stream, n int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.closed || l.bytes+n > maxStreamBytes {
		return errStreamBytes
	}
	l.bytes += n
	s.reserved += n
	return nil
}

// release frees what a stream has reserved. A second call does nothing.
func (l *streamLimiter) release(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	l.bytes -= s.reserved
	if s.inbound {
		l.inbound--
		if l.inboundFrom[s.from]--; l.inboundFrom[s.from] == 0 {
			delete(l.inboundFrom, s.from)
		}
	}
}

// hostOf returns the host of a TCP address.
func hostOf(addr net.Addr) netip.Addr {
	at, _ := netip.ParseAddrPort(addr.String())
	return at.Addr().Unmap()
}

// stream is a limited TCP connection to another agent. The other side may also be an
// attacker.
type stream struct {
	net.Conn
	progress *progress
	limiter  *streamLimiter
	from     netip.Addr
	inbound  bool // otherwise this agent has opened it

	reserved int64 // bytes; guarded by limiter.mu
	closed   bool  // guarded by limiter.mu

	reader io.Reader // set by the first Read: the data that check has read, and then the rest
	head   []byte    // the first bytes, for inspect
}

// Read implements net.Conn. It fails when all streams together have reached their limit.
func (s *stream) Read(p []byte) (int, error) {
	if s.reader == nil {
		counted := countedReader{s, s.progress}
		s.reader = counted
		if s.limiter.plaintext {
			var checked bytes.Buffer
			s.reader = io.MultiReader(&checked, counted)
			if err := s.check(io.TeeReader(counted, &checked)); err != nil {
				return 0, err
			}
		}
	}
	n, err := s.reader.Read(p)
	if missing := len(plainHead) - len(s.head); missing > 0 && s.inbound && s.limiter.inspect != nil {
		if s.head = append(s.head, p[:min(n, missing)]...); n >= missing {
			s.limiter.inspect(s.from, s.head)
		}
	}
	return n, err
}

// Write implements net.Conn.
func (s *stream) Write(b []byte) (int, error) { return s.progress.Write(b) }

// SetDeadline implements net.Conn.
func (s *stream) SetDeadline(t time.Time) error { return s.progress.SetDeadline(t) }

// Close implements net.Conn.
func (s *stream) Close() error {
	s.limiter.release(s)
	return s.Conn.Close()
}

// countedReader counts the bytes that a stream reads from r.
type countedReader struct {
	s *stream
	r io.Reader
}

func (c countedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if limitErr := c.s.limiter.reserve(c.s, int64(n)); limitErr != nil {
		return 0, limitErr
	}
	return n, err
}

// Memberlist's message types.
const (
	pushPullMsg = 6
	userMsg     = 8
	compressMsg = 9
)

// Limits in bytes for the parts of an unencrypted message that check reads. The rest of
// a message is read in small pieces.
const (
	maxHeader    = 4 << 10
	maxNodeState = 64 << 10
)

// check reads an unencrypted message up to the point to which memberlist decodes it,
// and reserves the memory that memberlist will allocate for the rest. Memberlist's
// decoder trusts announced lengths, so it only gets values that have arrived
// completely. Encrypted messages need no check, because their sender has the key of the
// pool.
func (s *stream) check(r io.Reader) error {
	kind := make([]byte, 1)
	if _, err := io.ReadFull(r, kind); err != nil {
		return err
	}
	if kind[0] == encryptMsg { // without a key, memberlist would not read enough for inspect
		_, _ = io.CopyN(io.Discard, r, int64(len(plainHead)-1))
	}
	if kind[0] != compressMsg {
		return s.checkMessage(kind[0], r)
	}
	packed, err := msgpack.ReadValue(r, nil, maxStreamBytes)
	if err != nil {
		return unexpectedEOF(err)
	}
	decompressed, err := decompress(packed)
	if err != nil {
		return nil // memberlist logs this error
	}
	unpacked := bufio.NewReader(countedReader{s, decompressed})
	inner, err := unpacked.ReadByte()
	if err != nil {
		return nil
	}
	if err := s.checkMessage(inner, unpacked); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, unpacked); errors.Is(err, errStreamBytes) { // the rest counts, too
		return err
	}
	return nil
}

// decompress returns a reader for the content of a compressed message, without its
// message type.
func decompress(packed []byte) (io.Reader, error) {
	var c struct {
		Algo uint8
		Buf  []byte
	}
	if err := codec.NewDecoderBytes(packed, &codec.MsgpackHandle{}).Decode(&c); err != nil {
		return nil, err
	}
	return lzw.NewReader(bytes.NewReader(c.Buf), lzw.LSB, 8), nil
}

// checkMessage reserves the memory that the header of a message announces, and reads
// the node states after it.
func (s *stream) checkMessage(kind byte, r io.Reader) error {
	if kind != pushPullMsg && kind != userMsg {
		return nil
	}
	raw, err := msgpack.ReadValue(r, nil, maxHeader)
	if err != nil {
		return unexpectedEOF(err)
	}
	var header struct{ Nodes, UserStateLen, UserMsgLen int64 }
	if codec.NewDecoderBytes(raw, &codec.MsgpackHandle{}).Decode(&header) != nil {
		return nil
	}
	for _, n := range []int64{header.Nodes, header.UserStateLen, header.UserMsgLen} {
		if n < 0 || n > maxStreamBytes {
			return nil // memberlist refuses the message
		}
	}
	if err := s.limiter.reserve(s, header.Nodes*nodeBytes+header.UserStateLen+header.UserMsgLen); err != nil {
		return err
	}
	if kind != pushPullMsg {
		return nil
	}
	for range header.Nodes {
		if raw, err = msgpack.ReadValue(r, raw[:0], maxNodeState); err != nil {
			return unexpectedEOF(err)
		}
	}
	return nil
}

// unexpectedEOF converts the EOF of a message that ends where another value has to
// follow.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
