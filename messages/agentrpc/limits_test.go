package agentrpc_test

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages/agentrpc"
)

func TestLimits(t *testing.T) {
	actortest.TryLimits(t, "port 8400", map[string]func(n int) error{
		"command with its arguments": func(n int) error {
			list := "\xdd" + string([]byte{byte((n - 5) >> 24), byte((n - 5) >> 16), byte((n - 5) >> 8), byte(n - 5)})
			_, err := agentrpc.NewDecoder(strings.NewReader(list+strings.Repeat("\x01", n-5)), agentrpc.MaxRequest).Next()
			return err
		},
	})
}
