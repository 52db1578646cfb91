package operations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/secret"
)

const (
	// keysFor is how long the keys of an issuer are used without another question.
	keysFor = 5 * time.Minute
	// newKeysAfter is the age from which they are read again for a token that none of them has signed.
	// The issuer may have changed its keys.
	newKeysAfter = 10 * time.Second
	// askAgainAfter is the shortest time between two requests to an issuer that gives no keys.
	askAgainAfter = time.Second
)

// issuers verifies logins, and has the keys of the issuers of JWTs. The zero value is ready for use.
type issuers struct {
	logins logins // those that are being verified
	mu     sync.Mutex
	all    map[issuerURL]*issuer
}

// issuerURL says where the keys of an issuer are.
type issuerURL struct{ jwks, discovery, ca string }

// issuer is what is known about one of them.
type issuer struct {
	keys issuerKeys
	last *keyQuestion // nil: it was not asked yet
}

type issuerKeys struct {
	issuer    string            // its name, if it was discovered
	endpoints providerEndpoints // if it was discovered
	keys      []any
	at        time.Time // zero: there are none yet
}

// keyQuestion is a request for the keys of an issuer. All logins that need them wait for the same one.
type keyQuestion struct {
	done chan struct{} // closed when there is an answer
	err  error         // set before that
	at   time.Time     // when the request began
}

// verify returns the identity that a token proves.
func (i *issuers) verify(ctx context.Context, c *authmethod.JWT, token string) (*authmethod.Identity, error) {
	if len(c.JWTValidationPubKeys) > 0 || token == "" {
		keys, err := c.StaticKeys()
		if err != nil {
			return nil, err
		}
		return c.Verify(token, "", keys, time.Now())
	}
	from := issuerURL{c.JWKSURL, c.OIDCDiscoveryURL, c.JWKSCACert + c.OIDCDiscoveryCACert} // only one of them is set
	var id *authmethod.Identity
	err := i.try(ctx, from, keysFor, func(known issuerKeys) (err error) {
		id, err = c.Verify(token, known.issuer, known.keys, time.Now())
		return err
	})
	return id, err
}

// try calls verify with the keys of an issuer, and again if that fails and the issuer has newer ones.
func (i *issuers) try(ctx context.Context, from issuerURL, maxAge time.Duration, verify func(issuerKeys) error) error {
	known, err := i.keysOf(ctx, from, maxAge)
	if err != nil {
		return err
	}
	if err := verify(known); err == nil || time.Since(known.at) < newKeysAfter {
		return err
	}
	if known, err = i.keysOf(ctx, from, newKeysAfter); err != nil {
		return err
	}
	return verify(known)
}

// FetchJWKS returns the JSON at a URL, with the timeout and size limit of a login. ca is the server's CA in PEM; "": the system's roots.
func FetchJWKS(ctx context.Context, url, ca string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	var text json.RawMessage
	err := (&remoteJSON{method: http.MethodGet, url: secret.URL(url), ca: ca}).into(ctx, &text)
	return text, err
}

var errIssuerKeys = errors.New("error reading the issuer's keys")

// keysOf returns the keys of an issuer, not older than maxAge.
func (i *issuers) keysOf(ctx context.Context, from issuerURL, maxAge time.Duration) (issuerKeys, error) {
	i.mu.Lock()
	known := i.issuer(from)
	if keys := known.keys; wallclock.Since(keys.at) < maxAge {
		i.mu.Unlock()
		return keys, nil
	}
	q := known.last
	if q == nil || isClosed(q.done) && (q.err == nil || time.Since(q.at) >= askAgainAfter) {
		q = &keyQuestion{done: make(chan struct{}), at: time.Now()}
		known.last = q
		go i.ask(known, from, q)
	}
	i.mu.Unlock()
	select {
	case <-q.done:
	case <-ctx.Done():
		return issuerKeys{}, context.Cause(ctx)
	}
	if q.err != nil {
		return issuerKeys{}, fmt.Errorf("%w: %w", errIssuerKeys, q.err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return known.keys, nil
}

// issuer returns what is known about an issuer. The caller holds the lock.
func (i *issuers) issuer(from issuerURL) *issuer {
	known := i.all[from]
	if known == nil {
		if i.all == nil || len(i.all) >= maxIssuers {
			i.all = map[issuerURL]*issuer{}
		}
		known = new(issuer)
		i.all[from] = known
	}
	return known
}

// ask reads the keys of an issuer. It outlives the login that needed them first, because others wait, too. The
// old keys stay if the issuer does not answer.
func (i *issuers) ask(known *issuer, from issuerURL, q *keyQuestion) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), loginTimeout, errLoginTimeout)
	defer cancel()
	keys, err := fetchKeys(ctx, from)
	i.mu.Lock()
	defer i.mu.Unlock()
	if err == nil {
		known.keys = keys
	}
	q.err = err
	close(q.done)
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// maxIssuers is how many issuers are remembered. There are as many as auth methods, which change rarely.
const maxIssuers = 128

func fetchKeys(ctx context.Context, from issuerURL) (k issuerKeys, err error) {
	jwks := from.jwks
	if from.discovery != "" {
		var found struct {
			Issuer  string `json:"issuer"`
			JWKSURI string `json:"jwks_uri"`
			providerEndpoints
		}
		base, query, hasQuery := strings.Cut(from.discovery, "?") // Entra ID lists an application's own signing keys only with ?appid=
		base = strings.TrimSuffix(base, "/")
		address := base + "/.well-known/openid-configuration"
		if hasQuery {
			address += "?" + query
		}
		ask := remoteJSON{method: http.MethodGet, url: secret.URL(address), ca: from.ca}
		if err := ask.into(ctx, &found); err != nil {
			return k, err
		}
		if strings.TrimSuffix(found.Issuer, "/") != base {
			return k, fmt.Errorf("%s reports a different issuer: %.200q; set OIDCDiscoveryURL to the issuer of your own tenant or realm",
				ask.url, found.Issuer)
		}
		jwks, k.issuer, k.endpoints = found.JWKSURI, found.Issuer, found.providerEndpoints
	}
	var set struct{ Keys []map[string]any }
	ask := remoteJSON{method: http.MethodGet, url: secret.URL(jwks), ca: from.ca}
	if err := ask.into(ctx, &set); err != nil {
		return k, err
	}
	if k.keys, err = authmethod.PublicKeys(set.Keys); err != nil {
		return k, fmt.Errorf("%s has no usable key: %w", jwks, err)
	}
	k.at = time.Now()
	return k, nil
}
