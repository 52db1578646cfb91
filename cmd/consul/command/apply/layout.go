package apply

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// The directories of the layout.
const (
	keysDir     = "kv/"
	entriesDir  = "config/"
	aclDir      = "acl/"
	policiesDir = "acl/policies/"
	rolesDir    = "acl/roles/"
	queriesDir  = "queries/"
	nodesDir    = "nodes/"

	layoutHint = "paths begin with kv/, config/, acl/policies/, acl/roles/, queries/ or nodes/"
)

// A section handles one top-level directory. It holds the selected objects of the source and of the cluster.
type section interface {
	dir() string
	// load adds the objects of a file to the source.
	load(f *file, sc *scope) error
	// records returns the types of the snapshot records that restore needs.
	records() []wire.MessageType
	// restore adds the objects of a snapshot to the source.
	restore(f *file, view *state.View, sc *scope) error
	// isEmpty reports whether the source manages nothing here.
	isEmpty() bool
	// read reads the cluster's objects. It fails if ACLs hide one that the command needs.
	read(ctx context.Context, c *cluster, sc *scope) error
	// plan validates the source, and adds its differences and steps to p.
	plan(ctx context.Context, p *plan) error
	// export adds the cluster's objects to e.
	export(e *export, sc *scope)
}

// allSections returns empty sections, in the order of their writes. ACLs come first, so that a new restriction applies before the data
// that it protects exists.
func allSections() []section {
	return []section{
		new(aclSection), &entrySection{kinds: map[string]bool{}}, &keySection{managed: map[string]bool{}, ignored: map[string]bool{}}, new(nodeSection), new(querySection),
	}
}

func sectionOf(sections []section, path string) section {
	for _, s := range sections {
		if strings.HasPrefix(path, s.dir()) {
			return s
		}
	}
	return nil
}

// canonical returns the path that identifies an object. Only keys are case-sensitive.
func canonical(path string) string {
	if strings.HasPrefix(path, keysDir) {
		return path
	}
	return identity.Fold(path)
}

var (
	// ignoredName matches the files of Git, editors and file managers.
	ignoredName = lazyregexp.New(`(?i)^(\.git(ignore|attributes|keep|modules|hub|lab-ci\.yml)?|\.(ds_store|idea|vscode|editorconfig)|thumbs\.db|desktop\.ini|` +
		`.*(~|\.orig|\.rej|\.bak|\.swp|:zone\.identifier)|\..*\.sw[a-p]|#.*#|\.[#_].*)$`)
	portableName = lazyregexp.New(`^[\w.@+=,-]{0,99}[\w@+=,-]$`)
	windowsName  = lazyregexp.New(`(?i)^(con|prn|aux|nul|com\d|lpt\d)(\.|$)`)
	unsafeByte   = lazyregexp.New(`[^\w-]`)
)

// isPortable reports whether every common file system can have a file with this name, and the commands would read it.
func isPortable(name string) bool {
	return portableName().MatchString(name) && !windowsName().MatchString(name) && !ignoredName().MatchString(name)
}

// jsonFileName returns a portable, unique file name for an object whose name is in the file.
func jsonFileName(name string) string {
	if name != "" && isPortable(name+".json") {
		return name + ".json"
	}
	readable, digest := unsafeByte().ReplaceAllString(name, "_"), sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.60s+%x.json", readable, digest[:6])
}
