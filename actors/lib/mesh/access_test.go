package mesh

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestAccess(t *testing.T) {
	type (
		http        = api.IntentionHTTPPermission
		permissions = []*api.IntentionPermission
	)
	allow := func(h http) *api.IntentionPermission { return &api.IntentionPermission{Action: "allow", HTTP: &h} }
	deny := func(h http) *api.IntentionPermission { return &api.IntentionPermission{Action: "deny", HTTP: &h} }
	every, admin := http{PathPrefix: "/"}, http{PathPrefix: "/admin"}
	jwt := &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}
	for name, tt := range map[string]struct {
		permissions  permissions
		jwt          *api.IntentionJWTRequirement
		next         string // the action of "* => db"
		open, closed Access // under default allow and default deny
	}{
		"allows every path":   {permissions: permissions{allow(every), deny(admin)}, open: AccessAll, closed: AccessAll},
		"denies every path":   {permissions: permissions{deny(every), allow(admin)}, open: AccessNone, closed: AccessNone},
		"allows by regex":     {permissions: permissions{allow(http{PathRegex: "/.*"})}, open: AccessAll, closed: AccessAll},
		"denies by regex":     {permissions: permissions{deny(http{PathRegex: ".*"})}, open: AccessNone, closed: AccessNone},
		"only allows":         {permissions: permissions{allow(admin)}, open: AccessAll, closed: AccessSome},
		"only denies":         {permissions: permissions{deny(admin)}, open: AccessSome, closed: AccessNone},
		"exception":           {permissions: permissions{deny(admin), allow(every)}, open: AccessSome, closed: AccessSome},
		"one method":          {permissions: permissions{allow(http{PathPrefix: "/", Methods: []string{"GET"}})}, open: AccessAll, closed: AccessSome},
		"rest is denied":      {permissions: permissions{allow(admin)}, next: "deny", open: AccessSome, closed: AccessSome},
		"all is denied":       {permissions: permissions{deny(admin)}, next: "deny", open: AccessNone, closed: AccessNone},
		"JWT of the entry":    {permissions: permissions{allow(every)}, jwt: jwt, open: AccessSome, closed: AccessSome},
		"JWT of a permission": {permissions: permissions{{Action: "allow", HTTP: &every, JWT: jwt}}, open: AccessSome, closed: AccessSome},
		"invalid regex":       {permissions: permissions{allow(http{PathRegex: "("})}, open: AccessNone, closed: AccessNone},
	} {
		all := intentions(t, "web => db (permissions)")
		if tt.next != "" {
			all = intentions(t, "web => db (permissions)", "* => db ("+tt.next+")")
		}
		all[0].Permissions, all[0].JWT = tt.permissions, tt.jwt
		web := wire.IntentionSource{Name: "web"}
		for deny, want := range map[bool]Access{false: tt.open, true: tt.closed} {
			ofPolicy, ofIndex := NewPolicy(all, Settings{DefaultDeny: deny}).Access(web), NewDecisions(all, deny).Access(web, "db")
			if ofPolicy != want || ofIndex != want {
				t.Errorf("%s, default deny %t: %s and %s, want %s", name, deny, ofPolicy, ofIndex, want)
			}
		}
	}
}
