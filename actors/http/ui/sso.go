package ui

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// CallbackPath is where an OIDC provider sends the browser after a login, below Config.Path. Consul Enterprise uses the same path.
const CallbackPath = "oidc/callback"

const (
	// pendingCookie holds a pendingSSO while the user is at the provider.
	pendingCookie = "consul-sso-pending"
	// pendingTime is longer than the lifetime of a state, so that the servers can report an expired login as such.
	pendingTime = time.Hour
	// ssoCookie holds the secret of a token that single sign-on created. Logging out deletes that token, but never a pasted one.
	ssoCookie = "consul-sso"
	// failureCookie carries the reason for a failed login to the login page.
	failureCookie = "consul-sso-failure"
)

// pendingSSO ties a login to the browser that began it.
type pendingSSO struct{ Method, ClientNonce, StateHash, To string }

// stateHash identifies a state parameter, which may be too long for a cookie.
func stateHash(state string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(state))) }

// OIDCMethods returns the auth methods that the login form offers. It returns none if the servers cannot list them.
func (r *pageRequest) OIDCMethods() (methods []wire.ACLOIDCMethod) {
	anonymous := *r
	anonymous.secret = "" // the token may have expired
	got, err := anonymous.call(r.http.Context(), http.MethodGet, address("/v1/internal/ui/oidc-auth-methods", "", url.Values{"stale": {""}}), nil)
	if err != nil || got.decode(&methods) != nil {
		return nil
	}
	return methods
}

// LoginFailure returns why single sign-on has just failed, or "".
func (r *pageRequest) LoginFailure() string { return r.loginFailure }

// beginSSO redirects the browser to the provider. It is a link and not a form, because the Content-Security-Policy does not let a form
// redirect to another site.
func beginSSO(r *pageRequest) (any, error) {
	pending := pendingSSO{Method: r.Param("method"), ClientNonce: rand.Text(), To: r.returnTo()}
	callback := url.URL{Scheme: "http", Host: r.http.Host, Path: r.ui.cfg.Path + CallbackPath}
	if overHTTPS(r.http) {
		callback.Scheme = "https"
	}
	params := wire.ACLOIDCAuthURLParams{AuthMethod: pending.Method, RedirectURI: callback.String(), ClientNonce: pending.ClientNonce}
	var response wire.ACLOIDCAuthURLResponse
	r.secret = ""
	if err := r.write(http.MethodPost, &response, params, "/v1/acl/oidc/auth-url", ""); err != nil {
		return nil, r.failSSO(err, pending.To)
	}
	authURL, err := url.Parse(response.AuthURL)
	if err != nil {
		return nil, err
	}
	pending.StateHash = stateHash(authURL.Query().Get("state"))
	text, err := json.Marshal(pending)
	if err != nil {
		return nil, err
	}
	cookie := r.sealedCookie(pendingCookie, string(text), pendingTime, 0)
	cookie.SameSite = http.SameSiteLaxMode // the provider's redirect is a cross-site request
	http.SetCookie(r.out, cookie)
	return nil, redirect(response.AuthURL)
}

// finishSSO handles the provider's redirect.
func finishSSO(r *pageRequest) (any, error) {
	var pending pendingSSO
	if text, err := r.kept(pendingCookie); err != nil || json.Unmarshal([]byte(text), &pending) != nil {
		return nil, r.failSSO(errors.New("This browser has no login in progress: it has expired, or has already finished. Log in again."), r.ui.cfg.Path)
	}
	reason := wire.ExplainOIDCRedirect(r.http.URL.Query())
	if reason != "" && stateHash(r.Param("state")) != pending.StateHash { // any site can link here, with a text of its choice
		return nil, r.failSSO(errors.New("The response does not belong to this browser's latest login. Log in again."), pending.To)
	}
	r.forget(pendingCookie)
	if reason != "" {
		return nil, r.failSSO(errors.New("The provider reported "+reason), pending.To)
	}
	params := wire.ACLOIDCCallbackParams{AuthMethod: pending.Method, State: r.Param("state"), Code: r.Param("code"), ClientNonce: pending.ClientNonce}
	var token struct{ SecretID, Name, Description string }
	r.secret = ""
	if err := r.write(http.MethodPost, &token, params, "/v1/acl/oidc/callback", ""); err != nil {
		return nil, r.failSSO(err, pending.To)
	}
	r.keep(loginCookie, token.SecretID, loginTime, 0)
	r.keep(ssoCookie, token.SecretID, loginTime, 0)
	notice := "Logged in as " + cmp.Or(token.Name, "a user of "+pending.Method)
	if strings.HasPrefix(token.Description, wire.ACLIncompleteLogin) {
		notice += ". " + wire.ACLIncompleteLoginWarning
	}
	r.done(notice)
	return nil, r.continueTo(pending.To)
}

// failSSO shows the login page with the reason for a failure.
func (r *pageRequest) failSSO(err error, to string) error {
	reason := err.Error()
	if e, ok := errors.AsType[*apiError](err); ok {
		reason = e.text
	}
	r.keep(failureCookie, fmt.Sprintf("%.900s", reason), noticeTime*time.Second, noticeTime)
	return r.continueTo(r.Own("login") + "?to=" + url.QueryEscape(to))
}

// continueTo responds with a page that immediately opens another one. A redirect would still be part of the provider's cross-site
// navigation, and the browser would withhold the SameSite=Strict cookies.
func (r *pageRequest) continueTo(to string) error {
	h := r.out.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Referrer-Policy", "no-referrer") // the URL contains the code
	h.Set("Refresh", "0; url="+to)
	const page = `<!doctype html><html lang="en"><meta name="color-scheme" content="light dark"><title>Logging in</title><a href="%s">Continue</a></html>`
	_, _ = fmt.Fprintf(r.out, page, html.EscapeString(to)) // the browser may have gone
	return errAnswered
}

// deleteSSOToken deletes the user's token if single sign-on created it.
func (r *pageRequest) deleteSSOToken() error {
	secret, _ := r.kept(ssoCookie)
	if secret == "" {
		return nil
	}
	r.forget(ssoCookie)
	r.secret = secret
	err := r.write(http.MethodPost, nil, nil, "/v1/acl/logout", "")
	r.secret = ""
	if err == nil || errors.Is(err, wire.ErrACLNotFound) {
		return nil
	}
	p := explain(err)
	return &Problem{
		Status: p.Status, Title: "Logged out, but the token was not deleted", Text: p.Error(),
		Remedy: "This browser no longer has the token. It stays valid until it expires or an operator deletes it.",
	}
}
