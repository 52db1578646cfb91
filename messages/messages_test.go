package messages

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestDocs checks that the comment of every message has the lines that doc.go
// promises. A message is an exported struct that embeds Asked or whose comment has
// the line "From:". Other structs are values that messages carry.
func TestDocs(t *testing.T) {
	messages := 0
	eachStruct(t, func(at token.Position, name, doc string, st *ast.StructType) {
		if at.Filename == "protocols.go" {
			return
		}
		if !strings.HasPrefix(doc, name+" ") && !regexp.MustCompile(`^(A|An|The) `+name+`\b`).MatchString(doc) {
			t.Errorf("%s: the comment of %s does not begin with its name", at, name)
		}
		if !asked(st) && !strings.Contains(doc, "From:") {
			return
		}
		if messages++; len(receivers(st)) == 0 {
			t.Errorf("%s: %s embeds no marker from protocols.go", at, name)
		}
		for _, want := range []string{"From:", "Reply:"} {
			if !strings.Contains(doc, want) {
				t.Errorf("%s: the comment of %s lacks %q", at, name, want)
			}
		}
	})
	if messages < 20 {
		t.Errorf("found %d messages only; does this test still recognise messages?", messages)
	}
}

// TestFiles checks that every message is in the file that doc.go promises: that of
// the actor that receives it. Events for several actors and the steps of a leave are
// in the file of their sender.
func TestFiles(t *testing.T) {
	line := func(doc, key string) string {
		_, rest, _ := strings.Cut(doc, key)
		text, _, _ := strings.Cut(rest, "\n")
		return text
	}
	eachStruct(t, func(at token.Position, name, doc string, st *ast.StructType) {
		file := strings.TrimSuffix(at.Filename, ".go")
		if !strings.Contains(doc, "From:") || file == "lifecycle" {
			return
		}
		actor := regexp.MustCompile(`\b` + file + `\b`)
		from, to := line(doc, "From:"), strings.Join(receivers(st), ", ")
		fromHere := actor.MatchString(from) && (file == "leave" || strings.Contains(to, ","))
		if !actor.MatchString(to) && !fromHere {
			t.Errorf("%s: %s is for %s: it belongs in the file of that actor", at, name, strings.TrimSpace(to))
		}
	})
}

// TestPackages checks that doc.go lists every package below this one.
func TestPackages(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.Contains(string(doc), "messages/"+e.Name()+" ") {
			t.Errorf("doc.go does not list messages/%s", e.Name())
		}
	}
}

// receivers returns the names of the actors whose markers a struct embeds.
func receivers(st *ast.StructType) (names []string) {
	for _, f := range st.Fields.List {
		if id, ok := f.Type.(*ast.Ident); ok && len(f.Names) == 0 && strings.HasPrefix(id.Name, "To") {
			names = append(names, strings.ToLower(id.Name[len("To"):]))
		}
	}
	return names
}

func asked(st *ast.StructType) bool {
	for _, f := range st.Fields.List {
		if ix, ok := f.Type.(*ast.IndexExpr); ok && len(f.Names) == 0 {
			if id, ok := ix.X.(*ast.Ident); ok && id.Name == "Asked" {
				return true
			}
		}
	}
	return false
}

func eachStruct(t *testing.T, fn func(at token.Position, name, doc string, st *ast.StructType)) {
	t.Helper()
	files, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	for _, fi := range files {
		if !strings.HasSuffix(fi.Name(), ".go") || strings.HasSuffix(fi.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fset, fi.Name(), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			gd, ok := d.(*ast.GenDecl)
			if !ok || gd.Tok != token.TYPE {
				continue
			}
			for _, s := range gd.Specs {
				ts := s.(*ast.TypeSpec)
				st, ok := ts.Type.(*ast.StructType)
				if ok && ts.Name.IsExported() {
					fn(fset.Position(ts.Pos()), ts.Name.Name, gd.Doc.Text(), st)
				}
			}
		}
	}
}
