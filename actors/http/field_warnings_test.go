package http

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
)

func TestWarningsAboutIgnoredFields(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	const node = `"Node":"n","Address":"10.0.0.1"`
	for _, tt := range []struct{ path, body, want string }{
		{"/v1/config", `{"Kind":"service-defaults","Name":"a","Protocol":"htpp"}`, `Protocol has the unknown value "htpp"`},
		{"/v1/config", `{"Kind":"service-defaults","Name":"a","Protocol":"http"}`, ""},
		{"/v1/config", `{"Kind":"service-defaults","Name":"*","Protocol":"udp"}`, ""}, // it is rejected
		{"/v1/catalog/register", `{` + node + `,"Service":{"Service":"s","AI":{"Role":"agent"}}}`, "Service.AI has no effect"},
		{"/v1/catalog/register", `{` + node + `,"Service":{"Service":"s","Zebra":80}}`, "ignored a part of a registration"},
		{"/v1/agent/service/register", `{"Name":"web","Port":80,"Connect":{"SidecarService":{"Proxy":{"Upstreams":[{"DestinationName":"db","LocalBindPort":80}]}}}}`,
			`the upstream "db" has LocalBindPort 80`},
		{"/v1/session/create", `{"Node":"n","NodeChecks":[],"Datacenter":"dc1"}`, "ignored a part of a session"},
		{"/v1/txn", `[{"Service":{"Verb":"set","Node":"n","Service":{"ID":"s","Service":"s","Kind":"proxy"}}}]`, "Service.Kind has the unknown value"},
	} {
		for range 2 {
			got := call(a, "PUT", tt.path, tt.body).Header().Values(ignored.Header)
			if len(got) != min(len(tt.want), 1) || tt.want != "" && !strings.HasPrefix(got[0], tt.want) {
				t.Errorf("%s: the warnings are %q, want %q", tt.body, got, tt.want)
			}
		}
		if n := s.logs.FilterMessageSnippet(tt.want).Len(); tt.want != "" && n != 1 {
			t.Errorf("%s: %d lines in the log, want 1", tt.body, n)
		}
	}
}
