package serverrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// code is a status code of gRPC.
type code int

// The status codes that this server uses.
const (
	codeOK                code = 0
	codeUnknown           code = 2
	codeInvalidArgument   code = 3
	codePermissionDenied  code = 7
	codeResourceExhausted code = 8
	codeUnimplemented     code = 12
	codeInternal          code = 13
	codeUnavailable       code = 14
)

// status is the status of a call.
type status struct {
	code code
	text string
}

// Error implements error.
func (s *status) Error() string { return s.text }

// statusOf returns the status for an error. Temporary errors are Unavailable: Consul's client
// agents then retry, on another server if there is one, and keep their data until then.
func statusOf(err error) *status {
	var s *status
	is := func(any ...error) bool {
		for _, e := range any {
			if errors.Is(err, e) {
				return true
			}
		}
		return false
	}
	switch {
	case err == nil:
		return &status{code: codeOK}
	case errors.As(err, &s):
		return s
	case is(messages.ErrLeaving, messages.ErrNoLeader, messages.ErrNotLeader, messages.ErrUnavailable, dispatch.ErrNoServers, dispatch.ErrUnavailable):
		return &status{codeUnavailable, err.Error()}
	case is(messages.ErrOverloaded):
		return &status{codeResourceExhausted, err.Error()}
	case is(wire.ErrPermissionDenied):
		return &status{codePermissionDenied, err.Error()}
	case is(messages.ErrCrashed):
		return &status{codeInternal, err.Error()}
	default:
		return &status{codeUnknown, err.Error()}
	}
}

// percentEncode encodes a text for the trailer Grpc-Message.
func percentEncode(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// isGRPC reports whether a content type is that of gRPC with protobuf messages.
func isGRPC(contentType string) bool {
	return contentType == "application/grpc" || contentType == "application/grpc+proto"
}

const (
	// prefixSize is the length of the prefix of each message: one byte tells whether the
	// message is compressed, and four bytes have its length.
	prefixSize = 5
	// maxMessage is the maximum length of a request, in bytes. Its longest parts are an ACL
	// token and the name of a service.
	maxMessage = 16 << 10
)

// readMessage reads a message of at most maxMessage bytes.
func readMessage(r io.Reader) ([]byte, error) {
	var head [prefixSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, &status{codeInternal, "the request has no message: " + err.Error()}
	}
	n := binary.BigEndian.Uint32(head[1:])
	switch {
	case head[0] != 0:
		return nil, &status{codeUnimplemented, "compressed messages are not supported"}
	case n > maxMessage:
		return nil, &status{codeResourceExhausted, fmt.Sprintf("the message has %d bytes; the limit is %d", n, maxMessage)}
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, &status{codeInternal, "the message is incomplete: " + err.Error()}
	}
	return b, nil
}

// messagePrefix returns the prefix of an uncompressed message.
func messagePrefix(message []byte) []byte {
	return binary.BigEndian.AppendUint32(make([]byte, 1, prefixSize), uint32(len(message)))
}
