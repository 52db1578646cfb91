package handler

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
)

// awaitFailure returns the fields of the nth failure of a handler.
func awaitFailure(t *testing.T, logs *observer.ObservedLogs, n int) string {
	t.Helper()
	failures := func() []observer.LoggedEntry { return logs.FilterMessage("watch handler failed").All() }
	if !realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return len(failures()) >= n }) {
		t.Fatalf("the handler has not failed %d times: %v", n, logs.All())
	}
	return fmt.Sprint(failures()[n-1].ContextMap())
}

func TestFailedWatchIsNamed(t *testing.T) {
	a, good, bad := newAgent(t), keyWatch(), keyWatch()
	good.Args, bad.Args = []string{"sh", "-c", "true"}, []string{"sh", "-c", `[ "$CONSUL_INDEX" = 8 ] # s3cr3t`}
	at, logs := start(t, a, good, bad)
	if got := awaitFailure(t, logs, 1); !strings.Contains(got, "program:sh query:key=k setting:watches[1] watch:key") || strings.Contains(got, "s3cr3t") {
		t.Errorf("the fields are %s", got)
	}
	a.put("two")
	if !realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool {
		return strings.Contains(fmt.Sprint(logs.FilterMessage("watch handler ran").All()), "watches[1]")
	}) {
		t.Fatal("the handler has not recovered")
	}
	marker := newJournal(t)
	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{bad, marker.watch("echo reloaded")}})
	marker.await(t, "reloaded")
	a.put("three")
	if got := awaitFailure(t, logs, 2); !strings.Contains(got, "setting:watches[0]") {
		t.Errorf("after a reload has moved the watch, the fields are %s", got)
	}
}

func TestWebhookPathIsNotLogged(t *testing.T) {
	const token = "s3cr3t-t0ken"
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch strings.Split(r.URL.Path, "/")[1] {
		case "abort":
			panic(http.ErrAbortHandler)
		case "moved":
			http.Redirect(w, r, "/abort/s3cr3t-too", http.StatusTemporaryRedirect)
		case "lost":
			w.Header().Set("Location", r.URL.Path+"/%zz")
			w.WriteHeader(http.StatusTemporaryRedirect)
		default:
			http.Error(w, "Cannot POST "+strings.ReplaceAll(r.RequestURI, "/", `\/`), http.StatusNotFound)
		}
	}))
	defer hook.Close()
	for path, want := range map[string]string{
		"/abort/": hook.URL + ": EOF", "/moved/": hook.URL + ": EOF", "/lost/": "Location", "/%zz/": "invalid method or URL",
		"/echo/": hook.URL + ": 404 Not Found output:Cannot POST", "/echo?key=": "404",
	} {
		t.Run(path, func(t *testing.T) {
			w := keyWatch()
			w.Request = &messages.WatchRequest{Method: http.MethodPost, URL: hook.URL + path + token, Timeout: time.Minute}
			_, logs := start(t, newAgent(t), w)
			if got := awaitFailure(t, logs, 1); !strings.Contains(got, want) || strings.Contains(got, "s3cr3t") {
				t.Errorf("the fields are %s, want %q", got, want)
			}
		})
	}
}

// noLeader is the transport of an agent without a leader.
type noLeader struct{}

func (noLeader) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusInternalServerError, Header: http.Header{}, Body: http.NoBody}, nil
}

func TestOnlyLastingQueryFailureIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := api.NewClient(&api.Config{HttpClient: &http.Client{Transport: noLeader{}}})
		if err != nil {
			t.Fatal(err)
		}
		var output bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cfg := &Config{Library: hclog.New(&hclog.LoggerOptions{Output: &output}), Tokens: new(messages.Published[messages.AgentTokens])}
		_, err = (&run{watch: keyWatch(), ctx: ctx, rerun: time.NewTimer(time.Hour)}).query(client, cfg, nil, false)
		const line = `\].*Watch errored.*setting="?watches\[0\].*key=k.*\n`
		if err != nil || !regexp.MustCompile(`^(.*WARN`+line+`){2}.*ERROR`+line+`$`).Match(output.Bytes()) {
			t.Errorf("the query ends with %v after:\n%s", err, &output)
		}
	})
}
