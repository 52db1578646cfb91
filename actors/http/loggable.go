package http

import (
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// hidden stands for a secret in the log.
const hidden = "<hidden>"

// tokenInPath is a path that ends in the accessor of a token, or has the secret there by mistake. Old versions of
// Consul had it there on purpose.
var tokenInPath = lazyregexp.New(`/acl/+(token|info|destroy|clone)/+[^/]+`)

// mayHoldSecret reports whether a query parameter's name suggests a secret. ?Token= has no effect, but is one all the same, and users
// confuse a token's two IDs.
func mayHoldSecret(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, "token") || strings.Contains(name, "accessor")
}

// loggable returns the URL without secrets, for log lines.
func (r *request) loggable() string {
	path := r.URL.Path
	if strings.Contains(path, "/acl/") {
		path = tokenInPath().ReplaceAllStringFunc(path, func(found string) string {
			if strings.HasSuffix(found, "/self") {
				return found
			}
			return found[:strings.LastIndexByte(found, '/')+1] + hidden
		})
	}
	if id, ok := strings.CutPrefix(path, "/v1/join-token/"); ok && !credentialrpc.IsTokenID(id) { // perhaps the token itself
		path = strings.TrimSuffix(path, id) + hidden
	}
	if r.URL.RawQuery == "" {
		return path
	}
	if strings.HasSuffix(path, "/"+ui.CallbackPath) { // the query contains an authorization code
		return path + "?" + hidden
	}
	if !mayHoldSecret(r.URL.RawQuery) && !strings.Contains(r.URL.RawQuery, "%") {
		return path + "?" + r.URL.RawQuery
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return path + "?<unreadable>"
	}
	found := false
	for name := range query {
		if mayHoldSecret(name) {
			query.Set(name, hidden)
			found = true
		}
	}
	if !found {
		return path + "?" + r.URL.RawQuery
	}
	return path + "?" + query.Encode()
}
