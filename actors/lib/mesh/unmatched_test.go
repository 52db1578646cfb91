package mesh

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// l7 returns an intention to db. Each permission is written as "allow /prefix".
func l7(source string, permissions ...string) *wire.Intention {
	in := &wire.Intention{SourceName: source, DestinationName: "db"}
	for _, text := range permissions {
		action, prefix, _ := strings.Cut(text, " ")
		in.Permissions = append(in.Permissions, &api.IntentionPermission{Action: api.IntentionAction(action), HTTP: &httpRule{PathPrefix: prefix}})
	}
	return in
}

func toAll(source string, action api.IntentionAction) *wire.Intention {
	return &wire.Intention{SourceName: source, DestinationName: "*", Action: action}
}

func allowedPaths(t *testing.T, list []*wire.Intention, defaultDeny, hasJWT bool) string {
	var allowed []string
	for _, path := range []string{"/health", "/admin", "/other"} {
		if evaluate(t, NewPolicy(list, Settings{DefaultDeny: defaultDeny}), path, hasJWT).Allowed {
			allowed = append(allowed, path)
		}
	}
	return strings.Join(allowed, " ")
}

func TestPermissionsOpenNothingElse(t *testing.T) {
	health, withJWT := l7("web", "allow /health"), toAll("*", "allow")
	withJWT.JWT = requiredJWT
	for name, tt := range map[string]struct {
		list []*wire.Intention
		want string
	}{
		"* => * denies":         {[]*wire.Intention{health, toAll("*", "deny")}, "/health"},
		"web => * denies":       {[]*wire.Intention{l7("*", "allow /health"), toAll("web", "deny"), toAll("*", "allow")}, "/health"},
		"* => db denies a path": {[]*wire.Intention{health, l7("*", "deny /admin", "deny /health")}, "/health /other"},
		"two L7 intentions":     {[]*wire.Intention{health, l7("*", "allow /other"), toAll("*", "deny")}, "/health /other"},
		"* => * needs a JWT":    {[]*wire.Intention{health, withJWT}, "/health"},
	} {
		if got := allowedPaths(t, tt.list, false, false); got != tt.want {
			t.Errorf("%s: %q are allowed, want %q", name, got, tt.want)
		}
	}
	if got := allowedPaths(t, []*wire.Intention{health, toAll("*", "allow")}, true, false); got != "/health" {
		t.Errorf("under default deny, the next intention allows %q", got)
	}
}

func TestUnmatchedRequestsStayAllowed(t *testing.T) {
	noAdmin, withJWT := l7("web", "deny /admin"), toAll("*", "allow")
	withJWT.JWT = requiredJWT
	for name, list := range map[string][]*wire.Intention{
		"no other intention":    {noAdmin},
		"a final allow":         {l7("web", "deny /admin", "allow /"), toAll("*", "deny")},
		"web => * allows":       {noAdmin, toAll("web", "allow"), toAll("*", "deny")},
		"the same with * => db": {l7("*", "deny /admin"), toAll("web", "allow"), toAll("*", "deny")},
		"another caller's deny": {l7("*", "deny /admin"), toAll("api", "deny")},
		"a valid JWT":           {noAdmin, withJWT},
	} {
		if got := allowedPaths(t, list, false, true); got != "/health /other" {
			t.Errorf("%s: %q are allowed", name, got)
		}
	}
}
