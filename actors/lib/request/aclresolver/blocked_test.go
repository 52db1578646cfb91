package aclresolver

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestDenialSaysWhyTheTokenIsUnchecked(t *testing.T) {
	why := errors.New("this agent reports ca-mismatch")
	r := New(Config{Enabled: true, Tokens: new(messages.Published[messages.AgentTokens]), Remote: &Remote{
		Read:    func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) { return nil, why },
		Blocked: func() error { return why },
	}})
	err := endpoint.May(r.Rights(acl.Token("s")), acl.OperatorRead)
	if !errors.Is(err, wire.ErrPermissionDenied) || !strings.HasSuffix(err.Error(), why.Error()) {
		t.Errorf("err = %v, want a denial that ends in %q", err, why)
	}
}
