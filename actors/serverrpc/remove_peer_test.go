package serverrpc

import (
	"errors"
	"fmt"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// removalErrors holds the raft actor's errors for RemovePeer, by server ID.
var removalErrors = map[string]error{
	"reworded": fmt.Errorf("another text: %w", peerset.ErrNoQuorum),
	"0.9.0":    errors.New(`without server "b" (10.0.0.2:8300) only 1 of 2 voters would be healthy, too few to elect a leader; first restart`),
	"busy":     messages.ErrOverloaded,
}

func TestRemovalWithoutQuorum(t *testing.T) {
	s := startServer(t, nil)
	for id, want := range map[string]bool{"reworded": true, "0.9.0": true, "busy": false} {
		if err := s.pool.RemovePeer(t.Context(), s.addr(), id); err == nil || errors.Is(err, peerset.ErrNoQuorum) != want {
			t.Errorf("%s: got %v", id, err)
		}
	}
	err := s.pool.Call(t.Context(), s.addr(), "Peer.Remove", &wire.RemovePeerRequest{ID: "reworded"}, &struct{}{})
	if want := removalErrors["reworded"].Error(); fmt.Sprint(err) != want {
		t.Errorf("a server of 0.9.0 gets %v, want %s", err, want)
	}
}
