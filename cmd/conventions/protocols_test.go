package conventions

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestActorsHandleTheirProtocols compares the markers of each message with the cases of each actor. Go cannot check that a type
// switch is complete, and an event without a marker would never reach the case that waits for it.
func TestActorsHandleTheirProtocols(t *testing.T) {
	marked := map[string][]string{} // by message, the actors
	handled := map[string][]string{}
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/actortest/") {
			return
		}
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.TypeSpec:
				name := "*" + f.Name.Name + "." + n.Name.Name
				marked[name] = append(marked[name], markedActors(n)...)
			case *ast.TypeSwitchStmt:
				for _, name := range messageCases(n) {
					handled[name] = append(handled[name], f.Name.Name)
				}
			}
		}
	})
	count := 0
	for name, want := range marked {
		if len(want) == 0 {
			continue
		}
		count++
		slices.Sort(want)
		if got := slices.Compact(slices.Sorted(slices.Values(handled[name]))); !slices.Equal(got, want) {
			t.Errorf("%s has the markers of %v, but cases in %v", name, want, got)
		}
	}
	if count < 100 {
		t.Errorf("found only %d messages; does this test still recognize markers?", count)
	}
}

var marker = regexp.MustCompile(`^(?:messages\.)?To([A-Z]\w+)$`)

// markedActors returns the package names of the actors whose markers a type embeds.
func markedActors(spec *ast.TypeSpec) (actors []string) {
	st, ok := spec.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, f := range st.Fields.List {
		if m := marker.FindStringSubmatch(types.ExprString(f.Type)); m != nil && len(f.Names) == 0 && m[1] != "Self" {
			actors = append(actors, strings.ToLower(m[1]))
		}
	}
	return actors
}

// messageCases returns the types in a switch, if it is about an actor's current message.
func messageCases(s *ast.TypeSwitchStmt) (names []string) {
	for n := range ast.Preorder(s.Assign) {
		if a, ok := n.(*ast.TypeAssertExpr); ok && !slices.Contains([]string{"ctx.Message()", "msg", "message"}, types.ExprString(a.X)) {
			return nil
		}
	}
	for _, clause := range s.Body.List {
		for _, e := range clause.(*ast.CaseClause).List {
			names = append(names, types.ExprString(e))
		}
	}
	return names
}

// TestActorsKeepTheirAddressesTyped forbids the unchecked uses of an address. The supervisor creates all addresses.
func TestActorsKeepTheirAddressesTyped(t *testing.T) {
	unchecked := regexp.MustCompile(`^ask\.At\[|\.Unchecked\[|\.PID$`)
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") || !strings.HasPrefix(path, "actors/") || strings.HasPrefix(path, "actors/lib/actorkit/") {
			return
		}
		for n := range ast.Preorder(f) {
			if call, ok := n.(*ast.CallExpr); ok {
				if use := types.ExprString(call.Fun); unchecked.MatchString(use) && !strings.HasPrefix(use, "self.") {
					t.Errorf("%s calls %s, which bypasses the receiver's protocol: use Tell or ask.Do", path, use)
				}
			}
		}
	})
}

const sendsProgram = `package sends

import (
	"context"

	"` + module + `actors/leave"
	"` + module + `actors/lib/actorkit/ask"
	"` + module + `messages"
)

var (
	ctx         = context.Background()
	raft        ask.Address[messages.Raft]
	local       ask.Address[messages.Local]
	subscribers ask.Subscribers[messages.RaftEvent]
)
`

// TestWrongSendsDoNotCompile compiles five mistakes, each beside its correction.
func TestWrongSendsDoNotCompile(t *testing.T) {
	sends := []struct{ right, wrong string }{
		{"local.Tell(&messages.TokensChanged{})", "raft.Tell(&messages.TokensChanged{})"},
		{"ask.Do(ctx, raft, &messages.ApplyEntry{})", "ask.Do(ctx, local, &messages.ApplyEntry{})"},
		{"var _ ask.Address[messages.Raft] = raft", "var _ ask.Address[messages.Raft] = local"},
		{"subscribers.Tell(&messages.NewLeader{})", "subscribers.Tell(&messages.MembersChanged{})"},
		{
			"leave.To(raft, func(leave.Turn) messages.Raft { return &messages.HandOver{} })",
			"leave.To(raft, func(leave.Turn) messages.Raft { return &messages.Drain{} })",
		},
	}
	program := sendsProgram
	for i, s := range sends {
		program += fmt.Sprintf("//line right%d.go:1\nfunc _() { %s }\n//line wrong%d.go:1\nfunc _() { %s }\n", i, s.right, i, s.wrong)
	}
	source, overlay := filepath.Join(t.TempDir(), "sends.go"), filepath.Join(t.TempDir(), "overlay.json")
	replace, _ := json.Marshal(map[string]map[string]string{"Replace": {"cmd/sends/sends.go": source}})
	for path, text := range map[string][]byte{source: []byte(program), overlay: replace} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, _ := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "./cmd/sends").CombinedOutput()
	got := regexp.MustCompile(`\w+\.go:`).FindAllString(string(out), -1)
	if want := []string{"wrong0.go:", "wrong1.go:", "wrong2.go:", "wrong3.go:", "wrong4.go:"}; !slices.Equal(got, want) {
		t.Errorf("the compiler rejects %v, want %v:\n%s", got, want, out)
	}
}
