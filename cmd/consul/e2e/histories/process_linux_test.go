package histories

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	requestTimeout  = 3 * time.Second  // for requests that are repeated
	operatorTimeout = 20 * time.Second // for requests that are sent once
	exitTimeout     = 2 * time.Minute  // an agent gives up a graceful stop after 90 s
)

// process is one run of an agent. Its requests are safe for concurrent use.
type process struct {
	*agenttest.Agent
	ctx   context.Context
	http  *http.Client
	token atomic.Pointer[string]

	nodeName string // it differs from Name after a rename
	resolved bool   // it has found its node in DNS; see checkDNS
}

func newProcess(t *testing.T, a *agenttest.Agent, token string) *process {
	p := &process{Agent: a, nodeName: a.Name, ctx: t.Context(), http: a.HTTPClient()}
	p.token.Store(&token)
	t.Cleanup(p.http.CloseIdleConnections)
	return p
}

// statusError is a response other than 200.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %.300s", e.code, e.body) }

// send makes a request to a path below /v1/.
func (p *process) send(timeout time.Duration, method, path string, body []byte) (reply []byte, err error) {
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+p.HTTPAddr+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Consul-Token", *p.token.Load())
	resp, err := p.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	defer resp.Body.Close()
	reply, err = io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &statusError{resp.StatusCode, strings.TrimSpace(string(reply))}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s %s: %w", p.Name, method, path, err)
	}
	return reply, nil
}

// call makes a request that may be repeated, and decodes its response.
func call[T any](p *process, method, path, body string) (result T, err error) {
	reply, err := p.send(requestTimeout, method, path, []byte(body))
	if err == nil {
		err = json.Unmarshal(reply, &result)
	}
	return result, err
}

func get[T any](p *process, path string) (T, error) { return call[T](p, http.MethodGet, path, "") }

// operate makes an operator's request.
func (p *process) operate(method, path, body string) error {
	_, err := p.send(operatorTimeout, method, path, []byte(body))
	return err
}

// awaitReady waits until the agent has started. An agent with a join token first needs a leader.
func (p *process) awaitReady(timeout time.Duration) error {
	ready := func() bool { return strings.Contains(p.Output(), "Consul agent running!") }
	poll(pollInterval/5, timeout, func() bool { return ready() || p.Ended() })
	if !ready() {
		return fmt.Errorf("%s has not started: %s", p.Name, p.lastLines())
	}
	return nil
}

// awaitExit waits for the successful exit that the agent was asked for.
func (p *process) awaitExit() error {
	exited := poll(pollInterval/5, exitTimeout, p.Ended)
	if !exited {
		return fmt.Errorf("%s did not exit: %s", p.Name, p.lastLines())
	}
	status := p.Wait()
	if status != 0 {
		return fmt.Errorf("%s exited with status %d: %s", p.Name, status, p.lastLines())
	}
	return nil
}

func (p *process) lastLines() string {
	lines := strings.Split(strings.TrimSpace(p.Output()), "\n")
	return strings.Join(lines[max(len(lines)-3, 0):], "\n")
}
