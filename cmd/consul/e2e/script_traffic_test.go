package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// trafficCommands returns the commands for scripts that send traffic through the mesh.
//
//	free VAR...     set each variable to a free port
//	serve VAR       start an HTTP server that responds with "hello"; VAR holds its port
//	reach TEXT URL  request a URL until the response contains the text, ignoring failed connections
//	load URL        keep requesting a URL, each time on a new connection
//	loaded          wait for 20 more requests to each such URL, then stop, and fail if any request has failed
func trafficCommands() map[string]func(*testscript.TestScript, bool, []string) {
	return map[string]func(*testscript.TestScript, bool, []string){
		"free": freePorts, "serve": serveHello, "reach": reachThroughMesh, "load": startScriptLoad, "loaded": stopScriptLoads,
	}
}

func freePorts(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) == 0, "free VAR...")
	for _, name := range args {
		ts.Setenv(name, strconv.Itoa(agenttest.FreePort(ts.Value(scriptStateKey{}).(*scriptState).t)))
	}
}

func serveHello(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 1, "serve VAR")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	ts.Defer(server.Close)
	ts.Setenv(args[0], strconv.Itoa(server.Listener.Addr().(*net.TCPAddr).Port))
}

func reachThroughMesh(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "reach TEXT URL")
	poll(ts, args[1]+" did not respond with "+args[0], func() bool {
		_, body, err := getOnNewConnection(args[1])
		return err == nil && strings.Contains(body, args[0])
	})
}

func getOnNewConnection(url string) (status int, body string, err error) {
	client := &http.Client{Timeout: agenttest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + url)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// scriptLoad requests one URL until it is stopped or a request fails.
type scriptLoad struct {
	succeeded atomic.Int64
	stop      context.CancelFunc
	result    chan error
}

func startScriptLoad(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 1, "load URL")
	ctx, stop := context.WithCancel(context.Background())
	ts.Defer(stop)
	l, s := &scriptLoad{stop: stop, result: make(chan error, 1)}, ts.Value(scriptStateKey{}).(*scriptState)
	s.loads = append(s.loads, l)
	go func() { l.result <- l.run(ctx, args[0]) }()
}

func (l *scriptLoad) run(ctx context.Context, url string) error {
	for wallclock.Pause(ctx, 20*time.Millisecond) {
		if status, body, err := getOnNewConnection(url); err != nil || status != http.StatusOK {
			return errors.Join(fmt.Errorf("%s failed after %d requests: status %d, %q", url, l.succeeded.Load(), status, body), err)
		}
		l.succeeded.Add(1)
	}
	return nil
}

func stopScriptLoads(ts *testscript.TestScript, neg bool, args []string) {
	s := ts.Value(scriptStateKey{}).(*scriptState)
	usage(ts, neg || len(args) > 0 || len(s.loads) == 0, "loaded, after load")
	for _, l := range s.loads {
		goal := l.succeeded.Load() + 20
		poll(ts, "the load made no progress", func() bool { return l.succeeded.Load() >= goal || len(l.result) > 0 })
		l.stop()
		ts.Check(<-l.result)
	}
	s.loads = nil
}
