package enroll

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Prefix starts the system metadata key of every record.
const Prefix = "secure/"

// Table stores one kind of record as JSON in the system metadata. Keys ignore case, and an empty value counts as absent.
type Table[R any] struct{ prefix string }

// The tables.
var (
	Clusters = Table[Cluster]{Prefix + "cluster"}         // one record, with an empty key
	Tokens   = Table[StoredToken]{Prefix + "join-token/"} // by ID
	Nodes    = Table[Node]{Prefix + "node/"}              // by name
	Removed  = Table[Node]{Prefix + "removed/"}           // by identity
)

// StoredToken is a join token without its secret.
type StoredToken struct {
	credentialrpc.JoinToken
	Hash   string
	Pin    string   `json:",omitempty"` // see Token; empty if release 0.5.0 wrote the record
	UsedBy []string `json:",omitempty"` // identities, if the uses are limited: a repeated join does not count twice
}

// Node is an enrolled or removed node.
type Node struct {
	Name, NodeID string
	Identity     string
	Server       bool
	JoinTokenID  string `json:",omitempty"`
	Enrolled     time.Time
	Applied      string        // the last Cluster.Version that it confirmed
	FailedTTL    time.Duration `json:",omitempty"` // from its join token

	Removed time.Time `json:",omitzero"`
	LastCA  string    `json:",omitempty"` // the Hash of the signing CA at its removal
	Lapsed  bool      `json:",omitempty"` // it was gone, and no operator removed it, so no key is rotated
}

// Ephemeral reports whether the node's enrollment ends when it leaves or fails.
func (n *Node) Ephemeral() bool { return n.FailedTTL > 0 }

// MayReturn reports whether a removed node may enroll again with its node secret.
func (n *Node) MayReturn() bool { return n.Ephemeral() && n.Lapsed }

// Identity is the hash that verifies a node secret. It is public: the node's certificates have it as their subject's serial number.
func Identity(node, secret string) string { return Hash(identity.Fold(node) + "\x00" + secret) }

// Hash returns a SHA-256 hash in hex. All secrets are random, so they need no salt or key stretching.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Accessors returns the accessor IDs of the node's ACL tokens. They are derived, so an interrupted join leaves no untracked token.
func (n *Node) Accessors() (agent, dns string) {
	return derivedID(n.Identity, "agent"), derivedID(n.Identity, "dns")
}

func derivedID(owner, use string) string {
	h := Hash(owner + "/" + use)
	return strings.Join([]string{h[:8], h[8:12], h[12:16], h[16:20], h[20:32]}, "-")
}

// Key returns a record's key in the system metadata.
func (t Table[R]) Key(key string) string { return t.prefix + identity.Fold(key) }

// Has reports whether a record exists.
func (t Table[R]) Has(view *state.View, key string) bool {
	return view.SystemMetadata(nil, t.Key(key)) != ""
}

// Get returns a copy of a record, or nil.
func (t Table[R]) Get(view *state.View, key string) (*R, error) {
	return t.decode(t.Key(key), view.SystemMetadata(nil, t.Key(key)))
}

// All returns copies of all records, sorted by key.
func (t Table[R]) All(view *state.View) (all []*R, err error) {
	for _, e := range view.SystemMetadataWithPrefix(nil, t.prefix) {
		r, err := t.decode(e.Key, e.Value)
		if err != nil {
			return nil, err
		}
		if r != nil {
			all = append(all, r)
		}
	}
	return all, nil
}

func (Table[R]) decode(key, value string) (*R, error) {
	if value == "" {
		return nil, nil
	}
	r := new(R)
	if err := json.Unmarshal([]byte(value), r); err != nil {
		return nil, fmt.Errorf("read the record %s: %w", key, err)
	}
	return r, nil
}

// Put returns the log entry that stores a record.
func (t Table[R]) Put(key string, r *R) *wire.SystemMetadataRequest {
	return &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: t.Key(key), Value: toJSON(r)}}
}

// Delete returns the log entry that deletes a record.
func (t Table[R]) Delete(key string) *wire.SystemMetadataRequest {
	return &wire.SystemMetadataRequest{Op: wire.SystemMetadataDelete, Entry: &wire.SystemMetadataEntry{Key: t.Key(key)}}
}

func toJSON[R any](r *R) string {
	text, _ := json.Marshal(r) // records hold only strings, numbers and recent times
	return string(text)
}

// DNSPolicy is the policy of all agents' DNS tokens. Operators may edit its rules.
var DNSPolicy = wire.ACLPolicy{
	ID: derivedID("policy", "dns"), Name: "agent-dns", Description: "What the agents of a secure cluster show in DNS",
	Rules: `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
query_prefix "" { policy = "read" }
`,
}
