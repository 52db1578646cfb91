package endpoint

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The objects of aclStore.
const (
	reader  = "11111111-0000-4000-8000-000000000001" // a policy
	team    = "11111111-0000-4000-8000-000000000002" // a role with it
	tokenA  = "11111111-0000-4000-8000-000000000003"
	secretA = "11111111-0000-4000-8000-000000000004" // of tokenA, which has the role
	tokenB  = "11111111-0000-4000-8000-000000000005"
	secretB = "11111111-0000-4000-8000-000000000006" // of tokenB, which has expired
	tokenC  = "11111111-0000-4000-8000-000000000007"
	secretC = "11111111-0000-4000-8000-000000000008" // of tokenC, which a login has created
	unknown = "22222222-0000-4000-8000-000000000000"
)

func aclStore(t testing.TB) *state.Store {
	s := state.NewStore()
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: append(state.ACLBuiltinPolicies(), &wire.ACLPolicy{ID: reader, Name: "reader", Rules: `bucket "old" {}`})})
	})
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLRoleSet(&wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{{
			ID: team, Name: "team", Policies: []wire.ACLLink{{ID: reader}},
			ACLIdentities: wire.ACLIdentities{ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: "web"}}},
		}}})
	})
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLAuthMethodSet(&wire.ACLAuthMethodBatchSet{AuthMethods: []*wire.ACLAuthMethod{{Name: "m", Type: "jwt"}}})
	})
	past := noon.Add(-time.Second)
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{
			{AccessorID: tokenA, SecretID: secretA, Roles: []wire.ACLLink{{ID: team}}, Description: "a"},
			{AccessorID: tokenB, SecretID: secretB, ExpirationTime: &past},
			{AccessorID: tokenC, SecretID: secretC, AuthMethod: "m", Local: true},
		}})
	})
	return s
}

// aclEnv returns an environment in which the caller has these rights to the acl resource.
func aclEnv(s *state.Store, accesses ...acl.Access) *Env {
	rights := aclRights{}
	for _, a := range accesses {
		rights[a] = true
	}
	return &Env{View: s.View(), Rights: rights, Now: noon, Datacenter: "dc1", ACL: ACLSettings{Enabled: true, DefaultPolicy: "deny", NodeName: "n"}}
}

type aclRights map[acl.Access]bool

// Allows implements acl.Rights.
func (a aclRights) Allows(r acl.Right) bool {
	return r == acl.Anyone || r.Resource == acl.ACLResource && a[r.Access]
}

func TestACLWritesAreChecked(t *testing.T) {
	link := func(id, name string) []wire.ACLLink { return []wire.ACLLink{{ID: id, Name: name}} }
	past, soon := noon.Add(-time.Hour), noon.Add(time.Hour)
	token := func(t wire.ACLToken) *wire.ACLTokenSetRequest {
		return &wire.ACLTokenSetRequest{ACLToken: t, Create: t.AccessorID != tokenA && t.AccessorID != tokenC}
	}
	service := func(name string, dcs ...string) wire.ACLIdentities {
		return wire.ACLIdentities{ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: name, Datacenters: dcs}}}
	}
	template := func(name string, v *wire.ACLTemplatedPolicyVariables) wire.ACLIdentities {
		return wire.ACLIdentities{TemplatedPolicies: []*wire.ACLTemplatedPolicy{{TemplateName: name, TemplateVariables: v}}}
	}
	for _, c := range []struct {
		name string
		args wire.Request
		err  string // empty: there is an entry
	}{
		{"policy", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{Name: "new", Rules: `acl = "read"`}}, ""},
		{"policy without a name", &wire.ACLPolicySetRequest{}, "Invalid Policy: no Name is set"},
		{"policy name", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{Name: "a b"}}, "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed"},
		{"policy twice", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{Name: "Reader"}}, `Invalid Policy: A Policy with Name "Reader" already exists`},
		{"policy ID", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: "x", Name: "new"}}, "Policy ID invalid UUID"},
		{"no policy", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: unknown, Name: "new"}}, "cannot find policy " + unknown},
		{"policy with another's name", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: reader, Name: "global-management"}}, `Invalid Policy: A policy with name "global-management" already exists`},
		{"policy with old rules", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: reader, Name: "READER", Rules: `bucket "old" {}`}}, ""},
		{"built-in policy", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: acl.GlobalReadOnly.ID, Name: acl.GlobalReadOnly.Name, Rules: acl.GlobalReadOnly.Rules, Description: "x"}}, ""},
		{"built-in rules", &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{ID: acl.GlobalManagement.ID, Name: "root"}}, "Changing the Rules for the builtin global-management policy is not permitted"},
		{"built-in policy goes", &wire.ACLPolicyDeleteRequest{PolicyID: acl.GlobalManagement.ID}, "Delete operation not permitted on the builtin global-management policy"},
		{"no policy goes", &wire.ACLPolicyDeleteRequest{PolicyID: unknown}, "policy does not exist: ACL not found"},

		{"role", &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: "new", Policies: link("", "READER"), ACLIdentities: service("web", "dc1")}}, ""},
		{"role without a name", &wire.ACLRoleSetRequest{}, "Invalid Role: no Name is set"},
		{"role twice", &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: "team"}}, `Invalid Role: A Role with Name "team" already exists`},
		{"no role", &wire.ACLRoleSetRequest{Role: wire.ACLRole{ID: unknown, Name: "new"}}, "cannot find role " + unknown},
		{"role with an unknown policy", &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: "new", Policies: link("", "nope")}}, `No such ACL policy with name "nope"`},
		{"role with an unknown template", &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: "new", ACLIdentities: template("builtin/nope", nil)}},
			"templated policy with an invalid templated name: builtin/nope for this role"},
		{"no role goes", &wire.ACLRoleDeleteRequest{RoleID: unknown}, "role does not exist: ACL not found"},

		{"token", token(wire.ACLToken{ExpirationTTL: time.Minute, Policies: link(reader, ""), Roles: link("", "team")}), ""},
		{"accessor taken", token(wire.ACLToken{AccessorID: tokenB}), "Invalid Token: AccessorID is already in use"},
		{"accessor is a secret", token(wire.ACLToken{AccessorID: secretA}), "Invalid Token: AccessorID is already in use"},
		{"secret is no UUID", token(wire.ACLToken{SecretID: "anonymous"}), "Invalid Token: SecretID - not a valid UUID"},
		{"reserved secret", token(wire.ACLToken{SecretID: acl.ReservedIDs + "09"}), `Invalid Token: SecretID - UUIDs with the prefix "00000000-0000-0000-0000-0000000000" are reserved`},
		{"token with an auth method", token(wire.ACLToken{AuthMethod: "m"}), "AuthMethod field is disallowed outside of login"},
		{"unknown policy", token(wire.ACLToken{Policies: link(unknown, "")}), `No such ACL policy with ID "` + unknown + `"`},
		{"unknown role", token(wire.ACLToken{Roles: link("", "nope")}), `No such ACL role with name "nope"`},
		{"local token with datacenters", token(wire.ACLToken{Local: true, ACLIdentities: service("web", "dc1")}), `Service identity "web" cannot specify a list of datacenters on a local token`},
		{"unknown template", token(wire.ACLToken{ACLIdentities: template("service", nil)}), `no such ACL templated policy with Name "service"`},
		{"template without a name", token(wire.ACLToken{ACLIdentities: template("builtin/service", &wire.ACLTemplatedPolicyVariables{})}),
			`validation error for templated policy "builtin/service": service identity "" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`},
		{"expires too soon", token(wire.ACLToken{ExpirationTTL: 59 * time.Second}), "ExpirationTime cannot be less than 1m0s in the future (was 59s)"},
		{"expires before", token(wire.ACLToken{ExpirationTTL: -time.Minute}), "Token Expiration TTL '-1m0s' should be > 0"},
		{"expired", token(wire.ACLToken{ExpirationTime: &past}), "ExpirationTime cannot be before CreateTime"},
		{"expires twice", token(wire.ACLToken{ExpirationTime: &soon, ExpirationTTL: time.Hour}), "Token Expiration TTL and Expiration Time cannot both be set"},

		{"update", token(wire.ACLToken{AccessorID: tokenA, Description: "new"}), ""},
		{"other secret", token(wire.ACLToken{AccessorID: tokenA, SecretID: unknown}), "Changing a token's SecretID is not permitted"},
		{"local", token(wire.ACLToken{AccessorID: tokenA, Local: true}), "Cannot toggle local mode of " + tokenA},
		{"expires later", token(wire.ACLToken{AccessorID: tokenA, ExpirationTTL: time.Hour}), "Cannot change expiration time of " + tokenA},
		{"update of an expired one", &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{AccessorID: tokenB}}, `Cannot find token "` + tokenB + `"`},
		{"update of a login", token(wire.ACLToken{AccessorID: tokenC, Local: true}), ""},

		{"own token goes", &wire.ACLTokenDeleteRequest{TokenID: tokenA, WriteRequest: wire.WriteRequest{Token: secretA}}, "Deletion of the request's authorization token is not permitted"},
		{"anonymous token goes", &wire.ACLTokenDeleteRequest{TokenID: wire.ACLTokenAnonymousID}, "Delete operation not permitted on the anonymous token"},
		{"no token goes", &wire.ACLTokenDeleteRequest{TokenID: unknown}, "token does not exist: ACL not found"},
		{"not an accessor", &wire.ACLTokenDeleteRequest{TokenID: "x"}, "Accessor ID is missing or an invalid UUID"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := aclStore(t)
			m := map[string]WriteMethod{
				"*wire.ACLPolicySetRequest": &ACLPolicySet, "*wire.ACLPolicyDeleteRequest": &ACLPolicyDelete,
				"*wire.ACLRoleSetRequest": &ACLRoleSet, "*wire.ACLRoleDeleteRequest": &ACLRoleDelete,
				"*wire.ACLTokenSetRequest": &ACLTokenSet, "*wire.ACLTokenDeleteRequest": &ACLTokenDelete,
			}[fmt.Sprintf("%T", c.args)]
			entry, err := m.PrepareAny(aclEnv(s, acl.Write), c.args, m.NewReply())
			errorIs(t, err, c.err)
			equal(t, "an entry", entry != nil, c.err == "")
			_, err = m.PrepareAny(aclEnv(s, acl.Read), c.args, m.NewReply())
			errorIs(t, err, "Permission denied")
			_, err = m.PrepareAny(&Env{View: s.View(), Rights: acl.Everything}, c.args, m.NewReply())
			errorIs(t, err, "ACL support disabled")
		})
	}
}

// TestACLTokenSetReply writes a token and checks the reply.
func TestACLTokenSetReply(t *testing.T) {
	s := aclStore(t)
	args := &wire.ACLTokenSetRequest{Create: true, ACLToken: wire.ACLToken{
		ExpirationTTL: time.Hour, Policies: []wire.ACLLink{{Name: "reader"}, {ID: reader}},
		ACLIdentities: wire.ACLIdentities{
			ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: "a", Datacenters: []string{"dc2", "dc1"}}, {ServiceName: "b", Datacenters: []string{"dc1"}}, {ServiceName: "a", Datacenters: []string{"dc1"}}, {ServiceName: "b"}},
			TemplatedPolicies: []*wire.ACLTemplatedPolicy{{TemplateName: "builtin/dns"}},
		},
	}}
	reply := new(wire.ACLToken)
	entry, err := ACLTokenSet.PrepareAny(aclEnv(s, acl.Write), args, reply)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s, func(tx *state.Tx) error { return tx.ACLTokenSet(entry.(*wire.ACLTokenBatchSet)) })
	if err := ACLTokenSet.Result(aclEnv(s), nil, reply); err != nil {
		t.Fatal(err)
	}
	equal(t, "policies", fmt.Sprint(reply.Policies), fmt.Sprint([]wire.ACLLink{{ID: reader, Name: "reader"}}))
	equal(t, "expiration", reply.ExpirationTime.Equal(noon.Add(time.Hour)), true)
	equal(t, "service identities", len(reply.ServiceIdentities), 2)
	equal(t, "datacenters", fmt.Sprint(reply.ServiceIdentities[0].Datacenters), "[dc1 dc2]")
	equal(t, "datacenters of the identity for all of them", len(reply.ServiceIdentities[1].Datacenters), 0)
	equal(t, "template", reply.TemplatedPolicies[0].TemplateID, acl.ReservedIDs+"05")
	equal(t, "secret", isUUID(reply.SecretID) && reply.SecretID != reply.AccessorID, true)
}

func TestACLTokenClone(t *testing.T) {
	s := aclStore(t)
	clone := func(accessor string) (*wire.ACLToken, error) {
		entry, err := prepareACLTokenClone(aclEnv(s, acl.Write), &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{AccessorID: accessor}}, new(wire.ACLToken))
		if err != nil {
			return nil, err
		}
		return entry.Tokens[0], nil
	}
	copied, err := clone(tokenA)
	errorIs(t, err, "")
	if copied.Description != "a" || len(copied.Roles) != 1 || copied.SecretID == secretA || copied.AccessorID == tokenA {
		t.Errorf("the copy is %+v", copied)
	}
	_, err = clone(tokenC)
	errorIs(t, err, "Cannot clone a token created from an auth method")
	_, err = clone(tokenB)
	errorIs(t, err, "token does not exist: ACL not found")
}

func TestACLTokenRead(t *testing.T) {
	s := aclStore(t)
	own := &wire.ACLTokenGetRequest{TokenIDType: wire.ACLTokenBySecret, TokenID: secretB, Expanded: true}
	errorIs(t, ACLTokenRead.Eval(aclEnv(s), own, new(wire.ACLTokenResponse)),
		"ACL system must be bootstrapped before making any requests that require authorization: ACL not found")
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLBootstrap(&wire.ACLTokenBootstrap{Token: wire.ACLToken{AccessorID: "first", SecretID: "first"}})
	})
	read := func(env *Env, idType, id string) (*wire.ACLTokenResponse, error) {
		reply := new(wire.ACLTokenResponse)
		return reply, ACLTokenRead.Eval(env, &wire.ACLTokenGetRequest{TokenIDType: idType, TokenID: id, Expanded: true}, reply)
	}
	got, err := read(aclEnv(s, acl.Read), wire.ACLTokenByAccessor, tokenA)
	errorIs(t, err, "")
	equal(t, "secret for a reader", got.Token.SecretID, "<hidden>")
	equal(t, "redacted", got.Redacted, true)
	equal(t, "roles", len(got.ExpandedRoles), 1)
	equal(t, "policies", len(got.ExpandedPolicies), 2)
	if p := got.ExpandedPolicies[1]; !strings.Contains(p.Rules, `service "web-sidecar-proxy"`) || len(p.ID) != 64 {
		t.Errorf("the policy of the service identity is %+v", p)
	}
	equal(t, "default policy", got.AgentACLDefaultPolicy, "deny")

	got, _ = read(aclEnv(s, acl.Read, acl.Write), wire.ACLTokenByAccessor, tokenA)
	equal(t, "secret for a writer", got.Token.SecretID, secretA)
	got, _ = read(aclEnv(s), wire.ACLTokenBySecret, secretA)
	equal(t, "secret for the owner", got.Token.SecretID, secretA)

	for _, c := range []struct{ idType, id, err string }{
		{wire.ACLTokenByAccessor, tokenA, "Permission denied"}, {wire.ACLTokenBySecret, tokenA, "token does not exist: ACL not found"},
		{wire.ACLTokenBySecret, secretB, "token does not exist: ACL not found"}, {wire.ACLTokenBySecret, "", "token does not exist: ACL not found"},
	} {
		_, err := read(aclEnv(s), c.idType, c.id)
		errorIs(t, err, c.err)
	}
}

func TestACLTokenList(t *testing.T) {
	s := aclStore(t)
	for _, c := range []struct {
		args wire.ACLTokenListRequest
		want int
		err  string
	}{
		{wire.ACLTokenListRequest{}, 2, ""}, // one has expired
		{wire.ACLTokenListRequest{Role: team}, 1, ""},
		{wire.ACLTokenListRequest{Role: "TEAM"}, 1, ""},
		{wire.ACLTokenListRequest{AuthMethod: "m"}, 1, ""},
		{wire.ACLTokenListRequest{ServiceName: "web"}, 0, ""},
		{wire.ACLTokenListRequest{Role: team, Policy: reader}, 0, "can only filter by one of policy, role, serviceName, or methodName at a time"},
	} {
		reply := new(wire.ACLTokenListResponse)
		errorIs(t, ACLTokenList.Eval(aclEnv(s, acl.Read), &c.args, reply), c.err)
		equal(t, fmt.Sprintf("tokens for %+v", c.args), len(reply.Tokens), c.want)
		for _, token := range reply.Tokens {
			equal(t, "secret", token.SecretID, "<hidden>")
		}
	}
}

// TestACLResolve checks that a client agent gets only what its own token has.
func TestACLResolve(t *testing.T) {
	s := aclStore(t)
	policies := func(secret string, ids ...string) string {
		reply := new(wire.ACLPolicyBatchResponse)
		args := &wire.ACLPolicyBatchGetRequest{PolicyIDs: ids, QueryOptions: wire.QueryOptions{Token: secret}}
		if err := ACLPolicyResolve.Eval(aclEnv(s), args, reply); err != nil {
			return err.Error()
		}
		return fmt.Sprint(len(reply.Policies))
	}
	equal(t, "policy of the role", policies(secretA, reader, unknown), "1")
	equal(t, "policy of others", policies(secretA, acl.GlobalManagement.ID), "Permission denied")
	equal(t, "expired token", policies(secretB, reader), "ACL not found")
	reply := new(wire.ACLRoleBatchResponse)
	errorIs(t, ACLRoleResolve.Eval(aclEnv(s), &wire.ACLRoleBatchGetRequest{RoleIDs: []string{team}, QueryOptions: wire.QueryOptions{Token: secretC}}, reply), "Permission denied")
}

func TestACLBootstrap(t *testing.T) {
	s := aclStore(t)
	bootstrap := func(args wire.ACLBootstrapRequest) error {
		reply := new(wire.ACLToken)
		entry, err := ACLBootstrap.PrepareAny(aclEnv(s), &args, reply)
		if err != nil {
			return err
		}
		write(t, s, func(tx *state.Tx) error { return tx.ACLBootstrap(entry.(*wire.ACLTokenBootstrap)) })
		return ACLBootstrap.Result(aclEnv(s), nil, reply)
	}
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{BootstrapSecret: "x"}), "uuid string is wrong length")
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{BootstrapSecret: secretA}), "Provided token cannot be used because a token with that secret already exists.")
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{BootstrapSecret: unknown}), "")
	equal(t, "rights of the token", s.View().ACLTokenBySecret(nil, unknown).Policies[0].Name, acl.GlobalManagement.Name)
	last := s.View().ACLBootstrapIndex()
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{}), fmt.Sprintf("ACL bootstrap no longer allowed (reset index: %d)", last))
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{ResetIndex: 99}), fmt.Sprintf("Invalid bootstrap reset index (specified 99, reset index: %d)", last))
	errorIs(t, bootstrap(wire.ACLBootstrapRequest{ResetIndex: last}), "")
}

func TestUpdateTokenWithRoundedExpiration(t *testing.T) {
	s, exact := aclStore(t), noon.Add(time.Hour+987654321)
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: tokenA, SecretID: secretA, ExpirationTime: &exact}}})
	})
	for _, sent := range []time.Time{exact.Truncate(time.Microsecond), exact.Round(time.Millisecond), exact.Truncate(time.Second)} {
		token := &wire.ACLToken{AccessorID: tokenA, ExpirationTime: &sent}
		errorIs(t, updateToken(aclEnv(s), token), "")
		equal(t, "the stored time", *token.ExpirationTime, exact)
	}
	for _, sent := range []time.Time{exact.Add(time.Second), exact.Add(-time.Second)} {
		errorIs(t, updateToken(aclEnv(s), &wire.ACLToken{AccessorID: tokenA, ExpirationTime: &sent}), "Cannot change expiration time of "+tokenA)
	}
}
