package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestTestsDoNotSleep keeps fixed waits on the real clock out of tests: such a test is slow when all is well, and fails when the
// machine is busy.
func TestTestsDoNotSleep(t *testing.T) {
	eachFile(t, func(path string, f *ast.File) {
		if !strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, wait := range fixedWaits(f, read(t, path)) {
			t.Errorf("%s waits with %s: wait for a condition (realtime.Poll), use testing/synctest, or call realtime.Sleep with the "+
				"reason in a comment on the same line", path, wait)
		}
	})
}

// TestTestsDoNotPassWithoutRunning forbids a test to return, and so to report PASS, because a flag, a permission or a program is missing.
func TestTestsDoNotPassWithoutRunning(t *testing.T) {
	flags := map[string][]string{} // by directory
	eachFile(t, func(path string, f *ast.File) {
		flags[filepath.Dir(path)] = append(flags[filepath.Dir(path)], flagVariables(f)...)
	})
	eachFile(t, func(path string, f *ast.File) {
		if !strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, condition := range silentReturns(f, flags[filepath.Dir(path)]) {
			t.Errorf("%s passes without running if %s: call t.Skip with the command that runs the test, or use a build tag", path, condition)
		}
	})
}

// TestTestRules checks the two rules above on examples.
func TestTestRules(t *testing.T) {
	for body, want := range map[string]int{
		`tm := time.NewTimer(d); <-tm.C`:                            1,
		`c := time.After(d); <-c`:                                   1,
		`tm := time.NewTimer(d); select { case <-tm.C: case <-c: }`: 0,
		`t.Run("", func(t *testing.T) { time.Sleep(d) })`:           1,
		`synctest.Test(t, func(t *testing.T) { time.Sleep(d) })`:    0,
		`if *long { run(t) }`:                                       1,
		`t.Parallel(); if *long { run(t) }`:                         1,
		`run(t); if *long { runMore(t) }`:                           0,
		`if *long { run(t) } else { shortForm(t) }`:                 0,
		`n := *long; if !n { return }`:                              1,
		`time.Sleep(d)`:                                             1,
		`<-time.After(d)`:                                           1,
		`<-time.NewTimer(d).C`:                                      1,
		`for ; !done(); <-time.After(d) {}`:                         1,
		`select { case <-time.After(d): }`:                          1,
		`realtime.Sleep(d)`:                                         1,
		`realtime.Sleep(d) // the duration of the fault`:            0,
		`select { case <-time.After(d): t.Fail(); case <-c: }`:      0,
		`if !*long { return }`:                                      1,
		`if testing.Short() { return }`:                             1,
		`if os.Geteuid() != 0 { return }`:                           1,
		`if _, err := exec.LookPath("x"); err != nil { return }`:    1,
		`if err != nil { t.Logf("not tested: %v", err); return }`:   1,
		`t.Run("", func(t *testing.T) { if !*long { return } })`:    1,
		`if !*long { t.Skip("make long") }; run(t)`:                 0,
		`if !*long { shortForm(t); return }; run(t)`:                0,
		`if err != nil { t.Error(err); return }`:                    0,
		`if !*done { return }`:                                      0,
		`each(func() { if runtime.GOOS == "windows" { return } })`:  0,
	} {
		source := "package p\nimport \"testing/synctest\"\nvar long = flag.Bool(\"long\", false, \"\")\nfunc TestX(t *testing.T) {\n" + body + "\n}"
		f, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := append(fixedWaits(f, source), silentReturns(f, flagVariables(f))...); len(got) != want {
			t.Errorf("%s: found %q, want %d findings", body, got, want)
		}
	}
}

var (
	timerChannel = regexp.MustCompile(`^time\.(After|Tick|NewTimer|NewTicker)\(`)
	oneShotTimer = regexp.MustCompile(`^time\.(After|NewTimer)\(`) // a ticker in a variable paces a loop, which is allowed
)

// fixedWaits returns the expressions in a file that only wait for a duration. A timer in a select with other cases is a timeout, and
// time.Sleep is free in a file that uses virtual time, unless it is visibly outside a bubble.
func fixedWaits(f *ast.File, source string) (found []string) {
	virtual := slices.ContainsFunc(f.Imports, func(imp *ast.ImportSpec) bool { return imp.Path.Value == `"testing/synctest"` })
	timeouts, realClock := map[ast.Node]bool{}, outsideBubbles(f)
	timers := map[string]bool{} // the channels of the current function's timer variables
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			clear(timers)
		case *ast.AssignStmt:
			if name := types.ExprString(n.Lhs[0]); oneShotTimer.MatchString(types.ExprString(n.Rhs[0])) {
				timers[name], timers[name+".C"] = true, true
			}
		case *ast.SelectStmt:
			for _, clause := range n.Body.List {
				timeouts[clause.(*ast.CommClause).Comm] = len(n.Body.List) > 1
			}
		case *ast.UnaryExpr:
			if channel := types.ExprString(n.X); n.Op == token.ARROW && (timers[channel] || timerChannel.MatchString(channel)) {
				found = append(found, types.ExprString(n))
			}
		case *ast.CallExpr:
			restOfLine, _, _ := strings.Cut(source[n.End()-f.FileStart:], "\n")
			name := types.ExprString(n.Fun)
			if name == "time.Sleep" && (!virtual || realClock[n]) || name == "realtime.Sleep" && !strings.Contains(restOfLine, "//") {
				found = append(found, types.ExprString(n))
			}
		}
		return n == nil || !timeouts[n]
	})
	return found
}

// outsideBubbles returns the nodes that a test function or its subtests run directly. Any other function may be called in a bubble.
func outsideBubbles(f *ast.File) map[ast.Node]bool {
	nodes, subtests := map[ast.Node]bool{}, map[ast.Node]bool{}
	for _, decl := range f.Decls {
		if test, ok := decl.(*ast.FuncDecl); !ok || test.Recv != nil || !strings.HasPrefix(test.Name.Name, "Test") {
			continue
		}
		ast.Inspect(decl, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "t.Run" {
				subtests[call.Args[1]] = true
			}
			nodes[n] = true
			_, literal := n.(*ast.FuncLit)
			return !literal || subtests[n]
		})
	}
	return nodes
}

// flagVariables returns the names of the variables that a file initializes with package flag.
func flagVariables(f *ast.File) (names []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && len(v.Values) == 1 && strings.HasPrefix(types.ExprString(v.Values[0]), "flag.") {
			names = append(names, v.Names[0].Name)
		}
		return true
	})
	return names
}

// environment lists the expressions whose value depends on where and how the tests run.
var environment = []string{
	"testing.Short", "os.Getenv", "os.LookupEnv", "os.Getuid", "os.Geteuid", "exec.LookPath", "runtime.GOOS", "runtime.GOARCH",
	"*agenttest.Binary", "*agenttest.Envoy", "*agenttest.ConsulBinary",
}

// silentReturns finds conditions that let a test or subtest pass without running. It reports an early return that depends on a
// flag or the environment, or that only logs a reason. It also reports such a condition if it encloses the whole test.
func silentReturns(f *ast.File, flags []string) (found []string) {
	external := slices.Clone(environment)
	for _, name := range flags {
		external = append(external, "*"+name)
	}
	eachTestBody(f, func(body *ast.BlockStmt) {
		external, whole := slices.Clone(external), enclosingIf(body)
		ast.Inspect(body, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				if len(n.Lhs) == 1 && mentions(n.Rhs[0], external) {
					external = append(external, types.ExprString(n.Lhs[0]))
				}
			case *ast.IfStmt:
				returns := onlyLogsAndReturns(n.Body.List)
				depends := mentions(n.Cond, external) || n.Init != nil && mentions(n.Init, external)
				if returns && (depends || len(n.Body.List) > 1) {
					found = append(found, types.ExprString(n.Cond))
				} else if n == whole && depends {
					found = append(found, "!("+types.ExprString(n.Cond)+")")
				}
			}
			_, nested := n.(*ast.FuncLit)
			return !nested
		})
	})
	return found
}

// enclosingIf returns the if statement without an else that holds all of a test's work, or nil.
func enclosingIf(body *ast.BlockStmt) *ast.IfStmt {
	work := slices.DeleteFunc(slices.Clone(body.List), func(stmt ast.Stmt) bool {
		call, ok := stmt.(*ast.ExprStmt)
		return ok && types.ExprString(call.X) == "t.Parallel()"
	})
	if len(work) == 1 {
		if branch, ok := work[0].(*ast.IfStmt); ok && branch.Else == nil {
			return branch
		}
	}
	return nil
}

// eachTestBody calls fn for each function whose only parameter is a *testing.T, B or F.
func eachTestBody(f *ast.File, fn func(*ast.BlockStmt)) {
	visit := func(signature *ast.FuncType, body *ast.BlockStmt) {
		params := signature.Params.List
		if len(params) == 1 && slices.Contains([]string{"*testing.T", "*testing.B", "*testing.F"}, types.ExprString(params[0].Type)) {
			fn(body)
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			visit(n.Type, n.Body)
		case *ast.FuncLit:
			visit(n.Type, n.Body)
		}
		return true
	})
}

var logCall = regexp.MustCompile(`^\w+\.Logf?\(`)

// onlyLogsAndReturns reports whether the statements are any number of t.Log calls, followed by a bare return.
func onlyLogsAndReturns(list []ast.Stmt) bool {
	for _, stmt := range list {
		if call, ok := stmt.(*ast.ExprStmt); !ok || !logCall.MatchString(types.ExprString(call.X)) {
			ret, ok := stmt.(*ast.ReturnStmt)
			return ok && len(ret.Results) == 0
		}
	}
	return false
}

// mentions reports whether a node contains one of the expressions.
func mentions(node ast.Node, expressions []string) (found bool) {
	ast.Inspect(node, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.Ident, *ast.SelectorExpr, *ast.StarExpr, *ast.IndexExpr:
			found = found || slices.Contains(expressions, types.ExprString(n.(ast.Expr)))
		}
		return !found
	})
	return found
}
