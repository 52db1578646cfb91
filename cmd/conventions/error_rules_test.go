package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// errorTextReaders lists the files and directories that may search an error's text, with its source. Errors from other
// agents are parsed only by wire.RemoteError.
var errorTextReaders = map[string]string{
	"messages/wire/remote_error.go": "other agents",

	// Libraries and programs without typed errors.
	"actors/agent/certs/state.go":               "crypto/tls",
	"actors/connect/authority/vault/pki.go":     "Vault",
	"actors/connect/dataplane/client_errors.go": "net/http",
	"actors/connect/dataplane/http2_client.go":  "net/http",
	"actors/gossip":                       "memberlist and Serf",
	"actors/lib/rules/acl/tree.go":        "HCL",
	"actors/raft/addressee.go":            "raft's transport",
	"actors/raft/no_leader.go":            "raft's transport",
	"actors/serverrpc/client/diagnose.go": "crypto/tls",
	"cmd/consul/cloud/s3/explain.go":      "net/http",
	"cmd/consul/config/host.go":           "go-sockaddr",

	// Clients of the HTTP API.
	"actors/http/ui/proxies.go":           "a proxy's problems, which the API lists as text",
	"cmd/consul/cli":                      "the API, net/http and flag",
	"cmd/consul/command/apply/cluster.go": "a stale index in a transaction's errors",
	"cmd/consul/command/acl":              "names and the reset index in the API's errors",
	"cmd/consul/migration/migration.go":   "Consul's API",

	// These read or hide a detail, and classify nothing.
	"actors/http/ui/intention_permissions.go":            "the position of the invalid permission",
	"actors/lib/request/dispatch/blocked.go":             "a detail that API clients would mistake for their own error",
	"actors/lib/request/endpoint/catalog_permissions.go": "the ID in an ErrIDTaken",
	"actors/lib/mesh/proxy/refusal.go":                   "the first line",
	"cmd/consul/command/apply/file.go":                   "the value or field, to find its line",
	"cmd/consul/cloud/discover/azure_login.go":           "a response that azidentity quotes",
}

// TestErrorsAreNotMatchedAsText keeps decisions independent of the names that errors quote.
func TestErrorsAreNotMatchedAsText(t *testing.T) {
	used := map[string]bool{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(f.Name.Name, "test") || strings.HasPrefix(path, "cmd/consul/e2e/") {
			return
		}
		for _, match := range textMatches(f) {
			reader := ""
			for place := range errorTextReaders {
				if allowed(place, path) {
					reader = place
				}
			}
			used[reader] = true
			if reader == "" {
				t.Errorf("%s matches an error's text with %s: use errors.Is, and define the error with wire.NewError if other agents receive it", path, match)
			}
		}
	})
	for place := range errorTextReaders {
		if !used[place] {
			t.Errorf("%s no longer matches an error's text: remove it from errorTextReaders", place)
		}
	}
}

func TestTextMatchesAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`_ = strings.Contains(err.Error(), "x")`:                      1,
		`_ = strings.HasSuffix(body, wire.ErrNoLeader.Error())`:       1,
		`_ = strings.Contains(strings.ToLower(err.Error()), "x")`:     1,
		`_ = strings.Contains(fmt.Sprint(err), "x")`:                  1,
		`text := err.Error(); _, _, _ = strings.Cut(text, "x")`:       1,
		`_ = pattern.MatchString(a.err.Error())`:                      1,
		`text := refused.Body; _ = strings.Contains(text, "x")`:       1,
		`_ = err.Error() == "x"`:                                      1,
		`_ = reply.Error != ErrX.Error()`:                             1,
		`switch err.Error() { case "x": }`:                            1,
		`_ = err.Error() != last`:                                     0,
		`text := err.Error(); _ = text != ""`:                         0,
		`_ = strings.TrimSuffix(err.Error(), ".")`:                    0,
		`_ = errors.Is(wire.RemoteError(body), wire.ErrNoLeader)`:     0,
		`err := future.Error(); _ = err == nil || err == ErrShutdown`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc f() {\n"+body+"\n}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := textMatches(f); len(got) != want {
			t.Errorf("%s: found %q, want %d findings", body, got, want)
		}
	}
}

var (
	searchFunc   = regexp.MustCompile(`^(strings|bytes)\.(Contains|Has|Cut|Index|LastIndex|EqualFold|Count|Split)|\.(Match|Find)(All)?String\w*$`)
	errorText    = regexp.MustCompile(`\.Error\(\)|\.(Body|Problem|What)$|fmt\.Sprint\([\w.]*[eE]rr\)`)
	textSource   = regexp.MustCompile(`\.(Error\(\)|Body|Problem|What)$`)
	constantText = regexp.MustCompile("^(\"[^\"]|`)|\\b[eE]rr[A-Z]\\w*\\.Error\\(\\)$")
)

// textMatches returns the expressions that search an error's text or compare it with a constant, directly or through a variable.
// A comparison with a previous error's text is allowed, because it only suppresses repetitions.
func textMatches(f *ast.File) (found []string) {
	texts := map[string]bool{} // the current function's variables that hold an error's text
	isText := func(e ast.Expr) bool { return texts[types.ExprString(e)] || errorText.MatchString(types.ExprString(e)) }
	isConstant := func(e ast.Expr) bool { return constantText.MatchString(types.ExprString(e)) }
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			clear(texts)
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if textSource.MatchString(types.ExprString(value)) {
					texts[types.ExprString(n.Lhs[i])] = true
				}
			}
		case *ast.CallExpr:
			if searchFunc.MatchString(types.ExprString(n.Fun)) && slices.ContainsFunc(n.Args, isText) {
				found = append(found, types.ExprString(n))
			}
		case *ast.BinaryExpr:
			sides := []ast.Expr{n.X, n.Y}
			if (n.Op == token.EQL || n.Op == token.NEQ) && slices.ContainsFunc(sides, isText) && slices.ContainsFunc(sides, isConstant) {
				found = append(found, types.ExprString(n))
			}
		case *ast.SwitchStmt:
			if n.Tag != nil && isText(n.Tag) {
				found = append(found, "switch "+types.ExprString(n.Tag))
			}
		}
		return true
	})
	return found
}

// TestPanicsAreReported requires each function that recovers to use actors/lib/actorkit/panics.
func TestPanicsAreReported(t *testing.T) {
	exempt := map[string]string{
		"actors/lib/actorkit/logformat/fields.go": "the log cannot log its own panics; the field shows them",
		"actors/catalog/batch.go":                 "the entry is applied again, alone",
		"actors/catalog/fsm.go":                   "the catalog actor logs the stack, and the agent exits",
		"actors/raft/fsm.go":                      "the raft actor logs the stack, and the agent exits",
		"actors/gossip/leave.go":                  "memberlist reports a shutdown by a panic",
		"actors/raft/open.go":                     "the libraries report damaged files by a panic",
		"actors/lib/rules/acl/stored.go":          "the HCL library reports invalid input by a panic",
		"cmd/consul/config/parse_hcl.go":          "the HCL library reports invalid input by a panic",
	}
	eachFile(t, func(path string, _ *ast.File) {
		if strings.HasSuffix(path, "_test.go") || exempt[path] != "" {
			return
		}
		if source := read(t, path); strings.Count(source, "recover()") > strings.Count(source, "panics.Log(")+strings.Count(source, "panics.Error(") {
			t.Errorf("%s recovers from a panic without saying where it happened: call panics.Log or panics.Error", path)
		}
	})
}
