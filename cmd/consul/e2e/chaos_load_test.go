package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	chaosPrefix = "chaos/"
	// chaosKeys is the number of keys in use at the same time. A key is replaced by a new one after
	// chaosMostOps operations, or chaosMostUnknown with an unknown outcome: the checker needs more time
	// for both, and exponentially more for the second.
	chaosKeys        = 5
	chaosMostOps     = 1000
	chaosMostUnknown = 5
)

// pace has the timeouts of a client, and the time between its requests.
type pace struct {
	least, most time.Duration // the range of random request timeouts
	pause       time.Duration // the longest pause between two requests
}

var (
	normalPace = pace{800 * time.Millisecond, 9 * time.Second, 8 * time.Millisecond}
	// noTimeout is for clients without a timeout, which is the default of the official client.
	noTimeout = pace{agenttest.Patience, agenttest.Patience + time.Second, 50 * time.Millisecond}
	// shortTimeout is for clients that only read. With many short requests, some always arrive at the
	// moment when a suspended server continues and does not know yet that it has missed changes.
	shortTimeout = pace{100 * time.Millisecond, 300 * time.Millisecond, 30 * time.Millisecond}
)

// chaosLoad has the clients that read and write keys.
type chaosLoad struct {
	chaos   *chaos
	clients []*chaosClient

	refused atomic.Int64 // operations that were certainly not executed

	mu    sync.Mutex // for all clients
	keys  [chaosKeys]int
	last  time.Time       // of the last answer
	worst time.Duration   // the longest time without an answer
	done  []int           // by agent: the number of answered operations
	slow  []time.Duration // by agent: the longest time until an answer, a failure or a timeout
}

// newChaosLoad returns a load with one client for each agent and pace.
func newChaosLoad(c *chaos, paces ...pace) *chaosLoad {
	l := &chaosLoad{chaos: c, last: time.Now(), done: make([]int, len(c.agents)), slow: make([]time.Duration, len(c.agents))}
	for i, a := range c.agents {
		for _, p := range paces {
			l.clients = append(l.clients, &chaosClient{
				load: l, number: len(l.clients) + 1, at: i, agent: a, http: a.HTTPClient(), pace: p,
				random: rand.New(rand.NewPCG(c.random.Uint64(), 0)), seen: map[string]chaosPair{},
			})
		}
	}
	return l
}

// begin starts the clients. end stops them, and waits for their last answers.
func (l *chaosLoad) begin() (end func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	for _, c := range l.clients {
		running.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					c.http.CloseIdleConnections()
					return
				case <-time.After(c.upTo(c.pause)):
					c.step(n)
				}
			}
		})
	}
	return func() {
		close(stop)
		running.Wait()
	}
}

// key returns a key that is in use.
func (l *chaosLoad) key(slot int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := func() string { return fmt.Sprintf("%s%d/%d", chaosPrefix, slot, l.keys[slot]) }
	if all, unknown := l.chaos.history.size(name()); all >= chaosMostOps || unknown >= chaosMostUnknown {
		l.keys[slot]++
	}
	return name()
}

// answered records that an agent has executed an operation.
func (l *chaosLoad) answered(at int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.worst = max(l.worst, now.Sub(l.last))
	l.last = now
	l.done[at]++
}

// waited records the duration of a request to an agent.
func (l *chaosLoad) waited(at int, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slow[at] = max(l.slow[at], rounded(d))
}

// gap returns the longest time without an answer to any client.
func (l *chaosLoad) gap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.worst
}

// progress waits until every agent has answered a number of further operations.
func (l *chaosLoad) progress(more int) {
	l.chaos.t.Helper()
	for i, a := range l.chaos.agents {
		var from int
		count := func() int { l.mu.Lock(); defer l.mu.Unlock(); return l.done[i] }
		from = count()
		a.Await("answer more requests", func() bool { return count() >= from+more })
	}
}

// awaitAll waits until every agent has answered requests that were sent after the call.
func (l *chaosLoad) awaitAll() {
	l.chaos.t.Helper()
	l.progress(2*len(l.clients)/len(l.chaos.agents) + 5)
}

// chaosClient sends requests to one agent, one after the other.
type chaosClient struct {
	load   *chaosLoad
	number int
	at     int // the index of the agent
	agent  *agenttest.Agent
	http   *http.Client
	random *rand.Rand
	seen   map[string]chaosPair // the result of the last read, by key
	pace
}

// chaosPair is the value of a key and its ModifyIndex. The index is 0 if the key does not exist.
type chaosPair struct {
	value string
	index uint64
}

func (c *chaosClient) upTo(d time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(d)))
}

// step executes a random operation on a random key.
func (c *chaosClient) step(n int) {
	key, value := c.load.key(c.random.IntN(chaosKeys)), fmt.Sprintf("%d.%d", c.number, n)
	pair, known := c.seen[key]
	p := c.random.IntN(20)
	if c.pace == shortTimeout {
		p %= 10 // only reads
	}
	switch {
	case p < 5 || !known:
		c.get(key, "")
	case p < 9:
		c.get(key, "consistent")
	case p < 10:
		wait := min(c.least/2, 400*time.Millisecond)
		c.get(key, fmt.Sprintf("wait=%v&index=%d", wait, pair.index)) // a blocking query
	case p < 14:
		c.change(key, call{verb: putKey, value: value}, http.MethodPut, "")
	case p < 15:
		c.change(key, call{verb: deleteKey}, http.MethodDelete, "")
	case p < 19 || pair.index == 0:
		c.change(key, call{verb: casKey, if_: pair.value, value: value}, http.MethodPut, fmt.Sprintf("cas=%d", pair.index))
	default:
		c.change(key, call{verb: casDelete, if_: pair.value}, http.MethodDelete, fmt.Sprintf("cas=%d", pair.index))
	}
}

func (c *chaosClient) get(key, query string) {
	from := c.load.chaos.history.now()
	status, body, err := c.request(http.MethodGet, key, query, "")
	to := c.load.chaos.history.now()
	pair := chaosPair{value: absent}
	switch {
	case err == nil && status == http.StatusOK:
		var entries []struct {
			Value       []byte
			ModifyIndex uint64
		}
		if err := json.Unmarshal(body, &entries); err != nil || len(entries) != 1 {
			c.load.chaos.t.Errorf("%s answers for %s: %q", c.agent.Name, key, body)
			return
		}
		pair = chaosPair{string(entries[0].Value), entries[0].ModifyIndex}
		c.load.chaos.history.saw(key, pair.value, pair.index)
	case err == nil && status == http.StatusNotFound:
	default:
		return // a read that failed has no effect
	}
	c.seen[key] = pair
	c.load.answered(c.at)
	how := fmt.Sprintf("client %d, %s %s", c.number, c.agent.Name, query)
	c.load.chaos.history.add(key, c.number, call{verb: getKey, how: how}, from, outcome{value: pair.value}, to)
}

// change executes an operation that changes a key, and adds it to the history, unless it was certainly
// not executed.
func (c *chaosClient) change(key string, in call, method, query string) {
	in.how = fmt.Sprintf("client %d, %s %s", c.number, c.agent.Name, query)
	from := c.load.chaos.history.now()
	status, body, err := c.request(method, key, query, in.value)
	to := c.load.chaos.history.now()
	var out outcome
	switch answer := strings.TrimSpace(string(body)); {
	case err == nil && status == http.StatusOK && (answer == "true" || answer == "false"):
		out.done = answer == "true"
		c.load.answered(c.at)
	case notExecuted(err, answer):
		c.load.refused.Add(1)
		return
	default:
		out.unknown = true
		in.how += fmt.Sprintf("; %v %d %s", err, status, answer)
	}
	c.load.chaos.history.add(key, c.number, in, from, out, to)
}

// notExecuted reports whether an operation was certainly not executed: there was no connection, or the
// agent had no leader or server for it.
func notExecuted(err error, answer string) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial" ||
		err == nil && (strings.HasPrefix(answer, "No cluster leader") || strings.HasPrefix(answer, "Cannot reach the ") ||
			strings.HasPrefix(answer, "No known Consul servers"))
}

// request sends a request, with a random timeout.
func (c *chaosClient) request(method, key, query, body string) (status int, answer []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.least+c.upTo(c.most-c.least))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.agent.HTTPAddr+"/v1/kv/"+key+"?"+query, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	began := time.Now()
	resp, err := c.http.Do(req)
	c.load.waited(c.at, time.Since(began))
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	return resp.StatusCode, answer, err
}
