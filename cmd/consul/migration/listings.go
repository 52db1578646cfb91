package migration

import (
	"path"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// listing is a kind of object that the API can list.
type listing struct {
	kind   string
	shape  reflect.Type // has the fields that a restore keeps
	id     string       // the fields that identify an object in a response, separated by spaces
	path   string       // lists the objects; keys have none
	each   string       // if set, path lists names, and the objects are at this path followed by each name
	name   string       // the field with that name
	within string       // the field of the response that holds the objects; optional
}

// The kinds that have rules of their own.
const (
	keyKind    = "key"
	tokenKind  = "ACL token"
	configKind = "config entry"
)

// listings returns everything that a rehearsal compares.
func listings() []listing {
	const nodes = "/v1/catalog/nodes"
	all := []listing{
		{kind: "node", shape: reflect.TypeFor[wire.Node](), id: "Node", path: nodes},
		{kind: "service", shape: reflect.TypeFor[wire.NodeService](), id: "ID", path: nodes, each: "/v1/catalog/node-services/", name: "Node", within: "Services"},
		{kind: "check", shape: reflect.TypeFor[wire.HealthCheck](), id: "CheckID", path: nodes, each: "/v1/health/node/", name: "Node"},
		{kind: "session", shape: reflect.TypeFor[wire.Session](), id: "ID", path: "/v1/session/list"},
		{kind: "prepared query", shape: reflect.TypeFor[wire.PreparedQuery](), id: "ID", path: "/v1/query"},
		{kind: tokenKind, shape: reflect.TypeFor[wire.ACLToken](), id: "AccessorID", path: "/v1/acl/tokens"},
		{kind: "ACL policy", shape: reflect.TypeFor[wire.ACLPolicy](), id: "ID", path: "/v1/acl/policies", each: "/v1/acl/policy/", name: "ID"},
		{kind: "ACL role", shape: reflect.TypeFor[wire.ACLRole](), id: "ID", path: "/v1/acl/roles"},
		{kind: "ACL auth method", shape: reflect.TypeFor[wire.ACLAuthMethod](), id: "Name", path: "/v1/acl/auth-methods", each: "/v1/acl/auth-method/", name: "Name"},
		{kind: "ACL binding rule", shape: reflect.TypeFor[wire.ACLBindingRule](), id: "ID", path: "/v1/acl/binding-rules"},
		{kind: "intention", shape: reflect.TypeFor[wire.Intention](), id: "SourcePeer SourceSamenessGroup SourceName DestinationName", path: "/v1/connect/intentions"},
		{kind: "peering", shape: reflect.TypeFor[api.Peering](), id: "ID", path: "/v1/peerings"},
		{kind: "CA root", shape: reflect.TypeFor[wire.CARoot](), id: "ID", path: "/v1/connect/ca/roots", within: "Roots"},
		{kind: "autopilot configuration", shape: reflect.TypeFor[wire.AutopilotConfig](), path: "/v1/operator/autopilot/configuration"},
	}
	for _, kind := range configentry.ReadableKinds {
		if blank, err := api.MakeConfigEntry(kind, ""); err == nil {
			all = append(all, listing{kind: configKind + " " + kind, shape: reflect.TypeOf(blank), id: "Name", path: "/v1/config/" + kind})
		}
	}
	return append(all, listing{kind: keyKind, shape: reflect.TypeFor[wire.DirEntry](), id: "Key"})
}

// identify returns an object's identity within a response. It may be a secret.
func (l *listing) identify(object any) (id string) {
	for field := range strings.FieldsSeq(l.id) {
		id += textAt(object, field) + "\x00"
	}
	return id
}

// storedKey is a key in the snapshot, with the size of its record.
type storedKey struct {
	name string
	size int
}

// pageSize is the intended size of the records in one response.
const pageSize = 2 << 20

// keyPages divides sorted keys that share their first depth bytes among requests. The API has no paging, but lists any prefix.
func keyPages(keys []storedKey, depth int) (pages []request) {
	size, prefix := 0, ""
	for _, k := range keys {
		size, prefix = size+k.size, k.name[:depth]
	}
	whole := []request{{path: "/v1/kv/" + prefix, query: "&recurse"}}
	if size <= pageSize || len(keys) == 1 {
		return whole
	}
	if keys[0].name == prefix {
		pages, keys = []request{{path: "/v1/kv/" + prefix}}, keys[1:]
	}
	for len(keys) > 0 {
		next, width := utf8.DecodeRuneInString(keys[0].name[depth:])
		longer := keys[0].name[:depth+width]
		if next == utf8.RuneError || next == ' ' || !unicode.IsPrint(next) || path.Clean("/"+longer) != strings.TrimSuffix("/"+longer, "/") {
			return whole // Consul would reject or redirect a request for the longer prefix
		}
		n := 1
		for n < len(keys) && strings.HasPrefix(keys[n].name, longer) {
			n++
		}
		pages, keys = append(pages, keyPages(keys[:n], depth+width)...), keys[n:]
	}
	return pages
}
