package endpoint

import (
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	// WebLogout records that a login to the web interface has ended, so that agents reject copies of its cookie.
	WebLogout = Change[wire.WebLogoutRequest, wire.SystemMetadataRequest, bool]{"ACL.WebLogout", AnyDC, wire.SystemMetadataRequestType, prepareWebLogout, resultErr[bool]}
	// WebLogoutRead reports whether the login in Key has ended.
	WebLogoutRead = Read[wire.KeyRequest, wire.WebLogoutResponse]{"ACL.WebLogoutRead", AnyDC, webLogoutRead}
)

var webLogin = lazyregexp.New(`^[\w-]{16}$`)

func webLogoutsKey(login string) string { return fmt.Sprintf("web-logouts/%.2s", login) }

func prepareWebLogout(env *Env, args *wire.WebLogoutRequest, reply *bool) (*wire.SystemMetadataRequest, error) {
	if err := env.mayACL(acl.AnyToken); err != nil {
		return nil, err
	}
	if g, ok := env.Rights.(*acl.Grant); ok && g.Anonymous {
		return nil, fmt.Errorf("%w: send the login's token", wire.ErrPermissionDenied)
	}
	if !webLogin().MatchString(args.Login) {
		return nil, fmt.Errorf("%w: a login ID has 16 characters in base64url", wire.ErrInvalidRequest)
	}
	if *reply = true; hasNonce(env, webLogoutsKey(args.Login), args.Login) {
		return nil, nil
	}
	return addNonce(env, webLogoutsKey(args.Login), args.Login, env.Now.Add(wire.WebLoginTime).Unix(), "logouts")
}

func webLogoutRead(env *Env, args *wire.KeyRequest, reply *wire.WebLogoutResponse) error {
	reply.Index, reply.LoggedOut = env.View.LastIndex(), hasNonce(env, webLogoutsKey(args.Key), args.Key)
	return env.mayACL(acl.Anyone)
}
