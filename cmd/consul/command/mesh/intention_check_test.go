package mesh

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCheckedRequest(t *testing.T) {
	const by = "by the intention web => db (permissions)"
	intentions := []*wire.Intention{{SourceName: "web", DestinationName: "db", Permissions: []*api.IntentionPermission{
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/admin", Header: []api.IntentionHTTPHeaderPermission{{Name: "x-key", Exact: "k"}}}},
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/admin"}},
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/jwt"}, JWT: &api.IntentionJWTRequirement{}},
	}}}
	for _, tt := range []struct {
		target, header string
		policy         api.IntentionAction
		want           string
	}{
		{"/admin", "", "", "false " + by + ", permission 2 of 3; permission 1 decides if the request has the headers"},
		{"/x/../admin?a", "X-Key: k", "", "true " + by + ", permission 1 of 3; the normalized path is /admin"},
		{"/x", "", "deny", "false " + by + ", whose permissions do not match: the default policy decides"},
		{"/x", "", "allow", "true " + by + ", whose permissions do not match"},
		{"/x", "", "", errCheckDefault.Error()},
		{"/x/..%2Fy", "", "allow", "false " + by + ": the path hides a dot segment"},
		{"/jwt", "", "allow", "false " + by + ", permission 3 of 3: it requires a JWT"},
		{"/jwt", "Authorization: Bearer eyJhIjoxfQ.eyJiIjoyfQ.c2ln", "allow", errCheckJWT.Error()},
		{"/x", "a_b: c", "allow", "false by request normalization: a header name contains an underscore"},
		{"/x", "no colon", "allow", `-header "no colon" is invalid`},
		{"admin", "", "allow", `-path "admin" is invalid`},
	} {
		request := checkedRequest{method: "GET", target: tt.target}
		if tt.header != "" {
			request.headers = []string{tt.header}
		}
		allowed, rule, err := request.evaluate(intentions, wire.IntentionSource{Name: "web"}, match.Normalization{HeadersWithUnderscoresAction: "REJECT_REQUEST"}, wire.IntentionDecision{DefaultPolicy: tt.policy})
		got := fmt.Sprint(allowed, " ", rule)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s with %q: %s, want %s", tt.target, tt.header, got, tt.want)
		}
	}
}

func TestCheckedRequestWithSharedTrustDomain(t *testing.T) {
	intentions := []*wire.Intention{
		{SourcePeer: "north", SourceName: "web", DestinationName: "db", Action: "allow"}, {SourcePeer: "south", SourceName: "web", DestinationName: "db", Action: "deny"},
	}
	connection := wire.IntentionDecision{DefaultPolicy: "allow", TrustDomains: map[string]string{"north": "td", "south": "td"}}
	allowed, rule, err := checkedRequest{method: "GET", target: "/"}.evaluate(intentions, intentions[0].Source(), match.Normalization{}, connection)
	if allowed || err != nil || !strings.Contains(rule, "south") {
		t.Errorf("allowed is %t, %s: %v", allowed, rule, err)
	}
}

func TestCheckedRequestNamesTheNextIntention(t *testing.T) {
	intentions := []*wire.Intention{
		{SourceName: "web", DestinationName: "db", Permissions: []*api.IntentionPermission{{Action: "allow", HTTP: &api.IntentionHTTPPermission{Methods: []string{"POST"}}}}},
		{SourceName: "*", DestinationName: "*", Action: "deny"},
	}
	const denied = "false by the intention web => db (permissions), whose permissions do not match: the next intention * => * (deny) decides"
	for method, want := range map[string]string{
		"POST": "true by the intention web => db (permissions), permission 1 of 1",
		"GET":  denied,
		"Post": denied + "; a permission that allows POST does not allow Post",
	} {
		allowed, rule, err := checkedRequest{method: method, target: "/"}.evaluate(intentions, intentions[0].Source(), match.Normalization{}, wire.IntentionDecision{DefaultPolicy: "allow"})
		if got := fmt.Sprint(allowed, " ", rule); got != want || err != nil {
			t.Errorf("%s: %s (%v), want %s", method, got, err, want)
		}
	}
}
