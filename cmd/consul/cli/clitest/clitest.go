// Package clitest has fake agents for the tests of commands.
package clitest

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// Run runs a command line against an Agent with the given responses. In the line, _ stands for a space
// within an argument.
func Run(t *testing.T, known cli.Table, line string, answers map[string]string) (status int, stdout, stderr string, requests []string) {
	t.Helper()
	agent := &Agent{Answers: answers}
	server := httptest.NewServer(agent)
	defer server.Close()
	t.Setenv("CONSUL_HTTP_ADDR", server.URL)
	t.Setenv("CONSUL_HTTP_TOKEN", "")
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "_", " ")
	}
	var out, errs bytes.Buffer
	status = known.Run(args, &out, &errs)
	return status, out.String(), errs.String(), agent.Requests
}

// Agent is an HTTP API that answers from a table.
type Agent struct {
	Answers  map[string]string // by method and path: the body, or "!" and the text of an error 500, or "!404 " and that of an error 404
	Requests []string          // method, URL and body
}

// ServeHTTP implements http.Handler.
func (f *Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	f.Requests = append(f.Requests, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
	answer, ok := f.Answers[r.Method+" "+r.URL.Path]
	if !ok {
		answer = "!no such route"
	}
	if text, failed := strings.CutPrefix(answer, "!"); failed {
		status := http.StatusInternalServerError
		if code, rest, _ := strings.Cut(text, " "); len(code) == 3 {
			if n, err := strconv.Atoi(code); err == nil {
				status, text = n, rest
			}
		}
		http.Error(w, text, status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, answer)
}

// SignalSelf sends a signal to this process.
func SignalSelf(sig os.Signal) error {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	return self.Signal(sig)
}

// SignalSelfOnce returns a function whose first call sends a signal to this process. Use it in a handler that a command may call
// repeatedly: a second signal would kill the tests if it arrived after the command has returned.
func SignalSelfOnce(t *testing.T, sig os.Signal) func() {
	return sync.OnceFunc(func() {
		if err := SignalSelf(sig); err != nil {
			t.Error(err)
		}
	})
}
