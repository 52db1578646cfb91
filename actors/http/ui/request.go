package ui

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// pageRequest is a request for a page. Templates call its exported methods.
type pageRequest struct {
	ui     *ui
	out    http.ResponseWriter
	http   *http.Request
	page   *page
	sealer *sealer

	problem *Problem    // why the change that a form asked for has failed
	notice  string      // what the last change has done
	made    string      // a secret that the change has made, which the page shows once
	canary  *canaryPlan // the preview that the canary form has asked for
	reads   []read      // what the page has read, for live updates
	newest  bool        // read from the leader, because the user will change what the page shows
	every   time.Duration
	alarm   *alarm // nil: the page does not know whether something is down

	hidden     bool // the API has left out what the user may not read
	leaderless bool // the API has answered without a leader
	leader     leadership
	until      time.Time // when the API must have answered; zero: no limit
	left       bool      // the agent has left the cluster, and the user has read so

	browser      string      // the value of formCookie; empty: the browser has none
	secret       string      // of the user's token; empty: not logged in
	ended        bool        // the login has expired
	rejected     bool        // the logout check was rejected, so the page shows only that problem
	unchecked    *Problem    // why no server has responded to a form's logout check; the form may then change only this agent
	loginFailure string      // why single sign-on has just failed
	user         *account    // nil: not asked for yet
	datacenters  []menuEntry // nil: not asked for yet
}

func (u *ui) newRequest(w http.ResponseWriter, hr *http.Request, p *page) *pageRequest {
	r := &pageRequest{ui: u, out: w, http: hr, page: p, sealer: u.sealer()}
	if c, err := hr.Cookie(formCookie); err == nil {
		r.browser = c.Value
	}
	r.notice = r.takeNotice()
	r.findLogin()
	return r
}

// Datacenter returns the datacenter that the page is about.
func (r *pageRequest) Datacenter() string { return cmp.Or(r.http.PathValue("dc"), r.ui.cfg.Datacenter) }

// Part returns a part of the address, such as "name" for services/{name}.
func (r *pageRequest) Part(name string) string {
	part := r.http.PathValue(name)
	if isDots(part) {
		return strings.TrimPrefix(part, "~")
	}
	return part
}

// Param returns a parameter of the address, such as what a user searches for.
func (r *pageRequest) Param(name string) string {
	return strings.TrimSpace(r.http.URL.Query().Get(name))
}

// Typed returns the text of a field of a form that was sent, or the text for a new form.
func (r *pageRequest) Typed(field, otherwise string) string {
	if values, sent := r.http.PostForm[field]; sent {
		return values[0]
	}
	return otherwise
}

// Link returns the address of a page of this datacenter: Link "services" .Name "instances".
func (r *pageRequest) Link(parts ...string) string { return r.ui.link(r.Datacenter(), parts...) }

// LinkTo is Link for a list of parts.
func (r *pageRequest) LinkTo(parts []string) string { return r.Link(parts...) }

// Own returns the address of a file, or of the login.
func (r *pageRequest) Own(name string) string { return r.ui.cfg.Path + ownPath + "/" + name }

// With returns the address of this page with another value for a parameter. An empty value removes
// the parameter.
func (r *pageRequest) With(name, value string) string {
	query := r.http.URL.Query()
	query.Del("live")
	if query.Set(name, value); value == "" {
		query.Del(name)
	}
	return (&url.URL{Path: r.http.URL.Path, RawPath: r.http.URL.RawPath, RawQuery: query.Encode()}).String()
}

// refresh makes the page new after this time at the latest, although nothing that it has read with an
// index has changed. It is for what the API answers without an index, such as the members.
func (r *pageRequest) refresh(every time.Duration) { r.every = every }

// redirect is the error of a view that has nothing to show but another address.
type redirect string

// Error implements error.
func (to redirect) Error() string { return "see " + string(to) }

// noticeCookie has the text about a successful change, from its redirect to the next page.
const noticeCookie = "consul-notice"

// noticeTime is how many seconds the next page may take.
const noticeTime = 10

// done makes the next page show a text about the change.
func (r *pageRequest) done(text string) {
	r.keep(noticeCookie, text, noticeTime*time.Second, noticeTime)
}

// takeNotice returns the text of done, once. Updates and addresses without a page of their own leave it to the next page.
func (r *pageRequest) takeNotice() string {
	if r.http.Method != http.MethodGet || r.http.URL.Query().Has("live") || r.page.template == "empty" {
		return ""
	}
	text, err := r.kept(noticeCookie)
	if err != nil {
		return ""
	}
	r.forget(noticeCookie)
	return text
}
