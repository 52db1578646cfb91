package http

import (
	"strings"
	"testing"
)

func TestCatalogChecksTakeEffect(t *testing.T) {
	a := newTestAgent(t).api(t)
	register := func(service, checks string) string {
		return `{"Node":"ext","Address":"10.0.0.1","Service":{"Service":"` + service + `"},"Checks":[` + checks + `]}`
	}
	const move = `{"Check":{"Verb":"set","Check":{"Node":"ext","CheckID":"c","ServiceID":"cart"}}}`
	for _, step := range []struct{ path, body, want string }{
		{"catalog/register", register("shop", `{"CheckID":"c"},{"CheckID":"c","Status":"passing"}`), "400 two checks"},
		{"catalog/register", register("shop", `{"ID":"c","Name":"n","ServiceID":"shop","Status":"down"}`), "200"},
		{"catalog/register", register("cart", `{"CheckID":"c","ServiceID":"cart"}`), "failing for a different service"},
		{"catalog/register", register("cart", `{"CheckID":"d","ServiceID":"cart"}`), "200"},
		{"txn", `[{"Check":{"Verb":"set","Check":{"Node":"ext","CheckID":"d","ServiceID":"cart","Status":"Critical"}}}]`, `"Status":"critical"`},
		{"txn", `[` + move + `]`, "failing for a different service"},
		{"txn", `[{"Check":{"Verb":"delete","Check":{"Node":"ext","CheckID":"c"}}},` + move + `]`, "200"},
		{"session/create", `{"TLL":"10s"}`, "did you mean TTL?"},
	} {
		if got := statusAndBody(call(a, "PUT", "/v1/"+step.path, step.body)); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %s, want %s", step.body, got, step.want)
		}
	}
}
