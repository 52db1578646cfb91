// Package redirect holds the redirect policy of HTTP clients that send credentials.
//
// The default policy of net/http follows a redirect from https to http, and sends the headers and the body again in plain text. It
// also sends them to any other host, except for the Authorization and Cookie headers.
package redirect

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// maxRedirects is the limit of net/http's default policy.
const maxRedirects = 10

// ErrDowngrade is the error for a redirect from https to http.
var ErrDowngrade = errors.New("the redirect leads from https to http and would expose credentials")

// KeepTLS is an http.Client.CheckRedirect that rejects redirects from https to http.
func KeepTLS(next *http.Request, via []*http.Request) error {
	if Downgrades(next, via) {
		return fmt.Errorf("%w: make %s redirect to an https URL", ErrDowngrade, via[len(via)-1].URL.Host)
	}
	return Limit(via)
}

// Limit returns an error if the client has followed too many redirects.
func Limit(via []*http.Request) error {
	if len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}

// Downgrades reports whether next is a plain-text request in a chain of redirects that has used TLS.
func Downgrades(next *http.Request, via []*http.Request) bool {
	for _, earlier := range via {
		if earlier.URL.Scheme == "https" {
			return next.URL.Scheme != "https"
		}
	}
	return false
}

// SameServer is KeepTLS, and also rejects redirects to another server.
func SameServer(next *http.Request, via []*http.Request) error {
	if err := KeepTLS(next, via); err != nil || !LeavesServer(next, via) {
		return err
	}
	return fmt.Errorf("%s redirects to %s, which would receive the request's credentials or data: configure that address instead",
		via[0].URL.Host, next.URL.Host)
}

// LeavesServer reports whether a chain of redirects has led to another host or port, even if it has returned since. The first request's
// Host header also names its server, and an upgrade from http to https may change the port.
func LeavesServer(next *http.Request, via []*http.Request) bool {
	first := via[0]
	named := &url.URL{Scheme: first.URL.Scheme, Host: first.Host}
	elsewhere := func(r *http.Request) bool { return !isSameServer(first.URL, r.URL) && !isSameServer(named, r.URL) }
	return elsewhere(next) || slices.ContainsFunc(via, elsewhere)
}

func isSameServer(from, to *url.URL) bool {
	upgrade := from.Scheme == "http" && to.Scheme == "https"
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (upgrade || port(from) == port(to))
}

func port(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}
