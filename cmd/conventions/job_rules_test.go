package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestRetryLoopsReachTheStatus keeps a new background job from failing while `consul status` shows no problem.
func TestRetryLoopsReachTheStatus(t *testing.T) {
	const page = "docs/design/background-jobs.md"
	text, inAgent := read(t, page), regexp.MustCompile(`^(actors|supervisor|cmd/consul/agent)/`)
	eachFile(t, func(file string, f *ast.File) {
		if !inAgent.MatchString(file) || strings.HasSuffix(file, "_test.go") || strings.HasSuffix(f.Name.Name, "test") || !retriesSilently(f) {
			return
		}
		for place := file; strings.Contains(place, "/"); place = path.Dir(place) {
			if strings.Contains(text, "`"+place+"`") {
				return
			}
		}
		t.Errorf("%s has a retry loop: pass each result to condition.Reporter.Attempted, or give the reason for an exception in %s", file, page)
	})
}

var retrySign = regexp.MustCompile(`^(backoff\.(Delay|Random)|watch\.(Loop|State)|retry(Interval|Delay)|".*retrying.*)$`)

func retriesSilently(f *ast.File) bool {
	var retries, reports bool
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			reports = reports || n.Sel.Name == "Attempted"
			retries = retries || retrySign.MatchString(types.ExprString(n))
		case *ast.Ident:
			retries = retries || retrySign.MatchString(n.Name)
		case *ast.BasicLit:
			retries = retries || retrySign.MatchString(n.Value)
		}
		return true
	})
	return retries && !reports
}

func TestRetryRule(t *testing.T) {
	for body, want := range map[string]bool{
		`pause(backoff.Random(n, a, b))`:                   true,
		`loop := watch.Loop[int]{}`:                        true,
		`arm(retryInterval)`:                               true,
		`log.Warn("cannot write; retrying")`:               true,
		`r.Attempted(ctx, "job", err); arm(retryInterval)`: false,
		`log.Warn("cannot write")`:                         false,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+body+"}", 0)
		if err != nil || retriesSilently(f) != want {
			t.Errorf("%s: want %t (%v)", body, want, err)
		}
	}
}
