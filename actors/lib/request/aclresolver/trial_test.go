package aclresolver

import (
	"fmt"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// TestTrial checks that a trial changes no decision, and that the log names once what "deny" would refuse.
func TestTrial(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	s := newServer()
	s.cfg.Options.DefaultAllow = true
	s.policy(t, "app", `key_prefix "app/" { policy = "write" } key "secret" { policy = "deny" }`)
	s.policy(t, "all", acl.GlobalManagement.Rules)
	s.token(t, wire.ACLToken{SecretID: "app", Policies: []wire.ACLLink{{ID: "app"}}})
	s.token(t, wire.ACLToken{SecretID: "all", Policies: []wire.ACLLink{{ID: "all"}}})
	rights := []acl.Right{
		acl.Anyone, acl.KeyWrite("app/port"), acl.KeyRead("secret"), acl.ACLRead, acl.KeyWrite("db/a"), acl.KeyWrite("db/b"), acl.KeyRead("db/a"), acl.ServiceRead("web"),
	}
	decide := func(secret string) (allowed []bool) {
		for range 2 {
			for _, r := range rights {
				allowed = append(allowed, s.allows(secret, r))
			}
		}
		return allowed
	}
	before := [][]bool{decide("app"), decide("all")}
	s.Resolver = New(s.cfg)
	s.cfg.Trial = NewTrial(zap.New(core))
	if after := [][]bool{decide("app"), decide("all")}; !slices.Equal(after[0], before[0]) || !slices.Equal(after[1], before[1]) {
		t.Errorf("the trial decides %v, without it %v", after, before)
	}
	var told []string
	for _, l := range logs.TakeAll() {
		told = append(told, fmt.Sprint(l.ContextMap()["accessor"], " ", l.ContextMap()["right"]))
	}
	want := []string{`accessor-of-app key:write on "db/"`, `accessor-of-app key:read on "db/"`, `accessor-of-app service:read on "web"`}
	if !slices.Equal(told, want) {
		t.Errorf("the log has\n%q\nwant\n%q", told, want)
	}
	for i := range 100 {
		s.allows("app", acl.NodeRead(fmt.Sprint("n", i)))
	}
	if n := logs.Len(); n != maxTrialObjects {
		t.Errorf("%d lines about nodes, want %d", n, maxTrialObjects)
	}
}
