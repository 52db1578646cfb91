package replication

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxRead is how many objects one request asks for. Each may have 512 KiB.
	maxRead = 64
	// readAttempts is how often the ACLs are read while they keep changing. The last result is used even so, or a busy primary datacenter
	// would never be replicated.
	readAttempts = 3
)

var errRedacted = errors.New("the replication token cannot read token secrets: it needs acl = \"write\"")

// aclLists holds the primary datacenter's lists of ACL objects.
type aclLists struct {
	policies []*wire.ACLPolicyStub
	roles    []*wire.ACLRole
	tokens   []*wire.ACLToken
	indexes  map[subject]uint64
}

func newACLLists() *aclLists { return &aclLists{indexes: map[subject]uint64{}} }

// list reads one of the lists.
func (r *replicator) list(ctx context.Context, s subject, opts wire.QueryOptions, into *aclLists) (err error) {
	switch s {
	case policies:
		var reply wire.ACLPolicyListResponse
		err = r.Read(ctx, &endpoint.ACLPolicyList, &wire.ACLPolicyListRequest{Datacenter: r.Primary, QueryOptions: opts}, &reply)
		into.policies, into.indexes[s] = reply.Policies, reply.Index
	case roles:
		var reply wire.ACLRoleListResponse
		err = r.Read(ctx, &endpoint.ACLRoleList, &wire.ACLRoleListRequest{Datacenter: r.Primary, QueryOptions: opts}, &reply)
		into.roles, into.indexes[s] = reply.Roles, reply.Index
	default:
		var reply wire.ACLTokenListResponse
		err = r.Read(ctx, &endpoint.ACLTokenList, &wire.ACLTokenListRequest{IncludeGlobal: true, Datacenter: r.Primary, QueryOptions: opts}, &reply)
		into.tokens, into.indexes[s] = reply.Tokens, reply.Index
	}
	return err
}

// listAll reads lists from the primary datacenter's leader.
func (r *replicator) listAll(ctx context.Context, subjects ...subject) (*aclLists, error) {
	lists := newACLLists()
	for _, s := range subjects {
		if err := r.list(ctx, s, wire.QueryOptions{}, lists); err != nil {
			return nil, err
		}
	}
	return lists, nil
}

// readACLs returns the primary datacenter's ACL objects at one moment, with the index of each subject. That takes several requests, so it
// starts again if policies or roles change in between.
func (r *replicator) readACLs(ctx context.Context, local aclSet) (target aclSet, indexes map[subject]uint64, err error) {
	for attempt := 1; ; attempt++ {
		lists, err := r.listAll(ctx, r.aclSubjects()...)
		if err != nil {
			return target, nil, err
		}
		if target, err = r.fetch(ctx, local, lists); err != nil || attempt == readAttempts {
			return target, lists.indexes, err
		}
		again, err := r.listAll(ctx, policies, roles)
		if err != nil || again.indexes[policies] == lists.indexes[policies] && again.indexes[roles] == lists.indexes[roles] {
			return target, lists.indexes, err
		}
	}
}

// fetch returns the listed objects in full. It reads those that differ from the local ones, and uses the local object for the others. The
// result has no tokens if they are not replicated, or if their secrets are hidden.
func (r *replicator) fetch(ctx context.Context, local aclSet, lists *aclLists) (target aclSet, err error) {
	target.policies, err = complete(lists.policies, local.policies, func(p *wire.ACLPolicyStub) string { return p.ID }, samePolicy,
		func(ids []string) (map[string]*wire.ACLPolicy, error) {
			var reply wire.ACLPolicyBatchResponse
			err := r.Read(ctx, &endpoint.ACLPolicyBatchRead, &wire.ACLPolicyBatchGetRequest{PolicyIDs: ids, Datacenter: r.Primary}, &reply)
			return byID(reply.Policies, policyID), err
		})
	if err != nil {
		return target, err
	}
	target.roles = byID(lists.roles, roleID) // the list has every field
	for id, role := range target.roles {
		if target.sameRole(local.roles[id], role) {
			target.roles[id] = local.roles[id]
		}
	}
	if !r.ACLTokens || slices.ContainsFunc(lists.tokens, func(t *wire.ACLToken) bool { return t.SecretID == wire.ACLHiddenSecret }) {
		return target, nil
	}
	target.tokens, err = complete(lists.tokens, local.tokens, tokenID, target.sameToken, func(ids []string) (map[string]*wire.ACLToken, error) {
		var reply wire.ACLTokenBatchResponse
		err := r.Read(ctx, &endpoint.ACLTokenBatchRead, &wire.ACLTokenBatchGetRequest{AccessorIDs: ids, Datacenter: r.Primary}, &reply)
		if err == nil && (reply.Redacted || reply.Removed) {
			err = errRedacted
		}
		return byID(reply.Tokens, tokenID), err
	})
	if errors.Is(err, errRedacted) {
		err = nil
	}
	return target, err
}

// complete returns the full objects for a list, by ID.
func complete[Listed, T any](
	list []*Listed, local map[string]*T, id func(*Listed) string, same func(*T, *Listed) bool, read func(ids []string) (map[string]*T, error),
) (map[string]*T, error) {
	objects := make(map[string]*T, len(list))
	var missing []string
	for _, listed := range list {
		if have := local[id(listed)]; same(have, listed) {
			objects[id(listed)] = have
		} else {
			missing = append(missing, id(listed))
		}
	}
	for ids := range slices.Chunk(missing, maxRead) {
		found, err := read(ids)
		if err != nil {
			return nil, err
		}
		maps.Copy(objects, found)
	}
	return objects, nil
}
