package cluster

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/agentrpc"
)

// busyListener is an agent whose HTTP listener fails some requests, and then has a state.
type busyListener struct {
	agentClient
	failures []error
	state    string
}

func (l *busyListener) Actors() ([]agentrpc.Actor, error) {
	if len(l.failures) > 0 {
		err := l.failures[0]
		l.failures = l.failures[1:]
		return nil, err
	}
	return []agentrpc.Actor{{Name: "http", State: l.state}}, nil
}

func (l *busyListener) RestartActor(string) error { return nil }

func TestRestartOfARestartingListener(t *testing.T) {
	overloaded := api.StatusError{Code: http.StatusTooManyRequests}
	for name, tt := range map[string]struct {
		agent busyListener
		want  error
	}{
		"running":               {busyListener{state: "running"}, nil},
		"restarting":            {busyListener{state: "restarting"}, errRestarting},
		"closes the connection": {busyListener{failures: []error{io.EOF}, state: "running"}, errRestarting},
		"the agent has stopped": {busyListener{failures: []error{io.EOF, io.EOF}}, io.EOF},
		"overloaded":            {busyListener{failures: []error{overloaded}, state: "running"}, overloaded},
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
