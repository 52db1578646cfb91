package http

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sharedReaders read parameters on behalf of many routes, some of which ignore them. Their parameters must be documented on at least one
// operation, not on every route that calls them.
var sharedReaders = []string{
	"r.options", "r.consistencyParams", "r.blockingParams", "r.source", "r.nodeMeta", "r.snapshot", "r.token",
	"datacenterArgs", "serviceArgs", "nodeArgs",
}

// computedParameters lists the functions that compute parameter names, with the names that the document must have.
var computedParameters = map[string][]string{
	"r.datacenter":           {"dc"}, // and its alias, datacenter
	"r.sourceAndDestination": {"source", "destination"},
	"r.checkTenancy":         nil, // ns and partition are only read to reject them
	"r.atMostOneOf":          nil,
	"r.checkFlags":           nil,
	"r.flag":                 nil,
	"r.has":                  nil,
	"r.param":                nil,
	"r.pageParam":            nil,
}

// TestOpenAPIParameters finds the query parameters that each route's handlers read in the source code, and compares them with the document.
func TestOpenAPIParameters(t *testing.T) {
	source, table := parseHandlers(t), newRouteTable(routes(Config{}))
	byRoute, documented := map[string][]string{}, map[string]bool{"token": true} // token is a security scheme
	for template, item := range openAPIValidator(t).Document.Paths.Map() {
		rt, _, _ := table.find(template)
		for _, op := range item.Operations() {
			for _, p := range op.Parameters {
				if p.Value.In == "query" {
					byRoute[rt.path], documented[p.Value.Name] = append(byRoute[rt.path], p.Value.Name), true
				}
			}
		}
	}
	read := map[string]bool{}
	for name, decl := range source.decls {
		found, computed := parametersIn(decl)
		names, listed := computedParameters[name]
		if computed && !listed {
			t.Errorf("%s computes a parameter name: add it to computedParameters", name)
		}
		for _, p := range append(found, names...) {
			read[p] = true
		}
	}
	if !maps.Equal(read, documented) {
		t.Errorf("handlers read the parameters\n%v\nbut the document has\n%v", slices.Sorted(maps.Keys(read)), slices.Sorted(maps.Keys(documented)))
	}
	for path, rt := range table {
		if rt.noAPIHeaders {
			continue
		}
		if source.routes[path] == nil {
			t.Fatalf("route %s was not found in the source code", path)
		}
		for _, name := range source.reachableParameters(source.routes[path], map[string]bool{}) {
			if !slices.Contains(byRoute[path], name) {
				t.Errorf("%s reads the parameter %q, but none of its operations documents it", path, name)
			}
		}
	}
}

// handlerSource is the package's syntax.
type handlerSource struct {
	decls  map[string]ast.Node // functions and variables by name; methods are "r.name" for requests, else "Type.name"
	routes map[string]ast.Node // the calls of at, by path
}

func parseHandlers(t *testing.T) handlerSource {
	s := handlerSource{map[string]ast.Node{}, map[string]ast.Node{}}
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") || name == "ui_response.go" { // the web interface is not part of the API
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			s.add(name, decl)
		}
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && dotted(call.Fun) == "at" {
				if path, ok := stringLiteral(call.Args[0]); ok {
					s.routes[path] = call
				}
			}
		}
	}
	return s
}

func (s handlerSource) add(file string, decl ast.Decl) {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		switch {
		case d.Recv == nil:
			s.decls[d.Name.Name] = d
		case dotted(d.Recv.List[0].Type) == "request":
			s.decls["r."+d.Name.Name] = d
		default:
			s.decls[file+" "+dotted(d.Recv.List[0].Type)+"."+d.Name.Name] = d
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if v, ok := spec.(*ast.ValueSpec); ok {
				s.decls[v.Names[0].Name] = v
			}
		}
	}
}

// reachableParameters returns the parameters that a node reads, directly or through the declarations that it names.
func (s handlerSource) reachableParameters(node ast.Node, seen map[string]bool) []string {
	found, _ := parametersIn(node)
	ast.Inspect(node, func(n ast.Node) bool {
		name := dotted(n)
		if s.decls[name] != nil && !seen[name] && !slices.Contains(sharedReaders, name) {
			seen[name] = true
			found = append(found, s.reachableParameters(s.decls[name], seen)...)
		}
		return name == ""
	})
	return found
}

// parametersIn returns the parameters that a node reads directly, and whether it also reads one whose name is not a literal.
func parametersIn(node ast.Node) (names []string, computed bool) {
	for n := range ast.Preorder(node) {
		var key ast.Expr
		switch n := n.(type) {
		case *ast.CallExpr:
			if slices.Contains([]string{"r.param", "r.has", "r.flag", "r.query.Get", "r.query.Has"}, dotted(n.Fun)) {
				key = n.Args[0]
			}
		case *ast.IndexExpr:
			if dotted(n.X) == "r.query" {
				key = n.Index
			}
		}
		if name, ok := stringLiteral(key); ok {
			names = append(names, name)
		} else if key != nil {
			computed = true
		}
	}
	return names, computed
}

// dotted returns the text of a name such as r.query.Get, or "" for any other node.
func dotted(n ast.Node) string {
	switch n := n.(type) {
	case *ast.Ident:
		return n.Name
	case *ast.StarExpr:
		return dotted(n.X)
	case *ast.SelectorExpr:
		if prefix := dotted(n.X); prefix != "" {
			return prefix + "." + n.Sel.Name
		}
	}
	return ""
}

func stringLiteral(e ast.Expr) (string, bool) {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}
