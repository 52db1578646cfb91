package dataplane

import (
	"bytes"
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// net/http's HTTP/2 server resets a stream whose path has an invalid escape, such as /sale/100%, and has no option to accept it.
// pathMasker therefore replaces the percent signs of such a path before the server reads it, and unmaskPath restores them before any
// rule sees the request. The path keeps its length, so the HPACK tables of the client and the server stay in step.
const percentMask = "\xff" // never part of valid UTF-8

const frameHeaderSize = 9

// pathMasker reads a client's HTTP/2 connection. Anything that it does not recognize passes unchanged, for the server to judge.
type pathMasker struct {
	*peekedConn
	skip    int    // bytes to pass unchanged before the next frame
	frame   []byte // the latest HEADERS frame
	unread  []byte // the rest of frame
	decoded bytes.Buffer
}

func maskPaths(c *peekedConn) *pathMasker {
	return &pathMasker{peekedConn: c, skip: len(http2.ClientPreface)}
}

// Read implements io.Reader.
func (m *pathMasker) Read(p []byte) (n int, err error) {
	if m.skip == 0 && len(m.unread) == 0 {
		if err := m.nextFrame(); err != nil {
			return 0, err
		}
	}
	if len(m.unread) > 0 {
		n = copy(p, m.unread)
		m.unread = m.unread[n:]
		return n, nil
	}
	n, err = m.in.Read(p[:min(len(p), m.skip)])
	m.skip -= n
	return n, err
}

// nextFrame sets either skip or unread.
func (m *pathMasker) nextFrame() error {
	head, err := m.in.Peek(frameHeaderSize)
	if err != nil {
		return err
	}
	size := frameHeaderSize + int(binary.BigEndian.Uint32(head)>>8)
	if http2.FrameType(head[3]) != http2.FrameHeaders || size > bufferSize {
		m.skip = size
		return nil
	}
	m.frame = slices.Grow(m.frame[:0], size)[:size]
	if _, err := io.ReadFull(m.in, m.frame); err != nil {
		return err
	}
	m.unread = m.mask(m.frame)
	return nil
}

// mask returns a HEADERS frame with a path that the server accepts.
func (m *pathMasker) mask(frame []byte) []byte {
	start, end := findPath(frame)
	if start == end {
		return frame
	}
	target, _ := hpackString(frame[start:end])
	if frame[start]&huffmanBit != 0 {
		m.decoded.Reset()
		if _, err := hpack.HuffmanDecode(&m.decoded, target); err != nil {
			return frame
		}
		target = m.decoded.Bytes()
	}
	if !bytes.ContainsAny(target, "%"+percentMask) {
		return frame
	}
	path, _, _ := strings.Cut(string(target), "?")
	masked := strings.ReplaceAll(path, percentMask, "\x7f") // the server rejects this byte
	if _, err := url.PathUnescape(path); err != nil {
		masked = strings.ReplaceAll(masked, "%", percentMask)
	}
	if masked == path {
		return frame
	}
	length := []byte{byte(min(len(target), stringLengthBits))}
	if len(target) >= stringLengthBits {
		length = binary.AppendUvarint(length, uint64(len(target)-stringLengthBits))
	}
	changed := slices.Concat(frame[:start], length, []byte(masked), target[len(path):], frame[end:])
	if len(changed) > bufferSize { // an oversized frame would fail the whole connection, and not just this stream
		return frame
	}
	binary.BigEndian.PutUint32(changed, uint32(len(changed)-frameHeaderSize)<<8|uint32(http2.FrameHeaders))
	return changed
}

// The first byte of an HPACK string (RFC 7541, section 5.2).
const (
	huffmanBit       = 0x80
	stringLengthBits = 0x7f
)

// The name :path as an HPACK string.
const plainPathName, huffmanPathName = "\x05:path", "\x84\xb9\x58\xd3\x3f"

// findPath returns the bounds of the HPACK string that is the literal value of :path in a HEADERS frame, or an empty range.
func findPath(frame []byte) (start, end int) {
	flags, rest := http2.Flags(frame[4]), frame[frameHeaderSize:]
	if flags.Has(http2.FlagHeadersPadded) {
		if len(rest) == 0 || int(rest[0]) >= len(rest) {
			return 0, 0
		}
		frame = frame[:len(frame)-int(rest[0])]
		rest = frame[frameHeaderSize+1:]
	}
	if flags.Has(http2.FlagHeadersPriority) {
		rest = rest[min(5, len(rest)):]
	}
	for len(rest) > 0 { // the representations of RFC 7541, section 6
		var index int
		switch kind := rest[0]; {
		case kind >= 0x80: // an indexed field
			_, rest = hpackInteger(rest, 0x7f)
			continue
		case kind >= 0x40: // a literal that is added to the table
			index, rest = hpackInteger(rest, 0x3f)
		case kind >= 0x20: // a table size update
			_, rest = hpackInteger(rest, 0x1f)
			continue
		default:
			index, rest = hpackInteger(rest, 0x0f)
		}
		isPath := index == 4 || index == 5 // the static entries
		if index == 0 {
			isPath = bytes.HasPrefix(rest, []byte(plainPathName)) || bytes.HasPrefix(rest, []byte(huffmanPathName))
			_, rest = hpackString(rest)
		}
		start = len(frame) - len(rest)
		if _, rest = hpackString(rest); rest != nil && isPath {
			return start, len(frame) - len(rest)
		}
	}
	return 0, 0
}

// hpackInteger reads an integer whose first byte holds the bits in prefix. rest is nil if it is truncated or larger than a frame.
func hpackInteger(data []byte, prefix byte) (n int, rest []byte) {
	if len(data) == 0 {
		return 0, nil
	}
	if data[0]&prefix < prefix {
		return int(data[0] & prefix), data[1:]
	}
	more, size := binary.Uvarint(data[1:])
	if size <= 0 || more > bufferSize {
		return 0, nil
	}
	return int(prefix) + int(more), data[1+size:]
}

// hpackString reads a string without decoding it. rest is nil if it is truncated.
func hpackString(data []byte) (encoded, rest []byte) {
	size, rest := hpackInteger(data, stringLengthBits)
	if rest == nil || size > len(rest) {
		return nil, nil
	}
	return rest[:size], rest[size:]
}

// unmaskPath restores the percent signs that pathMasker has replaced.
func unmaskPath(r *http.Request) (err error) {
	if path, _, _ := strings.Cut(r.RequestURI, "?"); strings.Contains(path, percentMask) {
		r.RequestURI = strings.ReplaceAll(path, percentMask, "%") + r.RequestURI[len(path):]
		r.URL, err = match.ParseTarget(r.RequestURI)
	}
	return err
}
