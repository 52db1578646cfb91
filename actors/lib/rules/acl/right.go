package acl

import (
	"fmt"
	"strings"
)

// Resource is a kind of object that rights protect, with its name in Consul's rule language:
// https://developer.hashicorp.com/consul/docs/security/acl/acl-rules.
type Resource string

// The resources.
const (
	ACLResource       Resource = "acl"
	AgentResource     Resource = "agent" // the state of an agent, and its commands
	EventResource     Resource = "event"
	IdentityResource  Resource = "identity"  // a workload identity
	IntentionResource Resource = "intention" // has the name of the destination; a policy sets it in the rule of that service
	KeyResource       Resource = "key"
	KeyringResource   Resource = "keyring"
	MeshResource      Resource = "mesh"
	NodeResource      Resource = "node"
	OperatorResource  Resource = "operator"
	PeeringResource   Resource = "peering"
	QueryResource     Resource = "query"
	ServiceResource   Resource = "service"
	SessionResource   Resource = "session"

	// OpenResource is our own. Every known caller may read it.
	OpenResource Resource = "open"
)

// Access is what a caller does to a resource.
type Access string

// The kinds of access.
const (
	Read  Access = "read"
	List  Access = "list"  // list the keys below a prefix; includes read
	Write Access = "write" // includes read and list

	// ReadPrefix reads everything below a prefix of keys. Consul has no such access.
	ReadPrefix Access = "read-prefix"

	// WritePrefix changes everything below a prefix of keys.
	WritePrefix Access = "write-prefix"

	// ReadAll reads all objects of a resource, whatever their names are.
	ReadAll Access = "read-all"

	// WriteAny changes at least one object of a resource.
	WriteAny Access = "write-any"

	// ListPrefix lists the keys below a prefix. It needs List only if the option
	// Options.KeyList is set: else every caller may ask, and sees the keys that it may read.
	ListPrefix Access = "list-prefix"
)

// Right is something that a caller may or may not do.
type Right struct {
	Resource Resource
	Access   Access
	Name     string // of the object; "" where the resource has no names
}

// ParseRight returns the right that a client names, or an error with the words of Consul. The access
// is read, write, and for keys also list, read-prefix and write-prefix, in any case.
func ParseRight(resource, access, name string) (Right, error) {
	r := Right{Resource(resource), Access(strings.ToLower(access)), name}
	if setOf(r.Resource) < 0 {
		return Right{}, fmt.Errorf("Invalid ACL resource requested: %q", resource)
	}
	switch r.Access {
	case Read, Write:
		return r, nil
	case List, ReadPrefix, WritePrefix:
		if r.Resource == KeyResource {
			return r, nil
		}
	}
	return Right{}, fmt.Errorf("Invalid access level for %s resource: %s", resource, access)
}

// AnyToken is the right of every token that exists, whatever its rules are. An entrance asks for it
// with endpoint.May when it has nothing to protect, but must not answer a mistyped token.
var AnyToken = Right{Resource: OpenResource, Access: "token"}

// Anyone is the right that an entrance asks for when it is open to every caller.
var Anyone = Right{Resource: OpenResource, Access: Read}

// String returns the right in the terms of a policy, such as `key:read on "app/a"`.
func (r Right) String() string { return r.describe("") }

// Permission returns the right as the errors of Consul name it: `'key:read' on "app/a"`.
func (r Right) Permission() string { return r.describe("'") }

func (r Right) describe(quote string) string {
	access := r.Access
	switch access {
	case WritePrefix:
		access = Write
	case ListPrefix:
		access = List
	case ReadAll, ReadPrefix:
		access = Read
	case WriteAny:
		return quote + string(r.Resource) + ":" + string(Write) + quote + ` on "any ` + string(r.Resource) + `"`
	}
	text := quote + string(r.Resource) + ":" + string(access) + quote
	if r.Access == ReadAll {
		text += " on all names"
	}
	if r.Name != "" {
		text += ` on "` + r.Name + `"`
	}
	return text
}

// The rights to resources without names.
var (
	ACLRead       = Right{Resource: ACLResource, Access: Read}
	ACLWrite      = Right{Resource: ACLResource, Access: Write}
	OperatorRead  = Right{Resource: OperatorResource, Access: Read}
	OperatorWrite = Right{Resource: OperatorResource, Access: Write}
	KeyringRead   = Right{Resource: KeyringResource, Access: Read}
	KeyringWrite  = Right{Resource: KeyringResource, Access: Write}
	MeshRead      = Right{Resource: MeshResource, Access: Read}
	MeshWrite     = Right{Resource: MeshResource, Access: Write}
	PeeringRead   = Right{Resource: PeeringResource, Access: Read}
	PeeringWrite  = Right{Resource: PeeringResource, Access: Write}

	NodeReadAll    = Right{Resource: NodeResource, Access: ReadAll}
	ServiceReadAll = Right{Resource: ServiceResource, Access: ReadAll}
	// ServiceWriteAny is what every proxy has.
	ServiceWriteAny = Right{Resource: ServiceResource, Access: WriteAny}
)

// The rights to objects with names. A right to an agent or to a session has the name of the
// node.

// KeyRead reads a key.
func KeyRead(key string) Right { return Right{KeyResource, Read, key} }

// KeyList lists the keys that begin with a prefix.
func KeyList(prefix string) Right { return Right{KeyResource, ListPrefix, prefix} }

// KeyWrite writes and deletes a key.
func KeyWrite(key string) Right { return Right{KeyResource, Write, key} }

// KeyWritePrefix deletes all keys that begin with a prefix.
func KeyWritePrefix(prefix string) Right { return Right{KeyResource, WritePrefix, prefix} }

// NodeRead reads a node.
func NodeRead(node string) Right { return Right{NodeResource, Read, node} }

// NodeWrite registers and deregisters a node.
func NodeWrite(node string) Right { return Right{NodeResource, Write, node} }

// ServiceRead reads the instances of a service.
func ServiceRead(name string) Right { return Right{ServiceResource, Read, name} }

// ServiceWrite registers and deregisters instances of a service.
func ServiceWrite(name string) Right { return Right{ServiceResource, Write, name} }

// SessionRead reads the sessions of a node.
func SessionRead(node string) Right { return Right{SessionResource, Read, node} }

// SessionWrite creates, renews and destroys the sessions of a node.
func SessionWrite(node string) Right { return Right{SessionResource, Write, node} }

// QueryRead reads a prepared query.
func QueryRead(name string) Right { return Right{QueryResource, Read, name} }

// QueryWrite changes a prepared query.
func QueryWrite(name string) Right { return Right{QueryResource, Write, name} }

// EventRead reads the user events of a name.
func EventRead(name string) Right { return Right{EventResource, Read, name} }

// EventWrite fires user events of a name.
func EventWrite(name string) Right { return Right{EventResource, Write, name} }

// AgentRead reads the state of the agent on a node.
func AgentRead(node string) Right { return Right{AgentResource, Read, node} }

// AgentWrite gives commands to the agent on a node.
func AgentWrite(node string) Right { return Right{AgentResource, Write, node} }

// IntentionRead reads the intentions for a destination; "*" means any of them.
func IntentionRead(name string) Right { return Right{IntentionResource, Read, name} }

// IntentionWrite changes the intentions for a destination; "*" means all of them.
func IntentionWrite(name string) Right { return Right{IntentionResource, Write, name} }

// Rights decides what one caller may do. It is safe for concurrent use.
type Rights interface {
	Allows(Right) bool
}

// The two simplest Rights. Code that filters a list compares the caller's rights with
// Everything first: it then need not check each item.
var (
	Everything Rights = all(true)
	Nothing    Rights = all(false)
)

// OnlyOpen allows only what is open to every caller.
var OnlyOpen Rights = onlyOpen{}

type onlyOpen struct{}

// Allows implements Rights.
func (onlyOpen) Allows(r Right) bool { return r == Anyone }

type all bool

// Allows implements Rights.
func (a all) Allows(Right) bool { return bool(a) }

// Unrestricted returns the rights of a caller while access control is not enabled: all for a
// known caller, none for the zero Caller.
func Unrestricted(c Caller) Rights {
	if !c.Known() {
		return Nothing
	}
	return Everything
}

// ReadsRegistrations reports whether a caller may read every service and check of a node.
func ReadsRegistrations(r Rights, node string) bool {
	return r.Allows(ServiceReadAll) && r.Allows(NodeRead(node))
}
