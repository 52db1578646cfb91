package convergence

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/oidctest"
)

// startProvider starts an OIDC provider that every server of the primary datacenter reaches at the same loopback URL.
func (c *cluster) startProvider() {
	if c.network == nil {
		server := httptest.NewServer(new(oidctest.Provider))
		c.t.Cleanup(server.Close)
		c.providerURL = server.URL
		return
	}
	const address = "127.0.0.1:8556"
	for _, s := range c.servers {
		listener, err := c.network.Hosts[slices.Index(c.members, s)].Listen(address)
		c.must(err)
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: new(oidctest.Provider)}}
		server.Start()
		c.t.Cleanup(server.Close)
	}
	c.providerURL = "http://" + address
}

// setOIDCMethod writes an auth method, and gives it a binding rule.
func (w *writer) setOIDCMethod(name string) bool {
	return w.put("acl/auth-method", toJSON(&api.ACLAuthMethod{
		Name: name, Type: "oidc", DisplayName: w.value(), MaxTokenTTL: 24 * time.Hour, TokenLocality: pick(w.Rand, "local", "global"),
		Config: oidctest.Config(w.providerURL),
	})) && w.put("acl/binding-rule", toJSON(api.ACLBindingRule{AuthMethod: name, BindType: api.BindingRuleBindTypeService, BindName: w.serviceName()}))
}

// logInWithOIDC logs in, and then keeps the token, logs out, or deletes the auth method with all its tokens.
func (w *writer) logInWithOIDC() bool {
	method := w.aclName("oidc")
	var existing api.ACLAuthMethod
	if w.lookUp("acl/auth-method/"+method, &existing); (existing.Name == "" || w.IntN(4) == 0) && !w.setOIDCMethod(method) {
		return false
	}
	var begun struct{ AuthURL string }
	if !w.post("acl/oidc/auth-url", toJSON(api.ACLOIDCAuthURLParams{AuthMethod: method, RedirectURI: oidctest.RedirectURI}), &begun) {
		return false
	}
	state, code := oidctest.Authorize(begun.AuthURL)
	if other := pick(w.Rand, w.servers...); !other.down.Load() {
		w.via = other
	}
	var token api.ACLToken
	if !w.post("acl/oidc/callback", toJSON(api.ACLOIDCCallbackParams{AuthMethod: method, State: state, Code: code}), &token) {
		return false
	}
	switch w.IntN(4) {
	case 0:
		return w.post("acl/logout?token="+token.SecretID, "", new(bool))
	case 1:
		return w.delete("acl/auth-method/" + method)
	}
	return true
}

func (w *writer) post(path, body string, into any) bool {
	response, ok := w.send(http.MethodPost, path, body)
	return ok && json.Unmarshal([]byte(response), into) == nil
}
