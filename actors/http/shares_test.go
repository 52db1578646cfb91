package http

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
)

func TestFirstReadSkipsTheLookupWhileItsAddressIsUnused(t *testing.T) {
	own, other := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")
	for name, tt := range map[string]struct {
		method string
		query  string
		seen   bool
		rate   float64
		open   fair.Caller // has another request in flight
		owner  string
	}{
		"a first read":             {},
		"beside another address":   {open: fair.Caller{Address: other}},
		"beside another token":     {open: fair.Caller{Accessor: "other"}},
		"a later read":             {seen: true, owner: "accessor"},
		"a blocking query":         {query: "?index=7", owner: "accessor"},
		"a write":                  {method: http.MethodPut, owner: "accessor"},
		"with a rate limit":        {rate: 10, owner: "accessor"},
		"beside its address":       {open: fair.Caller{Address: own}, owner: "accessor"},
		"beside an urgent request": {open: fair.Caller{Address: own, Urgent: true}, owner: "accessor"},
	} {
		inv := dispatch.New(dispatch.Config{
			Client: true, View: state.NewStore().View, Limits: messages.RequestLimits{ClientRate: tt.rate},
			FirstUse: func(string) bool { return !tt.seen },
			Accessor: func(string, time.Duration) string { return "accessor" },
		})
		inv.Scheduler().Begin(tt.open, own, "route")
		r := &request{Request: httptest.NewRequest(cmp.Or(tt.method, http.MethodGet), "/v1/kv/k"+tt.query, nil), api: &api{cfg: Config{Invoker: inv}}}
		r.RemoteAddr = "127.0.0.1:1234"
		r.Header.Set("X-Consul-Token", "secret")
		if r.identify(); r.owner != tt.owner {
			t.Errorf("%s: the owner is %q, want %q", name, r.owner, tt.owner)
		}
	}
}
