package grpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// causes maps agent errors to status codes. The first match wins.
var causes = []struct {
	err  error
	code codes.Code
}{
	{context.Canceled, codes.Canceled},
	{context.DeadlineExceeded, codes.DeadlineExceeded},
	{wire.ErrRPCRateExceeded, codes.ResourceExhausted},
	{wire.ErrRetryElsewhere, codes.ResourceExhausted},
	{messages.ErrOverloaded, codes.ResourceExhausted},
	{wire.ErrRetryLater, codes.Unavailable},
	{messages.ErrNoLeader, codes.Unavailable},
	{messages.ErrNotLeader, codes.Unavailable},
	{messages.ErrUnavailable, codes.Unavailable},
	{messages.ErrLeaving, codes.Unavailable},
	{wire.ErrNoACLsYet, codes.Unavailable},
	{endpoint.ErrTokenUnchecked, codes.Unavailable},
	{wire.ErrPermissionDenied, codes.PermissionDenied},
	{wire.ErrACLNotFound, codes.Unauthenticated},
	{wire.ErrACLDisabled, codes.FailedPrecondition},
	{endpoint.ErrNoTokenCopies, codes.FailedPrecondition},
	{connectca.ErrNotReady, codes.FailedPrecondition},
}

// codeOf returns the status code for an agent error, or other if the error is not recognized.
func codeOf(err error, other codes.Code) codes.Code {
	for _, c := range causes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	return other
}

// statusOf returns an error with a status code.
func statusOf(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codeOf(err, codes.Internal), err.Error())
}

// isTransient reports whether the same request may succeed later, so that its stream can stay open. acl.down_policy closes streams.
func isTransient(err error) bool {
	code := codeOf(err, codes.Internal)
	return code == codes.Unavailable && !errors.Is(err, endpoint.ErrTokenUnchecked) || code == codes.ResourceExhausted
}
