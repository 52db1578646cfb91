package e2e

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	grayTimeout = 2 * time.Second
	grayTTL     = 10 * time.Second
	largeValue  = 4000 // bytes: several packets
	writeCycle  = 4    // one in this many writes has a large value
)

var errNotInDNS = errors.New("not in DNS")

// grayClient is an application on a node's machine.
type grayClient struct {
	*http.Client
	node *grayNode
}

func (n *grayNode) client(timeout time.Duration) grayClient {
	c := grayClient{n.HTTPClient(), n}
	c.Timeout = timeout
	return c
}

// send returns the body of a successful response.
func (c grayClient) send(method, path, body string) ([]byte, error) {
	req, err := http.NewRequest(method, "http://"+c.node.HTTPAddr+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, reply)
	}
	return reply, err
}

// put writes a new value of at least this size to the key with the node's name.
func (c grayClient) put(size int) (err error) {
	value, encode := rand.Text()+strings.Repeat(".", size), base64.StdEncoding.EncodeToString
	if withEtcd() {
		_, err = c.send(http.MethodPost, "/v3/kv/put", fmt.Sprintf(`{"key":%q,"value":%q}`, encode([]byte(c.node.Name)), encode([]byte(value))))
	} else {
		_, err = c.send(http.MethodPut, "/v1/kv/"+c.node.Name, value)
	}
	return err
}

// resolve looks up the service of a node. It returns errNotInDNS if the agent replies that there is no healthy instance.
func (c grayClient) resolve(target *grayNode) error {
	return resolveService(c.node.machine, c.node.DNSAddr, target.Name, c.Timeout)
}

func resolveService(host agenttest.Host, server, service string, timeout time.Duration) error {
	conn, err := host.Dial(context.Background(), "udp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	query := new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeA)
	switch reply, _, err := (&dns.Client{Timeout: timeout}).ExchangeWithConn(query, &dns.Conn{Conn: conn}); {
	case err != nil:
		return err
	case reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError:
		return errors.New(dns.RcodeToString[reply.Rcode])
	case len(reply.Answer) == 0:
		return fmt.Errorf("%s is %w", service, errNotInDNS)
	}
	return nil
}

// loops runs the clients of a test.
type loops struct {
	running sync.WaitGroup
	done    chan struct{}
	stop    func() // waits for the requests in flight
}

func newLoops(t *testing.T) *loops {
	l := &loops{done: make(chan struct{})}
	l.stop = sync.OnceFunc(func() { close(l.done); l.running.Wait() })
	t.Cleanup(l.stop)
	return l
}

// every calls step repeatedly, with an interval between the calls.
func (l *loops) every(interval time.Duration, step func()) {
	l.running.Go(func() {
		for {
			select {
			case <-l.done:
				return
			case <-time.After(interval):
				step()
			}
		}
	})
}

// tally contains the results of a probe.
type tally struct {
	successes int
	failures  []error
	pause     time.Duration // the longest time without a success
}

// probe is a client that repeats one kind of request.
type probe struct {
	name string

	mu    sync.Mutex
	last  time.Time // of a success
	tally tally
}

// probe starts a probe. request receives the number of successes so far, so a failed request is repeated until it succeeds.
func (l *loops) probe(name string, interval time.Duration, request func(successes int) error) *probe {
	p := &probe{name: name, last: time.Now()}
	l.every(interval, func() {
		err := request(p.read().successes)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.tally.pause = max(p.tally.pause, time.Since(p.last))
		if err != nil {
			p.tally.failures = append(p.tally.failures, fmt.Errorf("%s %s: %w", time.Now().Format("15:04:05.000"), name, err))
			return
		}
		p.tally.successes++
		p.last = time.Now()
	})
	return p
}

func (p *probe) read() tally {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tally
}

// writer starts a probe that writes small and large values.
func (l *loops) writer(c grayClient, interval time.Duration) *probe {
	return l.probe("write through "+c.node.Name, interval, func(i int) error {
		if i%writeCycle == 0 {
			return c.put(largeValue)
		}
		return c.put(0)
	})
}

// resolver starts a probe that resolves the services of some nodes in turn.
func (l *loops) resolver(c grayClient, interval time.Duration, targets []*grayNode) *probe {
	return l.probe("DNS at "+c.node.Name, interval, func(i int) error { return c.resolve(targets[i%len(targets)]) })
}

// holdLock acquires a lock with a session that has a TTL and the node's health check. Like the official client, it renews the
// session after half its TTL, and retries every second. held reports whether the session still holds the lock.
func (l *loops) holdLock(n *grayNode) (held func() bool) {
	lock := &api.KVPair{Key: "lock/" + n.Name}
	n.Await("create a session", func() bool {
		lock.Session, _, _ = n.Client().Session().Create(&api.SessionEntry{TTL: grayTTL.String()}, nil)
		return lock.Session != ""
	})
	c, renewed := n.client(grayTimeout), time.Now()
	l.every(time.Second, func() {
		if time.Since(renewed) < grayTTL/2 {
			return
		}
		if _, err := c.send(http.MethodPut, "/v1/session/renew/"+lock.Session, ""); err == nil {
			renewed = time.Now()
		}
	})
	n.Await("acquire a lock", func() bool { ok, _, _ := n.Client().KV().Acquire(lock, nil); return ok })
	return func() bool {
		var now *api.KVPair
		n.Await("read the lock", func() bool {
			now, _, _ = n.Client().KV().Get(lock.Key, &api.QueryOptions{RequireConsistent: true})
			return now != nil
		})
		return now.Session == lock.Session
	}
}

// sumOf adds up the tallies of some probes, and keeps the longest pause.
func sumOf(probes []*probe) (sum tally) {
	for _, p := range probes {
		t := p.read()
		sum = tally{sum.successes + t.successes, append(sum.failures, t.failures...), max(sum.pause, t.pause)}
	}
	return sum
}

// watchProgress returns a function that names the probes that have not completed a cycle of requests since this call.
func watchProgress(probes []*probe) (stalled func() []string) {
	var before []int
	for _, p := range probes {
		before = append(before, p.read().successes)
	}
	return func() (names []string) {
		for i, p := range probes {
			if p.read().successes < before[i]+writeCycle {
				names = append(names, p.name)
			}
		}
		return names
	}
}
