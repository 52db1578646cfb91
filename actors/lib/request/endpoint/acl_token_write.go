package endpoint

import (
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// MinTokenTTL is the shortest time for which a token can be created.
const MinTokenTTL = time.Minute

// ACLTokenSet creates a token, or changes the one with the accessor.
var ACLTokenSet = Change[wire.ACLTokenSetRequest, wire.ACLTokenBatchSet, wire.ACLToken]{
	"ACL.TokenSet", PrimaryUnlessLocalToken, wire.ACLTokenSetRequestType, prepareACLToken, writtenToken,
}

func writtenToken(env *Env, result any, reply *wire.ACLToken) error {
	if err, ok := result.(error); ok {
		return fmt.Errorf("Failed to apply token write request: %w", err)
	}
	return newest(env.View.ACLTokenByAccessor(nil, reply.AccessorID), reply)
}

func prepareACLToken(env *Env, args *wire.ACLTokenSetRequest, reply *wire.ACLToken) (*wire.ACLTokenBatchSet, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	t := args.ACLToken
	var err error
	if t.AccessorID == "" || args.Create {
		err = createToken(env, &t)
		if err == nil && t.AuthMethod != "" {
			err = errors.New("AuthMethod field is disallowed outside of login")
		}
	} else {
		err = updateToken(env, &t)
	}
	if err == nil {
		err = completeToken(env, &t)
	}
	reply.AccessorID = t.AccessorID
	return &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{&t}}, err
}

// createToken checks and fills in what a token gets when it is created and keeps for good.
func createToken(env *Env, t *wire.ACLToken) error {
	if !t.Local && !env.primary() {
		return fmt.Errorf("Cannot upsert global tokens within this datacenter: write them in the primary datacenter, %s", env.ACL.PrimaryDatacenter)
	}
	for _, id := range []struct {
		name  string
		value *string
	}{{"AccessorID", &t.AccessorID}, {"SecretID", &t.SecretID}} {
		switch {
		case *id.value == "":
			unused, err := env.unusedID(env.tokenIDTaken)
			if err != nil {
				return err
			}
			*id.value = unused
		case reservedID(*id.value):
			return fmt.Errorf("Invalid Token: %s - UUIDs with the prefix %q are reserved", id.name, acl.ReservedIDs)
		case !isUUID(*id.value):
			return fmt.Errorf("Invalid Token: %s - not a valid UUID", id.name)
		case env.tokenIDTaken(*id.value):
			return fmt.Errorf("Invalid Token: %s is already in use", id.name)
		}
	}
	t.CreateTime = env.Now.Round(0) // without the monotonic clock
	return setExpiration(t)
}

// tokenIDTaken reports whether an ID is an accessor or a secret.
func (env *Env) tokenIDTaken(id string) bool {
	return env.View.ACLTokenByAccessor(nil, id) != nil || env.View.ACLTokenBySecret(nil, id) != nil
}

func setExpiration(t *wire.ACLToken) error {
	switch {
	case t.ExpirationTTL < 0:
		return fmt.Errorf("Token Expiration TTL '%s' should be > 0", t.ExpirationTTL)
	case t.ExpirationTTL > 0 && t.Expires():
		return errors.New("Token Expiration TTL and Expiration Time cannot both be set")
	case t.ExpirationTTL > 0:
		at := t.CreateTime.Add(t.ExpirationTTL)
		t.ExpirationTime, t.ExpirationTTL = &at, 0
	}
	if !t.Expires() {
		t.ExpirationTime = nil
		return nil
	}
	switch in := t.ExpirationTime.Sub(t.CreateTime); {
	case in < 0:
		return errors.New("ExpirationTime cannot be before CreateTime")
	case in < MinTokenTTL:
		return fmt.Errorf("ExpirationTime cannot be less than %s in the future (was %s)", MinTokenTTL, in)
	}
	return nil
}

// updateToken checks that a request leaves alone what a token keeps for good, and fills it in. Clients may round the expiration
// time, because few languages keep nanoseconds.
func updateToken(env *Env, t *wire.ACLToken) error {
	if !isUUID(t.AccessorID) {
		return errors.New("AccessorID is not a valid UUID")
	}
	existing := env.View.ACLTokenByAccessor(nil, t.AccessorID)
	switch {
	case existing == nil || existing.Expired(env.Now):
		return fmt.Errorf("Cannot find token %q", t.AccessorID)
	case t.SecretID != "" && t.SecretID != existing.SecretID:
		return errors.New("Changing a token's SecretID is not permitted")
	case t.Local != existing.Local:
		return fmt.Errorf("Cannot toggle local mode of %s", t.AccessorID)
	case t.AuthMethod != "" && t.AuthMethod != existing.AuthMethod:
		return fmt.Errorf("Cannot change AuthMethod of %s", t.AccessorID)
	case t.ExpirationTTL != 0, t.Expires() && (!existing.Expires() || existing.ExpirationTime.Sub(*t.ExpirationTime).Abs() >= time.Second):
		return fmt.Errorf("Cannot change expiration time of %s", t.AccessorID)
	}
	t.AccessorID, t.SecretID, t.AuthMethod = existing.AccessorID, existing.SecretID, existing.AuthMethod
	t.ExpirationTime, t.CreateTime = existing.ExpirationTime, existing.CreateTime
	return nil
}

// completeToken checks and normalizes the rights of a token.
func completeToken(env *Env, t *wire.ACLToken) (err error) {
	if t.Roles, err = roleLinks(env, t.Roles); err != nil {
		return err
	}
	for _, l := range t.Roles {
		if env.View.ACLRole(nil, l.ID) == nil {
			return fmt.Errorf("No such ACL role with ID %q", l.ID)
		}
	}
	if t.Policies, err = policyLinks(env, t.Policies); err != nil {
		return err
	}
	for _, l := range t.Policies {
		if env.View.ACLPolicy(nil, l.ID) == nil {
			return fmt.Errorf("No such ACL policy with ID %q", l.ID)
		}
	}
	if t.ACLIdentities, err = normalIdentities(&t.ACLIdentities, "token", t.Local); err != nil {
		return err
	}
	t.SetHash()
	return admitToken(env, t)
}

// ACLTokenClone creates a token with the rights of another one.
var ACLTokenClone = Change[wire.ACLTokenSetRequest, wire.ACLTokenBatchSet, wire.ACLToken]{
	"ACL.TokenClone", PrimaryUnlessLocalToken, wire.ACLTokenSetRequestType, prepareACLTokenClone, writtenToken,
}

func prepareACLTokenClone(env *Env, args *wire.ACLTokenSetRequest, reply *wire.ACLToken) (*wire.ACLTokenBatchSet, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	original := env.View.ACLTokenByAccessor(nil, args.ACLToken.AccessorID)
	switch {
	case original == nil || original.Expired(env.Now):
		return nil, notFound("token")
	case original.AuthMethod != "":
		return nil, errors.New("Cannot clone a token created from an auth method")
	}
	t := wire.ACLToken{
		Name: original.Name, Description: original.Description, Policies: original.Policies, Roles: original.Roles, ACLIdentities: original.ACLIdentities,
		Local: original.Local, ExpirationTime: original.ExpirationTime,
	}
	if args.ACLToken.Description != "" {
		t.Description = args.ACLToken.Description
	}
	if err := createToken(env, &t); err != nil {
		return nil, err
	}
	if err := completeToken(env, &t); err != nil {
		return nil, err
	}
	reply.AccessorID = t.AccessorID
	return &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{&t}}, nil
}

// ACLTokenDelete deletes a token. The reply is its accessor.
var ACLTokenDelete = Change[wire.ACLTokenDeleteRequest, wire.ACLTokenBatchDelete, string]{
	"ACL.TokenDelete", PrimaryUnlessLocalToken, wire.ACLTokenDeleteRequestType, prepareACLTokenDelete, deleted[string]("token"),
}

func prepareACLTokenDelete(env *Env, args *wire.ACLTokenDeleteRequest, reply *string) (*wire.ACLTokenBatchDelete, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	switch {
	case !isUUID(args.TokenID):
		return nil, errors.New("Accessor ID is missing or an invalid UUID")
	case args.TokenID == wire.ACLTokenAnonymousID:
		return nil, errors.New("Delete operation not permitted on the anonymous token")
	}
	t := env.View.ACLTokenByAccessor(nil, args.TokenID)
	switch {
	case t == nil:
		return nil, notFound("token")
	case t.SecretID == args.Token:
		return nil, errors.New("Deletion of the request's authorization token is not permitted")
	}
	*reply = t.AccessorID
	return &wire.ACLTokenBatchDelete{TokenIDs: []string{t.AccessorID}}, nil
}
