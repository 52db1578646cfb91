package cluster

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/messages/agentrpc"
)

// busyListener is an agent whose HTTP listener fails some requests, and then has a state.
type busyListener struct {
	agentClient
	failures int
	state    string
}

func (l *busyListener) Actors() ([]agentrpc.Actor, error) {
	if l.failures > 0 {
		l.failures--
		return nil, io.EOF
	}
	return []agentrpc.Actor{{Name: "http", State: l.state}}, nil
}

func (l *busyListener) RestartActor(string) error { return nil }

func TestRestartOfARestartingListener(t *testing.T) {
	for name, tt := range map[string]struct {
		agent busyListener
		want  error
	}{
		"running":               {busyListener{state: "running"}, nil},
		"restarting":            {busyListener{state: "restarting"}, errRestarting},
		"closes the connection": {busyListener{failures: 1, state: "running"}, errRestarting},
		"the agent has stopped": {busyListener{failures: 2}, io.EOF},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if err := new(actorsRestartCommand).restart(&tt.agent, "http"); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			})
		})
	}
}
