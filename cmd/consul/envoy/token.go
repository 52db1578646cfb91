package envoy

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

// Every local process can read the bootstrap at /config_dump on the admin port. Envoy redacts secrets there, but not headers or gRPC
// metadata. The ACL token is therefore a static secret, which an upstream filter adds to the calls to the agent.

const (
	// tokenHeader carries the ACL token in calls to the agent.
	tokenHeader = "x-consul-token"
	// tokenSecretName is the name of the secret with the token.
	tokenSecretName = "consul_acl_token"
)

// TokenExposed returns the reason why Envoy's admin interface will show the token, or nil.
func (b *Bootstrap) TokenExposed() error {
	switch {
	case b.Token == "", b.Settings.Template != "": // a template decides where the token goes
		return nil
	case b.Version == "" && !b.Agent.AcceptsReports: // Nomad selects an Envoy that the agent lists, and Consul's are too old
		return errors.New("the agent is Consul, so Envoy may be too old to hide it: pass -envoy-version")
	}
	return b.Version.Require(envoyversion.HiddenToken, "hiding it")
}

// hidesToken reports whether the generated bootstrap passes the token as a secret.
func (b *Bootstrap) hidesToken() bool { return b.Token != "" && b.TokenExposed() == nil }

func (b *Bootstrap) tokenSecret() object {
	return object{"name": tokenSecretName, "generic_secret": object{"secret": object{"inline_string": b.Token}}}
}

// injectToken is the upstream filter that sends the secret.
var injectToken = object{"name": "envoy.filters.http.credential_injector", "typed_config": object{
	"@type": typeURL + "extensions.filters.http.credential_injector.v3.CredentialInjector",
	"credential": object{"name": "envoy.http.injected_credentials.generic", "typed_config": object{
		"@type":  typeURL + "extensions.http.injected_credentials.generic.v3.Generic",
		"header": tokenHeader, "credential": object{"name": tokenSecretName},
	}},
}}
