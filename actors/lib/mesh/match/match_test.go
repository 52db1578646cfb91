package match

import (
	"net/http"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestRouteMatchesEachHeaderLine(t *testing.T) {
	request := &Request{Header: http.Header{"X-Tier": {"silver", "gold"}, "Accept": {"a", "b"}}}
	for condition, want := range map[api.ServiceRouteHTTPMatchHeader]bool{
		{Name: "x-tier", Exact: "gold"}:               true,
		{Name: "x-tier", Exact: "gold", Invert: true}: false,
		{Name: "x-tier", Exact: "silver,gold"}:        false,
		{Name: "Accept", Exact: "a"}:                  false,
		{Name: "Accept", Exact: "a,b"}:                true,
	} {
		m := ForRoute(&api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{Header: []api.ServiceRouteHTTPMatchHeader{condition}}})
		if m.Matches(request) != want {
			t.Errorf("%+v: want %t", condition, want)
		}
	}
}
