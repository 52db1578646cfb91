package operations

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	// ACLOIDCAuthURL begins an OIDC login, and returns the URL of the provider's login page. It stores nothing.
	ACLOIDCAuthURL = &dispatch.Operation[wire.ACLOIDCAuthURLRequest, wire.ACLOIDCAuthURLResponse]{Method: endpoint.ACLOIDCAuthURLMethod, Run: oidcAuthURL}
	// ACLOIDCCallback finishes an OIDC login: it redeems the authorization code at the provider, and creates a token.
	ACLOIDCCallback = &dispatch.Operation[wire.ACLOIDCCallbackRequest, wire.ACLToken]{Method: endpoint.ACLOIDCCallbackMethod, Run: oidcCallback}
)

func oidcAuthURL(ctx context.Context, a dispatch.Access, args *wire.ACLOIDCAuthURLRequest, reply *wire.ACLOIDCAuthURLResponse) error {
	env := a.Env(ctx)
	client, err := newOIDCClient(a, env, args.Auth.AuthMethod)
	if err != nil {
		return err
	}
	if uri := args.Auth.RedirectURI; !client.config.AllowsRedirect(uri) {
		return oidcRejected("the redirect URI %q is not allowed; add it to AllowedRedirectURIs in the auth method %q", uri, client.method)
	}
	pending := oidcstate.Begin(&args.Auth, env.Now)
	state, err := client.states.Seal(pending)
	if err != nil {
		return oidcRejected("%w", err)
	}
	return dispatch.Feature[issuers](a).limited(ctx, client.method, func(ctx context.Context) (err error) {
		reply.AuthURL, err = client.authURL(ctx, pending, state)
		return err
	})
}

func oidcCallback(ctx context.Context, a dispatch.Access, args *wire.ACLOIDCCallbackRequest, reply *wire.ACLToken) error {
	env := a.Env(ctx)
	client, err := newOIDCClient(a, env, args.Auth.AuthMethod)
	if err != nil {
		return err
	}
	if args.Auth.State == "" || args.Auth.Code == "" {
		return oidcRejected("State and Code are required; copy them from the provider's redirect")
	}
	pending, err := client.states.Open(args.Auth.State, args.Auth.ClientNonce, env.Now)
	if err != nil {
		return oidcRejected("%w", err)
	}
	if err := endpoint.CheckStateUnused(env, pending); err != nil {
		return err
	}
	var id *authmethod.Identity
	err = dispatch.Feature[issuers](a).limited(ctx, client.method, func(ctx context.Context) (err error) {
		id, err = client.redeem(ctx, pending, args.Auth.Code)
		return err
	})
	if err != nil {
		return err
	}
	// Only a user whom the provider has authenticated gets this far, so anonymous requests never write to the log.
	err = finishOIDCLogin(ctx, a, args, pending, id, reply)
	switch {
	case errors.Is(err, messages.ErrNotLeader): // not wrapped, because a retry would redeem the code twice
		return oidcRejected("the cluster elected a new leader during the login; log in again")
	case errors.Is(err, wire.ErrPermissionDenied) && !errors.Is(err, endpoint.ErrMayBeRestricted):
		return fmt.Errorf("%w: no binding rule of the auth method %q grants this user any permissions; %s", err, client.method, denialAdvice(id))
	}
	return err
}

// denialAdvice names the likely reason why no binding rule matched. It reveals neither claim values nor rules.
func denialAdvice(id *authmethod.Identity) string {
	switch {
	case len(id.Unreadable) > 0:
		return id.ExplainUnreadable()
	case len(id.Absent) > 0:
		return fmt.Sprintf("the provider did not send the claims %q: check OIDCScopes and the client's claims at the provider", id.Absent)
	}
	return "ask an operator for access"
}

// finishOIDCLogin records the state as used, and then creates the token.
func finishOIDCLogin(ctx context.Context, a dispatch.Access, args *wire.ACLOIDCCallbackRequest, p *oidcstate.Login, id *authmethod.Identity, reply *wire.ACLToken) error {
	if err := a.CommitExclusively(ctx, endpoint.UsedStatesKey(p), endpoint.ACLOIDCUseState(p), args, reply); err != nil {
		return err
	}
	login := &wire.ACLLoginRequest{Auth: &wire.ACLLoginParams{AuthMethod: args.Auth.AuthMethod, Meta: p.Meta}}
	return commitLogin(ctx, a, id, login, reply)
}

// newOIDCClient returns the client for an auth method, if this server is the leader.
func newOIDCClient(a dispatch.Access, env *endpoint.Env, name string) (*oidcClient, error) {
	if s := a.Agent().Raft.Load(); !s.Leads() || !s.Ready {
		return nil, messages.ErrNotLeader
	}
	method, err := endpoint.LoginMethod(env, &wire.ACLLoginRequest{Auth: &wire.ACLLoginParams{AuthMethod: name}})
	if err != nil {
		return nil, err
	}
	parsed, err := authmethod.Parse(method)
	if err != nil {
		return nil, fmt.Errorf("auth method %q: %w", method.Name, err)
	}
	config, ok := parsed.(*authmethod.OIDC)
	if !ok {
		return nil, oidcRejected("the auth method %q has the type %s, not oidc; log in with a bearer token", method.Name, method.Type)
	}
	states, err := oidcstate.NewCipher(env.View.SystemMetadata(nil, wire.SystemMetadataServerToken), method)
	return &oidcClient{method: method.Name, config: config, states: states, issuers: dispatch.Feature[issuers](a)}, err
}

func oidcRejected(format string, args ...any) error {
	return fmt.Errorf("%w: %w", wire.ErrOIDCRejected, fmt.Errorf(format, args...))
}
