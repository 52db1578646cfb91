package grpc

import (
	"context"
	"strings"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Login exchanges a bearer token for an ACL token.
func (s *services) Login(ctx context.Context, req *pbacl.LoginRequest) (*pbacl.LoginResponse, error) {
	if err := noTenancy(req.GetNamespace(), req.GetPartition()); err != nil {
		return nil, err
	}
	token := new(wire.ACLToken)
	args := &wire.ACLLoginRequest{Datacenter: req.GetDatacenter(), Auth: &wire.ACLLoginParams{AuthMethod: req.GetAuthMethod(), BearerToken: req.GetBearerToken(), Meta: req.GetMeta()}}
	if err := dispatch.Do(ctx, s.access(ctx), operations.ACLLogin, args, token); err != nil {
		return nil, loginError(err)
	}
	return &pbacl.LoginResponse{Token: &pbacl.LoginToken{AccessorId: token.AccessorID, SecretId: token.SecretID}}, nil
}

// loginError returns the status for a failed login. An unrecognized error is attributed to the credential.
func loginError(err error) error {
	if _, text, ok := strings.Cut(wire.TextFrom(err, wire.ErrACLNotFound), ": "); ok {
		return status.Error(codes.InvalidArgument, text)
	}
	return status.Error(codeOf(err, codes.Unauthenticated), err.Error())
}

// Logout deletes a token that a login has created.
func (s *services) Logout(ctx context.Context, req *pbacl.LogoutRequest) (*pbacl.LogoutResponse, error) {
	if req.GetToken() == "" {
		return nil, status.Error(codes.InvalidArgument, "token is required")
	}
	var done bool
	err := s.cfg.Invoker.As(acl.Token(req.GetToken())).Invoke(ctx, &endpoint.ACLLogout, &wire.ACLLogoutRequest{Datacenter: req.GetDatacenter()}, &done)
	if err != nil && codeOf(err, codes.Internal) != codes.Unauthenticated { // an unknown token is as good as logged out
		return nil, err
	}
	return &pbacl.LogoutResponse{}, nil
}
