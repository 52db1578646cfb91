package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
)

// chaosManager is the secret of the management token of the cluster. Agents use it for requests without a token.
const chaosManager = "00000000-0000-4000-8000-00000000c0de"

const (
	// guardedKey can be read with the tokens of chaosTokens.
	guardedKey = "rights/key"
	// revokedWithin is how long an agent may accept a revoked token for what it answers by itself.
	revokedWithin = time.Second
)

// guardedPaths are a read that a client agent forwards, and a read that it serves from its replica.
var guardedPaths = [2]string{"/v1/kv/" + guardedKey, "/v1/health/service/consul"}

// chaosTokens creates tokens, uses them through all agents, and revokes them, while things break. The leader
// answers `default` and `consistent` reads. They must succeed from the moment at which the creation of the token
// was acknowledged, and must be refused from the moment at which its revocation was.
type chaosTokens struct {
	chaos   *chaos
	random  *rand.Rand
	clients []*http.Client // for each agent

	tokens, accepted, refused atomic.Int64
}

// newChaosTokens prepares the policy of the tokens and the key that they may read.
func newChaosTokens(c *chaos) *chaosTokens {
	c.t.Helper()
	r := &chaosTokens{chaos: c, random: rand.New(rand.NewPCG(c.random.Uint64(), 1))}
	c.agents[0].Await("have a policy for tokens", func() bool {
		const rules = `key_prefix "rights/" { policy = "read" } service "consul" { policy = "read" } node_prefix "" { policy = "read" }`
		_, _, err := c.apis[0].ACL().PolicyCreate(&api.ACLPolicy{Name: "chaos", Rules: rules}, nil)
		return err == nil || strings.Contains(err.Error(), "already exists") // an attempt that failed may have been executed
	})
	c.agents[0].Await("have a key for tokens", func() bool {
		_, err := c.apis[0].KV().Put(&api.KVPair{Key: guardedKey, Value: []byte("value")}, nil)
		return err == nil
	})
	for _, a := range c.agents {
		r.clients = append(r.clients, a.HTTPClient())
	}
	return r
}

// begin starts the work. end stops it.
func (r *chaosTokens) begin() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			r.life(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
		for _, c := range r.clients {
			c.CloseIdleConnections()
		}
	}
}

// tokenLife has the moments of a token, in the time of the history. 0: not yet.
type tokenLife struct {
	secret   string
	accessor string
	created  int64        // its creation was acknowledged
	revoking atomic.Int64 // its revocation was sent
	revoked  atomic.Int64 // its revocation was acknowledged
}

// life creates a token, uses it through all agents, and revokes it.
func (r *chaosTokens) life(ctx context.Context) {
	token := r.create(ctx)
	if token == nil {
		return
	}
	r.tokens.Add(1)
	use, stop := context.WithCancel(ctx)
	defer stop()
	var users sync.WaitGroup
	for i := range r.clients {
		users.Go(func() {
			for n := 0; use.Err() == nil; n++ {
				r.read(use, i, token, guardedPaths[n/2%2]+[]string{"", "?consistent"}[n%2])
				pause(use, 50*time.Millisecond)
			}
		})
	}
	pause(ctx, time.Duration(r.random.Int64N(int64(time.Second))))
	token.revoking.Store(r.chaos.history.now())
	if r.revoke(ctx, token) {
		token.revoked.Store(r.chaos.history.now())
		pause(ctx, 500*time.Millisecond)
	}
	stop()
	users.Wait()
}

// create creates a token through any agent. It returns nil if it is unknown whether there is one.
func (r *chaosTokens) create(ctx context.Context) *tokenLife {
	t := &tokenLife{secret: fmt.Sprintf("%08x-0000-4000-8000-%012x", r.random.Uint32(), r.random.Int64N(1<<48))}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	token, _, err := r.chaos.apis[r.random.IntN(len(r.chaos.apis))].ACL().TokenCreate(
		&api.ACLToken{SecretID: t.secret, Policies: []*api.ACLTokenPolicyLink{{Name: "chaos"}}}, new(api.WriteOptions).WithContext(ctx))
	if err != nil {
		return nil
	}
	t.accessor, t.created = token.AccessorID, r.chaos.history.now()
	return t
}

// revoke deletes a token, through one agent after the other until that is acknowledged.
func (r *chaosTokens) revoke(ctx context.Context, t *tokenLife) bool {
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := r.chaos.apis[r.random.IntN(len(r.chaos.apis))].ACL().TokenDelete(t.accessor, new(api.WriteOptions).WithContext(try))
		cancel()
		if err == nil {
			return true
		}
		pause(ctx, 50*time.Millisecond)
	}
	return false
}

// read reads a path with the token through an agent, and checks that the answer is right for the time at which the
// request was sent. A failure without an answer proves nothing.
func (r *chaosTokens) read(ctx context.Context, at int, t *tokenLife, path string) {
	revoked := t.revoked.Load()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	status := r.get(ctx, at, t, path)
	name := r.chaos.agents[at].Name
	switch status {
	case http.StatusOK:
		r.accepted.Add(1)
		if revoked > 0 {
			r.chaos.t.Errorf("%s answers a %q read with a token that was revoked before", name, path)
		}
	case http.StatusForbidden, http.StatusTooManyRequests:
		r.refused.Add(1)
		if t.revoking.Load() == 0 {
			r.chaos.t.Errorf("%s refuses a %q read with a token that was created before: status %d", name, path, status)
		}
	}
}

// get returns the status of the answer to a request with the token, or 0.
func (r *chaosTokens) get(ctx context.Context, at int, t *tokenLife, path string) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.chaos.agents[at].HTTPAddr+path, http.NoBody)
	if err != nil {
		r.chaos.t.Error(err)
		return 0
	}
	req.Header.Set("X-Consul-Token", t.secret)
	resp, err := r.clients[at].Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if strings.Contains(string(body), "too many concurrent connections") { // they pile up at a paused agent; the token was not checked
		return 0
	}
	return resp.StatusCode
}

// checkRevoked revokes a token after the last fault. Every agent must refuse it, also for stale reads, which it answers
// from its own state. With -chaos, which has the machine to itself, that must happen within revokedWithin.
func (r *chaosTokens) checkRevoked() {
	r.chaos.t.Helper()
	ctx := r.chaos.t.Context()
	var token *tokenLife
	r.chaos.agents[0].Await("create a token after the last fault", func() bool { token = r.create(ctx); return token != nil })
	for i, a := range r.chaos.agents {
		a.Await("accept a new token", func() bool { return r.get(ctx, i, token, "/v1/kv/"+guardedKey+"?stale") == http.StatusOK })
	}
	r.revoke(ctx, token)
	pause(ctx, revokedWithin)
	var late []string
	for i, a := range r.chaos.agents {
		if r.get(ctx, i, token, "/v1/kv/"+guardedKey+"?stale") == http.StatusOK {
			late = append(late, a.Name)
		}
	}
	for i, a := range r.chaos.agents {
		a.Await("refuse a revoked token", func() bool { return r.get(ctx, i, token, "/v1/kv/"+guardedKey+"?stale") == http.StatusForbidden })
	}
	if *chaosAll && late != nil {
		r.chaos.t.Errorf("%v after its revocation, a token is accepted by %s", revokedWithin, strings.Join(late, ", "))
	}
	r.chaos.t.Logf("%d tokens: %d reads were answered with them, %d refused", r.tokens.Load(), r.accepted.Load(), r.refused.Load())
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
