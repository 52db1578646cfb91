package configentry

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Kind is one row of the table of kinds. Its first block of fields is required.
type Kind struct {
	Name        string
	About       string // what an entry configures, for the web interface
	Since       int    // the minor version of the first Consul 1.x release with this kind
	Support     Support
	Scope       Scope
	Read, Write Resource // the ACL resource on which a token needs read or write access
	rules       kindRules

	OnlyName    string // the kind allows a single entry, with this name
	ForService  bool   // an entry is named after a service
	ProxiesRead bool   // service:write on any service also allows reading, because sidecar proxies need the entries
	Routing     bool   // entries decide where a service's traffic goes: they are nodes of its discovery chain
	VirtualIP   bool   // an entry gives its service a virtual IP
}

// Support says who may write the entries of a kind.
type Support int

// The levels of support.
const (
	Writable       Support = iota + 1 // clients write it
	LeaderOnly                        // the leader derives it from other entries
	EnterpriseOnly                    // it can be read and deleted, but not written
	Unsupported                       // Consul's servers do not know it; earlier releases may have stored entries
)

// Scope says in which datacenters the entries of a kind apply.
type Scope int

// The scopes.
const (
	Replicated Scope = iota + 1 // secondary datacenters replicate the primary's entries
	Local                       // entries stay in the datacenter that stores them
)

// Resource is an ACL resource. The values are the names that policies use.
type Resource string

// The resources that guard config entries.
const (
	Service   Resource = "service"   // the service with the entry's name
	Intention Resource = "intention" // the intentions of the service with the entry's name
	Mesh      Resource = "mesh"
	Operator  Resource = "operator"
	Public    Resource = "open" // every valid token has access
)

var byName = func() map[string]*Kind {
	index := make(map[string]*Kind, len(kinds))
	for i := range kinds {
		index[kinds[i].Name] = &kinds[i]
	}
	return index
}()

// Lookup returns the row of a kind. The caller must not change it.
func Lookup(kind string) (*Kind, error) {
	if k := byName[kind]; k != nil {
		return k, nil
	}
	return nil, errInvalidKind(kind)
}

// errInvalidKind returns Consul's error, which clients match.
func errInvalidKind(kind string) error { return fmt.Errorf("%w: %s", wire.ErrUnknownKind, kind) }

// Kinds returns the names of the kinds that match, in the order of the table.
func Kinds(match func(*Kind) bool) (names []string) {
	for i := range kinds {
		if match(&kinds[i]) {
			names = append(names, kinds[i].Name)
		}
	}
	return names
}

// The lists of kinds that several packages need. Callers must not change them.
var (
	// ReadableKinds are the kinds that the API serves.
	ReadableKinds = Kinds(func(k *Kind) bool { return k.Support != Unsupported })
	// WritableKinds are the kinds that clients can write.
	WritableKinds = Kinds(func(k *Kind) bool { return k.Support == Writable })
	// ReplicatedKinds are the kinds that secondary datacenters replicate.
	ReplicatedKinds = Kinds(func(k *Kind) bool { return k.Scope == Replicated })
	// RoutingKinds are the kinds that form discovery chains.
	RoutingKinds = Kinds(func(k *Kind) bool { return k.Routing })
	// VirtualIPKinds are the kinds that give a service a virtual IP.
	VirtualIPKinds = Kinds(func(k *Kind) bool { return k.VirtualIP })
)

// KnownTo reports whether a version of Consul, such as "1.16.4", has this kind. It returns false for a version that it cannot parse.
func (k *Kind) KnownTo(version string) bool {
	first, rest, _ := strings.Cut(version, ".")
	second, _, _ := strings.Cut(rest, ".")
	major, errMajor := strconv.Atoi(first)
	minor, errMinor := strconv.Atoi(second)
	return k.Support != Unsupported && errMajor == nil && errMinor == nil && (major > 1 || major == 1 && minor >= k.Since)
}

// rules holds the functions of a kind whose entries have the type E. Only Check is required. The package's function of the same name
// documents each of them.
type rules[E wire.ConfigEntry] struct {
	Normalize func(E)
	Check     func(E) error
	Conflicts func(stored Stored, name string, next, was E) error
	Related   func(e E, yield func(service string) bool)
	Targets   func(E) []string
	Status    func(E) *api.ConfigEntryStatus
	Render    func(E) any // the value to encode as JSON, if it differs from the entry
}

// kindRules is rules for any entry type. Its methods take entries without newer fields (wire.PlainEntry).
type kindRules interface {
	normalize(e wire.ConfigEntry)
	check(e wire.ConfigEntry) error
	conflicts(stored Stored, name string, next, was wire.ConfigEntry) error
	related(e wire.ConfigEntry, yield func(string) bool)
	targets(e wire.ConfigEntry) []string
	status(e wire.ConfigEntry) *api.ConfigEntryStatus
	render(e wire.ConfigEntry) any
}

func (r rules[E]) normalize(e wire.ConfigEntry) {
	if e, ok := e.(E); ok && r.Normalize != nil {
		r.Normalize(e)
	}
}

func (r rules[E]) check(e wire.ConfigEntry) error {
	if e, ok := e.(E); ok {
		return r.Check(e)
	}
	return fmt.Errorf("a config entry of kind %s has unexpected type %T", e.GetKind(), e)
}

func (r rules[E]) conflicts(stored Stored, name string, next, was wire.ConfigEntry) error {
	if r.Conflicts == nil {
		return nil
	}
	typedNext, _ := next.(E)
	typedWas, _ := was.(E)
	return r.Conflicts(stored, name, typedNext, typedWas)
}

func (r rules[E]) related(e wire.ConfigEntry, yield func(string) bool) {
	if e, ok := e.(E); ok && r.Related != nil {
		r.Related(e, yield)
	}
}

func (r rules[E]) targets(e wire.ConfigEntry) []string {
	if e, ok := e.(E); ok && r.Targets != nil {
		return r.Targets(e)
	}
	return nil
}

func (r rules[E]) status(e wire.ConfigEntry) *api.ConfigEntryStatus {
	if e, ok := e.(E); ok && r.Status != nil {
		return r.Status(e)
	}
	return nil
}

func (r rules[E]) render(e wire.ConfigEntry) any {
	if e, ok := e.(E); ok && r.Render != nil {
		return r.Render(e)
	}
	return e
}
