package fields

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"hash/maphash"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The built-in proxy's configuration is a traffic.Plan. A plan refers to the whole snapshot, so nearly every field reaches it,
// including those that only Envoy honours. The digest therefore includes only the struct fields that the proxy's code reads while it
// serves traffic, which are found in its source.

const (
	module    = "github.com/actor-consul/consul/"
	dataplane = module + "actors/connect/dataplane"
	client    = "github.com/hashicorp/consul/api"
)

// analyzed matches the packages whose types are needed to follow the proxy's reads.
var analyzed = regexp.MustCompile(`^(` + dataplane + `.*|` + module + `(messages(/wire|/portclaim|/telemetry.*)?|actors/lib/mesh.*)|` + client + `|cmp|iter|maps|slices|sync/atomic)$`)

// sources type-checks packages from their source. Other imports stay unresolved, which is much faster.
type sources struct {
	fset     *token.FileSet
	files    map[string][]string // by import path
	packages map[string]*types.Package
	info     types.Info
	funcs    map[types.Object]*ast.FuncDecl
}

// Import implements types.Importer.
func (s *sources) Import(path string) (*types.Package, error) {
	if !analyzed.MatchString(path) {
		return nil, errors.ErrUnsupported
	}
	if s.packages[path] != nil {
		return s.packages[path], nil
	}
	var files []*ast.File
	for _, name := range s.files[path][1:] {
		file, err := parser.ParseFile(s.fset, filepath.Join(s.files[path][0], name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: s, IgnoreFuncBodies: !strings.HasPrefix(path, module), Error: func(error) {}}
	s.packages[path], _ = config.Check(path, s.fset, files, &s.info) // the errors are about unresolved imports
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && s.info.Defs[f.Name] != nil {
				s.funcs[s.info.Defs[f.Name]] = f
			}
		}
	}
	return s.packages[path], nil
}

// fieldsReadByBuiltInProxy maps each struct field, as PACKAGE.TYPE.FIELD, to whether the serving code reads it.
func fieldsReadByBuiltInProxy(t *testing.T) map[string]bool {
	listing, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", `{{.ImportPath}}|{{.Dir}}|{{join .GoFiles "|"}}`, dataplane).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	s := &sources{fset: token.NewFileSet(), files: map[string][]string{}, packages: map[string]*types.Package{}, funcs: map[types.Object]*ast.FuncDecl{}}
	s.info = types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	for line := range strings.Lines(string(listing)) {
		parts := strings.Split(strings.TrimSpace(line), "|")
		s.files[parts[0]] = parts[1:]
	}
	if _, err := s.Import(dataplane); err != nil {
		t.Fatal(err)
	}
	used := map[types.Object]bool{}
	for f, decl := range s.funcs {
		file := filepath.Base(s.fset.Position(decl.Pos()).Filename)
		serves := f.Pkg().Path() == dataplane && file != "admin.go" && file != "report.go"                                            // those only display the plan
		if serves || f.Pkg().Name() == "match" && (f.Name() == "ForRoute" || f.Name() == "Matcher") || f.Name() == "newRateLimiter" { // a matcher keeps its inputs in closures
			s.follow(f, used)
		}
	}
	read := map[string]bool{}
	for path, pkg := range s.packages {
		for _, name := range pkg.Scope().Names() {
			if fields, ok := pkg.Scope().Lookup(name).Type().Underlying().(*types.Struct); ok {
				for field := range fields.Fields() {
					read[path+"."+name+"."+field.Name()] = used[field] || field.Embedded()
				}
			}
		}
	}
	return read
}

// follow marks a function, the fields that it selects, and everything that it calls. It does not enter traffic.New, whose
// reads have an effect only through the plan that it returns, or RequiredProviders, which is for diagnostics.
func (s *sources) follow(f types.Object, used map[types.Object]bool) {
	if used[f] || s.funcs[f] == nil || f.Pkg().Name() == "traffic" && (f.Name() == "New" || f.Name() == "RequiredProviders") {
		return
	}
	used[f] = true
	ast.Inspect(s.funcs[f], func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if field, ok := s.info.Uses[n.Sel].(*types.Var); ok {
				used[field.Origin()] = true
			}
		case *ast.Ident:
			if callee, ok := s.info.Uses[n].(*types.Func); ok {
				s.follow(callee.Origin(), used)
			}
		}
		return true
	})
}

// notConfiguration lists the fields that the proxy reads, but that do not decide what happens to traffic.
var notConfiguration = []string{
	dataplane + "/traffic.Plan.Problems",                 // only logged
	dataplane + "/traffic.Target.Key",                    // any change reopens the connections
	module + "messages/wire.EnvoyExtension.EnvoyVersion", // compared with an empty version, which meets every constraint
}

// digester hashes values, without the fields that the built-in proxy does not read.
type digester struct {
	seed    maphash.Seed
	read    map[string]bool
	indexes map[reflect.Type][]int // of the fields that are included
}

func (d *digester) included(t reflect.Type) []int {
	indexes, ok := d.indexes[t]
	if !ok {
		for i := range t.NumField() {
			name := t.PkgPath() + "." + t.Name() + "." + t.Field(i).Name
			if read, known := d.read[name]; (read || !known) && !strings.HasPrefix(t.PkgPath(), "sync") && !slices.Contains(notConfiguration, name) {
				indexes = append(indexes, i)
			}
		}
		d.indexes[t] = indexes
	}
	return indexes
}

// pointer identifies a value that digest has visited.
type pointer struct {
	address uintptr
	to      reflect.Type
}

func (d *digester) digest(v reflect.Value, visited map[pointer]uint64) (sum uint64) {
	add := func(part uint64) { sum = maphash.Comparable(d.seed, [2]uint64{sum, part}) }
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[map[string]any](): // the plan has a parsed copy of the keys that matter
	case kind != reflect.Struct && v.IsZero():
	case kind == reflect.Func, v.Type() == reflect.TypeFor[error]():
		add(1)
	case kind == reflect.Chan:
		add(uint64(v.Cap()))
	case kind == reflect.Interface:
		add(d.digest(v.Elem(), visited))
	case kind == reflect.Pointer:
		p := pointer{v.Pointer(), v.Type()}
		if _, ok := visited[p]; !ok {
			visited[p] = 0
			visited[p] = d.digest(v.Elem(), visited)
		}
		add(visited[p])
	case kind == reflect.Struct:
		for _, i := range d.included(v.Type()) {
			add(d.digest(v.Field(i), visited))
		}
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			add(d.digest(v.Index(i), visited))
		}
	case kind == reflect.Map:
		for key, value := range v.Seq2() { // addition does not depend on the order
			if key.Kind() == reflect.Struct {
				key = reflect.ValueOf(fmt.Sprint(key)) // a lookup reads all of its fields
			}
			sum += maphash.Comparable(d.seed, [2]uint64{d.digest(key, visited), d.digest(value, visited)})
		}
	case kind == reflect.String:
		add(maphash.String(d.seed, v.String()))
	default:
		add(maphash.String(d.seed, fmt.Sprint(v)))
	}
	return sum
}
