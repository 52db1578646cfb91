package wire

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"
)

// The errors of an OIDC login begin with these texts, which determine the HTTP status.
var (
	ErrOIDCRejected    = NewError("OIDC login rejected")
	ErrOIDCUnavailable = NewError("OIDC provider unavailable")
)

const (
	// ACLIncompleteLogin begins a login token's description if binding rules were skipped because a claim could not be read.
	ACLIncompleteLogin = "token created via login with unreadable claims"
	// ACLIncompleteLoginWarning is shown to the user of such a token.
	ACLIncompleteLoginWarning = "You may lack permissions, because some of your claims could not be read: " +
		"the provider's UserInfo endpoint failed, or you are in too many groups."
)

// ACLOIDCAuthURLParams begin an OIDC login.
type ACLOIDCAuthURLParams struct {
	AuthMethod  string
	RedirectURI string            // where the provider sends the browser afterwards
	ClientNonce string            `secret:"text"`     // optional; the callback must repeat it
	Meta        map[string]string `json:",omitempty"` // goes into the token's description
}

// ACLOIDCAuthURLRequest asks for the provider's login page.
type ACLOIDCAuthURLRequest struct {
	Auth       ACLOIDCAuthURLParams
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLOIDCAuthURLRequest) RequestDatacenter() string { return r.Datacenter }

// ACLOIDCAuthURLResponse holds the URL that the user opens in a browser.
type ACLOIDCAuthURLResponse struct{ AuthURL string }

// ACLOIDCCallbackParams finish an OIDC login. State and Code come from the provider's redirect.
type ACLOIDCCallbackParams struct {
	AuthMethod  string
	State       string `secret:"text"`
	Code        string `secret:"text"`
	ClientNonce string `secret:"text"`
}

// ACLOIDCCallbackRequest exchanges an authorization code for a token.
type ACLOIDCCallbackRequest struct {
	Auth       ACLOIDCCallbackParams
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLOIDCCallbackRequest) RequestDatacenter() string { return r.Datacenter }

// ACLOIDCMethod is the public part of an OIDC auth method, for the login page.
type ACLOIDCMethod struct {
	Name        string
	DisplayName string `json:",omitempty"`
}

// ACLOIDCMethodsResponse lists the OIDC auth methods.
type ACLOIDCMethodsResponse struct {
	Methods []ACLOIDCMethod
	QueryMeta
}

// OIDCProviderError formats an OAuth error response on one line of limited length.
func OIDCProviderError(code, description string) string {
	words := strings.FieldsFunc(strings.TrimSuffix(code+": "+description, ": "), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.300s", strings.Join(words, " "))
}

// ExplainOIDCRedirect returns the error in a provider's redirect with its remedy, or "" if there is none.
func ExplainOIDCRedirect(query url.Values) string {
	code := query.Get("error")
	remedy := "ask an operator to compare the auth method with the client's registration at the provider"
	switch code {
	case "":
		return ""
	case "access_denied", "consent_required":
		remedy = "log in again and approve the request, or ask the provider's administrator for access to this application"
	case "invalid_scope":
		remedy = "ask an operator to correct the auth method's OIDCScopes"
	case "login_required", "interaction_required", "account_selection_required", "server_error", "temporarily_unavailable":
		remedy = "log in again"
	}
	return strings.TrimSuffix(OIDCProviderError(code, query.Get("error_description")), ".") + "; " + remedy
}
