package dataplane

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

const (
	// jwksCacheDuration is how long a fetched JWKS is cached by default, as in Envoy.
	jwksCacheDuration = 10 * time.Minute
	// jwksRotationDelay is the age from which a JWKS is fetched again for a JWT that none of its keys has signed.
	jwksRotationDelay = 10 * time.Second
	// jwksRetryDelay is the minimum time between two fetches. It is also the minimum cache duration.
	jwksRetryDelay = time.Second
	// jwksGrace is how long a fetch also delays the requests that are decided without it. Their JWTs' payloads can then be forwarded.
	jwksGrace = time.Second
)

// jwksSource is a key server, and its CA in PEM.
type jwksSource struct {
	url, ca string
	maxAge  time.Duration
}

// remoteJWKS is the state of one source.
type remoteJWKS struct {
	keys              []traffic.Key
	fetched, finished time.Time // the last success, and the end of the last attempt
	started           time.Time // zero unless a fetch is in flight
	err               error     // of the last attempt
}

// jwksCache fetches key sets in the background. None of its methods waits for a key server.
type jwksCache struct {
	fetch func(ctx context.Context, url, ca string) ([]byte, error)

	mu       sync.Mutex
	sources  map[jwksSource]remoteJWKS
	finished chan struct{}
}

// nextResult returns a channel that is closed when any fetch finishes.
func (c *jwksCache) nextResult() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished == nil {
		c.finished = make(chan struct{})
	}
	return c.finished
}

// get returns a source's state, without expired keys. It starts a fetch if the keys have reached refreshAge.
func (c *jwksCache) get(ctx context.Context, from jwksSource, refreshAge time.Duration) remoteJWKS {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sources[from]
	age := wallclock.Since(s.fetched)
	if age >= from.maxAge {
		s.keys = nil
	}
	if age >= min(refreshAge, from.maxAge) && s.started.IsZero() && time.Since(s.finished) >= jwksRetryDelay {
		if c.sources == nil {
			c.sources = map[jwksSource]remoteJWKS{}
		}
		s.started = time.Now()
		c.sources[from] = s
		go c.refresh(ctx, from)
	}
	return s
}

func (c *jwksCache) refresh(ctx context.Context, from jwksSource) {
	var keys []traffic.Key
	text, err := c.fetch(ctx, from.url, from.ca)
	if err == nil {
		keys, err = traffic.KeysIn(text)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sources[from]
	if s.started, s.finished, s.err = (time.Time{}), time.Now(), err; err == nil {
		s.keys, s.fetched = keys, s.finished
	}
	c.sources[from] = s
	maps.DeleteFunc(c.sources, func(from jwksSource, s remoteJWKS) bool { // for example, after a provider is deleted
		return s.started.IsZero() && time.Since(s.finished) > max(from.maxAge, jwksCacheDuration)
	})
	if c.finished != nil {
		close(c.finished)
		c.finished = nil
	}
}
