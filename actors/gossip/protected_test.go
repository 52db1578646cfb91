package gossip

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
)

// TestProtectedPool checks what a server without access control shows while other servers have it.
func TestProtectedPool(t *testing.T) {
	core, logs := observer.New(zap.ErrorLevel)
	lan := new(messages.Published[messages.PoolView])
	pool := &ProtectedPool{Logger: zap.New(core), LAN: lan, Allowing: func(acl.Caller) acl.Rights {
		return acl.Compile(nil, acl.Options{DefaultAllow: true})
	}}
	server := func(tags ...string) messages.Member {
		m := messages.Member{Name: "s", Tags: map[string]string{"role": "consul", "acls": "0"}}
		for _, tag := range tags {
			m.Tags[tag] = "1"
		}
		return m
	}
	off, denies, allows := server(), server("acls"), server("acls", "acl_trial")
	client := messages.Member{Name: "c", Tags: map[string]string{"role": "node", "acls": "1"}}
	for _, tt := range []struct {
		members     []messages.Member
		keys, token bool // whether clients see keys, and the tokens
	}{
		{nil, true, true},
		{[]messages.Member{off, client}, true, true},
		{[]messages.Member{off, denies}, false, false},
		{[]messages.Member{denies}, false, false},
		{[]messages.Member{off, allows}, true, false},
		{[]messages.Member{off, allows, denies}, false, false},
		{[]messages.Member{allows}, true, false},
	} {
		lan.Publish(&messages.PoolView{Members: tt.members})
		for _, c := range []acl.Caller{acl.Token("any"), acl.Agent("dns")} {
			rights := pool.Rights(c)
			if keys, token := rights.Allows(acl.KeyRead("k")), rights.Allows(acl.ACLRead); keys != tt.keys || token != tt.token {
				t.Errorf("with %v, %s may read keys: %t, tokens: %t", tt.members, c, keys, token)
			}
			if !rights.Allows(acl.Anyone) {
				t.Errorf("%s may not even ask who leads", c)
			}
		}
		if !pool.Rights(acl.Agent("leader")).Allows(acl.NodeWrite("n")) {
			t.Error("the agent cannot do its own work")
		}
	}
	if logs.Len() != 2 {
		t.Errorf("%d lines in the log, want one each time that a server denies", logs.Len())
	}
}
