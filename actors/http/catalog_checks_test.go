package http

import (
	"fmt"
	"slices"
	"strings"
	"sync"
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
		{"catalog/register", register("cart", `{"CheckID":"d","ServiceID":"cart"}`), "200"},
		{"txn", `[{"Check":{"Verb":"set","Check":{"Node":"ext","CheckID":"d","ServiceID":"cart","Status":"Critical"}}}]`, `"Status":"critical"`},
		{"txn", `[` + move + `]`, "failing for a different service"},
		{"txn", `[{"Check":{"Verb":"delete","Check":{"Node":"ext","CheckID":"c"}}},` + move + `]`, "200"},
		{"catalog/register", register("shop", `{"URL":"http://shop/"}`), `400 Request decode failed: json: unknown field "URL"`},
		{"session/create", `{"TLL":"10s"}`, "did you mean TTL?"},
	} {
		if got := statusAndBody(call(a, "PUT", "/v1/"+step.path, step.body)); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %s, want %s", step.body, got, step.want)
		}
	}
}

func TestCatalogServicesShareCheckID(t *testing.T) {
	a := newTestAgent(t).api(t)
	for _, step := range []struct {
		service, status string
		passing         []string
	}{
		{"shop", "critical", nil},
		{"cart", "passing", []string{"cart"}},
		{"shop", "passing", []string{"shop", "cart"}},
		{"cart", "critical", []string{"shop"}},
		{"shop", "critical", nil},
		{"SHOP", "passing", []string{"shop"}},
	} {
		body := fmt.Sprintf(`{"Node":"ext","Address":"10.0.0.1","Service":{"Service":%q},"Check":{"CheckID":"c","ServiceID":%[1]q,"Status":%q}}`,
			step.service, step.status)
		if got := statusAndBody(call(a, "PUT", "/v1/catalog/register", body)); !strings.HasPrefix(got, "200") {
			t.Fatalf("%s: %s", body, got)
		}
		for _, service := range []string{"shop", "cart"} {
			got := statusAndBody(call(a, "GET", "/v1/health/service/"+service+"?passing", ""))
			if strings.Contains(got, `"ext"`) != slices.Contains(step.passing, service) {
				t.Errorf("after %+v, the passing instances of %s are %s", step, service, got)
			}
		}
	}
}

// TestConcurrentWritesOfSharedCheckID races one service's registration with writes for another that has the same check ID.
func TestConcurrentWritesOfSharedCheckID(t *testing.T) {
	a := newTestAgent(t).api(t)
	put := func(path, body string) {
		if got := statusAndBody(call(a, "PUT", "/v1/catalog/"+path, body)); !strings.HasPrefix(got, "200") {
			t.Errorf("%s: %s", body, got)
		}
	}
	report := func(service, status string) {
		put("register", fmt.Sprintf(`{"Node":"ext","Address":"10.0.0.1","Service":{"Service":%q},"Check":{"CheckID":"c","ServiceID":%[1]q,"Status":%q}}`,
			service, status))
	}
	besideCart := func(write func()) {
		var both sync.WaitGroup
		both.Go(write)
		both.Go(func() { report("cart", "passing") })
		both.Wait()
	}
	for range 30 {
		report("shop", "passing")
		for _, status := range []string{"critical", "passing"} {
			besideCart(func() { report("shop", status) })
			if got := statusAndBody(call(a, "GET", "/v1/health/service/shop?passing", "")); strings.Contains(got, `"ext"`) != (status == "passing") {
				t.Fatalf("shop is %s, but its passing instances are %s", status, got)
			}
			report("shop", status)
		}
		report("shop", "critical")
		besideCart(func() { put("deregister", `{"Node":"ext","ServiceID":"shop"}`) })
		report("shop", "critical")
		besideCart(func() { put("deregister", `{"Node":"ext"}`) })
	}
}
