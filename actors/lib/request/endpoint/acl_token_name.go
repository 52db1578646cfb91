package endpoint

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// defaultTokenNameFormat applies to an auth method without a TokenNameFormat.
const defaultTokenNameFormat = "${auth_method_type}-${auth_method_name}"

// formatTokenName expands an auth method's TokenNameFormat. It has the variables of binding rules, plus the method's type and name.
func formatTokenName(m *wire.ACLAuthMethod, id *authmethod.Identity) (string, error) {
	variables := map[string]string{"auth_method_type": m.Type, "auth_method_name": m.Name}
	maps.Copy(variables, id.Variables)
	return fillIn(cmp.Or(m.TokenNameFormat, defaultTokenNameFormat), variables)
}

// checkTokenNameFormat rejects a TokenNameFormat that no login could expand.
func checkTokenNameFormat(env *Env, m *wire.ACLAuthMethod, config authmethod.Method) error {
	if m.TokenNameFormat == "" {
		return nil
	}
	if _, err := formatTokenName(m, config.Blank()); err != nil {
		return fmt.Errorf("Invalid Auth Method: TokenNameFormat: %w", err)
	}
	return admitAuthMethod(env, m)
}

// loginTokenName returns the name of a login's token. The name grants nothing, so a missing claim leaves it incomplete instead of
// failing the login.
func loginTokenName(env *Env, m *wire.ACLAuthMethod, id *authmethod.Identity) string {
	if !env.allServersSupport(tokenNamesSince) {
		return ""
	}
	name, _ := formatTokenName(m, id)
	return name
}
