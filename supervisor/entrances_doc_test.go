package supervisor

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

var rewrite = flag.Bool("rewrite", false, "write the table of docs/reference/http-api.md again; review the difference")

const (
	apiDoc      = "../docs/reference/http-api.md"
	apiDocTable = "| Request | Permission |\n|---|---|\n"
)

// needs describes the rights that a route has asked a caller for, as docs/reference/http-api.md does. The last right that a
// refused caller is asked for is the one that it lacks.
func needs(asked []acl.Right, refused bool) string {
	name := func(r acl.Right) string {
		return "`" + acl.Right{Resource: r.Resource, Access: r.Access}.String() + "`"
	}
	asked = slices.DeleteFunc(slices.Clone(asked), func(r acl.Right) bool { return r == acl.Anyone })
	if refused && len(asked) > 0 {
		return name(asked[len(asked)-1])
	}
	var all []string
	for _, r := range asked {
		if r.Access == acl.Read && !slices.Contains(all, name(r)) {
			all = append(all, name(r))
		}
	}
	if all == nil {
		return "none"
	}
	slices.Sort(all) // some lists come in any order
	return "filtered by " + listOf(all, "and")
}

// listOf joins items as in "a, b or c".
func listOf(items []string, conjunction string) string {
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + " " + conjunction + " " + items[last]
}

// permissionTable returns one row for the routes of each API area, such as /v1/agent, that need the same permission.
func permissionTable(permissions map[string]string, order []string) string {
	type group struct{ area, permission string }
	var groups []group
	routes := map[group][]string{}
	for _, route := range order {
		_, path, _ := strings.Cut(route, " /")
		area, _, _ := strings.Cut(strings.TrimPrefix(path, "v1/"), "/")
		g := group{area, permissions[route]}
		if routes[g] == nil {
			groups = append(groups, g)
		}
		if strings.HasSuffix(path, "/") {
			route += "…"
		}
		routes[g] = append(routes[g], "`"+route+"`")
	}
	var table strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&table, "| %s | %s |\n", strings.Join(routes[g], ", "), g.permission)
	}
	return table.String()
}

// checkAPIDoc compares the table of routes in the manual with the rights that the routes have asked for.
func checkAPIDoc(t *testing.T, rows map[string]string, order []string) {
	t.Helper()
	text, err := os.ReadFile(apiDoc)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), apiDocTable)
	if !ok {
		t.Fatalf("%s has no table that begins with\n%s", apiDoc, apiDocTable)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	if want := before + apiDocTable + permissionTable(rows, order) + "\n" + after; want != string(text) {
		if !*rewrite {
			t.Errorf("the table of %s is not that of the code: go test ./supervisor -run EveryRoute -args -rewrite", apiDoc)
			return
		}
		if err := os.WriteFile(apiDoc, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
