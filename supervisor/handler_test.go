package supervisor

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// TestWatch runs a watch of a complete agent, and stops the agent while the watch waits. The log has
// no error of the watch, although the HTTP listener ends before it.
func TestWatch(t *testing.T) {
	ran := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { ran <- r.Header.Get("X-Consul-Index") }))
	defer receiver.Close()
	s := newSite(t)
	s.cfg.Settings.Watches = []*messages.Watch{{
		Query:   map[string]any{"type": "nodes"},
		Request: &messages.WatchRequest{Method: http.MethodPost, URL: receiver.URL, Timeout: patience},
	}}
	s.start()
	select {
	case <-ran:
	case <-time.After(patience):
		t.Error("the handler has not run")
	}
	s.tell("http", &messages.Drain{Budget: time.Second})
	s.await("the end of the HTTP listener", func() bool {
		conn, err := net.Dial("tcp", s.at("http"))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	s.stop()
	if text := s.log.String(); strings.Contains(text, "Watch errored") {
		t.Errorf("the log of the agent:\n%s", text)
	}
}

// TestWatchesAreNoClients runs more watches than one address may have connections. Another client is still answered.
func TestWatchesAreNoClients(t *testing.T) {
	ran := make(chan struct{}, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { ran <- struct{}{} }))
	defer receiver.Close()
	s := newSite(t)
	s.cfg.Settings.HTTP.MaxConnsPerClient = 2
	const watches = 5
	for range watches {
		s.cfg.Settings.Watches = append(s.cfg.Settings.Watches, &messages.Watch{
			Query:   map[string]any{"type": "nodes"},
			Request: &messages.WatchRequest{Method: http.MethodPost, URL: receiver.URL, Timeout: patience},
		})
	}
	s.start()
	defer s.stop()
	for range watches {
		select {
		case <-ran:
		case <-time.After(patience):
			t.Fatal("a handler has not run")
		}
	}
	resp, err := http.Get("http://" + s.at("http") + "/v1/status/leader")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("another client gets status %d", resp.StatusCode)
	}
}

// TestWatchOfLeavingAgent has the listener refuse a request. Only the refusal of an agent that leaves is kept from the watch, until
// the watch ends.
func TestWatchOfLeavingAgent(t *testing.T) {
	for _, refusal := range []string{messages.ErrLeaving.Error(), "No cluster leader"} {
		synctest.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			listener := sync.WaitGroup{}
			listener.Go(func() {
				defer there.Close()
				if _, err := http.ReadRequest(bufio.NewReader(there)); err != nil {
					t.Error(err)
				}
				fmt.Fprintf(there, "HTTP/1.1 503 Service Unavailable\r\nContent-Length: %d\r\n\r\n%s", len(refusal), refusal)
			})
			defer listener.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), listenerPatience/2)
			defer cancel()
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			dial := func(context.Context, string, string) (net.Conn, error) { return here, nil }
			resp, err := patient{&http.Transport{DisableKeepAlives: true, DialContext: dial}}.RoundTrip(req)
			if refusal == messages.ErrLeaving.Error() {
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("the watch was told %v, %v", resp, err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if got := string(text); err != nil || got != refusal {
				t.Errorf("the watch was told %q, %v; want %q", got, err, refusal)
			}
		})
	}
}

// A handler that never ends is terminated, but fails neither the leave nor the stop.
func TestLeaveWithEndlessHandler(t *testing.T) {
	tier.Long(t)
	running := make(chan struct{}, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		running <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(receiver.Close)
	s := newSite(t)
	s.cfg.Settings.Watches = []*messages.Watch{{
		Query:   map[string]any{"type": "nodes"},
		Request: &messages.WatchRequest{Method: http.MethodPost, URL: receiver.URL, Timeout: time.Hour},
	}}
	s.start(intercept("handler", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.Drain:
			msg.Budget = 2 * time.Second
			ctx.Send(ctx.Self(), &messages.Reload{})
		case *messages.Reload:
			panic("the step must survive a restart")
		}
		return false
	}))
	<-running
	begun, err := s.agent.Leave(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	var step messages.LeaveProgress
	for line := range begun.Progress {
		if line.Owner == "handler" {
			step = line
		}
	}
	if step.Err != "" || step.Note != "1 still running" {
		t.Errorf("the step ended with %+v", step)
	}
	s.stop()
	if !strings.Contains(s.log.String(), "terminated a watch handler") {
		t.Error("the termination was not logged")
	}
}
