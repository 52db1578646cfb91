//go:build bench

package bench

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

var prefixSizes = flag.String("prefix-keys", "10000,100000", "the numbers of keys for TestPrefixWatch")

const (
	watchedPrefix  = "app/"
	prefixWatchers = 100
)

// A prefixWatch connects with dial, and calls received after each change under watchedPrefix until it fails.
type prefixWatch func(ctx context.Context, dial dialFunc, received func()) error

type dialFunc func(ctx context.Context, addr string) (net.Conn, error)

// TestPrefixWatch changes one random key at a time on a single server, while each watcher waits on its own connection.
func TestPrefixWatch(t *testing.T) {
	all, stored := startClusters(t, 1), 0
	fmt.Printf("%8s  %-24s %14s %10s %10s\n", "keys", "", "bytes", "CPU, ms", "delay, ms")
	for _, keys := range numbers(t, *prefixSizes) {
		for _, c := range all {
			concurrently(t, keys-stored, func(i int) error { return c.putWatched(stored + i) })
		}
		stored = keys
		all[0].measureWatch(t, "changes", keys, 21, watchChanges(t, all[0]))
		for _, c := range all {
			if c.watch != nil {
				c.measureWatch(t, "watch", keys, 21, c.watch)
			} else {
				c.measureWatch(t, "full read", keys, 3, watchListing(t, c))
			}
		}
	}
}

func (c *cluster) putWatched(key int) error {
	return c.put(fmt.Sprint(watchedPrefix, key), fmt.Appendf(nil, "%0*d", writeValue, rand.Uint64()))
}

// measureWatch prints the medians of the bytes that all watchers receive, of the server's CPU time until they wait again, and of the
// time from the start of the write until the last watcher has the change.
func (c *cluster) measureWatch(t *testing.T, method string, keys, changes int, watch prefixWatch) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var read atomic.Int64
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return countingConn{conn, &read}, err
	}
	results := make(chan error, 2*prefixWatchers)
	for range prefixWatchers {
		watchers.Go(func() { results <- watch(ctx, dial, func() { results <- nil }) })
	}
	realtime.Sleep(time.Second) // the watchers connect
	var sizes, cpu, delays []float64
	for used := c.awaitIdle(); len(cpu) < changes; {
		before, start := used, time.Now()
		read.Store(0)
		check(t, c.putWatched(rand.N(keys)))
		for range prefixWatchers {
			check(t, <-results)
		}
		delays = append(delays, time.Since(start).Seconds()*1000)
		used = c.awaitIdle()
		sizes, cpu = append(sizes, float64(read.Load())), append(cpu, (used-before).Seconds()*1000)
	}
	fmt.Printf("%8d  %-24s %14.0f %10.1f %10.1f\n", keys, c.name+", "+method, rankOf(sizes, 0.5), rankOf(cpu, 0.5), rankOf(delays, 0.5))
}

// awaitIdle returns the cluster's CPU time once it has almost stopped growing.
func (c *cluster) awaitIdle() time.Duration {
	for {
		before := cpuTime(c.pids)
		realtime.Sleep(50 * time.Millisecond) // the sampling interval
		if used := cpuTime(c.pids); used-before < 2*time.Millisecond {
			return used
		}
	}
}

type countingConn struct {
	net.Conn
	read *atomic.Int64
}

func (c countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

func watchChanges(t *testing.T, c *cluster) prefixWatch {
	return watchHTTP(t, c, "since", func(resp *http.Response) (string, bool, error) {
		var page wire.KeyChanges
		err := json.NewDecoder(resp.Body).Decode(&page)
		return page.Cursor, page.More, err
	})
}

// watchListing discards the keys, so its delay omits the time that a client needs to decode them.
func watchListing(t *testing.T, c *cluster) prefixWatch {
	return watchHTTP(t, c, "index", func(resp *http.Response) (string, bool, error) { return resp.Header.Get("X-Consul-Index"), false, nil })
}

// watchHTTP repeats a blocking query without compression. parse returns the next value of the parameter, and whether more pages follow.
func watchHTTP(t *testing.T, c *cluster, parameter string, parse func(*http.Response) (string, bool, error)) prefixWatch {
	get := func(ctx context.Context, transport http.RoundTripper, position string) (next string, more bool, err error) {
		url := fmt.Sprintf("http://%s/v1/kv/%s?recurse&wait=5m&%s=%s", c.agents[0].agent.HTTPAddr, watchedPrefix, parameter, position)
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil) // the URL is valid
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return "", false, err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return "", false, fmt.Errorf("%s: %s", url, resp.Status)
		}
		next, more, err = parse(resp)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
		}
		return next, more, err
	}
	start := "0"
	for more := true; more; {
		var err error
		start, more, err = get(t.Context(), http.DefaultTransport, start)
		check(t, err)
	}
	return func(ctx context.Context, dial dialFunc, received func()) (err error) {
		transport := &http.Transport{DisableCompression: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }}
		for position := start; ; received() {
			position, _, err = get(ctx, transport, position)
			if err != nil {
				return err
			}
		}
	}
}
