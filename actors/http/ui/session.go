package ui

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// loginCookie has the secret of the user's token, encrypted, until the browser ends.
	loginCookie = "consul-login"
	// loginTime is how long a login is valid.
	loginTime = wire.WebLoginTime
	// logoutCheckTimeout is how long a change waits for the logout check before it treats the servers as down.
	logoutCheckTimeout = 5 * time.Second
	// maxLoggedOut limits how many ended logins an agent remembers, in case the servers cannot record or report them.
	maxLoggedOut = 1 << 16
	logoutPath   = "/v1/internal/ui/logout/"
)

// findLogin reads the secret of the user's token from the cookies.
func (r *pageRequest) findLogin() {
	if !r.ui.cfg.ACLs {
		return
	}
	secret, err := r.kept(loginCookie)
	if err == nil && !r.isLoggedOut(secret) {
		r.secret = secret
		return
	}
	r.ended = errors.Is(err, errTooOld)
}

// loginID identifies a login by its cookie's nonce. The cookie must be valid.
func (r *pageRequest) loginID() string {
	c, _ := r.http.Cookie(r.sealer.name(loginCookie, r.http.Host))
	return strings.Clone(c.Value[len(sealedVersion):sealedNonceEnd])
}

// isLoggedOut reports whether the user has logged out at any agent. If no server responds, pages and changes to this agent still work.
// A rate limit rejects the request, because any client can provoke one.
func (r *pageRequest) isLoggedOut(secret string) (out bool) {
	if r.ui.loggedOut.Contains(r.loginID()) {
		return true
	}
	changes := r.http.Method == http.MethodPost && r.page.path != ""
	user := *r
	user.secret, user.until = secret, time.Now().Add(stalePatience)
	if changes {
		user.until = time.Now().Add(logoutCheckTimeout)
	}
	got, err := user.call(r.http.Context(), http.MethodGet, address(logoutPath, r.loginID(), url.Values{"stale": {""}}), nil)
	if err == nil {
		err = got.decode(&out)
	}
	if err == nil || r.page.path == "" { // logging in and out does not depend on the check
		return out
	}
	switch p := explain(err); {
	case p.Status == http.StatusTooManyRequests, changes && p.Status < http.StatusInternalServerError:
		r.problem, r.rejected = p, true
	case changes:
		r.unchecked = p
	}
	return false
}

// account describes the user for the frame.
type account struct {
	Enabled bool   // users can log in
	Name    string // empty: not logged in
	Ended   bool   // the login has expired
}

// self is the answer of /v1/acl/token/self.
type self struct{ AccessorID, Name, Description string }

func (s *self) name() string { return cmp.Or(s.Name, s.Description, s.AccessorID) }

// self returns the token of the user.
func (r *pageRequest) self() (*self, error) {
	query := url.Values{}
	if r.mayBeStale() {
		query.Set("stale", "")
	}
	s := new(self)
	got, err := r.call(r.http.Context(), http.MethodGet, address("/v1/acl/token/self", "", query), nil)
	if err != nil {
		return nil, err
	}
	return s, got.decode(s)
}

// isRefusal reports that the API has refused a request because of its token.
func isRefusal(err error) bool {
	var e *apiError
	return errors.As(err, &e) && e.status == http.StatusForbidden
}

// Account returns who uses the page.
func (r *pageRequest) Account() account {
	if r.user == nil {
		a := r.findAccount()
		r.user = &a
	}
	return *r.user
}

func (r *pageRequest) findAccount() account {
	a := account{Enabled: r.ui.cfg.ACLs, Ended: r.ended}
	if !a.Enabled || r.secret == "" {
		return a
	}
	switch s, err := r.self(); {
	case err == nil:
		a.Name = s.name()
	case isRefusal(err):
		a.Name = "unknown token"
	default:
		a.Name = "logged in" // the agent cannot say as whom
	}
	return a
}

// loginPage shows the form for a token.
func loginPage(r *pageRequest) (any, error) {
	if !r.ui.cfg.ACLs {
		p := accessOff
		return nil, &p
	}
	if reason, err := r.kept(failureCookie); err == nil {
		r.loginFailure = reason
		r.forget(failureCookie)
	}
	return r.returnTo(), nil
}

// returnTo returns the page to show after the login. It is always one of the interface.
func (r *pageRequest) returnTo() string {
	to := r.http.FormValue("to")
	if !strings.HasPrefix(to, r.ui.cfg.Path) || strings.HasPrefix(to, r.Own("")) || strings.ContainsAny(to, "\\\r\n") || strings.Contains(to, "..") {
		return r.ui.cfg.Path
	}
	return to
}

// login checks the token of the form, and keeps it.
func login(r *pageRequest) (string, error) {
	secret := strings.TrimSpace(r.http.PostFormValue("token"))
	if secret == "" {
		return "", &Problem{Status: http.StatusBadRequest, Title: "No token", Text: "The field is empty.", Remedy: "Paste the SecretID of a token."}
	}
	if strings.ContainsFunc(secret, unicode.IsControl) {
		return "", wrongToken
	}
	if strings.HasPrefix(secret, "consul-join-1.") {
		return "", &Problem{
			Status: http.StatusForbidden, Title: "Invalid token", Text: "This is a join token, which only enrolls agents.",
			Remedy: "Paste an ACL token, such as the one in management.token.",
		}
	}
	before := r.secret
	r.secret = secret
	s, err := r.self()
	if err != nil {
		r.secret = before
		if isRefusal(err) {
			err = wrongToken
		}
		return "", err
	}
	r.keep(loginCookie, secret, loginTime, 0)
	r.done("Logged in as " + s.name())
	return r.returnTo(), nil
}

var wrongToken = &Problem{
	Status: http.StatusForbidden, Title: "Invalid token", Text: "No token has this SecretID.",
	Remedy: "Paste the SecretID, not the AccessorID. It may also have expired.",
}

// logout ends the login on all agents. It deletes the token if single sign-on created it.
func logout(r *pageRequest) (string, error) {
	notice := "Logged out"
	if secret, err := r.kept(loginCookie); err == nil {
		r.ui.loggedOut.Add(r.loginID(), struct{}{})
		if sso, _ := r.kept(ssoCookie); secret != sso {
			r.secret = secret
			if err := r.write(http.MethodPut, nil, nil, logoutPath, r.loginID()); err != nil && !errors.Is(err, wire.ErrACLNotFound) {
				notice += ", but the servers did not record it. If this browser's cookie may have been copied, delete the token."
			}
		}
	}
	r.forget(loginCookie)
	if err := r.deleteSSOToken(); err != nil {
		return "", err
	}
	r.done(notice)
	return r.returnTo(), nil
}
