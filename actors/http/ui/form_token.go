package ui

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
)

// Over plain HTTP, browsers send no Sec-Fetch-Site header, and a proxy may change Host so that it differs from Origin. A form then
// proves its origin with a token, which is valid only for one browser and login.
const (
	formTokenField = "form-token" // also in assets/send.js
	// formCookie holds a random value that identifies the browser.
	formCookie = "consul-form"
)

var crossSite = &Problem{
	Status: http.StatusForbidden, Title: "Cross-site request rejected",
	Text: "A change is accepted only from a current page of this interface. Nothing was changed.",
	Remedy: "Repeat the change here, and reload the page if it is rejected again. " +
		"Behind a proxy, allow cookies, or forward the Host header with its port.",
}

// checkOrigin returns an error unless the request comes from a page of this interface.
func (r *pageRequest) checkOrigin() error {
	if r.ui.origins.Check(r.http) == nil {
		return nil
	}
	want := r.FormToken()
	if want == "" {
		return crossSite
	}
	err := r.ui.parseForm(r.http)
	if err == nil && !hmac.Equal([]byte(r.http.PostFormValue(formTokenField)), []byte(want)) {
		return crossSite
	}
	return err
}

// FormToken returns the token for this browser's forms. It is empty if the browser has no cookie, or reports the origin itself.
// It signs the cookie, because other servers on the host name can read and set it. It also signs the login, so that a cookie and
// token that were issued to another client are useless.
func (r *pageRequest) FormToken() string {
	if r.browser == "" || reportsOrigin(r.http) {
		return ""
	}
	mac := hmac.New(sha256.New, r.sealer.formKey)
	_, _ = fmt.Fprintf(mac, "%q%q", r.browser, r.secret) // a hash never fails
	return hex.EncodeToString(mac.Sum(nil))
}

func reportsOrigin(hr *http.Request) bool { return hr.Header.Get("Sec-Fetch-Site") != "" }

// TokenField returns the hidden field that ends each POST form. It sets the cookie if the browser has none, but not for a POST:
// another site could otherwise replace it.
func (r *pageRequest) TokenField() template.HTML {
	if r.browser == "" && r.http.Method == http.MethodGet && !reportsOrigin(r.http) {
		r.browser = rand.Text()
		c := r.cookie(formCookie, r.browser, 0)
		c.SameSite = http.SameSiteLaxMode // otherwise a link from another site would invalidate the forms in other tabs
		http.SetCookie(r.out, c)
	}
	token := r.FormToken()
	if token == "" {
		return ""
	}
	return template.HTML(`<input type="hidden" name="` + formTokenField + `" value="` + token + `">`) // the token is hexadecimal
}
