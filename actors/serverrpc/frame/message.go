package frame

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// RequestHeader is the header of a call; the arguments follow it. The names of the fields are part
// of the protocol.
type RequestHeader struct {
	ServiceMethod string // such as "KVS.Get"
	Seq           uint64 // the Response has the same number
	WantsToken    bool   `codec:",omitempty"` // asks for ResponseHeader.Token
}

// ResponseHeader is the header of an answer; the reply follows it.
type ResponseHeader struct {
	ServiceMethod string
	Seq           uint64
	Error         string // why the call failed; empty: it succeeded
	// TrailerSize is the length of wire.QueryMeta.Trailer, which follows the body as plain bytes. Before a list's JSON, the body is only
	// the QueryMeta. Only a caller that has asked for a trailer gets one.
	TrailerSize int `codec:",omitempty"`
	// Token is the result of wire.TokenLookup for the request's token. A server may omit it.
	Token *wire.ACLTokenResponse `codec:",omitempty"`
}

// Encoded is a body that is encoded already, in parts.
type Encoded [][]byte

// Marshal encodes a header (a RequestHeader or a ResponseHeader) and its body, so that one write sends
// both.
func Marshal(header, body any) ([]byte, error) { return appendMessage(nil, header, body) }

// Message is a result of Marshal in memory that is used again after Free.
type Message struct{ buf *buffer }

// NewMessage is Marshal for a result of about size bytes.
func NewMessage(header, body any, size int) (Message, error) {
	buf := newBuffer()
	b, err := appendMessage(slices.Grow(buf.b, size), header, body)
	buf.b = b
	return Message{buf}, err
}

// Bytes returns the header and the body.
func (m Message) Bytes() []byte { return m.buf.b }

// Free ends the use of the bytes.
func (m Message) Free() { m.buf.free() }

func appendMessage(b []byte, header, body any) ([]byte, error) {
	buf := bytes.NewBuffer(b)
	enc := wire.NewEncoder(buf)
	for _, v := range []any{header, body} {
		if parts, ok := v.(Encoded); ok {
			for _, part := range parts {
				buf.Write(part)
			}
		} else if err := enc.Encode(v); err != nil {
			return nil, fmt.Errorf("encode %T: %w", v, err)
		}
	}
	return buf.Bytes(), nil
}
