package endpoint

import (
	"errors"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCheckOmitted(t *testing.T) {
	s := aclStore(t)
	for name, tt := range map[string]struct {
		token, omitted string
		access         acl.Access
		rejected       bool
	}{
		"a field with a value": {tokenA, "Roles", acl.Write, true},
		"an empty field":       {tokenA, "Policies", acl.Write, false},
		"an unknown field":     {tokenA, "Other", acl.Write, false},
		"no permission":        {tokenA, "Roles", acl.Read, false},
		"an expired token":     {tokenB, "ExpirationTime", acl.Write, false},
		"a missing token":      {team, "Roles", acl.Write, false},
	} {
		args := &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{AccessorID: tt.token}, Precondition: wire.Precondition{Omitted: []string{tt.omitted}}}
		if err := CheckOmitted(aclEnv(s, tt.access), args); errors.Is(err, wire.ErrInvalidRequest) != tt.rejected || !tt.rejected && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
