package snapshot

import (
	"bytes"
	"crypto/sha256"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// meshCATypes lists the types of the mesh CA's records.
var meshCATypes = []wire.MessageType{wire.ConnectCARequestType, wire.ConnectCAProviderStateType, wire.ConnectCAConfigType}

// decidesAccess reports whether a record is about ACLs, the mesh CA, a secure cluster's credentials or its members.
func decidesAccess(t wire.MessageType, data any) bool {
	if r, ok := data.(*wire.RegisterRequest); ok {
		return r.Service == nil && (r.Check == nil || r.Check.CheckID == wire.SerfCheckID)
	}
	return slices.Contains(meshCATypes, t) ||
		slices.Contains([]wire.MessageType{wire.SystemMetadataRequestType, wire.ACLTokenSetRequestType, wire.ACLPolicySetRequestType, wire.ACLRoleSetRequestType}, t)
}

// stateOf restores snapshot records, which have no header.
func stateOf(records []byte, index uint64) (*state.View, error) {
	const emptyHeader = "\x80"
	view, _, err := restoreRecords(io.MultiReader(strings.NewReader(emptyHeader), bytes.NewReader(records)), index, func(wire.MessageType) bool { return true })
	return view, err
}

// predictAccess returns who has access after a restore, which keeps or merges a secure cluster's credentials.
func predictAccess(before, saved *state.View, then *stateSummary) (*state.View, error) {
	amendment, err := enroll.Restore(before, saved, time.Now())
	if err != nil {
		return nil, err
	}
	kept, err := amendment.Records(1)
	if err != nil {
		return nil, err
	}
	return stateOf(slices.Concat(then.access, kept), then.index)
}

// omitRemovedNodes drops the records that the leader deletes right after a restore, because their nodes stay removed.
func (s *stateSummary) omitRemovedNodes(after *state.View) error {
	removed, err := enroll.Removed.All(after)
	gone := map[string]bool{}
	for _, r := range removed {
		if _, n := after.Node(nil, r.Name); n != nil && n.ID == r.NodeID && !enroll.Nodes.Has(after, r.Name) {
			gone[n.Node] = true
		}
	}
	maps.DeleteFunc(s.records, func(id recordID, _ [sha256.Size]byte) bool {
		node, _, _ := strings.Cut(id.name, ",")
		return id.kind == wire.RegisterRequestType && gone[node]
	})
	return err
}

// omitKeptMembers drops the current records of members that the snapshot lacks, and that the restore keeps.
func (s *stateSummary) omitKeptMembers(then *stateSummary, after *state.View) {
	maps.DeleteFunc(s.records, func(id recordID, _ [sha256.Size]byte) bool {
		if _, saved := then.records[id]; saved || id.kind != wire.RegisterRequestType {
			return false
		}
		_, kept := after.Node(nil, strings.TrimSuffix(id.name, ", check "+wire.SerfCheckID))
		return kept != nil && enroll.Nodes.Has(after, kept.Node)
	})
}

// omitMeshCA drops the mesh CA's records.
func (s *stateSummary) omitMeshCA() {
	maps.DeleteFunc(s.records, func(id recordID, _ [sha256.Size]byte) bool { return slices.Contains(meshCATypes, id.kind) })
}

// managementSecrets returns the secrets of the valid tokens with acl:write.
func managementSecrets(view *state.View) (secrets []string) {
	resolver := aclresolver.New(aclresolver.Config{
		Enabled: true, Server: true, Tokens: new(messages.Published[messages.AgentTokens]), View: func() *state.View { return view },
	})
	_, tokens := view.ACLTokens(nil, state.ACLTokenFilter{})
	for _, t := range tokens {
		if resolver.Rights(acl.Token(t.SecretID)).Allows(acl.ACLWrite) {
			secrets = append(secrets, t.SecretID)
		}
	}
	return secrets
}

// lockoutWarning returns a warning if no current management token would survive the restore, or "".
func lockoutWarning(before, after *state.View) string {
	current, restored := managementSecrets(before), managementSecrets(after)
	switch {
	case len(current) == 0 || slices.ContainsFunc(current, func(secret string) bool { return slices.Contains(restored, secret) }):
		return ""
	case len(restored) == 0:
		return "The restore would delete your last management token, and the snapshot has none. You would have to bootstrap ACLs again"
	default:
		return "The restore would delete your last management token. Make sure that you have one from the snapshot; `consul snapshot decode` shows their secrets"
	}
}
