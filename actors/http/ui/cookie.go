package ui

import (
	"net/http"
	"strings"
	"time"
)

// keep stores a string in an encrypted cookie for later requests. kind is the prefix of the cookie's name. If maxAge is 0, the cookie lasts
// until the browser closes.
func (r *pageRequest) keep(kind, text string, valid time.Duration, maxAge int) {
	http.SetCookie(r.out, r.sealedCookie(kind, text, valid, maxAge))
}

func (r *pageRequest) sealedCookie(kind, text string, valid time.Duration, maxAge int) *http.Cookie {
	name := r.sealer.name(kind, r.http.Host)
	return r.cookie(name, r.sealer.seal(name, text, time.Now().Add(valid)), maxAge)
}

// kept returns the string that keep stored.
func (r *pageRequest) kept(kind string) (string, error) {
	name := r.sealer.name(kind, r.http.Host)
	c, err := r.http.Cookie(name)
	if err != nil {
		return "", err
	}
	return r.sealer.open(name, c.Value, time.Now())
}

// forget deletes the cookie that keep set.
func (r *pageRequest) forget(kind string) {
	http.SetCookie(r.out, r.cookie(r.sealer.name(kind, r.http.Host), "", -1))
}

// cookie returns a cookie that browsers send to the pages of the interface only, and that scripts cannot read.
func (r *pageRequest) cookie(name, value string, maxAge int) *http.Cookie {
	return &http.Cookie{
		Name: name, Value: value, Path: r.ui.cfg.Path, MaxAge: maxAge,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: overHTTPS(r.http),
	}
}

// overHTTPS reports whether the browser uses HTTPS, even if a proxy terminates it.
func overHTTPS(hr *http.Request) bool {
	return hr.TLS != nil || strings.HasPrefix(hr.Header.Get("Origin"), "https://") || strings.EqualFold(hr.Header.Get("X-Forwarded-Proto"), "https")
}
