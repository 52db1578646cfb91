package endpoint

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLBootstrap creates the first management token. It is not in Methods, because the leader looks for
// the reset index in a file: actors/lib/request/dispatch does that.
var ACLBootstrap = Change[wire.ACLBootstrapRequest, wire.ACLTokenBootstrap, wire.ACLToken]{
	"ACL.BootstrapTokens", AnyDC, wire.ACLBootstrapRequestType, prepareACLBootstrap, writtenToken,
}

func prepareACLBootstrap(env *Env, args *wire.ACLBootstrapRequest, reply *wire.ACLToken) (*wire.ACLTokenBootstrap, error) {
	if err := env.mayACL(acl.Anyone); err != nil {
		return nil, err
	}
	if !env.primary() {
		return nil, fmt.Errorf("%w for a bootstrap in a secondary datacenter: send it to an agent in the primary datacenter, %s", wire.ErrACLDisabled, env.ACL.PrimaryDatacenter)
	}
	if last := env.View.ACLBootstrapIndex(); last != 0 && args.ResetIndex == 0 {
		return nil, fmt.Errorf("%w (reset index: %d)", state.ErrBootstrapNotAllowed, last)
	} else if last != 0 && args.ResetIndex != last {
		return nil, fmt.Errorf("Invalid bootstrap reset index (specified %d, reset index: %d)", args.ResetIndex, last)
	}
	if args.BootstrapSecret != "" {
		if _, err := uuid.ParseUUID(args.BootstrapSecret); err != nil {
			return nil, err
		}
		if env.tokenIDTaken(args.BootstrapSecret) {
			return nil, errors.New("Provided token cannot be used because a token with that secret already exists.")
		}
	}
	accessor, err := env.unusedID(env.tokenIDTaken)
	if err != nil {
		return nil, err
	}
	secret := args.BootstrapSecret
	if secret == "" {
		if secret, err = env.unusedID(env.tokenIDTaken); err != nil {
			return nil, err
		}
	}
	reply.AccessorID = accessor
	return &wire.ACLTokenBootstrap{
		Token: *ManagementToken("Bootstrap Token (Global Management)", accessor, secret, env.Now), ResetIndex: args.ResetIndex,
	}, nil
}

// ManagementToken returns a token with all rights.
func ManagementToken(description, accessor, secret string, now time.Time) *wire.ACLToken {
	t := &wire.ACLToken{
		AccessorID: accessor, SecretID: secret, Description: description,
		Policies: []wire.ACLLink{{ID: acl.GlobalManagement.ID}}, CreateTime: now.Round(0),
	}
	t.SetHash()
	return t
}
