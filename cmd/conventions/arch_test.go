// Package conventions holds the tests that keep the whole tree in shape: what may
// import what, where the clock may be read, what is documented.
package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode"
)

const module = "github.com/actor-consul/consul/"

// libLayers lists the directories of actors/lib, lowest first. DESIGN.md says what belongs in each.
var libLayers = []string{"util", "rules", "mesh", "state", "pki", "actorkit", "request"}

// upTo returns a layer of actors/lib and everything below it.
func upTo(name string) string {
	return "messages actors/lib/" + strings.Join(libLayers[:slices.Index(libLayers, name)+1], " actors/lib/")
}

type layer struct{ dir, may, why string }

// layers lists the packages of this module that each directory may import. The first matching row applies. The packages of
// one actor may also import each other.
var layers = func() (all []layer) {
	for _, name := range libLayers {
		all = append(all, layer{"actors/lib/" + name, upTo(name), "the order of the layers is " + strings.Join(libLayers, " < ")})
	}
	return append(all, []layer{
		{"messages", "messages", "messages are the lowest layer"},
		{"actors/http/ui", "actors/http/ui " + upTo("mesh"), "the web interface reaches the agent only through the HTTP API"},
		{"actors", "actors/lib messages", "actors share only actors/lib and messages, and know each other by address"},
		{"supervisor", "actors messages", "the supervisor knows the actors, but no command"},
		{"cmd/consul/e2e", "cmd/consul/e2e actors/lib/util messages/identity messages/secret", "the test kit sees an agent from outside"},
		{"cmd/consul", "actors/lib cmd messages supervisor", "a command starts the supervisor, or talks to a running agent"},
	}...)
}()

// exceptions lists the imports that are allowed despite layers, with the reason.
var exceptions = map[string]string{
	"cmd/consul/command/snapshot/backup actors/agent/logs": "the snapshot agent logs to syslog as an agent does",
	"cmd/consul/agent actors/agent/logs":                   "the root logger exists before the first actor",
	"cmd/consul/command/mesh actors/agent/logs":            "the built-in proxy logs in the same format as an agent",
	"cmd/consul/agent actors/agent/certs":                  "consul validate checks certificates without starting an agent",
}

// actorDir matches the directory of an actor.
var actorDir = regexp.MustCompile(`^actors/((server|agent|connect)/)?[^/]+`)

// TestMain runs the tests in the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		panic(err)
	}
	m.Run()
}

func TestEveryPackageIsInALayer(t *testing.T) {
	eachFile(t, func(path string, _ *ast.File) {
		below, inLib := strings.CutPrefix(path, "actors/lib/")
		if name, _, _ := strings.Cut(below, "/"); inLib && !slices.Contains(libLayers, name) {
			t.Errorf("%s is in none of the layers %v", path, libLayers)
		}
		if top, _, _ := strings.Cut(path, "/"); !slices.Contains([]string{"actors", "cmd", "messages", "supervisor"}, top) {
			t.Errorf("%s is outside actors, cmd, messages and supervisor", path)
		}
	})
}

func TestLayers(t *testing.T) {
	used := map[string]bool{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		dir := filepath.Dir(path)
		for _, l := range layers {
			if !allowed(l.dir, dir) {
				continue
			}
			for _, imp := range f.Imports {
				ours, ok := strings.CutPrefix(strings.Trim(imp.Path.Value, `"`), module)
				if !ok || allowed(l.may, ours) || l.dir == "actors" && allowed(actorDir.FindString(dir), ours) {
					continue
				}
				if used[dir+" "+ours] = true; exceptions[dir+" "+ours] == "" {
					t.Errorf("%s imports %s: %s", path, ours, l.why)
				}
			}
			return
		}
		t.Errorf("%s is in no layer", path)
	})
	for use := range exceptions {
		if !used[use] {
			t.Errorf("the exception %q is no longer needed", use)
		}
	}
}

// TestMessagesAreFreeOfTheFramework keeps the contract readable without knowing
// the actor library.
func TestMessagesAreFreeOfTheFramework(t *testing.T) {
	eachFile(t, func(path string, f *ast.File) {
		if !strings.HasPrefix(path, "messages/") {
			return
		}
		for _, imp := range f.Imports {
			if strings.Contains(imp.Path.Value, "protoactor") {
				t.Errorf("%s imports %s; what is said does not depend on how it is carried", path, imp.Path.Value)
			}
		}
	})
}

// TestStateIsPure keeps the framework, the clock, the network and the log out of
// the files that hold an actor's rules (state.go and state_*.go) and out of the
// packages that are pure as a whole. What they decide can then be shown in tables.
func TestStateIsPure(t *testing.T) {
	bad := []string{"github.com/asynkron", "go.uber.org/zap", "net", "os", "context", "math/rand", "math/rand/v2", "crypto/rand"}
	fine := []string{"net/netip", "net/url"}
	eachFile(t, func(path string, f *ast.File) {
		if !pure(path) {
			return
		}
		for _, imp := range f.Imports {
			p := strings.Trim(imp.Path.Value, `"`)
			if slices.ContainsFunc(bad, func(b string) bool { return p == b || strings.HasPrefix(p, b+"/") }) && !slices.Contains(fine, p) {
				t.Errorf("%s imports %s: rules take what they need as arguments", path, p)
			}
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine: rules decide, actors do", path)
			case *ast.SelectorExpr:
				if id, ok := n.X.(*ast.Ident); ok && id.Name == "time" && slices.Contains([]string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "NewTimer", "NewTicker"}, n.Sel.Name) {
					t.Errorf("%s calls time.%s: time is an argument", path, n.Sel.Name)
				}
			}
			return true
		})
	})
}

func pure(path string) bool {
	if strings.HasSuffix(path, "_test.go") || path == "actors/lib/mesh/proxy/watch.go" { // a message, which carries a context
		return false
	}
	if strings.Contains(path, "/configentrytest/") { // generators for tests
		return false
	}
	for _, dir := range []string{"actors/lib/mesh/", "messages/telemetry/", "messages/portclaim/", "actors/lib/rules/acl/", "actors/lib/state/", "actors/lib/request/endpoint/", "actors/lib/rules/authmethod/", "actors/serverrpc/subscribe/", "actors/connect/dataplane/traffic/", "actors/connect/grpc/envoy/", "actors/connect/grpc/delta/"} {
		if strings.HasPrefix(path, dir) {
			return true
		}
	}
	base := strings.TrimSuffix(filepath.Base(path), ".go")
	return base == "state" || strings.HasPrefix(base, "state_")
}

// TestNobodyWaitsInAnActor forbids the framework's futures and its traps outside
// of tests: see actors/lib/actorkit/ask for what is used instead.
func TestNobodyWaitsInAnActor(t *testing.T) {
	bad := map[string]string{
		"RequestFuture":     "futures race with their timeouts; use ask.Do from a goroutine, a message between actors",
		"PoisonFuture":      "its timeout is fixed; the supervisor stops actors",
		"ReenterAfter":      "its continuation outlives a restart and writes to a ghost",
		"SetReceiveTimeout": "it is racy; use time.AfterFunc and a message",
		"SendRepeatedly":    "re-arm from the handler",
	}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "actors/lib/actorkit/actortest/") {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && bad[s.Sel.Name] != "" {
				t.Errorf("%s uses %s: %s", path, s.Sel.Name, bad[s.Sel.Name])
			}
			return true
		})
	})
}

// TestDirectoriesAreDurable forbids the functions of package os that change names in a
// directory without syncing it. Tests may use them.
func TestDirectoriesAreDurable(t *testing.T) {
	fine := map[string]string{
		"actors/agent/local/persist.go Rename":                "it renames several files, and then syncs their directories",
		"actors/agent/logs/file.go Rename":                    "after a power failure, the last lines may be in the unrotated file",
		"cmd/consul/command/debug/debug.go MkdirAll":          "a capture can be repeated",
		"actors/lib/util/platform/platform_unix.go Rename":    "this test checks its callers",
		"actors/lib/util/platform/platform_windows.go Rename": "this test checks its callers",
		"actors/lib/util/durable/durable.go Rename":           "this is the package that syncs",
		"actors/lib/util/durable/durable.go MkdirAll":         "this is the package that syncs",
	}
	used := map[string]bool{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.Contains(path, "test/") {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			s, ok := n.(*ast.SelectorExpr)
			if !ok || s.Sel.Name != "Rename" && s.Sel.Name != "MkdirAll" {
				return true
			}
			if id, ok := s.X.(*ast.Ident); ok && (id.Name == "os" || id.Name == "platform") {
				use := path + " " + s.Sel.Name
				if used[use] = true; fine[use] == "" {
					t.Errorf("%s uses %s.%s, which a power failure may undo: use actors/lib/util/durable", path, id.Name, s.Sel.Name)
				}
			}
			return true
		})
	})
	for use := range fine {
		if !used[use] {
			t.Errorf("the exception %q is not needed any more", use)
		}
	}
}

// uncheckedDecoders lists the functions that may create one of the library's msgpack decoders, with the reason why the input cannot
// state more than it contains.
var uncheckedDecoders = map[string]string{
	"messages/wire/codec.go NewDecoder":                   "it is the decoder for trusted data, which only tests call",
	"messages/wire/codec.go decoders":                     "decode calls CheckMaps first",
	"messages/wire/config_entry_newer.go CodecEncodeSelf": "it decodes what it has just encoded",
	"messages/wire/config_entry_newer.go CodecDecodeSelf": "it decodes a byte string in a checked message",
	"messages/agentrpc/codec.go Decode":                   "it calls CheckMaps first",
	"actors/agent/event/state.go decode":                  "it calls CheckMaps first",
	"actors/gossip/tags.go decodeTags":                    "it calls CheckMaps first",
	"actors/gossip/streams.go decompress":                 "its input comes from ReadValue, or from this process",
	"actors/gossip/streams.go checkMessage":               "its input comes from ReadValue",
	"actors/gossip/local_sync.go parseSync":               "it reads this process's own state",
}

// TestNetworkInputIsChecked keeps the decoder for trusted data away from the network. The msgpack library allocates whatever a
// message states, so all other code decodes with wire.Decode, which checks the message first.
func TestNetworkInputIsChecked(t *testing.T) {
	used := map[string]bool{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, decl := range f.Decls {
			ast.Inspect(decl, func(n ast.Node) bool {
				if isUncheckedDecoder(f, n) {
					use := path + " " + declName(decl)
					if used[use] = true; uncheckedDecoders[use] == "" {
						t.Errorf("%s uses a decoder for trusted data: use wire.Decode", use)
					}
				}
				return true
			})
		}
	})
	for use := range uncheckedDecoders {
		if !used[use] {
			t.Errorf("the exception %q is not needed any more", use)
		}
	}
}

// isUncheckedDecoder reports whether a node refers to a NewDecoder function of package wire or of a msgpack library, under any
// import name.
func isUncheckedDecoder(f *ast.File, n ast.Node) bool {
	if call, ok := n.(*ast.CallExpr); ok && f.Name.Name == "wire" {
		id, ok := call.Fun.(*ast.Ident)
		return ok && id.Name == "NewDecoder"
	}
	s, ok := n.(*ast.SelectorExpr)
	if !ok || !strings.HasPrefix(s.Sel.Name, "NewDecoder") {
		return false
	}
	pkg, ok := s.X.(*ast.Ident)
	return ok && slices.ContainsFunc(f.Imports, func(imp *ast.ImportSpec) bool {
		path := strings.Trim(imp.Path.Value, `"`)
		name := filepath.Base(path)
		if imp.Name != nil {
			name = imp.Name.Name
		}
		return name == pkg.Name && (path == module+"messages/wire" || strings.Contains(path, "msgpack"))
	})
}

// declName returns the name of a function, or the first name in a var declaration.
func declName(decl ast.Decl) string {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		return d.Name.Name
	case *ast.GenDecl:
		if v, ok := d.Specs[0].(*ast.ValueSpec); ok {
			return v.Names[0].Name
		}
	}
	return ""
}

var (
	// identityLiteral matches a string literal with a part of a SPIFFE ID or an SNI.
	identityLiteral = regexp.MustCompile(`^.spiffe.$|spiffe://|/ns/|/svc/|/gateway/mesh|/agent/(client|server)/dc|(^.|%[sv])\.(default\b|(internal|external|query|peering)\.)`)
	// identityOperand matches an expression that names a service, node, check or peer.
	identityOperand = regexp.MustCompile(`(?i)(service|node|peer|check|source|destination|caller|callee)(\.?(name|id))?$`)
)

// TestIdentityHasOneOwner keeps SPIFFE IDs, SNIs and the case folding of catalog names in messages/identity. A second copy could
// disagree about which service a name means.
func TestIdentityHasOneOwner(t *testing.T) {
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || allowed("messages/identity cmd/consul/e2e", filepath.Dir(path)) {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if !strings.Contains(n.Value, "\n") && identityLiteral.MatchString(n.Value) { // help texts may show examples
					t.Errorf("%s contains %s: build and parse SPIFFE IDs and SNIs with messages/identity", path, n.Value)
				}
			case *ast.CallExpr:
				folds := slices.Contains([]string{"strings.ToLower", "strings.EqualFold"}, types.ExprString(n.Fun))
				if folds && slices.ContainsFunc(n.Args, func(e ast.Expr) bool { return identityOperand.MatchString(types.ExprString(e)) }) {
					t.Errorf("%s calls %s: use Key, Equal or Fold from messages/identity", path, types.ExprString(n))
				}
			}
			return true
		})
	})
}

// TestKeysHaveOneFolding forbids a second implementation of keyname.Fold, which could make a check and a decoder disagree.
func TestKeysHaveOneFolding(t *testing.T) {
	eachFile(t, func(path string, _ *ast.File) {
		for line := range strings.Lines(read(t, path)) {
			if strings.Contains(line, `"_", ""`) && !strings.Contains(line, "nearest.Word") && !strings.HasSuffix(path, "_test.go") {
				t.Errorf("%s removes underscores: compare keys with messages/keyname", path)
			}
		}
	})
}

// TestMetricsAreDeclared forbids to report a metric by its name: those of actors/lib/util/metric are in
// docs/reference/metrics.md, and have a help text.
func TestMetricsAreDeclared(t *testing.T) {
	report := regexp.MustCompile(`^(SetGauge|SetPrecisionGauge|IncrCounter|AddSample|MeasureSince|EmitKey)`)
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "actors/lib/util/metric/") {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && report.MatchString(s.Sel.Name) {
				if id, ok := s.X.(*ast.Ident); ok && id.Name == "metrics" {
					t.Errorf("%s calls metrics.%s: declare the metric in actors/lib/util/metric", path, s.Sel.Name)
				}
			}
			return true
		})
	})
}

// TestDispatchHasNoNewOperations keeps features out of the request path. Lower the numbers when operations move out.
func TestDispatchHasNoNewOperations(t *testing.T) {
	want := map[string]int{
		"acl_bootstrap.go": 1, "auto_encrypt.go": 1, "connect_ca.go": 5, "coordinate.go": 1, "datacenters.go": 4, "digests.go": 1,
		"intention.go": 1, "operator.go": 6, "pools.go": 3, "prepared_query.go": 3, "session.go": 1,
	}
	eachFile(t, func(path string, f *ast.File) {
		name, ok := strings.CutPrefix(path, "actors/lib/request/dispatch/")
		if !ok || strings.HasSuffix(name, "_test.go") {
			return
		}
		got := 0
		ast.Inspect(f, func(n ast.Node) bool {
			if lit, ok := n.(*ast.CompositeLit); ok && lit.Type != nil && strings.HasPrefix(types.ExprString(lit.Type), "Operation[") {
				got++
			}
			return true
		})
		if got != want[name] {
			t.Errorf("%s declares %d operations, want %d: declare new ones in actors/lib/request/operations", path, got, want[name])
		}
	})
}

// TestActorsHaveNoLocks holds actors to their mailboxes: state with one owner
// needs no mutex. Shared objects may use one: see docs/design/shared-state.md.
func TestActorsHaveNoLocks(t *testing.T) {
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || !strings.HasPrefix(path, "actors/") || pure(path) {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			st, ok := n.(*ast.TypeSpec)
			if !ok || !strings.HasSuffix(st.Name.Name, "Actor") {
				return true
			}
			ast.Inspect(st.Type, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok && strings.HasSuffix(s.Sel.Name, "Mutex") {
					t.Errorf("%s: %s has a lock; its fields belong to the mailbox", path, st.Name.Name)
				}
				return true
			})
			return true
		})
	})
}

// TestPackageDocs wants one package comment in every package.
func TestPackageDocs(t *testing.T) {
	docs := map[string]int{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		dir := filepath.Dir(path)
		docs[dir] += 0
		if f.Doc != nil {
			docs[dir]++
		}
	})
	for dir, n := range docs {
		if n != 1 {
			t.Errorf("%s has %d package comments, want 1", dir, n)
		}
	}
}

// TestFilesFitInTheHead bounds the length of a file.
func TestFilesFitInTheHead(t *testing.T) {
	const most = 600
	eachFile(t, func(path string, _ *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(text), "\n"); n > most {
			t.Errorf("%s has %d lines, more than %d: it holds more than one concept", path, n, most)
		}
	})
}

func allowed(may, pkg string) bool {
	return slices.ContainsFunc(strings.Fields(may), func(m string) bool {
		return pkg == m || strings.HasPrefix(pkg, m+"/")
	})
}

func eachFile(t *testing.T, fn func(path string, f *ast.File)) {
	t.Helper()
	files, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range slices.Sorted(maps.Keys(files)) {
		fn(p, files[p])
	}
}

// parsed is every Go file of the tree, read once for all tests.
var parsed = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	err := fs.WalkDir(os.DirFS("."), ".", func(path string, d fs.DirEntry, err error) error {
		if (path == "bin" || path == ".git") && d.IsDir() { // they change while the tests run
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		files[path], err = parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		return err
	})
	return files, err
})

var (
	// link is a link to a file of ours, to a heading, or to both.
	link = regexp.MustCompile(`\]\(([^):#]*)#?([^):]*)\)`)
	// named is a file or a folder (actors/dns), a declaration in a folder (actors/dns.maxKept), or a test.
	named = regexp.MustCompile("`((?:actors|cmd|docs|messages|supervisor)[/.][^`\\s<]+|(?:Test|Benchmark|Fuzz)[A-Z]\\w*)`")
)

// TestDocs checks that everything exists that a page links to or names, and that an index links to every page of the manual.
func TestDocs(t *testing.T) {
	identifiers := map[string]bool{} // "folder.name", and ".name" for any folder
	eachFile(t, func(path string, f *ast.File) {
		dir := filepath.Dir(path)
		ast.Inspect(f, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && !identifiers[dir+"."+id.Name] {
				identifiers[dir+"."+id.Name], identifiers["."+id.Name] = true, true
			}
			return true
		})
	})
	for _, page := range slices.Concat(glob("*.md"), glob("docs/*.md"), glob("docs/*/*.md"), glob("docs/*/*/*.md")) {
		checkIndexed(t, filepath.ToSlash(page))
		text := read(t, page)
		for _, l := range link.FindAllStringSubmatch(text, -1) {
			to := page
			if l[1] != "" {
				to = filepath.Join(filepath.Dir(page), l[1])
			}
			if len(glob(to)) == 0 || l[2] != "" && !slices.Contains(headings(read(t, to)), l[2]) {
				t.Errorf("%s links to %s#%s, which does not exist", page, l[1], l[2])
			}
		}
		for _, n := range named.FindAllStringSubmatch(text, -1) {
			folder, names, found := strings.Cut(n[1], ".")
			if !found {
				folder, names = "", n[1]
			}
			missing := func(name string) bool { return !identifiers[folder+"."+name] }
			if len(glob(n[1])) == 0 && slices.ContainsFunc(strings.Split(names, "."), missing) {
				t.Errorf("%s names %s, which does not exist: change the page, too", page, n[1])
			}
		}
	}
}

func glob(pattern string) []string {
	found, _ := filepath.Glob(pattern) // a bad pattern finds nothing
	return found
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// headings returns the headings of a page as links name them.
func headings(page string) (all []string) {
	for line := range strings.Lines(page) {
		if title, ok := strings.CutPrefix(strings.TrimLeft(line, "#"), " "); ok && line[0] == '#' {
			all = append(all, strings.Map(func(r rune) rune {
				switch {
				case r == ' ':
					return '-'
				case r == '-' || unicode.IsLetter(r) || unicode.IsDigit(r):
					return unicode.ToLower(r)
				default:
					return -1
				}
			}, strings.TrimSpace(title)))
		}
	}
	return all
}
