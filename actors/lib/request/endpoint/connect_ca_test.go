package endpoint

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// TestSecretsOfTheAuthority: the configuration of the mesh authority may have the key of its root, or the token of
// another authority. Whoever may only read what operators see does not get it.
func TestSecretsOfTheAuthority(t *testing.T) {
	s := testStore(t)
	for rules, want := range map[string]string{
		`operator = "read"`:  "Permission denied: token with AccessorID '' lacks permission 'operator:write'",
		`operator = "write"`: "",
	} {
		rights := &acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(rules)}}, acl.Options{}).Rights()}
		errorIs(t, ConnectCAConfigurationGet.Eval(&Env{View: s.View(), Rights: rights}, new(wire.DCSpecificRequest), new(wire.CAConfiguration)), want)
	}
}
