package serverrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
)

func TestLimits(t *testing.T) {
	actortest.TryLimits(t, "port 8300", map[string]func(n int) error{
		"arguments of a call": func(n int) error {
			text := binary.BigEndian.AppendUint32([]byte{0xc6}, uint32(n-5))
			_, err := frame.NewReader(bytes.NewReader(append(text, make([]byte, n-5)...)), frame.RequestLimits(DefaultMaxRequest)).Body()
			return err
		},
		"message of a gRPC call": func(n int) error {
			message := make([]byte, n)
			_, err := readMessage(bytes.NewReader(append(messagePrefix(message), message...)))
			if s := (*status)(nil); errors.As(err, &s) {
				return errors.New(s.text)
			}
			return err
		},
	})
}
