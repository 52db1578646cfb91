package gossip

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

func TestLimits(t *testing.T) {
	a := start(t, config("a"))
	actortest.TryLimits(t, "gossip", map[string]func(n int) error{
		"tags of an agent together": func(n int) error { return checkTags(map[string]string{"a": strings.Repeat("x", n-7)}) },
		"encoded user event": func(n int) error {
			const other = 36 // name, time, and the names of the fields
			_, err := do(t, a, &messages.FireUserEvent{Name: "deploy", Payload: make([]byte, n-other)})
			return err
		},
	})
}
