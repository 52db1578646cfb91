package conventions

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"testing"
)

// TestLazyRegexpsCompile finds the invalid expressions that would otherwise panic on first use. It skips those that name other values.
func TestLazyRegexpsCompile(t *testing.T) {
	compiled := 0
	eachFile(t, func(path string, f *ast.File) {
		for n := range ast.Preorder(f) {
			if calleeOf(n) != "lazyregexp.New" {
				continue
			}
			value, err := types.Eval(token.NewFileSet(), nil, token.NoPos, types.ExprString(n.(*ast.CallExpr).Args[0]))
			if err != nil {
				continue
			}
			if _, err := regexp.Compile(constant.StringVal(value.Value)); err != nil {
				t.Errorf("%s: %v", path, err)
			}
			compiled++
		}
	})
	if compiled == 0 {
		t.Error("found no call of lazyregexp.New")
	}
}
