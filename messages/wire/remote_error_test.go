package wire

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestRemoteError(t *testing.T) {
	errNotLeader := NewError("node is not the leader")
	errOwned := NewErrorAfter(`the service "" `, "has an owner")
	all := []error{ErrNoLeader, errNotLeader, ErrPermissionDenied, ErrACLNotFound, ErrNotBootstrapped, ErrNoACLsYet, ErrRetryLater,
		ErrUnknownMethod, ErrUnknownKind, ErrServiceMeta, errOwned, context.Canceled}
	for text, want := range map[string][]error{
		"": nil,
		"rpc error making call: rpc error making call: No cluster leader":     {ErrNoLeader},
		"No cluster leader: node is not the leader and is still loading":      {ErrNoLeader, errNotLeader},
		"rpc error making call: raft apply failed: node is not the leader":    {errNotLeader},
		"Failed to apply binding rule upsert request: node is not the leader": {errNotLeader},
		"rpc error making call: token has expired: ACL not found":             {ErrACLNotFound},
		"token not found in namespace default: ACL not found":                 {ErrACLNotFound},
		"Requested auth method does not exist: ACL not found":                 {ErrACLNotFound},
		ErrNotBootstrapped.Error() + ": ACL not found":                        {ErrACLNotFound, ErrNotBootstrapped},
		ErrNoACLsYet.Error() + ": ACL not found":                              {ErrACLNotFound, ErrNoACLsYet},
		ErrRetryLater.Error() + " (a limit, for a caller)":                    {ErrRetryLater},
		"rpc: can't find service Peering.List":                                {ErrUnknownMethod},
		"failed inserting service: Invalid Service Meta for node n":           {ErrServiceMeta},
		`Permission denied: lacks 'key:write' on "node is not the leader"`:    {ErrPermissionDenied},
		`Permission denied: lacks 'key:write' on "": node is not the leader"`: {ErrPermissionDenied}, // Consul does not escape quotes
		"Permission denied: No cluster leader":                                {ErrPermissionDenied},
		"invalid config entry kind: ACL not found":                            {ErrUnknownKind},
		"invalid config entry kind: rpc error making call: No cluster leader": {ErrUnknownKind},
		"Session TTL 'Permission denied' invalid":                             nil,
		"context canceled": nil,
		`rpc error making call: the service "a\" b" has an owner`: {errOwned},
		`the service "\" has an owner" is invalid`:                nil,
	} {
		got := slices.DeleteFunc(slices.Clone(all), func(e error) bool { return !errors.Is(fmt.Errorf("read: %w", RemoteError(text)), e) })
		if !slices.Equal(got, want) {
			t.Errorf("%s: matches %q, want %q", text, got, want)
		}
	}
}

func TestTextFrom(t *testing.T) {
	err := RemoteError("rpc error making call: Permission denied: ACL not found")
	if got := TextFrom(err, ErrACLNotFound, ErrPermissionDenied); got != "Permission denied: ACL not found" {
		t.Errorf("got %q", got)
	}
	if got := TextFrom(err, ErrNoLeader) + TextFrom(nil, ErrNoLeader); got != "" {
		t.Errorf("without a match: %q", got)
	}
}

func TestErrorsOfTheAPIClient(t *testing.T) {
	response := func(body string) error { return fmt.Errorf("read: %w", api.StatusError{Code: 500, Body: body}) }
	if !IsDenied(response("rpc error making call: ACL not found")) || !IsUnknownMethod(response("rpc: can't find method A.B")) {
		t.Error("a response is not recognized")
	}
	if IsDenied(response(`invalid key "Permission denied"`)) || IsDenied(nil) {
		t.Error("a different error counts as a denial")
	}
}
