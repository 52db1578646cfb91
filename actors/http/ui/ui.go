// Package ui is the web interface: pages for browsers, below ui_config.content_path.
//
//	browser ──page, form──▶ UI ──request──▶ HTTP API, in the same process
//
// Every page reads and writes through the HTTP API of the agent. Rights, filters, limits, forwarding
// and datacenters are therefore those of the API, and this package has no rules about them.
//
// pages.go lists the pages. docs/design/web.md shows how to add one.
package ui

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"html/template"
	"net/http"
	"net/url"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/actor-consul/consul/messages"
)

// Config configures the interface.
type Config struct {
	// API serves the paths below /v1/. Required.
	API http.Handler
	// Path is where the interface is served. It begins and ends with a slash. Default: /ui/.
	Path string
	// Datacenter is that of the agent. Required.
	Datacenter string
	// PrimaryDatacenter returns the datacenter that owns the config entries. Default: the datacenter of each page.
	PrimaryDatacenter func() string
	// ACLs reports that access control is on, so that users can log in.
	ACLs bool
	// ReadOnly refuses all changes, except logging in and out (ui_config.read_only).
	ReadOnly bool
	// Secure reports that the agent is part of a secure cluster.
	Secure bool
	// Secret returns the secret from which the key for cookies is derived. Agents with the same secret accept each other's logins, and a
	// new one ends all logins. If it is nil or returns nothing, the secret is random and lasts as long as the process.
	Secret func() []byte
	// Dashboards are addresses for links on the page of a service, by name. They have the placeholders of
	// ui_config.dashboard_url_templates.
	Dashboards map[string]string
	// MaxForm limits the bytes of a form that a browser sends. Default: 4 MiB.
	MaxForm int64
	// MaxValue limits the bytes of the value of a key. Default: 512 KiB.
	MaxValue int64

	// LeavePlan lists the steps of the agent's graceful leave.
	LeavePlan []messages.LeaveProgress
	// ParseHCL is the parser of `consul config write`. Without it, config entries must be JSON.
	ParseHCL func(source string, text []byte) (map[string]any, error)
}

// ui is the http.Handler of the interface.
type ui struct {
	cfg       Config
	pages     []page
	mux       *http.ServeMux
	templates map[string]func() *template.Template
	origins   *http.CrossOriginProtection
	ownSecret []byte                       // see Config.Secret
	loggedOut *lru.Cache[string, struct{}] // see loginID
}

// ownPath is the part of the path below which files and the login are. No datacenter has this name.
const ownPath = "~"

// New returns the handler for all paths below Config.Path.
func New(cfg Config) http.Handler { return newUI(cfg, pages()) }

func newUI(cfg Config, pages []page) *ui {
	cfg.Path = cmp.Or(cfg.Path, "/ui/")
	cfg.MaxForm = cmp.Or(cfg.MaxForm, 4<<20)
	cfg.MaxValue = cmp.Or(cfg.MaxValue, 512<<10)
	u := &ui{cfg: cfg, pages: pages, mux: http.NewServeMux(), origins: http.NewCrossOriginProtection(), ownSecret: []byte(rand.Text())}
	u.loggedOut, _ = lru.New[string, struct{}](maxLoggedOut) // the size is positive
	u.templates = parseTemplates(u.pages)
	for i := range u.pages {
		p := &u.pages[i]
		u.mux.Handle(cfg.Path+"{dc}/"+p.path, http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) { u.serve(w, hr, p) }))
	}
	home := func(w http.ResponseWriter, hr *http.Request) {
		to := u.link(cmp.Or(hr.PathValue("dc"), cfg.Datacenter), u.pages[0].path)
		if hr.URL.Path == cfg.Path && !strings.Contains(hr.Header.Get("Accept"), "application/xhtml+xml") { // not a browser's navigation
			serveLanding(w, to)
			return
		}
		http.Redirect(w, hr, to, http.StatusFound)
	}
	u.mux.HandleFunc("GET "+cfg.Path+"{$}", home)
	u.mux.HandleFunc("GET "+cfg.Path+"{dc}/{$}", home)
	u.mux.HandleFunc("GET "+cfg.Path+"settings", home) // Consul's page; there is nothing to set here
	u.mux.HandleFunc("/", func(w http.ResponseWriter, hr *http.Request) { u.serve(w, hr, &page{view: noPage, template: "empty"}) })
	return u
}

// serveLanding responds with a page that redirects immediately. Load balancer probes expect status 200, even without a leader or
// a token, and do not follow redirects.
func serveLanding(w http.ResponseWriter, to string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Refresh", "0; url="+to)
	const page = `<!doctype html><html lang="en"><title>Consul</title><a href="%s">Continue</a></html>`
	_, _ = fmt.Fprintf(w, page, html.EscapeString(to)) // the client may have gone
}

// policy is the Content-Security-Policy: only the files of the interface itself, nothing inline.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// ServeHTTP implements http.Handler.
func (u *ui) ServeHTTP(w http.ResponseWriter, hr *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store") // pages may show secrets
	own, isOwn := strings.CutPrefix(hr.URL.Path, u.cfg.Path+ownPath+"/")
	hr.Body = http.MaxBytesReader(w, hr.Body, u.cfg.MaxForm)
	switch {
	case isOwn && own == "login":
		u.serve(w, hr, &page{view: loginPage, change: login, template: "login"})
	case isOwn && own == "logout":
		u.serve(w, hr, &page{view: loginPage, change: logout, template: "login"})
	case isOwn && own == "sso":
		u.serve(w, hr, &page{view: beginSSO, template: "empty", once: true})
	case hr.URL.Path == u.cfg.Path+CallbackPath:
		u.serve(w, hr, &page{view: finishSSO, template: "empty", once: true})
	case isOwn:
		serveAsset(w, hr, own)
	default:
		u.mux.ServeHTTP(w, keepSlashes(hr))
	}
}

// keepSlashes escapes slashes that follow a slash. They belong to a name, such as the key a//b, and
// http.ServeMux would redirect to a/b.
func keepSlashes(hr *http.Request) *http.Request {
	escaped := hr.URL.EscapedPath()
	if !strings.Contains(escaped, "//") {
		return hr
	}
	u := *hr.URL
	u.RawPath = strings.ReplaceAll(escaped, "//", "/%2F")
	other := *hr
	other.URL = &u
	return &other
}

// serve answers a request for a page. A form is sent to the address of its page: if the change
// fails, the page is shown again, with the reason and with what the user has typed.
func (u *ui) serve(w http.ResponseWriter, hr *http.Request, p *page) {
	if p.choose != nil {
		p = p.choose(hr)
	}
	r := u.newRequest(w, hr, p)
	err := r.checkOrigin()
	switch {
	case err != nil:
		u.refuse(w, hr, explain(err))
		return
	case hr.Method == http.MethodGet || hr.Method == http.MethodHead:
	case hr.Method != http.MethodPost || p.change == nil:
		w.Header().Set("Allow", "GET, HEAD")
		u.refuse(w, hr, &Problem{Status: http.StatusMethodNotAllowed, Title: "Method not allowed", Text: "It does not accept " + hr.Method + "."})
		return
	default:
		if u.change(r, p) {
			return
		}
	}
	if hr.URL.Query().Has("live") && hr.Method == http.MethodGet && !p.once {
		u.serveLive(r, p)
		return
	}
	f := u.view(r, p)
	f.retype()
	if f.answered {
		return
	}
	if to := f.redirect; to != "" {
		http.Redirect(w, hr, to, http.StatusFound)
		return
	}
	if file, ok := f.View.(*download); ok {
		file.send(w)
		return
	}
	f.render("layout")
}

// scriptHeader is in the requests of assets/send.js.
const scriptHeader = "Consul-Form"

// change makes the change that a form asks for. It returns false if the page is to be shown again: with the
// reason why the change has failed, or with a question.
func (u *ui) change(r *pageRequest, p *page) (done bool) {
	to, err := "", u.parseForm(r.http)
	switch {
	case err != nil:
	case r.rejected:
		return false
	case u.cfg.ReadOnly && p.path != "": // logging in and out changes nothing
		err = readOnly
	default:
		to, err = p.change(r)
	}
	if err != nil {
		r.problem = explain(err)
		return false
	}
	if to == "" {
		return false
	}
	if r.http.Header.Get(scriptHeader) != "" { // fetch would follow a redirect, and use up the notice
		r.out.Header().Set("Location", to)
		return true
	}
	http.Redirect(r.out, r.http, to, http.StatusSeeOther)
	return true
}

// parseForm reads a form, also one with files.
func (u *ui) parseForm(hr *http.Request) error {
	err := hr.ParseForm()
	if err == nil {
		if err = hr.ParseMultipartForm(u.cfg.MaxForm); errors.Is(err, http.ErrNotMultipart) {
			return nil
		}
	}
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &Problem{
			Status: http.StatusRequestEntityTooLarge, Title: "The form is too large", Text: fmt.Sprintf("A form is limited to %d bytes. Nothing was changed.", tooLarge.Limit),
			Remedy: "Use the CLI or the HTTP API. To import keys, use consul kv import @FILE.",
		}
	case err != nil:
		return &Problem{Status: http.StatusBadRequest, Title: "The form cannot be read", Text: err.Error() + ". Nothing was changed.", Remedy: "Submit it again."}
	}
	return nil
}

// refuse answers with a problem and without asking the API for anything.
func (u *ui) refuse(w http.ResponseWriter, hr *http.Request, p *Problem) {
	r := u.newRequest(w, hr, &page{template: "empty"})
	r.problem = p
	(&frame{pageRequest: r}).render("layout")
}

// link returns the address of a page. The parts are separated by slashes, and escaped.
func (u *ui) link(datacenter string, parts ...string) string {
	path := u.cfg.Path + url.PathEscape(datacenter)
	for _, part := range parts {
		if isDots(part) {
			part = "~" + part
		}
		path += "/" + url.PathEscape(part)
	}
	return path
}

// isDots reports whether a name needs a tilde before it in an address. Browsers resolve "." and "..", even if they are escaped.
func isDots(name string) bool {
	dots := strings.TrimLeft(name, "~")
	return dots == "." || dots == ".."
}
