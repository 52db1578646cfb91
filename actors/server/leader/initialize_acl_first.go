package leader

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-uuid"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// initializeFirstACLs creates the policies and tokens of acl.bootstrap that do not exist, once for the
// life of the cluster. What an operator changes or deletes later stays as it is. If a leader fails
// before it has written all, the next one writes the rest.
//
// An error would make the leader try again for ever. Objects that cannot be created because their name
// or ID is taken are therefore left out.
func initializeFirstACLs(ctx context.Context, view *state.View, d *ACL) error {
	if len(d.Policies)+len(d.Tokens) == 0 || view.SystemMetadata(nil, wire.MetadataFirstACLs) != "" {
		return nil
	}
	policies, idOf, err := firstPolicies(view, d.Policies)
	if err != nil {
		return err
	}
	if len(policies) > 0 {
		if err := propose(ctx, d.Term, wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: policies}); err != nil {
			return fmt.Errorf("write the policies of acl.bootstrap: %w", err)
		}
	}
	tokens, err := firstTokens(view, d.Tokens, idOf, time.Now())
	if err != nil {
		return err
	}
	if err := proposeFirstTokens(ctx, view, d, tokens); err != nil {
		return fmt.Errorf("write the tokens of acl.bootstrap: %w", err)
	}
	d.Logger.Info("created the initial policies and tokens from acl.bootstrap",
		zap.Int("policies", len(policies)), zap.Int("tokens", len(tokens)), zap.Int("existed", len(d.Policies)+len(d.Tokens)-len(policies)-len(tokens)))
	return propose(ctx, d.Term, wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataFirstACLs, Value: "true"},
	})
}

// firstPolicies returns the policies whose names are free, and the IDs of all policies by name.
func firstPolicies(view *state.View, wanted []wire.ACLPolicy) (policies []*wire.ACLPolicy, idOf map[string]string, err error) {
	idOf = map[string]string{acl.GlobalManagement.Name: acl.GlobalManagement.ID, acl.GlobalReadOnly.Name: acl.GlobalReadOnly.ID}
	for _, p := range wanted {
		if existing := view.ACLPolicyByName(nil, p.Name); existing != nil {
			idOf[p.Name] = existing.ID
			continue
		}
		if p.ID, err = uuid.GenerateUUID(); err != nil {
			return nil, nil, fmt.Errorf("generate an ID for policy %s: %w", p.Name, err)
		}
		p.SetHash()
		policies, idOf[p.Name] = append(policies, &p), p.ID
	}
	return policies, idOf, nil
}

// firstTokens returns the tokens whose accessors and secrets are free, with links by ID.
func firstTokens(view *state.View, wanted []wire.ACLToken, idOf map[string]string, now time.Time) (tokens []*wire.ACLToken, err error) {
	taken := func(id string) bool {
		return view.ACLTokenByAccessor(nil, id) != nil || view.ACLTokenBySecret(nil, id) != nil
	}
	for _, t := range wanted {
		if taken(t.SecretID) || t.AccessorID != "" && taken(t.AccessorID) {
			continue
		}
		if t.AccessorID == "" {
			if t.AccessorID, err = uuid.GenerateUUID(); err != nil {
				return nil, fmt.Errorf("generate a token accessor ID: %w", err)
			}
		}
		t.Policies = slices.Clone(t.Policies)
		for i := range t.Policies {
			t.Policies[i] = wire.ACLLink{ID: idOf[t.Policies[i].Name]}
		}
		t.CreateTime = now.Round(0)
		t.SetHash()
		tokens = append(tokens, &t)
	}
	return tokens, nil
}

// proposeFirstTokens writes the tokens. The first one that may do everything counts as the bootstrap:
// otherwise any client could still create such a token.
func proposeFirstTokens(ctx context.Context, view *state.View, d *ACL, tokens []*wire.ACLToken) error {
	rest := tokens
	if view.ACLBootstrapIndex() == 0 && d.InitialManagement == "" {
		if i := slices.IndexFunc(tokens, managesAll); i >= 0 {
			if err := propose(ctx, d.Term, wire.ACLBootstrapRequestType, &wire.ACLTokenBootstrap{Token: *tokens[i]}); err != nil {
				return err
			}
			rest = slices.Delete(slices.Clone(tokens), i, i+1)
		}
	}
	if len(rest) == 0 {
		return nil
	}
	return propose(ctx, d.Term, wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: rest})
}

func managesAll(t *wire.ACLToken) bool {
	return slices.ContainsFunc(t.Policies, func(l wire.ACLLink) bool { return strings.EqualFold(l.ID, acl.GlobalManagement.ID) })
}
