// Package promtraffic adds the traffic of Envoys that do not report to a telemetry.Summary. It queries Prometheus for Envoy's
// standard metrics with Consul's labels, so it sees only the caller's side of a connection.
package promtraffic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/messages"
)

const (
	queryTimeout = 10 * time.Second
	// maxWait is how long a request waits for a query. A slower query continues, and a later request gets its result.
	maxWait = time.Second
	// A result is refreshed after freshFor. It is used during the refresh, until it is as old as usableFor.
	freshFor, usableFor = 10 * time.Second, time.Minute

	maxResponse = 8 << 20 // bytes
	maxCached   = 16      // results
	maxQueries  = 4       // concurrently
)

var (
	errSlow = errors.New("the query has not finished yet")
	errBusy = errors.New("too many different queries are running")
)

// Client queries Prometheus and caches the results. It is safe for concurrent use.
type Client struct {
	until context.Context
	http  *http.Client

	mu      sync.Mutex
	cache   map[query]*result
	running map[query]chan struct{} // each is closed when its result is in the cache
}

// New returns a client whose queries are canceled with a context.
func New(until context.Context, client *http.Client) *Client {
	return &Client{until: until, http: client, cache: map[query]*result{}, running: map[query]chan struct{}{}}
}

// query identifies a request to Prometheus.
type query struct {
	baseURL string
	selection
	period time.Duration // of each value
	span   time.Duration // for a range query, which ends now; 0: an instant query
}

// result is the immutable outcome of a query.
type result struct {
	time time.Time
	rows []row
	err  error
}

// labels identifies a row.
type labels struct {
	Figure     figure `json:"figure"`
	Caller     string `json:"consul_source_service"`
	Callee     string `json:"consul_destination_service"`
	Subset     string `json:"consul_destination_service_subset"`
	Datacenter string `json:"consul_destination_datacenter"`
	Peer       string `json:"consul_destination_peer"`
	Target     string `json:"consul_destination_full_target"` // the cluster's name
}

// row is one time series in a response.
type row struct {
	Labels labels  `json:"metric"`
	Value  point   `json:"value"`
	Values []point `json:"values"` // in a range query
}

// UnmarshalJSON rejects a row without a figure. Otherwise a small response could hold a very large number of rows.
func (r *row) UnmarshalJSON(data []byte) error {
	type plain row
	if err := json.Unmarshal(data, (*plain)(r)); err != nil || r.Labels.Figure != "" {
		return err
	}
	return errors.New("a row has no figure")
}

// point is a value at a Unix time.
type point struct{ time, value float64 }

// UnmarshalJSON reads [TIME, "VALUE"]. A value that is negative, too large or not a number reads as 0.
func (p *point) UnmarshalJSON(data []byte) error {
	var pair [2]json.RawMessage
	if err := json.Unmarshal(data, &pair); err != nil {
		return err
	}
	const maxValue = 1e15
	if v, err := strconv.ParseFloat(strings.Trim(string(pair[1]), `"`), 64); err == nil && v > 0 && v < maxValue {
		p.value = v
	}
	return json.Unmarshal(pair[0], &p.time)
}

// start runs a query unless its result is fresh. The returned function waits for a usable result.
func (c *Client) start(server messages.MetricsProxy, q query) func(context.Context) ([]row, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.cache, func(_ query, r *result) bool { return time.Since(r.time) >= usableFor })
	cached := c.cache[q]
	if (cached == nil || time.Since(cached.time) >= freshFor) && c.running[q] == nil && len(c.running) < maxQueries {
		c.running[q] = make(chan struct{})
		go c.run(server, q)
	}
	done := c.running[q]
	return func(ctx context.Context) ([]row, error) {
		r := cached
		if r == nil && done == nil {
			return nil, errBusy
		}
		if r == nil {
			select {
			case <-done:
			case <-ctx.Done():
			}
			r = c.cached(q)
		}
		return r.rows, r.err
	}
}

func (c *Client) cached(q query) *result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.cache[q], &result{err: errSlow})
}

func (c *Client) run(server messages.MetricsProxy, q query) {
	rows, err := c.fetch(server, q)
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.cache, q); len(c.cache) >= maxCached {
		c.evictOldest()
	}
	c.cache[q] = &result{time.Now(), rows, err}
	close(c.running[q])
	delete(c.running, q)
}

func (c *Client) evictOldest() {
	var oldest query
	for q, r := range c.cache {
		if c.cache[oldest] == nil || r.time.Before(c.cache[oldest].time) {
			oldest = q
		}
	}
	delete(c.cache, oldest)
}

// fetch runs a query. Its errors contain neither the server's URL, which may have a password, nor the response, which may name
// services that the reader may not see.
func (c *Client) fetch(server messages.MetricsProxy, q query) ([]row, error) {
	ctx, cancel := context.WithTimeout(c.until, queryTimeout)
	defer cancel()
	req, err := q.request(ctx, server.Headers)
	if err != nil {
		return nil, errors.New("ui_config.metrics_proxy.base_url is not a valid URL")
	}
	resp, err := c.http.Do(req)
	if failed := new(url.Error); errors.As(err, &failed) {
		return nil, failed.Err
	} else if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the response has status %d; check ui_config.metrics_proxy and Prometheus' log", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxResponse {
		return nil, fmt.Errorf("the response is larger than %d MiB; select one service, or a shorter window", maxResponse>>20)
	}
	return rowsOf(body)
}

func rowsOf(body []byte) ([]row, error) {
	var response struct {
		Status string
		Data   struct{ Result []row }
	}
	if json.Unmarshal(body, &response) != nil || response.Status != "success" {
		return nil, errors.New("the response is not a query result; check ui_config.metrics_proxy.base_url")
	}
	return response.Data.Result, nil
}

// form returns the path and parameters for a query that ends now.
func (q query) form(now time.Time) (string, url.Values) {
	unix := func(t time.Time) []string { return []string{strconv.FormatInt(t.Unix(), 10)} }
	if q.span > 0 {
		return "api/v1/query_range", url.Values{
			"query": {q.promQL(q.period, time.Millisecond)}, "start": unix(now.Add(-q.span)), "end": unix(now), "step": {seriesStep.String()},
		}
	}
	// A subquery's steps are aligned to Unix time. To include the latest scrape, evaluate at the next step and look back from there.
	step := int64(stepOf(q.period).Seconds())
	next := time.Unix((now.Unix()/step+1)*step, 0)
	return "api/v1/query", url.Values{"query": {q.promQL(q.period, max(next.Sub(now), time.Millisecond))}, "time": unix(next)}
}

func (q query) request(ctx context.Context, headers map[string]string) (*http.Request, error) {
	path, form := q.form(time.Now())
	form.Set("timeout", queryTimeout.String())
	target, err := url.JoinPath(q.baseURL, path)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for name, value := range headers {
		if strings.EqualFold(name, "host") {
			req.Host = value
		} else {
			req.Header.Set(name, value)
		}
	}
	return req, nil
}
