package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// TestActorsUseTheMailboxTimer keeps a stale message from reaching an actor that has canceled it, or the actor's next instance.
func TestActorsUseTheMailboxTimer(t *testing.T) {
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(f.Name.Name, "test") || path == "actors/lib/actorkit/mailbox/timer.go" {
			return
		}
		for _, problem := range timerProblems(f) {
			t.Errorf("%s %s", path, problem)
		}
	})
}

var sendCall = regexp.MustCompile(`^[\w.]*\b((Tell|Send)\(|(tell|send|notify)\((&|msg))`)

func timerProblems(f *ast.File) (found []string) {
	for n := range ast.Preorder(f) {
		switch name := calleeOf(n); {
		case strings.HasPrefix(name, "actor.PropsFrom"):
			found = append(found, "calls "+name+": spawn actors with mailbox.Props, which delivers their timers")
		case name == "time.AfterFunc", name == "wallclock.AfterFunc":
			for inner := range ast.Preorder(n) {
				if call, ok := inner.(*ast.CallExpr); ok && sendCall.MatchString(types.ExprString(call)) {
					found = append(found, "sends a message from "+name+": use mailbox.Timer or mailbox.After")
				}
			}
		}
	}
	return found
}

// calleeOf returns the function that a node calls, or "" if it is not a call.
func calleeOf(n ast.Node) string {
	if call, ok := n.(*ast.CallExpr); ok {
		return types.ExprString(call.Fun)
	}
	return ""
}

func TestTimerRule(t *testing.T) {
	for body, want := range map[string]int{
		`time.AfterFunc(d, func() { a.self.Tell(&due{}) })`:    1,
		`time.AfterFunc(d, func() { root.Send(self, due) })`:   1,
		`time.AfterFunc(d, func() { send(&due{}) })`:           1,
		`wallclock.AfterFunc(at, d, func() { self.Tell(m) })`:  1,
		`ctx.Spawn(actor.PropsFromProducer(p))`:                1,
		`time.AfterFunc(d, func() { send(http.StatusOK) })`:    0,
		`ctx.Spawn(mailbox.Props(p))`:                          0,
		`time.AfterFunc(d, func() { conn.Close() })`:           0,
		`time.AfterFunc(d, cancel); self.Tell(m)`:              0,
		`context.AfterFunc(until, func() { self.Tell(gone) })`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := timerProblems(f); len(got) != want {
			t.Errorf("%s: found %q, want %d findings", body, got, want)
		}
	}
}
