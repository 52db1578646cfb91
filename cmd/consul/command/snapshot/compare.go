package snapshot

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/migration"
	"github.com/actor-consul/consul/messages/wire"
)

// recordID identifies a record of a snapshot. n counts the records of a type that have the same name, or none.
type recordID struct {
	kind wire.MessageType
	name string
	n    int
}

func (a recordID) compare(b recordID) int {
	return cmp.Or(cmp.Compare(a.kind.String(), b.kind.String()), cmp.Compare(a.name, b.name), cmp.Compare(a.n, b.n))
}

// stateSummary has the digest of each record of a snapshot.
type stateSummary struct {
	index   uint64
	records map[recordID][sha256.Size]byte
	managed []string // the accessors of the ACL tokens that belong to a secure cluster's credentials
	losses  []migration.Loss
	access  []byte // the records that decidesAccess selects

	awaitsRestore bool // the servers have no state
}

// bookkeeping has the types of records that change all the time and that users do not write.
var bookkeeping = []wire.MessageType{wire.IndexRequestType, wire.TombstoneRequestType, wire.CoordinateBatchUpdateType}

// summarize reads an archive.
func summarize(archived io.Reader) (*stateSummary, error) {
	s := &stateSummary{records: map[recordID][sha256.Size]byte{}}
	err := unpack(archived, func(meta *raft.SnapshotMeta, state io.Reader) (err error) {
		s.index = meta.Index
		s.losses, err = findLosses(state, func(state io.Reader) error { return migration.EachRecord(state, s.add) })
		return err
	})
	return s, err
}

func (s *stateSummary) add(t wire.MessageType, record []byte) error {
	data, err := recordData(t, record)
	if err != nil {
		return err
	}
	if decidesAccess(t, data) {
		s.access = append(append(s.access, byte(t)), record...)
	}
	if slices.Contains(bookkeeping, t) || t == wire.SystemMetadataRequestType && s.addCredentials(data) {
		return nil
	}
	text, err := json.Marshal(data)
	id := recordID{kind: t, name: recordName(t, data)}
	for _, taken := s.records[id]; taken; _, taken = s.records[id] {
		id.n++
	}
	s.records[id] = sha256.Sum256(text)
	return err
}

// addCredentials reports whether a system metadata record holds a secure cluster's credentials, which credentialNotes compares.
func (s *stateSummary) addCredentials(data any) bool {
	fields, _ := data.(map[string]any)
	key, _ := fields["Key"].(string)
	value, _ := fields["Value"].(string)
	s.managed = append(s.managed, enroll.OwnedTokens(key, value)...)
	return strings.HasPrefix(key, enroll.Prefix)
}

// recordName returns the name of a record for people, which is never a secret, or "".
func recordName(t wire.MessageType, data any) string {
	switch v := data.(type) {
	case *wire.DirEntry:
		return v.Key
	case *wire.Session:
		return shortID(v.ID)
	case *wire.PreparedQuery:
		return cmp.Or(v.Name, shortID(v.ID))
	case api.ConfigEntry:
		return v.GetKind() + "/" + v.GetName()
	case *wire.RegisterRequest:
		name := v.Node
		if v.Service != nil {
			name += ", service " + v.Service.ID
		}
		if v.Check != nil {
			name += ", check " + string(v.Check.CheckID)
		}
		return name
	case map[string]any:
		if t == wire.DeprecatedACLRequestType { // its ID is a secret
			return ""
		}
		for _, field := range []string{"Name", "AccessorID", "ID"} {
			if name, _ := v[field].(string); name != "" {
				return name
			}
		}
	}
	return ""
}

// shortID returns the start of an ID that grants access when it is complete.
func shortID(id string) string { return id[:min(len(id), 8)] }

// compareStates returns a line for each record that differs.
func compareStates(now, then *stateSummary) []string {
	kept := map[recordID]bool{}
	if len(now.managed) > 0 {
		for _, id := range slices.Concat(now.managed, then.managed) {
			kept[recordID{kind: wire.ACLTokenSetRequestType, name: id}] = true
		}
		kept[recordID{kind: wire.ACLPolicySetRequestType, name: enroll.DNSPolicy.Name}] = true
	}
	var lines []string
	for id, sign := range cli.Differences(now.records, then.records, recordID.compare) {
		if !kept[id] {
			lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %s", sign, id.kind, id.name)))
		}
	}
	return lines
}

// A preview is what a restore would do.
type preview struct {
	now, then   *stateSummary
	lines       []string // see compareStates
	warning     string
	credentials []string // see credentialNotes
}

// compareWithServers returns what a restore of an archive would change.
func compareWithServers(ctx context.Context, agent *api.Client, stale bool, archived io.Reader) (*preview, error) {
	then, err := summarize(archived)
	if err != nil {
		return nil, err
	}
	now, err := summarizeServers(ctx, agent, stale)
	if err != nil {
		return nil, err
	}
	var unread error
	if now.awaitsRestore && len(then.managed) > 0 {
		now.access, unread = waitingCredentials(ctx, agent)
	}
	before, errNow := stateOf(now.access, now.index)
	saved, errThen := stateOf(then.access, then.index)
	if err := errors.Join(errNow, errThen); err != nil {
		return nil, err
	}
	after, err := predictAccess(before, saved, then)
	if err != nil {
		return nil, err
	}
	now.omitKeptMembers(then, after)
	notes, err := credentialNotes(before, saved, after)
	if unread != nil {
		notes = []string{"Not compared; use the new servers' management token: " + unread.Error()}
	}
	if connectca.KeepNewer(new(state.Amendment), before, saved) {
		now.omitMeshCA()
		then.omitMeshCA()
		notes = append(notes, "The servers would keep their mesh CA and its configuration, which are newer than the snapshot")
	}
	err = errors.Join(err, then.omitRemovedNodes(after))
	return &preview{now, then, compareStates(now, then), lockoutWarning(before, after), notes}, err
}

func summarizeServers(ctx context.Context, agent *api.Client, stale bool) (*stateSummary, error) {
	requireConfirmation(agent)
	current, _, err := cli.RequestSnapshot(ctx, agent, stale)
	if wire.Matches(err, dispatch.ErrAwaitsRestore) {
		return &stateSummary{records: map[recordID][sha256.Size]byte{}, awaitsRestore: true}, nil
	}
	if err != nil {
		return nil, err
	}
	defer current.Close()
	return summarize(current)
}
