// Package grpc makes a gRPC call without a gRPC library. The call is an HTTP/2 request. Each
// message has a prefix of five bytes, and the status of the call is in the trailers.
//
//	answer, err := grpc.Call(ctx, transport, "http://host/package.Service/Method", nil, message)
//
// The transport has to speak HTTP/2.
package grpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
)

const (
	// maxAnswer limits the size of an answer in bytes. The answers that this program asks for
	// have a few.
	maxAnswer = 4096
	// prefixSize is the length of the prefix of a message: one byte tells whether the message
	// is compressed, and four bytes have its length.
	prefixSize = 5
)

// ErrAnswer is returned if the answer is not one of gRPC.
var ErrAnswer = errors.New("the server's response is not valid gRPC")

// Status is the error that a server answers a call with.
type Status struct {
	Code string // a number
	Text string
}

// Error implements error.
func (s *Status) Error() string { return fmt.Sprintf("rpc error: code = %s desc = %s", s.Code, s.Text) }

// Call sends a message to the method at a URL and returns the message of the answer. header is
// sent, too. If the server refuses the call, the error is a *Status.
func Call(ctx context.Context, transport http.RoundTripper, method string, header http.Header, message []byte) ([]byte, error) {
	frame := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, method, bytes.NewReader(append(frame, message...)))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("Te", "trailers")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%w: %s", ErrAnswer, resp.Status)
	}
	if err := status(resp); err != nil {
		return nil, err
	}
	return unframed(body)
}

// status returns the error of a call, or nil if it has succeeded.
func status(resp *http.Response) error {
	in := resp.Trailer
	if in.Get("Grpc-Status") == "" {
		in = resp.Header // the answer had no body, and so no trailers
	}
	switch code := in.Get("Grpc-Status"); code {
	case "0":
		return nil
	case "":
		return ErrAnswer
	default:
		text := in.Get("Grpc-Message")
		if plain, err := url.PathUnescape(text); err == nil {
			text = plain
		}
		return &Status{Code: code, Text: text}
	}
}

// unframed returns the only message of a body.
func unframed(body []byte) ([]byte, error) {
	if len(body) < prefixSize || body[0] != 0 || int(binary.BigEndian.Uint32(body[1:prefixSize])) != len(body)-prefixSize {
		return nil, ErrAnswer
	}
	return body[prefixSize:], nil
}
