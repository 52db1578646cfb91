package dataplane

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// presentedJWTs holds the JWTs that a request has at one provider's locations. All of them must be valid.
type presentedJWTs struct {
	provider *traffic.Provider
	found    []traffic.FoundJWT
	parsed   []*traffic.JWT

	err      error     // nil: they are valid
	fetch    time.Time // when the fetch that they wait for started
	graceEnd time.Time // see jwksGrace; zero if the key server is failing
}

var (
	errKeysPending = errors.New("the provider's JWKS has not been fetched yet")
	errSignature   = errors.New("no key of the provider has signed the JWT")
)

// verifiedJWTs returns the claims of a request's valid JWTs. It also sets and removes headers as the providers' forwarding
// settings require. allowed tells whether some claims would admit the request, and thus which key servers it must wait for.
func (p *sidecar) verifiedJWTs(providers []*traffic.Provider, r *http.Request, request *traffic.Request, allowed func(traffic.JWTClaims) bool) traffic.JWTClaims {
	for _, provider := range providers {
		if f := provider.Forwarding; f != nil {
			r.Header.Del(f.HeaderName) // only the proxy may set it
		}
	}
	all := findJWTs(providers, request)
	if len(all) == 0 {
		return nil
	}
	p.awaitSignatures(r.Context(), all, allowed)
	for _, t := range all {
		if t.err != nil {
			p.log.Debug("a request has an invalid JWT", zap.String("provider", t.provider.Name), zap.Error(t.err))
			continue
		}
		for _, place := range t.found {
			r.Header.Del(place.Remove)
			if f := t.provider.Forwarding; f != nil {
				r.Header.Set(f.HeaderName, t.provider.Payload(place.Token))
			}
		}
	}
	return claimsOf(all, false)
}

func findJWTs(providers []*traffic.Provider, request *traffic.Request) (all []*presentedJWTs) {
	for _, provider := range providers {
		t := &presentedJWTs{provider: provider, found: provider.Find(request), err: errKeysPending}
		for _, place := range t.found {
			parsed, err := provider.Parse(place.Token, time.Now())
			if err != nil {
				t.err = err
				break
			}
			t.parsed = append(t.parsed, parsed)
		}
		if len(t.found) > 0 {
			all = append(all, t)
		}
	}
	return all
}

func (t *presentedJWTs) pending() bool { return errors.Is(t.err, errKeysPending) }

// claimsOf returns the claims of the valid JWTs. withPending adds the JWTs that are waiting for keys.
func claimsOf(all []*presentedJWTs, withPending bool) traffic.JWTClaims {
	claims := traffic.JWTClaims{}
	for _, t := range all {
		if t.err == nil || withPending && t.pending() {
			for _, parsed := range t.parsed {
				claims[t.provider.Name] = append(claims[t.provider.Name], parsed.Claims)
			}
		}
	}
	return claims
}

// awaitSignatures verifies signatures as the keys arrive, until the remaining ones cannot change the decision.
func (p *sidecar) awaitSignatures(ctx context.Context, all []*presentedJWTs, allowed func(traffic.JWTClaims) bool) {
	for {
		fetched, grace := p.jwks.nextResult(), time.Duration(0)
		for _, t := range all {
			if t.pending() {
				t.err = p.checkSignatures(t)
			}
			if t.pending() {
				grace = max(grace, time.Until(t.graceEnd))
			}
		}
		if !slices.ContainsFunc(all, (*presentedJWTs).pending) {
			return
		}
		var proceed <-chan time.Time
		if allowed(claimsOf(all, false)) == allowed(claimsOf(all, true)) {
			proceed = time.After(grace)
		}
		select {
		case <-fetched:
		case <-proceed:
			return
		case <-ctx.Done():
			return
		}
	}
}

// checkSignatures returns errKeysPending instead of waiting for a key server.
func (p *sidecar) checkSignatures(t *presentedJWTs) error {
	switch set := t.provider.JSONWebKeySet; {
	case set == nil:
		return errors.New("the provider has no keys")
	case set.Remote != nil:
		return p.checkWithRemoteKeys(t, set.Remote)
	case set.Local.Filename != "":
		text, err := textfile.ReadCredential(set.Local.Filename)
		if err != nil {
			return err
		}
		keys, err := traffic.KeysIn(text)
		return cmp.Or(err, t.verify(keys))
	}
	return t.verify(t.provider.Keys)
}

func (p *sidecar) checkWithRemoteKeys(t *presentedJWTs, remote *api.RemoteJWKS) error {
	ca, err := jwksCA(remote.JWKSCluster)
	if err != nil {
		return err
	}
	from := jwksSource{remote.URI, ca, jwksCacheDuration}
	if remote.CacheDuration > 0 {
		from.maxAge = max(remote.CacheDuration, jwksRetryDelay)
	}
	cached := p.jwks.get(p.ctx, from, from.maxAge)
	if t.verify(cached.keys) == nil {
		return nil
	}
	latest := p.jwks.get(p.ctx, from, jwksRotationDelay)
	switch {
	case latest.fetched.After(cached.fetched):
		return t.verify(latest.keys)
	case latest.started.IsZero(), !t.fetch.IsZero() && latest.started.After(t.fetch): // a request waits for one fetch at most
		return cmp.Or(latest.err, errSignature)
	case latest.err == nil:
		t.graceEnd = latest.started.Add(jwksGrace)
	}
	t.fetch = latest.started
	return errKeysPending
}

func (t *presentedJWTs) verify(keys []traffic.Key) error {
	if slices.ContainsFunc(t.parsed, func(parsed *traffic.JWT) bool { return !parsed.SignedBy(keys) }) {
		return errSignature
	}
	return nil
}

// jwksCA returns the PEM-encoded CA of a JWKS server, or "" for the system's roots.
func jwksCA(c *api.JWKSCluster) (string, error) {
	if c == nil || c.TLSCertificates == nil || c.TLSCertificates.TrustedCA == nil {
		return "", nil
	}
	ca := c.TLSCertificates.TrustedCA
	certificates := ca.InlineString + string(ca.InlineBytes)
	switch {
	case ca.Filename != "":
		text, err := textfile.ReadCredential(ca.Filename)
		if err != nil {
			return "", err
		}
		certificates = string(text)
	case ca.EnvironmentVariable != "":
		certificates = os.Getenv(ca.EnvironmentVariable)
	}
	if certificates == "" {
		return "", errEmptyTrustedCA
	}
	return certificates, nil
}

var errEmptyTrustedCA = errors.New("the jwt-provider's TrustedCA is empty: put the key server's CA certificate in that file or environment variable")
