package defaults

import "testing"

func TestInherit(t *testing.T) {
	var (
		nothingSet   = Inherited{ACLs: true, ACLPolicy: true, Intentions: true}
		enabledSet   = Inherited{ACLPolicy: true, Intentions: true}
		policySet    = Inherited{Intentions: true}
		enabled      = Settings{ACLs: true}
		strict       = Settings{ACLs: true, DenyRequests: true, DenyIntentions: true}
		denying      = Servers{Deny, Deny}
		onlyMeshDeny = Servers{Off, Deny}
	)
	for name, tt := range map[string]struct {
		configured Settings
		inherited  Inherited
		servers    Servers
		want       Settings
	}{
		"nothing set, deny":        {Settings{}, nothingSet, denying, strict},
		"nothing set, allow":       {Settings{}, nothingSet, Servers{Allow, Allow}, enabled},
		"nothing set, no ACLs":     {Settings{}, nothingSet, Servers{Off, Allow}, Settings{}},
		"nothing set, mesh denies": {Settings{}, nothingSet, onlyMeshDeny, Settings{DenyIntentions: true}},
		"nothing set, unknown":     {Settings{}, nothingSet, Servers{}, Settings{DenyIntentions: true, IntentionsPending: true}},
		"enabled, deny":            {enabled, enabledSet, denying, strict},
		"enabled, mesh allows":     {enabled, enabledSet, Servers{Deny, Allow}, Settings{ACLs: true, DenyRequests: true}},
		"enabled, no ACLs":         {enabled, enabledSet, Servers{Off, Allow}, enabled},
		"enabled, unknown": {enabled, enabledSet, Servers{},
			Settings{ACLs: true, DenyRequests: true, DenyIntentions: true, ACLPending: true, IntentionsPending: true}},
		"disabled, deny":              {Settings{}, enabledSet, denying, Settings{DenyIntentions: true}},
		"explicit allow stays":        {enabled, policySet, denying, enabled},
		"explicit allow, mesh denies": {enabled, policySet, Servers{Allow, Deny}, Settings{ACLs: true, DenyIntentions: true}},
		"explicit intentions stay":    {enabled, Inherited{ACLPolicy: true}, denying, Settings{ACLs: true, DenyRequests: true}},
		"one guard turned off": {enabled, Inherited{ACLPolicy: true, GuardSharedRouting: true}, denying,
			Settings{ACLs: true, DenyRequests: true, GuardSharedRouting: true}},
		"no guards under allow": {enabled, Inherited{ACLPolicy: true, GuardSharedRouting: true, GuardEnvoyOverrides: true}, Servers{Allow, Allow}, enabled},
	} {
		if got := tt.configured.Inherit(tt.inherited, tt.servers); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}
