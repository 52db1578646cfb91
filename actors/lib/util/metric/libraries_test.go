package metric

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestLibraries compares the declarations with the sources of the libraries: each metric there is declared, and each
// declared metric is there.
func TestLibraries(t *testing.T) {
	found := map[string]bool{} // names, up to a part that is not constant
	for module, folders := range map[string][]string{
		"github.com/hashicorp/raft":       {"."},
		"github.com/hashicorp/serf":       {"serf", "coordinate"},
		"github.com/hashicorp/memberlist": {"."},
		"github.com/hashicorp/go-metrics": {"."},
	} {
		dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
		if err != nil {
			t.Fatalf("go list %s: %v", module, err)
		}
		for _, folder := range folders {
			names, err := reported(filepath.Join(strings.TrimSpace(string(dir)), folder))
			if err != nil || len(names) == 0 {
				t.Fatalf("%s has no metrics: %v", module, err)
			}
			for _, name := range names {
				found[name] = true
			}
		}
	}
	for name := range found {
		if !slices.ContainsFunc(libraries, func(d Declaration) bool { return d.Name == name || strings.HasPrefix(d.Name, name+".") }) {
			t.Errorf("a library reports %s, which libraries.go does not declare", name)
		}
	}
	for _, d := range libraries {
		name, _, _ := strings.Cut(d.Name, ".<")
		parent := name[:strings.LastIndexByte(name, '.')]
		if !found[name] && !found[parent] {
			t.Errorf("no library reports %s", d.Name)
		}
	}
}

// reported returns the names of metrics in a folder: slices of strings that begin with the name of a library, up to the
// first element that is not constant.
func reported(dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && path != "." {
			return cmpErr(err)
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, path), nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			list, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			if name := constantName(list); slices.Contains([]string{"raft", "serf", "memberlist", "runtime"}, area(Declaration{Name: name})) {
				names = append(names, name)
			}
			return true
		})
		return nil
	})
	return names, err
}

func cmpErr(err error) error {
	if err != nil {
		return err
	}
	return fs.SkipDir
}

func constantName(list *ast.CompositeLit) string {
	var parts []string
	for _, element := range list.Elts {
		part, ok := element.(*ast.BasicLit)
		if !ok {
			break
		}
		text, err := strconv.Unquote(part.Value)
		if err != nil {
			break // a number
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ".")
}
