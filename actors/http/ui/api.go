package ui

import (
	"bytes"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// read is a request to the API that can be repeated as a blocking query.
type read struct {
	url   *url.URL
	index uint64 // X-Consul-Index of the answer; 0: the API answers without one
}

// read reads from the API, and decodes the answer into a value; a *[]byte gets the body as it is. name
// follows the path, and is escaped. params has names and values in turn:
//
//	r.read(&instances, "/v1/health/service/", name, "passing", "true")
//
// An error of the API is an *apiError.
func (r *pageRequest) read(into any, path, name string, params ...string) error {
	query := r.query(params)
	var got *response
	var err error
	if !r.mayBeStale() && !isLocal(path) {
		got, err = r.askLeader(http.MethodGet, address(path, name, query), nil)
	}
	if r.mayBeStale() { // also if the leader was lost meanwhile
		query.Set("stale", "")
		got = nil
	}
	u := address(path, name, query)
	if got == nil {
		got, err = r.call(r.http.Context(), http.MethodGet, u, nil)
	}
	r.reads = append(r.reads, read{u, got.index()})
	if err != nil {
		return err
	}
	r.hidden = r.hidden || got.header.Get("X-Consul-Results-Filtered-By-ACLs") == "true"
	r.leaderless = r.leaderless || got.header.Get("X-Consul-KnownLeader") == "false"
	return got.decode(into)
}

// glance reads like read, but a change of the answer does not update the page. It is for figures that change all
// the time.
func (r *pageRequest) glance(into any, path string, params ...string) error {
	err := r.read(into, path, "", params...)
	r.reads[len(r.reads)-1].index = 0
	return err
}

// mayBeStale reports that any server may answer a read, also while there is no leader.
func (r *pageRequest) mayBeStale() bool {
	return r.leader == leaderLost || r.notice == "" && !r.newest && r.http.Method != http.MethodPost
}

// isLocal reports that the agent answers a path of the API itself, or by any server.
func isLocal(path string) bool {
	return strings.HasPrefix(path, "/v1/agent/") || strings.HasPrefix(path, "/v1/internal/acl/authorize")
}

// write sends a change to the API. body is nil, a []byte, or a value to send as JSON. into is nil or gets
// the answer. The next page shows the result, because it then reads from the leader, if the change
// calls done.
func (r *pageRequest) write(method string, into, body any, path, name string, params ...string) error {
	raw, isRaw := body.([]byte)
	if body != nil && !isRaw {
		var err error
		if raw, err = json.Marshal(body); err != nil {
			return err
		}
	}
	u, ask := address(path, name, r.query(params)), r.askLeader
	if isLocal(path) || u.Query().Has("stale") {
		ask = func(method string, u *url.URL, body []byte) (*response, error) {
			return r.call(r.http.Context(), method, u, body)
		}
	}
	got, err := ask(method, u, raw)
	if err != nil || into == nil {
		return err
	}
	return got.decode(into)
}

// query returns the parameters of a request to the API, which is about the datacenter of the page.
func (r *pageRequest) query(params []string) url.Values {
	query := url.Values{"dc": {r.Datacenter()}}
	for pair := range slices.Chunk(params, 2) {
		query.Set(pair[0], pair[1])
	}
	return query
}

func address(path, name string, query url.Values) *url.URL {
	return &url.URL{Path: path + name, RawPath: path + url.PathEscape(name), RawQuery: query.Encode()}
}

const timedOut = "timed out: "

// call passes a request to the API, in the name of the user: with the token of the session and from the
// address of the browser.
func (r *pageRequest) call(ctx context.Context, method string, u *url.URL, body []byte) (*response, error) {
	if !r.until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.until)
		defer cancel()
	}
	got := &response{header: http.Header{}, status: http.StatusOK}
	counted := &countedResponse{response: got, ctx: ctx, weight: 1}
	if u.Path == summariesPath && !u.Query().Has("peer") {
		counted.weight = 2 // a wire.BriefService is short for the memory that its row takes
	}
	if method == http.MethodGet {
		r.ask(ctx, counted, method, u, body)
	} else {
		r.ask(ctx, got, method, u, body) // the user must see the result of a change
	}
	if counted.err != nil {
		return got, &apiError{method: method, path: u.Path, status: http.StatusTooManyRequests, text: counted.err.Error()}
	}
	if err := ctx.Err(); err != nil && got.body.Len() == 0 {
		return got, &apiError{method: method, path: u.Path, status: http.StatusServiceUnavailable, text: timedOut + err.Error()}
	}
	if got.status >= http.StatusBadRequest {
		return got, &apiError{method: method, path: u.Path, status: got.status, text: got.body.String()}
	}
	return got, nil
}

// ask lets the API answer into a writer.
func (r *pageRequest) ask(ctx context.Context, into http.ResponseWriter, method string, u *url.URL, body []byte) {
	hr := (&http.Request{
		Method: method, URL: u, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Host: r.http.Host, RemoteAddr: r.http.RemoteAddr,
		Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body)), ContentLength: int64(len(body)),
		Close: true, // the API must not take the connection of the browser for a blocking query
	}).WithContext(ctx)
	if r.secret != "" {
		hr.Header.Set("X-Consul-Token", r.secret)
	}
	if via := r.http.Header.Values("X-Forwarded-For"); len(via) > 0 {
		hr.Header["X-Forwarded-For"] = via
	}
	r.ui.cfg.API.ServeHTTP(into, hr)
}

// response is an http.ResponseWriter that keeps the answer.
type response struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) { r.status = status }

// Write implements http.ResponseWriter.
func (r *response) Write(p []byte) (int, error) { return r.body.Write(p) }

func (r *response) index() uint64 {
	index, _ := strconv.ParseUint(r.header.Get("X-Consul-Index"), 10, 64) // there may be none
	return index
}

func (r *response) decode(into any) error {
	if raw, ok := into.(*[]byte); ok {
		*raw = r.body.Bytes()
		return nil
	}
	// Legacy errors need a separate pass that validates the input.
	if err := jsonv2.Unmarshal(r.body.Bytes(), into, json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false)); err != nil {
		return fmt.Errorf("cannot parse the API response: %w", err)
	}
	return nil
}
