package handler

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/actors/lib/util/redirect"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxOutput is how much of the output of a handler is logged, in bytes, as in Consul.
	maxOutput = 4 << 10
	// killDelay is the time between SIGTERM and SIGKILL.
	killDelay = 500 * time.Millisecond
	// firstRerun and lastRerun bound the backoff before a failed handler runs again.
	firstRerun, lastRerun = 5 * time.Second, time.Minute
)

// follow runs the handler of a watch for each result, until the run is stopped.
func follow(r *run, cfg *Config, log *zap.Logger) error {
	plan, err := watchplan.Parse(maps.Clone(r.watch.Query)) // Parse deletes what it has read
	if err != nil {
		return err
	}
	r.rerun = time.NewTimer(firstRerun)
	r.rerun.Stop()
	if plan.Type == watchplan.StatusType {
		r.followStatus(plan, cfg, log)
		return nil
	}
	token, missing := r.awaitToken(plan, cfg, log)
	var results *resultFilter
	for r.ctx.Err() == nil {
		client, err := cfg.Client(plan.Datacenter, token)
		if err != nil {
			return err
		}
		if results == nil {
			if results, err = r.newResults(log); err != nil {
				return err
			}
		}
		results.resume()
		rerun, err := r.query(client, cfg, results.deliver, missing)
		if err != nil || r.ctx.Err() != nil {
			return err
		}
		if rerun && r.failedAt.Load() != nil {
			results = nil
		}
		if missing {
			token, missing = r.awaitToken(plan, cfg, log)
		} else if next, err := tokenOf(plan); err != nil {
			r.named(log).Warn("a watch keeps its previous token", zap.Error(err))
		} else {
			token = next
		}
	}
	return nil
}

// newResults returns a filter that passes the current result to the handler, even if the handler has received it before. Only old
// user events are not repeated.
func (r *run) newResults(log *zap.Logger) (*resultFilter, error) {
	plan, err := watchplan.Parse(maps.Clone(r.watch.Query))
	if err != nil {
		return nil, err
	}
	plan.Handle(func(index uint64, result any) {
		if r.ctx.Err() == nil { // the plan stops a moment later
			r.lastIndex.Store(index)
			r.handle(index, result, r.named(log))
		}
	})
	last := r.lastIndex.Load()
	return &resultFilter{handler: plan.Handler, index: last, delivered: last != 0 && plan.Type == "event"}, nil
}

// query runs blocking queries until the run is stopped, a rerun is due, or the agent's tokens are published again. The official client
// needs a new plan after a repair: it backs off for minutes, and ignores a result that new permissions have changed without advancing
// its index.
func (r *run) query(client *api.Client, cfg *Config, deliver watch.HandlerFunc, tokenMissing bool) (rerun bool, err error) {
	plan, err := watchplan.Parse(maps.Clone(r.watch.Query))
	if err != nil {
		return false, err
	}
	plan.Handler = deliver
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	replaced, timer, due := cfg.Tokens.Load().Replaced(), r.rerun.C, make(chan struct{}, 1)
	go func() {
		select {
		case <-ctx.Done():
		case <-replaced:
		case <-timer:
			due <- struct{}{}
		}
		plan.Stop()
	}()
	if tokenMissing {
		r.stopWhenTokenMatters(ctx, plan, cfg)
	}
	err = plan.RunWithClientAndHclog(client, queryLog{cfg.Library, r})
	return len(due) > 0, err
}

// handle runs the handler for one result.
func (r *run) handle(index uint64, result any, log *zap.Logger) {
	ctx, w := r.handlers, r.watch
	defer context.AfterFunc(r.ctx, func() { log.Info("letting a stopped watch's handler finish") })()
	r.rerun.Stop()
	r.failedAt.Store(nil) // a reload must not replace a running handler, which may have requested it
	var input, output bytes.Buffer
	err := json.NewEncoder(&input).Encode(result)
	if err == nil {
		tail := &tailWriter{to: &output}
		if w.Request != nil {
			err = r.post(ctx, index, &input, tail)
		} else {
			err = execute(ctx, w, index, &input, tail)
		}
	}
	printed := zap.String("output", r.redact(output.String()))
	switch {
	case err == nil:
		r.failures = 0
		r.revived.Store(false)
		log.Debug("watch handler ran", zap.Uint64("index", index), printed)
	case ctx.Err() != nil:
		log.Warn("terminated a watch handler that did not finish in time for a stop or a reload", printed)
	default:
		r.failedAt.Store(new(time.Now()))
		log.Error("watch handler failed", zap.Error(err), printed)
		if w.Query["type"] != "event" { // an event is an order, which may have been carried out in part
			r.failures++
			r.rerun.Reset(backoff.Delay(r.failures, firstRerun, lastRerun))
		}
	}
}

// execute runs the program of a handler. It may start a daemon, and may reload the agent with a SIGHUP to its parent.
func execute(ctx context.Context, w *messages.Watch, index uint64, input io.Reader, output io.Writer) error {
	args := w.Args
	if len(args) == 0 {
		args = wire.ShellCommand(os.Getenv("SHELL"), w.Script)
	}
	exit, err := child.Run(ctx, child.Command{
		Args: args, Env: []string{"CONSUL_INDEX=" + strconv.FormatUint(index, 10)}, Input: input, Output: output,
		Grace: killDelay, Daemons: true, Forward: []os.Signal{syscall.SIGHUP},
	})
	if exit.Stopped {
		err = ctx.Err()
	}
	if err = cmp.Or(err, exit.Err()); err != nil {
		return fmt.Errorf("run %s: %w", args[0], err)
	}
	return nil
}

// post runs an HTTP handler. Its error has only the URL's origin.
func (r *run) post(ctx context.Context, index uint64, body io.Reader, output io.Writer) error {
	err := send(ctx, r.watch.Request, index, body, output)
	if err == nil {
		return nil
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	return fmt.Errorf("%s %s: %s", r.watch.Request.Method, origin(r.watch.Request.URL), r.redact(err.Error()))
}

// send sends the HTTP request of a handler.
func send(ctx context.Context, r *messages.WatchRequest, index uint64, body io.Reader, output io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, body)
	if err != nil { // it quotes the URL
		return errors.New("invalid method or URL in http_handler_config; special characters in the URL must be percent-encoded")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("X-Consul-Index", strconv.FormatUint(index, 10))
	for name, values := range r.Header {
		for _, v := range values {
			req.Header.Add(name, v)
		}
	}
	client := &http.Client{CheckRedirect: checkRedirect, Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: r.TLSSkipVerify}, //nolint:gosec // the user has set tls_skip_verify
	}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(output, io.LimitReader(resp.Body, maxOutput)); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return errors.New(resp.Status)
	}
	return nil
}

// checkRedirect keeps a handler's headers and the watch result from other servers. It still follows a redirect that becomes a GET,
// which some webhook services send after they have accepted the request.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if code := next.Response.StatusCode; code == http.StatusTemporaryRedirect || code == http.StatusPermanentRedirect {
		return redirect.SameServer(next, via)
	}
	if redirect.LeavesServer(next, via) {
		next.Header = http.Header{}
	}
	return redirect.KeepTLS(next, via)
}

// tailWriter keeps the last maxOutput bytes of what is written.
type tailWriter struct{ to *bytes.Buffer }

// Write implements io.Writer.
func (t *tailWriter) Write(p []byte) (int, error) {
	t.to.Write(p)
	if over := t.to.Len() - maxOutput; over > 0 {
		t.to.Next(over)
	}
	return len(p), nil
}
