package inherit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	unknown  = defaults.Servers{}
	allowing = defaults.Servers{ACL: defaults.Allow, Intentions: defaults.Allow}
	denying  = defaults.Servers{ACL: defaults.Deny, Intentions: defaults.Deny}
)

func TestCombine(t *testing.T) {
	alive := func(p defaults.Servers) server {
		return server{Server: messages.Server{Status: messages.MemberAlive}, policies: p}
	}
	failed := func(p defaults.Servers) server {
		return server{Server: messages.Server{Status: messages.MemberFailed}, policies: p}
	}
	for name, tt := range map[string]struct {
		last    defaults.Servers
		servers []server
		want    defaults.Servers
	}{
		"no servers":                  {denying, nil, denying},
		"nothing known":               {unknown, []server{alive(unknown)}, unknown},
		"the strictest wins":          {allowing, []server{alive(allowing), alive(denying), alive(allowing)}, denying},
		"all have changed":            {denying, []server{alive(allowing), alive(allowing)}, allowing},
		"a failed server counts":      {allowing, []server{alive(allowing), failed(denying)}, denying},
		"a live server is unanswered": {denying, []server{alive(allowing), alive(unknown)}, denying},
		"a dead server is unanswered": {denying, []server{alive(allowing), failed(unknown)}, allowing},
	} {
		if got := combine(tt.last, tt.servers); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestACLsAreEnabledBeforeTheirPolicyIsKnown(t *testing.T) {
	both := defaults.Inherited{ACLs: true, ACLPolicy: true}
	for name, tt := range map[string]struct {
		inherited  defaults.Inherited
		policy     defaults.Policy
		hasServers bool
		want       defaults.Settings
	}{
		"a server has not responded": {both, defaults.Unknown, true, defaults.Settings{ACLs: true, DenyRequests: true, ACLPending: true}},
		"it allows":                  {both, defaults.Allow, true, defaults.Settings{ACLs: true}},
		"it has no ACLs":             {both, defaults.Off, true, defaults.Settings{}},
		"no server yet":              {both, defaults.Unknown, false, defaults.Settings{}},
		"explicitly disabled":        {defaults.Inherited{ACLPolicy: true}, defaults.Unknown, true, defaults.Settings{}},
	} {
		if got := settingsOf(defaults.Settings{}, tt.inherited, defaults.Servers{ACL: tt.policy}, tt.hasServers); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestDamagedFileIsAnError(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"", "{", `{"ACL": "maybe"}`} {
		if err := os.WriteFile(filepath.Join(dir, fileName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := load(dir); err == nil || got != unknown {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

// TestQueryWithoutAgentToken has a server that denies requests but allows intentions, and does not advertise that.
func TestQueryWithoutAgentToken(t *testing.T) {
	cfg := Config{
		Tokens: new(messages.Published[messages.AgentTokens]), Local: new(messages.Published[messages.LocalView]),
		Call: func(_ context.Context, _ messages.Server, _ string, args wire.Request, reply any) error {
			if check := args.(*wire.IntentionQueryRequest); check.Token != "web-token" || check.Check.DestinationName != "web" {
				return wire.ErrPermissionDenied
			}
			reply.(*wire.IntentionDecision).DefaultPolicy = api.IntentionActionAllow
			return nil
		},
	}
	s := server{policies: defaults.Servers{ACL: defaults.Deny}}
	if got, err := cfg.query(t.Context(), s); got != denying || err != nil {
		t.Errorf("without any token: got %v, %v", got, err)
	}
	cfg.Local.Publish(&messages.LocalView{Services: orderedtest.Of(map[string]*wire.NodeService{"id": {Service: "web"}}), Tokens: orderedtest.Of(map[string]string{"id": "web-token"})})
	if got, err := cfg.query(t.Context(), s); got.Intentions != defaults.Allow || err != nil {
		t.Errorf("with a service's token: got %v, %v", got, err)
	}
}

// TestQueryOfConsulSecondary has a server that denies by default, and forwards token reads to a primary datacenter that allows.
func TestQueryOfConsulSecondary(t *testing.T) {
	var down error
	cfg := Config{Call: func(_ context.Context, _ messages.Server, _ string, _ wire.Request, reply any) error {
		switch reply := reply.(type) {
		case *wire.ACLTokenResponse:
			reply.SourceDatacenter, reply.AgentACLDefaultPolicy = "dc1", "allow"
		case *[]wire.ACLAuthorizationResponse:
			*reply = []wire.ACLAuthorizationResponse{{Allow: false}}
		}
		return down
	}}
	s := server{Server: messages.Server{Consul: true, Version: "1.16.4", Datacenter: "dc2"}}
	if got, err := cfg.query(t.Context(), s); got != denying || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
	down = errors.New("connection refused")
	if got, err := cfg.query(t.Context(), s); got != unknown || err == nil {
		t.Errorf("without a response: got %v, %v", got, err)
	}
}
