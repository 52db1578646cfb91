package wire

import "google.golang.org/protobuf/types/known/emptypb"

// Opaque returns a message that gRPC encodes as data: it has no fields of its own, and keeps unknown ones.
func Opaque(data []byte) *emptypb.Empty {
	m := new(emptypb.Empty)
	m.ProtoReflect().SetUnknown(data)
	return m
}

// OpaqueStream is a stream of gRPC for messages that are encoded already.
type OpaqueStream struct {
	Stream interface {
		SendMsg(any) error
		RecvMsg(any) error
	}
}

// Send sends a message.
func (s OpaqueStream) Send(data []byte) error { return s.Stream.SendMsg(Opaque(data)) }

// Receive returns the next message.
func (s OpaqueStream) Receive() ([]byte, error) {
	m := new(emptypb.Empty)
	err := s.Stream.RecvMsg(m)
	return m.ProtoReflect().GetUnknown(), err
}
