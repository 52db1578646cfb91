package leader

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-uuid"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ACL says what a new leader writes for access control.
type ACL struct {
	Term *leading.Term // required: nothing is written after it has ended
	// Primary says that this datacenter owns the policies and the global tokens.
	Primary bool
	// InitialManagement is the secret of a management token that always exists. Empty: an operator makes one.
	InitialManagement string
	// Policies and Tokens are created once for the life of the cluster. The tokens name their policies,
	// which are among Policies or built in.
	Policies []wire.ACLPolicy
	Tokens   []wire.ACLToken
	Logger   *zap.Logger // required
}

// serverSecretPrefix begins the secret of the servers' own token; 96 random bits follow. A leader replaces a secret without it:
// earlier versions have passed that on to replicas, with the registrations of servers.
const serverSecretPrefix = "00000002-"

// initializeACL writes the built-in objects of access control that the state lacks, and the token that
// the servers have for their own requests.
func initializeACL(ctx context.Context, view *state.View, d *ACL) error {
	if d == nil {
		return nil
	}
	if d.Primary || view.AwaitsRestore() && d.InitialManagement != "" { // a waiting secondary is not in the WAN pool
		if err := initializePolicies(ctx, view, d); err != nil {
			return err
		}
		if err := initializeTokens(ctx, view, d); err != nil {
			return err
		}
	}
	if d.Primary {
		if err := initializeFirstACLs(ctx, view, d); err != nil {
			return err
		}
	}
	if strings.HasPrefix(view.SystemMetadata(nil, wire.SystemMetadataServerToken), serverSecretPrefix) {
		return nil // another one would be unknown to servers that are a moment behind
	}
	secret, err := uuid.GenerateUUID()
	if err != nil {
		return fmt.Errorf("create the server management token: %w", err)
	}
	secret = serverSecretPrefix + secret[len(serverSecretPrefix):]
	return propose(ctx, d.Term, wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: secret},
	})
}

// initializePolicies writes the built-in policies, or their rules if another version of Consul has
// written them. Their names may have been changed.
func initializePolicies(ctx context.Context, view *state.View, d *ACL) error {
	req := &wire.ACLPolicyBatchSet{}
	for _, p := range state.ACLBuiltinPolicies() {
		existing := view.ACLPolicy(nil, p.ID)
		if existing != nil && existing.Rules == p.Rules {
			continue
		}
		if existing != nil {
			p.Name, p.Description = existing.Name, existing.Description
			p.SetHash()
		}
		req.Policies = append(req.Policies, p)
	}
	if len(req.Policies) == 0 {
		return nil
	}
	if err := propose(ctx, d.Term, wire.ACLPolicySetRequestType, req); err != nil {
		return fmt.Errorf("write the built-in policies: %w", err)
	}
	return nil
}

// initializeTokens writes the anonymous token and the management token of the configuration, if they are
// missing. Both may be missing at any time: the configuration has another token now, or a snapshot of another
// cluster was restored.
func initializeTokens(ctx context.Context, view *state.View, d *ACL) error {
	now := time.Now()
	if view.ACLTokenBySecret(nil, wire.ACLTokenAnonymousSecret) == nil {
		t := &wire.ACLToken{
			AccessorID: wire.ACLTokenAnonymousID, SecretID: wire.ACLTokenAnonymousSecret, Description: "Anonymous Token", CreateTime: now.Round(0),
		}
		t.SetHash()
		if err := propose(ctx, d.Term, wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}}); err != nil {
			return fmt.Errorf("write the anonymous token: %w", err)
		}
	}
	if d.InitialManagement == "" {
		return nil
	}
	if t := view.ACLTokenBySecret(nil, d.InitialManagement); t != nil && !t.Expired(now) {
		if !managesAll(t) {
			d.Logger.Warn("the acl.tokens.initial_management token already exists without the policy "+acl.GlobalManagement.Name+
				": its permissions are unchanged. Configure another secret if you need a management token", zap.String("accessor", t.AccessorID))
		}
		return nil
	}
	accessor, err := uuid.GenerateUUID()
	if err != nil {
		return fmt.Errorf("create the initial management token: %w", err)
	}
	t := endpoint.ManagementToken("Initial Management Token", accessor, d.InitialManagement, now)
	if view.ACLBootstrapIndex() == 0 {
		err = propose(ctx, d.Term, wire.ACLBootstrapRequestType, &wire.ACLTokenBootstrap{Token: *t})
	} else {
		err = propose(ctx, d.Term, wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}})
	}
	if err != nil {
		return fmt.Errorf("write the initial management token: %w", err)
	}
	return nil
}

// propose commits an entry whose only result is its error.
func propose(ctx context.Context, term *leading.Term, t wire.MessageType, body any) error {
	_, err := term.Propose(ctx, t, body)
	return err
}
