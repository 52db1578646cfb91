package match

import (
	"net/http"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestHeaderAliasesCountAgainstTheCaller(t *testing.T) {
	const deny, allow = api.IntentionActionDeny, api.IntentionActionAllow
	for name, tt := range map[string]struct {
		action api.IntentionAction
		invert bool
		header http.Header
		want   bool
	}{
		"deny, underscores":             {deny, false, http.Header{"X_user_role": {"admin"}}, true},
		"deny, mixed":                   {deny, false, http.Header{"X-User_role": {"guest, admin"}}, true},
		"deny, other value":             {deny, false, http.Header{"X_user_role": {"guest"}}, false},
		"deny, other header":            {deny, false, http.Header{"X_user": {"admin"}}, false},
		"inverted deny, only an alias":  {deny, true, http.Header{"X_user_role": {"admin"}}, true},
		"allow, only an alias":          {allow, false, http.Header{"X_user_role": {"admin"}}, false},
		"inverted allow, hidden value":  {allow, true, http.Header{"X-User-Role": {"guest"}, "X_user_role": {"admin"}}, false},
		"inverted allow, other value":   {allow, true, http.Header{"X-User-Role": {"guest"}, "X_user_role": {"guest"}}, true},
		"inverted allow, only an alias": {allow, true, http.Header{"X_user_role": {"guest"}}, false},
	} {
		rule := api.IntentionHTTPHeaderPermission{Name: "X-User-Role", Exact: "admin", Invert: tt.invert}
		p := &api.IntentionPermission{Action: tt.action, HTTP: &api.IntentionHTTPPermission{Header: []api.IntentionHTTPHeaderPermission{rule}}}
		if got := conditionOf(p, Normalization{}, tt.action == deny).Matcher().Matches(&Request{Header: tt.header}); got != tt.want {
			t.Errorf("%s: matches is %t", name, got)
		}
	}
}
