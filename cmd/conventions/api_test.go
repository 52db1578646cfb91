package conventions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

var previousSource = flag.String("previous-source", "", "the `DIRECTORY` with the source code of the previous release")

// announcedBreaks are the libraries' changes that have an upgrade step in the changelog. Empty the list after a release.
var announcedBreaks = []string{"github.com/hashicorp/consul/api: ExtProcOverrides: old is comparable, new is not"}

// TestGoAPI checks that programs written against the previous release still compile. DESIGN.md defines the public API.
func TestGoAPI(t *testing.T) {
	if *previousSource == "" {
		t.Skip("needs the previous release; run `make apidiff`")
	}
	breaks := apiBreaks(loadAPI(t, *previousSource), loadAPI(t, "."))
	if breaks = slices.DeleteFunc(breaks, func(b string) bool { return slices.Contains(announcedBreaks, b) }); len(breaks) > 0 {
		t.Errorf("the public Go API has changed; keep these declarations, and add new ones beside them:\n%s", strings.Join(breaks, "\n"))
	}
}

func TestAPIBreaksAreFound(t *testing.T) {
	load := func(from, to string) *goAPI {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"go.mod":            "module example.com/m\ngo 1.27",
			"supervisor/a.go":   `package supervisor; import "example.com/m/actors"; type Config struct { A *actors.Agent; B actors.Box[int8]; p actors.Private }`,
			"messages/sub/a.go": `package sub; const Limit = 10; func PEM() {}`,
			"actors/a.go": `package actors; type Agent struct{ IPs []int; base }; func (*Agent) Sync() []Reply; type Reply struct{ Cert int }
				type base struct{ Port int }; func (base) Stop(); type Box[T any] struct{ Value T }; type Private struct{ Key int }; func New()`,
		} {
			path := filepath.Join(dir, strings.Replace(name, from, to, 1))
			if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(strings.Replace(text, from, to, 1)), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		return loadAPI(t, dir)
	}
	before := load("", "")
	for _, tt := range []struct{ from, to, want string }{
		{"PEM", "X", "PEM: removed"},
		{"sub", "other", "messages/sub: removed"},
		{"IPs", "X", "Agent.IPs: removed"},
		{"Sync()", "Sync(int)", "Sync: changed"},
		{"Cert", "X", "Reply.Cert: removed"},
		{"Port", "X", "Agent.Port: removed"},
		{"Stop", "X", "Stop"},
		{"Value", "X", "Value: removed"},
		{"int8", "int16", "Config.B: type arguments changed"},
		{"IPs", "IPs, X", ""},
		{"Key", "X", ""},
		{"New", "X", ""},
		{"10", "20", ""},
	} {
		got := strings.Join(apiBreaks(before, load(tt.from, tt.to)), "\n")
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s becomes %s: got %q, want %q", tt.from, tt.to, got, tt.want)
		}
	}
}

// changedType matches the name of the type or function that an apidiff message is about.
var changedType = regexp.MustCompile(`^(?:[^:]*, method set of )?[(*]*(\w*)`)

// apiBreaks returns the incompatible changes. A constant may change its value.
func apiBreaks(before, after *goAPI) (breaks []string) {
	for path, names := range before.exposed {
		if after.packages[path] == nil {
			breaks = append(breaks, path+": removed")
			continue
		}
		for _, c := range apidiff.Changes(before.packages[path], after.packages[path]).Changes {
			if !c.Compatible && names[changedType.FindStringSubmatch(c.Message)[1]] && !strings.Contains(c.Message, ": value changed") {
				breaks = append(breaks, path+": "+c.Message)
			}
		}
	}
	for name, old := range before.instances {
		if now, ok := after.instances[name]; ok && !slices.Equal(old, now) {
			breaks = append(breaks, fmt.Sprintf("%s: type arguments changed from %s to %s", name, old, now))
		}
	}
	slices.Sort(breaks)
	return breaks
}

// goAPI is the public API of one source tree.
type goAPI struct {
	packages  map[string]*types.Package
	exposed   map[string]map[string]bool // the public names, by package path
	instances map[string][]string        // the generic types in each declaration; apidiff ignores their arguments across packages
}

type importer func(path string) *types.Package

func (f importer) Import(path string) (*types.Package, error) { return f(path), nil }

// loadAPI type-checks only declarations, which is much faster than compiling.
func loadAPI(t *testing.T, dir string) *goAPI {
	t.Helper()
	list := exec.Command("go", "list", "-deps", "-json=Dir,ImportPath,GoFiles,ImportMap,DepOnly", "./supervisor", "./messages/...")
	if _, err := os.Stat(filepath.Join(dir, "cmd/consul/embedded")); err == nil { // releases before 0.8.0 lack it
		list.Args = append(list.Args, "./cmd/consul/embedded")
	}
	list.Dir, list.Stderr = dir, os.Stderr
	list.Env = append(list.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	api := &goAPI{map[string]*types.Package{"unsafe": types.Unsafe}, map[string]map[string]bool{}, map[string][]string{}}
	positions := token.NewFileSet()
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // dependencies come first
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if err := api.add(positions, p); err != nil {
			t.Fatal(err)
		}
	}
	return api
}

type listedPackage struct {
	Dir, ImportPath string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool
}

func (a *goAPI) add(positions *token.FileSet, p listedPackage) error {
	if a.packages[p.ImportPath] != nil {
		return nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	imported := func(path string) *types.Package { return a.packages[cmp.Or(p.ImportMap[path], path)] }
	pkg, err := (&types.Config{IgnoreFuncBodies: true, Importer: importer(imported)}).Check(p.ImportPath, positions, files, nil)
	if err != nil {
		return err
	}
	a.packages[p.ImportPath] = pkg
	for _, name := range pkg.Scope().Names() {
		if !p.DepOnly && token.IsExported(name) {
			a.expose(pkg.Scope().Lookup(name))
		}
	}
	return nil
}

// expose records a declaration as public, with all types that a program can reach from it.
func (a *goAPI) expose(o types.Object) {
	if o.Pkg() == nil || a.exposed[o.Pkg().Path()][o.Name()] {
		return
	}
	path := o.Pkg().Path()
	if a.exposed[path] == nil {
		a.exposed[path] = map[string]bool{}
	}
	a.exposed[path][o.Name()] = true
	name := path + ": " + o.Name()
	defined, ok := o.Type().(*types.Named)
	if !ok || defined.Obj() != o {
		a.walk(name, types.Unalias(o.Type()))
		return
	}
	a.walk(name, defined.Underlying())
	for m := range defined.Methods() {
		a.walkMember(name, m)
	}
}

func (a *goAPI) walkMember(name string, member types.Object) {
	if field, ok := member.(*types.Var); member.Exported() || ok && field.Embedded() {
		a.walk(name+"."+member.Name(), member.Type())
	}
}

func (a *goAPI) walk(name string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		a.expose(t.Origin().Obj())
		for arg := range t.TypeArgs().Types() {
			a.instances[name] = append(a.instances[name], types.Unalias(arg).String())
			a.walk(name, arg)
		}
	case *types.Struct:
		for f := range t.Fields() {
			a.walkMember(name, f)
		}
	case *types.Interface:
		for m := range t.Methods() {
			a.walkMember(name, m)
		}
	case *types.Signature:
		a.walk(name, t.Params())
		a.walk(name, t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			a.walk(name, v.Type())
		}
	case *types.Map:
		a.walk(name, t.Key())
		a.walk(name, t.Elem())
	case interface{ Elem() types.Type }:
		a.walk(name, t.Elem())
	}
}
