// Package http1 is the built-in proxy's HTTP/1 server and client, behind the interfaces of net/http.
//
//	client ──▶ Server.Serve ──▶ http.Handler ──▶ Client.RoundTrip ──▶ server
//
// One goroutine handles a request and its response from end to end. net/http needs four, and a proxy built on it uses twice the
// CPU time; see docs/reference/performance.md.
//
// The server is stricter than net/http: it rejects any request that two parsers could read differently. FuzzRequest checks that
// net/http agrees on every request that it accepts, except those with an invalid escape in the path, which only this server accepts.
package http1

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// Limits for headers and trailers.
const (
	MaxHeadBytes = 60 << 10 // as in Envoy
	maxHeaders   = 256
)

// malformed is the error for an unacceptable message, with the status to respond with.
type malformed struct {
	status int
	reason string
}

// Error implements error.
func (m *malformed) Error() string { return m.reason }

var (
	errTooLarge  = &malformed{http.StatusRequestHeaderFieldsTooLarge, "the headers are too large, or too many"}
	errLineEnd   = &malformed{http.StatusBadRequest, "a line does not end with CR LF"}
	errFirstLine = &malformed{http.StatusBadRequest, "invalid HTTP/1 start line"}
	errHeader    = &malformed{http.StatusBadRequest, "a header is folded, or has a character that is not allowed"}
	errHost      = &malformed{http.StatusBadRequest, "the request needs one valid Host header"}
	errLength    = &malformed{http.StatusBadRequest, "the body length is ambiguous or invalid"}
	errEncoding  = &malformed{http.StatusNotImplemented, "unsupported Transfer-Encoding: only chunked is supported"}
)

// readLines returns the lines up to the next empty one. Unless strict is set, a line may end with a bare LF.
func readLines(in *bufio.Reader, strict bool, limit int) (string, error) {
	var scratch [1024]byte
	for lines, start := scratch[:0], 0; ; {
		part, err := in.ReadSlice('\n')
		if len(lines)+len(part) > limit {
			return "", errTooLarge
		}
		lines = append(lines, part...)
		switch line := lines[start:]; {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil:
			return "", err
		case strict && (len(line) < 2 || line[len(line)-2] != '\r'):
			return "", errLineEnd
		case string(line) == "\r\n" || string(line) == "\n":
			return string(lines[:start]), nil
		}
		start = len(lines)
	}
}

func cutLine(lines string) (line, rest string) {
	line, rest, _ = strings.Cut(lines, "\n")
	return strings.TrimSuffix(line, "\r"), rest
}

// parseHeader parses "name: value" lines.
func parseHeader(lines string) (http.Header, error) {
	count := strings.Count(lines, "\n")
	if count > maxHeaders {
		return nil, errTooLarge
	}
	h, values := make(http.Header, count), make([]string, count) // one allocation for all values
	for i := range values {
		var line string
		line, lines = cutLine(lines)
		name, value, found := strings.Cut(line, ":")
		if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, errHeader
		}
		name, values[i] = http.CanonicalHeaderKey(name), strings.Trim(value, " \t")
		if earlier := h[name]; earlier != nil {
			h[name] = append(earlier, values[i])
		} else {
			h[name] = values[i : i+1 : i+1]
		}
	}
	return h, nil
}

// versions maps each protocol to its minor version.
var versions = map[string]int{"HTTP/1.0": 0, "HTTP/1.1": 1}

// Pseudo-lengths for bodies without a Content-Length.
const (
	chunked  = -1
	noLength = -2 // a request has no body; a response's body ends when the connection closes
)

// lengthOf returns a body's length according to the headers.
func lengthOf(h http.Header, minor int) (int64, error) {
	lengths, encodings := h["Content-Length"], h["Transfer-Encoding"]
	switch {
	case encodings == nil && lengths == nil:
		return noLength, nil
	case encodings == nil:
		n, err := strconv.ParseUint(lengths[0], 10, 63)
		if err != nil || slices.ContainsFunc(lengths, func(other string) bool { return other != lengths[0] }) {
			return 0, errLength
		}
		h["Content-Length"] = lengths[:1]
		return int64(n), nil
	case lengths != nil || minor == 0:
		return 0, errLength
	case len(encodings) > 1 || len(encodings[0]) != len("chunked") || !strings.EqualFold(encodings[0], "chunked"): // the length rules out the Kelvin sign
		return 0, errEncoding
	}
	delete(h, "Transfer-Encoding")
	return chunked, nil
}

// closes reports whether the connection closes after this message.
func closes(h http.Header, minor int) bool {
	return httpguts.HeaderValuesContainsToken(h["Connection"], "close") || minor == 0 && !httpguts.HeaderValuesContainsToken(h["Connection"], "keep-alive")
}

// readRequest reads a request's line and headers. The result has no Body yet.
func readRequest(in *bufio.Reader, limit int) (*http.Request, error) {
	lines, err := readLines(in, true, limit)
	if err == nil && lines == "" { // old clients end a body with an empty line
		lines, err = readLines(in, true, limit)
	}
	if err != nil {
		return nil, err
	}
	first, lines := cutLine(lines)
	r, err := parseRequestLine(first)
	if err != nil {
		return nil, err
	}
	if r.Header, err = parseHeader(lines); err != nil {
		return nil, err
	}
	hosts := r.Header["Host"]
	if r.Host = r.URL.Host; r.Host == "" && hosts != nil {
		r.Host = hosts[0]
	}
	if len(hosts) > 1 || hosts == nil && r.ProtoMinor == 1 || !httpguts.ValidHostHeader(r.Host) {
		return nil, errHost
	}
	delete(r.Header, "Host")
	if r.ContentLength, err = lengthOf(r.Header, r.ProtoMinor); err != nil {
		return nil, err
	}
	switch r.ContentLength {
	case noLength:
		r.ContentLength = 0
	case chunked:
		r.Trailer, err = announced(r.Header)
	}
	r.Close = closes(r.Header, r.ProtoMinor)
	return r, err
}

func parseRequestLine(line string) (*http.Request, error) {
	method, rest, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(rest, " ")
	minor, known := versions[version]
	u, err := match.ParseTarget(target)
	if err != nil || !known || !httpguts.ValidHeaderFieldName(method) || method == http.MethodConnect || u.Opaque != "" {
		return nil, errFirstLine
	}
	return &http.Request{Method: method, URL: u, RequestURI: target, Proto: version, ProtoMajor: 1, ProtoMinor: minor}, nil
}

// announced returns the trailers that the Trailer header declares, without values, or nil.
func announced(h http.Header) (trailer http.Header, err error) {
	for _, list := range h["Trailer"] {
		for name := range strings.SplitSeq(list, ",") {
			if name = http.CanonicalHeaderKey(strings.Trim(name, " \t")); !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidTrailerHeader(name) {
				return nil, errHeader
			}
			if trailer == nil {
				trailer = http.Header{}
			}
			trailer[name] = nil
		}
	}
	delete(h, "Trailer")
	return trailer, nil
}

// parseResponse parses a response's status line and headers. The result has no Body yet, and its ContentLength may be chunked or noLength.
func parseResponse(lines string) (*http.Response, error) {
	first, lines := cutLine(lines)
	version, status, _ := strings.Cut(first, " ")
	digits, _, _ := strings.Cut(status, " ")
	code, err := strconv.Atoi(digits)
	minor, known := versions[version]
	if err != nil || !known || code < 100 || len(digits) != 3 {
		return nil, errFirstLine
	}
	resp := &http.Response{Status: status, StatusCode: code, Proto: version, ProtoMajor: 1, ProtoMinor: minor}
	if resp.Header, err = parseHeader(lines); err != nil {
		return nil, err
	}
	resp.Close = closes(resp.Header, minor)
	resp.ContentLength, err = lengthOf(resp.Header, minor)
	return resp, err
}

// bodiless reports whether a response has no body, regardless of its headers.
func bodiless(method string, status int) bool {
	return method == http.MethodHead || status < http.StatusOK || status == http.StatusNoContent || status == http.StatusNotModified
}

// body reads the body of a message. It returns io.EOF together with the last bytes if it can.
type body struct {
	in      *bufio.Reader
	left    int64 // remaining bytes, chunked or noLength
	chunks  io.Reader
	trailer http.Header // receives the trailers; nil discards them
	ended   bool
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (n int, err error) {
	switch {
	case b.ended || b.left == 0:
		err = io.EOF
	case b.left == chunked:
		n, err = b.readChunks(p)
	case b.left == noLength:
		n, err = b.in.Read(p)
	default:
		n, err = b.in.Read(p[:min(int64(len(p)), b.left)])
		if b.left -= int64(n); b.left == 0 {
			err = io.EOF
		} else {
			err = unexpected(err)
		}
	}
	b.ended = errors.Is(err, io.EOF)
	return n, err
}

func (b *body) readChunks(p []byte) (int, error) {
	if b.chunks == nil {
		b.chunks = httputil.NewChunkedReader(b.in)
	}
	n, err := b.chunks.Read(p)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	lines, err := readLines(b.in, true, MaxHeadBytes)
	if err != nil {
		return n, unexpected(err)
	}
	trailer, err := parseHeader(lines)
	if err != nil {
		return n, err
	}
	for name, values := range trailer {
		if b.trailer != nil && httpguts.ValidTrailerHeader(name) {
			b.trailer[name] = values
		}
	}
	return n, io.EOF
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// writer writes messages. It keeps the first error, which Flush returns.
type writer struct{ *bufio.Writer }

func (w writer) text(parts ...string) {
	for _, part := range parts {
		_, _ = w.WriteString(part)
	}
}

func (w writer) number(n int64, base int) {
	_, _ = w.Write(strconv.AppendInt(w.AvailableBuffer(), n, base))
}

// header writes all headers except those that frame the body. It skips values with line breaks, which could come from a config entry.
func (w writer) header(h http.Header) {
	for name, values := range h {
		if name == "Content-Length" || name == "Transfer-Encoding" || !httpguts.ValidHeaderFieldName(name) {
			continue
		}
		for _, value := range values {
			if strings.IndexByte(value, '\n') < 0 && strings.IndexByte(value, '\r') < 0 {
				w.text(name, ": ", value, "\r\n")
			}
		}
	}
}

// length writes the header that frames a body.
func (w writer) length(n int64) {
	switch n {
	case noLength:
	case chunked:
		w.text("Transfer-Encoding: chunked\r\n")
	default:
		w.text("Content-Length: ")
		w.number(n, 10)
		w.text("\r\n")
	}
}

// part writes part of a body, as a chunk if length is chunked.
func (w writer) part(p []byte, length int64) (int, error) {
	if length != chunked || len(p) == 0 {
		return w.Write(p)
	}
	w.number(int64(len(p)), 16)
	w.text("\r\n")
	defer w.text("\r\n")
	return w.Write(p)
}

// lastChunk ends a chunked body.
func (w writer) lastChunk(trailer http.Header) {
	w.text("0\r\n")
	w.header(trailer)
	w.text("\r\n")
}
